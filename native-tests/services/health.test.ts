// Health checks of services under load: only healthy tasks get connections, and no request is lost.
// job: service-health
import { sized } from '../../src/base/sizes.test-kit.ts'
import { untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { ADAPTIVE, underLoad } from '../harness/request-load.ts'
import {
  liveTasksOf, serviceOf, tapmeshInSync, untilLed, untilNotLed, untilRunning, untilSteered,
} from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['curl'] } })
const NODE = 'node1'
const LOAD = { ...ADAPTIVE, perSecond: sized(15, 50) }
const urls = ['192.168.56.11', '192.168.56.12'].map(address => `http://${address}:8080/`)
/** Its process starts long before it listens. */
const slow = (word: string) => `sleep ${sized(2, 4)}; exec env WORD=${word} tapmesh whoami`

lab.test('a task gets no connection before it listens: scaled and updated under load', async t => {
  await lab.createNetwork('mynet', [NODE])
  const create = ['service', 'create', '--name', 'web', '--network', 'mynet', '--replicas', '2', '-p', '8080:80',
    '--update-monitor', '500ms', '--stop-grace-period', '5s', '--health-interval', '500ms', '--health-retries', '2',
    '--health-start-period', '5m', '--health-cmd', 'curl -sf -m 5 http://127.0.0.1/', '--']
  await tapmeshInSync(lab, NODE, ...create, 'sh', '-c', slow('one'))
  await untilLed(lab, 'web', 2)
  for (const node of lab.nodes) await untilSteered(lab, node, 8080)
  const { answers, faults, hosts } = await underLoad(lab, urls, async untilServers => {
    await tapmeshInSync(lab, 'node2', 'service', 'scale', 'web=4')
    await tapmeshInSync(lab, NODE, 'service', 'update', '--args', `sh -c '${slow('two')}'`,
      '--update-parallelism', '2', '--update-order', 'start-first', 'web')
    await untilServers(6)
  }, LOAD)
  t.same(faults, [], `${answers} answers`)
  t.ok(Object.keys(hosts).length >= 6, 'old and new tasks have answered')
  t.equal((await serviceOf(lab, NODE, 'web')).update!.state, 'completed')
})

lab.test('a task that is stopped by SIGSTOP is replaced, and gets nothing meanwhile', async t => {
  const [victim] = await untilRunning(lab, NODE, 'web', 4)
  const node = victim!.node!.name
  const { pid } = await lab.task(node, victim!.container!)
  await lab.out(node, 'kill', '-STOP', '--', `-${pid}`)
  const gone = await until('it is out of service', async () =>
    !(await liveTasksOf(lab, NODE, 'web')).some(({ id }) => id === victim!.id))
  t.ok(gone)
  await untilNotLed(lab, victim!)
  const { faults } = await underLoad(lab, urls, async () => {
    await untilRunning(lab, NODE, 'web', 4)
  }, LOAD)
  t.same(faults, [])
  t.match(await until('it has ended', async () => (await lab.client(NODE).serviceTasks('web'))
    .find(({ id, state }) => id === victim!.id && state === 'failed')), { error: /^unhealthy/ })
})

lab.test('a restarted daemon resumes health checks, and starts no task twice', async t => {
  const before = (await untilRunning(lab, NODE, 'web', 4)).map(({ id }) => id).sort()
  await lab.daemon(NODE, 'restart')
  await untilWhole(lab)
  await untilEqual(lab)
  t.same((await untilRunning(lab, NODE, 'web', 4)).map(({ id }) => id).sort(), before)
  const [own] = (await liveTasksOf(lab, NODE, 'web')).filter(({ node }) => node!.name === NODE)
  await until('it is healthy again', async () =>
    (await lab.task(NODE, own!.container!)).health?.status === 'healthy')
})

lab.test('a task that never gets healthy is reported, and the update pauses with the old tasks in service', async t => {
  const { code, stderr } = await lab.run(NODE, 'tapmesh', 'service', 'update', '--health-cmd', 'echo bad; false',
    '--health-start-period', '0s', '--update-order', 'start-first', '--update-failure-action', 'pause', 'web')
  t.equal(code, 1)
  t.match(stderr, /service update paused/)
  t.ok((await liveTasksOf(lab, NODE, 'web')).length >= 2)
  await lab.client(NODE).removeService('web')
})
