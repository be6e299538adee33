// IPv6 clients of published ports, translated to IPv4 and with source=preserve: narrow paths, large datagrams, checksums.
import type { Test } from 'tap'
import { deployNetwork } from '../harness/deploy.ts'
import { useLab } from '../harness/lab.ts'
import { placeOf } from '../harness/services.ts'
import { download, streamHash, streamServer, upload } from '../harness/stream-server.ts'
import { type Tcpdump, tcpdump } from '../harness/tcpdump.ts'
import { until } from '../harness/wait.ts'
import { ingressAddressOf, type Link, linksOf, publish, untilPublished6 } from './ingress-lab.ts'
import { narrowPath } from './narrow-path.ts'

const BYTES = 5_000_000
const NARROW = 1400
const CLIENT = 'fd00:56::1'
const TRANSLATED = 8083
const PRESERVED = 8084
/** Leads to a port on which the task does not listen. */
const CLOSED = 8085
const CLOSED_PRESERVED = 8086

/** Replies with the sender's address and the length of its datagram, padded to the length that it starts with. */
const UDP_SERVER = `use Socket qw(:all);
  socket(S, AF_INET6, SOCK_DGRAM, 0); bind(S, pack_sockaddr_in6(80, IN6ADDR_ANY)) or die "$!";
  while (defined(my $from = recv(S, my $word, 65535, 0))) {
    send(S, sprintf("%-*s", $word + 0, inet_ntop(AF_INET6, (unpack_sockaddr_in6($from))[1]) . " " . length($word)), 0, $from) }`
/** Sends again after "packet too big", which the first fragments above the ingress network's MTU cause. */
const UDP_CLIENT = `use IO::Socket::IP; my ($host, $port, $out, $in) = @ARGV;
  my $s = IO::Socket::IP->new(Proto => "udp", PeerHost => $host, PeerPort => $port) or die "$@";
  alarm 20; my ($reply, $from);
  do { $s->send(sprintf("%-*s", $out, $in)); $from = $s->recv($reply, 65535) } while (!defined $from && $!{EMSGSIZE});
  print defined $from ? join(" ", split(" ", $reply), length $reply) : $!`

const lab = useLab({ nodes: 2, peers: 'cluster', ipv6: true,
  needs: { rawSocket: true, tools: ['curl', 'perl', 'ip', 'ss', 'sha256sum', 'tcpdump', 'tshark', 'ethtool', 'nft'] } })

const addressOf = (node: string): string => `fd00:56::1${node.slice(-1)}`
const urlOf = (node: string, port: number): string => `http://[${addressOf(node)}]:${port}`
const ask = (node: string, port: number, requestBytes: number, replyBytes: number): Promise<string> =>
  lab.out('client', 'perl', '-e', UDP_CLIENT, addressOf(node), ...[port, requestBytes, replyBytes].map(String))

let task = ''

async function ingressLink(): Promise<Link> {
  return (await linksOf(lab, task)).find(link => link.addr_info.some(({ local }) => local.startsWith('10.0.0.')))!
}

lab.test('the task sees the node, or with source=preserve the IPv6 client', async t => {
  await deployNetwork(lab, 'dual', { ipv6: true })
  const ports = ([[TRANSLATED, 80, false], [PRESERVED, 80, true], [CLOSED, 81, false], [CLOSED_PRESERVED, 81, true]] as const)
    .flatMap(([published, target, isPreserved]) => (['tcp', 'udp'] as const)
      .map(protocol => ({ published, target, protocol, ...isPreserved && { source: 'preserve' as const } })))
  const [view] = await publish(lab, { name: 'both', networks: [{ network: 'dual' }], ports,
    command: ['sh', '-c', 'perl -e "$0" & exec "$@"', UDP_SERVER, ...streamServer(80)] })
  task = await placeOf(lab, view!)
  await until('both servers listen', async () => (await lab.out(task, 'ss', '-Hltun', 'sport = :80')).trim().split('\n').length === 2)
  for (const { protocol, published } of ports) await untilPublished6(lab, published, protocol)
  for (const node of lab.nodes) {
    t.equal(await ask(node, TRANSLATED, 10, 50), `::ffff:${await ingressAddressOf(lab, node)} 10 50`)
    t.equal(await ask(node, PRESERVED, 10, 50), `${CLIENT} 10 50`)
  }
})

