// Speed bounds of DNS, VIPs and published ports, with production timers.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { compileMuslLookup, DnsLab, INET, SLEEP } from '../../native-tests/networking/dns-lab.ts'
import { publish, WEB } from '../../native-tests/networking/ingress-lab.ts'
import { firstAnswerTimes } from '../../native-tests/networking/name-arrival.ts'
import { OUTSIDE_NAME } from '../../native-tests/networking/name-server.ts'
import { killUntilDead } from '../../native-tests/networking/node-loss.ts'
import { updateUnderLoad } from '../../native-tests/networking/rolling-update.ts'
import { deploy, undeploy, untilBalanced } from '../../native-tests/harness/deploy.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { PER_SECOND } from '../../native-tests/harness/request-load.ts'
import { iperf } from '../../native-tests/harness/traffic.ts'
import { until } from '../../native-tests/harness/wait.ts'
import { median } from '../common/statistics.ts'
import { checkBound, durationMs } from './bound.ts'

const CHANGES = 9
const QUERIES = 20
/** musl repeats its queries after this time if one of the two responses is missing. */
const MUSL_RETRY_MS = 2500

const lab = useLab({ nodes: 3, peers: 'cluster', timers: false,
  needs: { tools: ['dig', 'python3', 'iperf3', 'curl', 'ip', 'ss'], rawSocket: true } })
const names = new DnsLab(lab)

lab.test('a DNS change reaches every node within milliseconds', async t => {
  await names.startNameServer('inet', INET)
  await names.setUp()
  const spreads: number[] = []
  for (let n = 0; n < CHANGES; n++) {
    const times = await firstAnswerTimes(lab, `new${n}`)
    spreads.push(Math.max(...times) - Math.min(...times))
  }
  checkBound(t, 'new name, from the first node to the last, median', median(spreads), { max: 50, unit: 'ms' })
})

lab.test('a service without tasks returns NXDOMAIN immediately', async t => {
  await deploy(lab, { name: 'empty', networks: [{ network: 'demo' }], replicas: 0, command: SLEEP })
  await untilBalanced(lab, 'empty', 'demo', 0)
  const times: number[] = []
  for (let n = 0; n < QUERIES; n++) {
    times.push(Number(/NXDOMAIN.*Query time: (\d+) msec/s.exec(await names.digWhole('node2', 'empty'))?.[1]))
  }
  checkBound(t, 'NXDOMAIN, fastest query', Math.min(...times), { max: 4, unit: 'ms' })
})

lab.test('musl never repeats a query', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'musl-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const program = await compileMuslLookup(directory)
  const [address] = await names.serve({ name: 'db' })
  await lab.createNetwork('inner', ['node1'], { internal: true })
  await lab.runTask('node1', 'shut', 'inner', ...SLEEP)
  for (const [node, task, ...words] of [
    ['node3', 'util', 'db', 'Db.demo.', 'tasks.db', OUTSIDE_NAME, 'never-heard-of', address!],
    ['node1', 'shut', 'other.outside.example'],
  ] as const) {
    const lines = (await names.outOf(node, task, program, ...words)).split('\n')
    const slowest = Math.max(...lines.map(line => Number(/ after (\d+) ms$/.exec(line)?.[1])))
    checkBound(t, `slowest musl lookup in task ${task}`, slowest, { max: MUSL_RETRY_MS - 1, unit: 'ms' })
  }
}, { tools: ['musl-gcc'] })

lab.test('bulk data passes through a VIP', async t => {
  await deploy(lab, { name: 'perf', networks: [{ network: 'demo' }], command: ['iperf3', '--server'] }, 5201)
  const vip = await untilBalanced(lab, 'perf', 'demo', 1)
  for (const node of lab.nodes) {
    for (const [direction, ...words] of [['from'], ['to', '-R']]) {
      const { end } = await iperf(lab, `${node}/util`, vip, '-t', '2', ...words)
      checkBound(t, `data ${direction} ${node} in 2 s`, end.sum_received.bytes / 1e6, { min: 10, unit: 'MB' })
    }
  }
  await undeploy(lab, 'perf')
})

lab.test('during an update the request rate holds, and every node confirms each drain in time', async t => {
  await publish(lab, WEB)
  const { faults, perSecond } = await updateUnderLoad(lab)
  t.strictSame(faults, [])
  checkBound(t, 'request rate', perSecond, { min: PER_SECOND * 0.95, unit: 'per second' })
  const logs = await Promise.all(lab.nodes.map(node => lab.log(node)))
  checkBound(t, 'tasks stopped before all nodes had confirmed',
    logs.join().split('before all nodes acknowledged the drain').length - 1,
    { max: 0, unit: 'tasks' })
})

lab.test('a new host address serves published ports immediately', async t => {
  await lab.out('node2', 'ip', 'address', 'add', '192.168.56.100/24', 'dev', 'eth1')
  const added = await durationMs(() => until('it responds', async () =>
    (await lab.run('client', 'curl', '-s', '--max-time', '2', 'http://192.168.56.100:8080/')).code === 0))
  checkBound(t, 'until a new address responds', added, { max: 5000, unit: 'ms' })
  await lab.out('node2', 'ip', 'address', 'del', '192.168.56.100/24', 'dev', 'eth1')
  const removed = await durationMs(() => until('its alias is gone', async () =>
    !(await lab.sh('node2', 'nft list table ip tapmesh_ports')).includes('192.168.56.100 ')))
  checkBound(t, 'until its alias is removed', removed, { max: 5000, unit: 'ms' })
})

lab.test('the ingress device follows a narrower underlay', async t => {
  for (const node of lab.nodes) await lab.sh(node, 'ip link set eth1 mtu 1400')
  const ms = await durationMs(() => Promise.all(lab.nodes.map(node => until(`${node} has measured it`, async () =>
    (await lab.out(node, 'ip', 'link', 'show', 'dev', 'tm-ingress')).includes(' mtu 1350 ')))))
  checkBound(t, 'until all nodes have the smaller MTU', ms, { max: 30_000, unit: 'ms' })
})

lab.test('the tasks of a killed node stop getting requests', async t => {
  const ms = await durationMs(() => killUntilDead(lab, 'node3'))
  checkBound(t, 'until the other nodes have dropped its backends', ms, { max: 16_000, unit: 'ms' })
})
