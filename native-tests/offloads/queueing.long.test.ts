// A bulk flow keeps only a short queue in front of a slow link, on each kind of network and with each setting.
import { useLab } from '../harness/lab.ts'
import { CLIENT_ADDRESS } from '../harness/underlay.ts'
import { until } from '../harness/wait.ts'
import { restartWith } from './plane-settings.ts'
import { BACKLOG_BYTES_MAX, checkQueueing, pathOf, setUp, TOOLS, transfer } from './queueing-lab.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', ipv6: '3', needs: { tools: TOOLS, links: ['vxlan'] } })

lab.test('a plain network', async t => {
  await setUp(lab)
  await checkQueueing(t, lab, pathOf('plain', 1, 2))
})

lab.test('an encrypted network', t => checkQueueing(t, lab, pathOf('encrypted', 1, 2)))

lab.test('IPv6 inside and as the underlay', async t => {
  const address = (await lab.task('node3', 'plain3')).endpoints[0]!.address6!
  await checkQueueing(t, lab, { ...pathOf('plain', 1, 3), address })
})

lab.test('a kernel VTEP as the peer', async t => {
  const { vni, mtu } = await lab.client('node1').network('plain')
  await lab.tapmesh('node1', 'vtep', 'add', CLIENT_ADDRESS, '--network', 'plain')
  await lab.sh('client',
    `ip link add name vx0 mtu ${mtu} up type vxlan id ${vni} remote 192.168.56.11 dev eth1 dstport 4789
    ip address add 10.1.0.200/24 dev vx0`)
  await checkQueueing(t, lab, { from: 'node1/plain1', to: 'client', address: '10.1.0.200' })
  await transfer(t, lab, { ...pathOf('plain', 2, 1), from: 'client' })
})

lab.test('doctor names a task whose datagrams exceed the link', async t => {
  const { from, address } = pathOf('plain', 1, 2)
  const flood = lab.start(from, 'python3', '-c', `import socket, time
udp = socket.socket(type=socket.SOCK_DGRAM)
while True:
    for _ in range(100): udp.sendto(bytes(1200), ('${address}', 9))
    time.sleep(0.005)`)
  const report = (): Promise<string> => lab.sh('node1', 'tapmesh doctor || true')
  await until('doctor reports the drops', async () => (await report()).includes('queueing dropped'))
  t.match(await report(), /queueing\s+dropped\s+[\d,]+\s+datagrams\s+of\s+task\s+plain1\s/)
  await flood.stop()
  await until('the report ends', async () => !(await report()).includes('queueing dropped'))
})

lab.test('two workers', async t => {
  for (const node of ['node1', 'node2']) await restartWith(lab, node, { workers: 2 })
  await checkQueueing(t, lab, pathOf('encrypted', 1, 2))
})

lab.test('with plane.queueing off, the same stream gets no signal and fills the qdisc', async t => {
  await restartWith(lab, 'node1', { queueing: false })
  const { backlogBytes, ...signals } = await transfer(t, lab, pathOf('plain', 1, 2))
  t.same(signals, { dropped: 0, marked: 0 })
  t.ok(backlogBytes > BACKLOG_BYTES_MAX, `the qdisc holds ${backlogBytes} bytes`)
})
