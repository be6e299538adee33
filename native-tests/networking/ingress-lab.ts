// What the tests of published ports share: addresses of nodes, services that publish ports, and a UDP exchange.
import { join } from 'node:path'
import type { ServiceTaskView } from '../../src/api/client.ts'
import { untilEqual } from '../harness/cluster.ts'
import { type Deployment, WHOAMI } from '../harness/deploy.ts'
import type { Lab } from '../harness/lab.ts'
import { untilLed, untilSteered } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { deployStable } from './converged.ts'

export type Link = {
  ifname: string
  address: string
  mtu: number
  addr_info: { family: string; local: string }[]
}

export const WEB: Deployment = { name: 'web', replicas: 3, ports: [{ published: 8080, target: 80 }], command: WHOAMI }

/**
 * A task's command: on UDP port 53, replies to a number with that many bytes, and to anything else with its host name.
 */
export const UDP_SERVER: string[] = ['perl', '-e', `use Socket; use Sys::Hostname;
  socket(S, AF_INET, SOCK_DGRAM, 0); bind(S, sockaddr_in(53, INADDR_ANY)) or die "$!";
  while (defined(my $from = recv(S, my $word, 2000, 0))) {
    send(S, $word > 0 ? "x" x $word : hostname(), 0, $from) }`]

const UDP_CLIENT = `use IO::Socket::IP;
  my $s = IO::Socket::IP->new(Proto => "udp", PeerAddr => $ARGV[0], LocalPort => $ARGV[2]) or die "$@";
  $s->send($ARGV[1]); alarm 60; my $name; defined $s->recv($name, 65535) or $name = $!; print $name`

/** A Perl program that holds the TCP port in its argument, and prints "open" or why it cannot. */
export const HOLDER = `use IO::Socket::INET; $| = 1;
  my $l = IO::Socket::INET->new(LocalPort => $ARGV[0], Listen => 1) or die "taken: $!\\n";
  print "open\\n"; sleep 600`

export const addressOf = (node: string): string => `192.168.56.${10 + Number(node.slice(4))}`

/** Above the kernel's ephemeral range. */
let nextSourcePort = 61_000

/** Sends one datagram, as a new flow. @returns the response, or the error */
export const ask = (lab: Lab, from: string, target: string, word = 'x'): Promise<string> =>
  lab.out(from, 'perl', '-e', UDP_CLIENT, target, word, String(nextSourcePort++))

/** @param words see bound-client.py */
export const askBound = (lab: Lab, from: string, ...words: (string | number)[]): Promise<string> =>
  lab.out(from, 'python3', join(import.meta.dirname, 'bound-client.py'), ...words.map(String))

/** Creates a service, and waits until its first port is served and every node forwards all its ports. */
export async function publish(lab: Lab, service: Deployment): Promise<ServiceTaskView[]> {
  const { name, ports = [], replicas } = service
  const tasks = await deployStable(lab, service, ports[0]?.target)
  await untilPublished(lab, name, replicas ?? 1, ports)
  return tasks
}

/** Waits until a first packet to these ports of any node reaches one of the service's `tasks`. */
export async function untilPublished(lab: Lab, name: string, tasks: number,
  ports: readonly Readonly<{ published?: number; protocol?: string }>[]): Promise<void> {
  await untilLed(lab, name, tasks)
  for (const node of lab.nodes) {
    for (const { protocol, published } of ports) await untilSteered(lab, node, published!, protocol)
  }
  // A task's node drops packets from another node until it has that node's ingress endpoint. It applies new rows
  // before it responds to the next request.
  await untilEqual(lab)
  await untilLed(lab, name, tasks)
}

/** Waits until every node accepts IPv6 clients on the port, also from other hosts. */
export async function untilPublished6(lab: Lab, port: number, protocol = 'tcp', nodes = lab.nodes): Promise<void> {
  for (const node of nodes) {
    await untilSteered(lab, node, port, protocol, '-6')
    await until(`${node} forwards IPv6`, async () =>
      (await lab.sh(node, 'cat /proc/sys/net/ipv6/conf/eth1/*forwarding')).includes('1'))
  }
}

/** The address that the node has in the ingress network. */
export async function ingressAddressOf(lab: Lab, node: string): Promise<string> {
  const link = await lab.out(node, 'ip', '-br', 'link', 'show', 'dev', 'tm-ingress')
  const mac = /02:42(:[0-9a-f]{2}){4}/.exec(link)![0]
  return mac.split(':').slice(2).map(byte => parseInt(byte, 16)).join('.')
}

export async function linksOf(lab: Lab, where: string, ...words: string[]): Promise<Link[]> {
  return JSON.parse(await lab.out(where, 'ip', '-j', 'address', ...words)) as Link[]
}