async function exchangeDatagrams(t: Test, node: string): Promise<void> {
  for (const port of [TRANSLATED, PRESERVED]) {
    for (const bytes of [1300, 20_000]) t.match(await ask(node, port, bytes, bytes), ` ${bytes} ${bytes}`, `${node}:${port}`)
  }
  for (const port of [CLOSED, CLOSED_PRESERVED]) {
    t.equal(await ask(node, port, 10, 50), 'Connection refused', `${node}:${port}/udp`)
    t.equal((await lab.run('client', 'curl', '-sg', '--max-time', '20', urlOf(node, port))).code, 7, `${node}:${port}/tcp`)
  }
}

async function exchangeStreams(t: Test, node: string, bytes: number): Promise<void> {
  for (const port of [TRANSLATED, PRESERVED]) {
    t.same(await Promise.all([download, upload].map(move => move(lab, 'client', urlOf(node, port), bytes))),
      [streamHash(bytes), streamHash(bytes)], `${node}:${port}`)
  }
}

async function checkChecksums(t: Test, capture: Tcpdump, protocols: readonly string[]): Promise<void> {
  const rows = await capture.decode(protocols.map(name => `${name}.checksum.status`), '',
    ...['ip', 'tcp', 'udp'].flatMap(name => ['-o', `${name}.check_checksum:TRUE`]))
  // 1 is "good". 2 is "unverified": a packet that an ICMPv6 error quotes only in part.
  const statuses = (n: number): string[] =>
    rows.flatMap(row => row[n]!.split(',').filter(status => status !== '' && (status !== '2' || row.at(-1) === '')))
  t.same(protocols.map((name, n) => `${name} ${[...new Set(statuses(n))].join()}`),
    protocols.map(name => `${name} 1`))
}

lab.test('tshark accepts every checksum at the client and at the task', async t => {
  // With offloads, a capture shows checksums that the device has yet to complete.
  const offload = (where: string, device: string, state: string): Promise<string> =>
    lab.out(where, 'ethtool', '-K', device, 'tx', state)
  for (const where of ['client', ...lab.nodes]) await offload(where, 'eth1', 'off')
  const outside = await tcpdump(lab, 'client', 'eth1', `ip6 and host ${CLIENT}`, '-s', '1600')
  for (const node of lab.nodes) {
    await exchangeDatagrams(t, node)
    await exchangeStreams(t, node, 100_000)
  }
  await checkChecksums(t, outside, ['tcp', 'udp', 'icmpv6'])
  // GRO leaves checksums partial too, so this goes through the task's own node.
  const node = task.split('/')[0]!
  const { ifname } = await ingressLink()
  await offload(task, ifname, 'off')
  const inside = await tcpdump(lab, task, ifname, 'ip or ip6', '-s', '1600')
  await exchangeDatagrams(t, node)
  await exchangeStreams(t, node, 100_000)
  await checkChecksums(t, inside, ['ip', 'tcp', 'udp', 'icmp', 'icmpv6'])
  await offload(task, ifname, 'on')
  for (const where of ['client', ...lab.nodes]) await offload(where, 'eth1', 'on')
})

lab.test(`5 MB pass in both directions when the path to the client is narrowed to ${NARROW} bytes`, async t => {
  const own = (await ingressLink()).addr_info.find(({ family }) => family === 'inet')!.local
  for (const node of lab.nodes) {
    await lab.sh(task, 'ip -4 route flush cache && ip -6 route flush cache')
    const restore = await narrowPath(lab, node, CLIENT, NARROW)
    await exchangeStreams(t, node, BYTES)
    t.match(await lab.sh(task, `ip route get ${await ingressAddressOf(lab, node)} from ${own}`), `mtu ${NARROW - 20}`)
    for (const port of [TRANSLATED, PRESERVED]) t.match(await ask(node, port, 10, 20_000), ' 10 20000', `${node}:${port}`)
    await restore()
  }
})
