// A kernel without nft_fib, nft_socket and nft_tproxy, such as LinuxKit's. guests/small-kernel.test.ts runs this file on
// a real one; elsewhere a wrapper of nft refuses those expressions.
import { README_PAGE } from '../documents/readme-page.ts'
import { useLab } from '../harness/lab.ts'
import { runPage } from '../harness/pages.ts'
import { until } from '../harness/wait.ts'
import { FLOATING } from './features.ts'
import { featuresOf, NFT, refusingNft, TOOLS } from './hiding.ts'

const IS_REAL = process.env['ABSENT_MODULES'] !== undefined
const CURL_REFUSED = 7
const lab = useLab({ nodes: 2, peers: 'cluster', ipv6: true, bare: false, timers: { failureDetectionMultiplier: 5 },
  needs: { tools: [...TOOLS, 'tcpdump'] } })
const features = featuresOf(lab)

lab.test('doctor names the modules, and finds no problem', async t => {
  for (const node of IS_REAL ? [] : lab.nodes) {
    await lab.out(node, 'mount', '--bind', await refusingNft(lab, node, '"(fib|socket|tproxy)":'), NFT)
    await lab.daemon(node, 'restart')
  }
  const { output } = await until('doctor is content with both nodes', async () => {
    const result = await features.doctor()
    return result.code === 0 && result.output.includes('node1, node2') && result
  })
  t.same(output.match(/(?<=^note for node1, node2: the kernel lacks the module )\w+/gm),
    ['nft_fib_ipv4', 'nft_fib_ipv6', 'nft_fib_inet', 'nft_socket', 'nft_tproxy'])
})

lab.test('ports, containers and egress work beside a floating address', async t => {
  await features.prepare()
  await features.work(t,
    ['published ports', 'container port', 'egress', 'IPv6 egress', 'bridge network', 'egress policy'])
})

lab.test('the commands of the README work', async t => {
  await runPage(t, lab, README_PAGE)
  await features.sh('tapmesh rm -f pinger; tapmesh service rm server')
})

lab.test('the port of a container follows the addresses of the host, and is not taken from other hosts', async t => {
  await features.sh(`docker run -d --name web -p 9000:80 busybox httpd -f -h /etc
    ip address add 192.168.56.77/24 dev eth1`)
  await t.resolves(features.sh('await get 192.168.56.77:9000/hostname', 'client'))
  t.match(await lab.run('node1', 'curl', '-s', 'http://node2:9000/'), { code: CURL_REFUSED })
  await features.sh('docker rm -f web; ip address del 192.168.56.77/24 dev eth1')
})

lab.test('a task cannot send from the IPv6 egress address of another', async t => {
  await features.sh('for name in a b; do tapmesh run -d --name $name --network dual; done')
  const address = await features.sh(
    `ip -n tm-b -6 -br address show dev eth1 scope global | grep -oE '[0-9a-f:]+/' | tr -d /`,
  )
  const dropped = async () =>
    (await features.sh('nft list chain ip6 tapmesh prerouting')).match(/(?<=packets )\d+/g)!.at(-1)
  await features.sh(`for name in a b; do ip netns exec tm-$name ping -c 1 -w 20 2001:db8:100::8; done`)
  t.equal(await dropped(), '0')
  await features.sh(`ip -n tm-a address add ${address}/128 dev lo nodad
    ! ip netns exec tm-a ping -c 1 -W 0.1 -I ${address} 2001:db8:100::8`)
  t.equal(await dropped(), '1')
  await features.sh('tapmesh rm -f a b')
})

lab.test('only the holder serves a floating address, also after it has moved', async t => {
  await features.sh(`tapmesh service create -q --name who --mode global -p mode=host,published=8081,target=80 \
    --hostname '{{.Node.Hostname}}' -- tapmesh whoami`)
  const servedBy = (node: string, client: string) =>
    t.resolves(features.sh(`serves() { get ${FLOATING}:8081 | grep -x 'Hostname: ${node}'; }; await serves`, client))
  for (const client of ['client', 'node2']) await servedBy('node1', client)
  await features.sh(`tapmesh address update --constraint-rm node.hostname==node1 \
    --constraint-add node.hostname==node2 ${FLOATING}`)
  for (const client of ['client', 'node1']) await servedBy('node2', client)
})

lab.test('after a stop, the host refuses new connections, and resets no open one', async t => {
  const open = lab.start('client', 'python3', '-IS', '-uc', `import socket
client = socket.create_connection(('node1', 8081))
print('connected'); input()
client.settimeout(1); client.send(b'GET')
try: client.recv(1)
except OSError as error: print(error)`)
  await until('the client is connected', () => open.stdout.includes('connected'))
  await lab.daemon('node1', 'stop')
  open.stdout = ''
  open.write('\n')
  await until('the client has sent', () => open.stdout.endsWith('\n'))
  t.equal(open.stdout, 'timed out\n')
  t.match(await lab.run('client', 'curl', '-s', '--max-time', '20', 'http://node1:8081/'), { code: CURL_REFUSED })
})
