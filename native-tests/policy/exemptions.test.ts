// What passes the nftables rules of a policy without a rule that allows it, and how soon damaged rules return.
import { FAMILIES } from '../harness/families.ts'
import { useLab } from '../harness/lab.ts'
import { untilListens } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 1, peers: 'cluster', ipv6: true, timers: { reconcileSeconds: 3600 },
  needs: { tools: ['ip', 'nft', 'python3', 'ss'] } })
const [IPV4, IPV6] = FAMILIES
const TABLE = 'inet tapmesh_policy'
const POD = ['10.71.0.17', 'fd00:71::11'] as const
const SERVER = `import socket
s = socket.create_server(('::', 7001), family=socket.AF_INET6, dualstack_ipv6=True)
while True: s.accept()`
/** Prints the type of every ICMPv6 message with the payload of SEND_ICMP. */
const READ_ICMP = `import socket
s = socket.socket(socket.AF_INET6, socket.SOCK_RAW, 58)
print('ready', flush=True)
while m := s.recv(99):
    if m.endswith(b'marked'): print(m[0], flush=True)`
const SEND_ICMP = `import socket, sys
s = socket.socket(socket.AF_INET6, socket.SOCK_RAW, 58)
for kind in sys.argv[2:]: s.sendto(bytes([int(kind)]) + bytes(23) + b'marked', (sys.argv[1], 0))`

const tapmesh = (line: string): Promise<string> => lab.tapmesh('node1', ...line.split(' '))
const nft = (line: string): Promise<string> => lab.out('node1', 'nft', '-a', '-s', line)

async function connects(where: string, host: string, port = 7001): Promise<boolean> {
  const code = `import socket; socket.create_connection(('${host}', ${port}), 1)`
  return (await lab.run(where, 'python3', '-c', code)).code === 0
}

lab.test('the ICMPv6 types of NDP and MLD do not pass an egress policy to other hosts', async t => {
  await tapmesh('network create --attachable --ipv6 --subnet 10.71.0.0/24 --subnet fd00:71::/64 border')
  await tapmesh('policy create out --egress --from label=app')
  await lab.bareTask('node1', 'app', 'border', { labels: { app: '' }, dns: [IPV4.client] })
  const reader = lab.start('client', 'python3', '-c', READ_ICMP)
  await until('the reader is ready', () => reader.stdout.includes('ready'))
  await lab.out('node1/app', 'python3', '-c', SEND_ICMP, IPV6.client, '130', '131', '132', '135', '136', '143')
  await lab.out('node1', 'python3', '-c', SEND_ICMP, IPV6.client, '200')
  await until('a later message arrives', () => reader.stdout.includes('200\n'))
  t.equal(reader.stdout, 'ready\n200\n')
})

lab.test('a query to a denied --dns server fails with the reason', async t => {
  const { rcode, steps } = await lab.client('node1').dnsWhy({ name: 'example.test', task: 'app' })
  t.equal(rcode, 'SERVFAIL')
  t.match(steps.join('\n'), /no egress policy allows task app.*within 100 ms/s)
})

lab.test('a pod accepts its own node, but not what the node forwards or masquerades', async t => {
  const client = lab.client('node1')
  const node = (await client.exposeNetwork('border')).exposure!.address!.split('/')[0]!
  await lab.out('node1', 'ip', 'netns', 'add', 'pod')
  await client.runTask({ name: 'pod', netns: '/run/netns/pod', routed: true, remove: true, labels: { pod: '' },
    networks: [{ network: 'border', address: POD[0] }] })
  await lab.bareTask('node1', 'other', 'border')
  for (const where of ['node1/pod', 'node1']) {
    lab.start(where, 'python3', '-c', SERVER)
    await untilListens(lab, where, 7001)
  }
  await nft(`table ip mapped {
    chain in { type nat hook prerouting priority -100; tcp dport 7002 dnat to ${POD[0]}:7001; }
    chain out { type nat hook postrouting priority 100; ct status dnat masquerade; }
  }`)
  const probe = (): Promise<boolean[]> => Promise.all([...POD.map(address => connects('node1', address)),
    connects('client', IPV4.ofNode('node1'), 7002), connects('node1/other', POD[0]), connects('node1/pod', node)])
  await lab.out('node1', 'sh', '-c', 'echo 1 >/proc/sys/net/ipv4/conf/eth1/forwarding')
  await until('everything connects without a policy', async () => !(await probe()).includes(false))

  await client.createPolicy({ name: 'closed', targets: [{ labels: ['pod'] }], ingress: [], egress: [] })
  t.same(await probe(), [true, true, false, false, false])
  const verdicts = [`${node} > pod`, 'other > pod', `pod > ${node}`, `${node} > app`]
  await tapmesh('policy create in --to label=app')
  t.same(await Promise.all(verdicts.map(async ends => (await client.whatIf({ packet: `tcp ${ends}:7001` })).verdict)),
    ['delivered', 'dropped', 'dropped', 'dropped'])
})

lab.test('deleted rules and chains return without a periodic check, and are then left alone', async t => {
  const list = (): Promise<string> => nft(`list table ${TABLE}`)
  const count = async (): Promise<number> => (await list()).split(' comment ').length
  const complete = await count()
  const firstRule = async (): Promise<string> =>
    /chain (check-\d+) .*\n.*comment .* # (handle \d+)/.exec(await list())!.slice(1).join(' ')
  for (const damage of [
    async () => `flush table ${TABLE}`,
    async () => `delete rule ${TABLE} ${await firstRule()}`,
    async () => `delete chain ${TABLE} forward-from-tasks`,
    async () => `insert rule ${TABLE} forward-from-tasks accept comment "inserted"`,
  ]) {
    const command = await damage()
    await nft(command)
    await until(`the rules return after "${command}"`, async () => await count() === complete)
  }
  const repaired = await list()
  t.equal(await connects('node1/pod', IPV4.ofNode('node1')), false)
  t.equal(await list(), repaired, 'the handles have not changed')
})
