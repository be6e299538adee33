// Servers that listen long after their process starts are scaled, updated and moved to another node, and every request
// succeeds.
// job: service-health
import { sized } from '../../src/base/sizes.test-kit.ts'
import { rowsOf, untilEqual } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { ADAPTIVE, type Load, underLoad, type UntilServers } from '../harness/request-load.ts'
import {
  liveTasksOf, serviceOf, untilConverged, untilLed, untilNotLed, untilRunning, untilSteered,
} from '../harness/services.ts'
import { until } from '../harness/wait.ts'

/** Longer than READY_REST_MS, the shorter of the daemon's two waits. */
const LATE_SECONDS = sized(12, 25)
/** For each service and each path. */
const PER_SECOND = sized(4, 20)
const NODE = 'node1'
const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['ip'] } })

const late = (word: string): string => `sleep ${LATE_SECONDS}; exec env WORD=${word} tapmesh whoami`
/** The time that a task may need comes from a health check, a start period, or the start time of earlier tasks. */
const SERVICES: Readonly<Record<string, string[]>> = {
  checked: ['-p', '8080:80', '--health-tcp', '80', '--update-order', 'start-first', '--update-parallelism', '4'],
  patient: ['-p', '8081:80', '--health-start-period', '5m', '--update-parallelism', '2'],
  plain: ['--update-order', 'start-first', '--update-parallelism', '4'],
}
const NAMES = Object.keys(SERVICES)

/** Runs a command that waits for the service to converge, with a longer deadline than usual. */
async function converge(node: string, ...words: string[]): Promise<string> {
  await untilEqual(lab)
  const running = lab.start(node, 'tapmesh', 'service', ...words)
  if (await running.exited() === 0) return running.stdout
  throw new Error(`${words.join(' ')}: ${running.stderr}${running.stdout}`)
}

async function vipOf(name: string): Promise<string> {
  const { vips } = await serviceOf(lab, NODE, name)
  return `http://${vips.find(({ address }) => !address.startsWith('10.0.0.'))!.address.split('/')[0]}/`
}
const published = (...ports: number[]): string[] =>
  ports.flatMap(port => [`http://192.168.56.11:${port}/`, `http://192.168.56.12:${port}/`])

/**
 * Sends requests to published ports from outside, and to virtual addresses from a task.
 * `change` gets a function for each of the two that waits until a number of servers have responded.
 */
async function bothWays(ports: readonly number[], names: readonly string[],
  change: (outside: UntilServers, inside: UntilServers) => Promise<unknown>): Promise<Load[]> {
  await untilEqual(lab)
  const vips = await Promise.all(names.map(vipOf))
  for (const node of lab.nodes) for (const port of ports) await untilSteered(lab, node, port)
  const inner: Load[] = []
  const outer = await underLoad(lab, published(...ports), async outside => {
    inner.push(await underLoad(lab, vips, inside => change(outside, inside),
      { ...ADAPTIVE, from: `${NODE}/asker`, perSecond: PER_SECOND * names.length }))
  }, { ...ADAPTIVE, perSecond: PER_SECOND * ports.length })
  return [outer, ...inner]
}

/** They need LATE_SECONDS to start, during which the first test checks something else. */
let created: Promise<string[]>

lab.test('a task that SIGSTOP has stopped gets no connection after its check has failed', async t => {
  await lab.createNetwork('mynet', [NODE])
  created = Promise.all(NAMES.map(name => converge(NODE, 'create', '--name', name, '--network', 'mynet',
    '--replicas', '2', '--update-monitor', '500ms', '--stop-grace-period', '5s', ...SERVICES[name]!, '--',
    'sh', '-c', late('one'))))
  created.catch(() => {})
  await converge(NODE, 'create', '--name', 'frozen', '--replicas', '2', '-p', '8083:80', '--health-tcp', '80',
    '--health-interval', '200ms', '--health-retries', '2', '--health-start-period', '5m', '--update-monitor', '500ms',
    '--stop-grace-period', '1s', '--restart-delay', '0s', '--', 'tapmesh', 'whoami')
  const [victim] = await untilConverged(lab, 'frozen', 2)
  const node = victim!.node!.name
  const { pid } = await lab.task(node, victim!.container!)
  await lab.out(node, 'kill', '-STOP', '--', `-${pid}`)
  await until('it is out of service', async () =>
    !(await liveTasksOf(lab, NODE, 'frozen')).some(({ id }) => id === victim!.id))
  await untilNotLed(lab, victim!)
  for (const name of lab.nodes) await untilSteered(lab, name, 8083)
  const { answers, faults } = await underLoad(lab, published(8083), () => untilRunning(lab, NODE, 'frozen', 2),
    { ...ADAPTIVE, perSecond: sized(40, 200) })
  t.same(faults, [], `${answers} answers`)
  await until('it has ended', async () =>
    (await lab.client(NODE).serviceTasks('frozen')).some(({ state }) => state === 'failed'))
  t.match(await lab.tapmesh(NODE, 'service', 'ps', '--no-trunc', 'frozen'),
    /Failed .*"unhealthy: the process listening on 80\/tcp is stopped"/)
  await lab.client(NODE).removeService('frozen')
})

lab.test('a server that listens late gets no connection before: scaled from 2 to 4, and updated', async t => {
  await lab.bareTask(NODE, 'asker', 'mynet')
  const shown = await created
  t.match(shown[0], /1\/2: starting\n[^]*1\/2: running\n[^]*verify: Service converged/)
  await until('it is known that "plain" listens', async () =>
    JSON.stringify(await rowsOf(lab, NODE, 'task')).split('listens').length > 4)
  const loads = await bothWays([8080, 8081], NAMES, async (_, untilServers) => {
    await Promise.all(NAMES.map(name => converge('node2', 'scale', `${name}=4`)))
    await untilServers(NAMES.length * 4)
    await Promise.all(NAMES.map(name => converge(NODE, 'update', '--args', `sh -c '${late('two')}'`, name)))
    await untilServers(NAMES.length * 8)
  })
  for (const { answers, faults, hosts } of loads) {
    t.comment(`${answers} answers of ${Object.keys(hosts).length} tasks`)
    t.same(faults.slice(0, 5), [], `${faults.length} faults`)
  }
  t.equal(Object.keys(loads[1]!.hosts).length, NAMES.length * 8, 'all tasks have answered, old and new ones')
  for (const name of NAMES) t.equal((await serviceOf(lab, NODE, name)).update!.state, 'completed', name)
})

lab.test('the only task of a service moves away from a drained node, and is called all the time', async t => {
  for (const name of NAMES) await lab.client(NODE).removeService(name)
  await lab.tapmesh(NODE, 'service', 'create', '--name', 'single', '--network', 'mynet', '-p', '8082:80',
    '--update-order', 'start-first', '--update-monitor', '500ms', '--', 'sh', '-c', 'sleep 5; exec tapmesh whoami')
  const [before] = await untilConverged(lab, 'single', 1)
  const home = before!.node!.name
  await untilLed(lab, 'single', 1)
  const loads = await bothWays([8082], ['single'], async (outside, inside) => {
    await lab.client(NODE).updateNode(home, { availability: 'drain' })
    await until('it is gone from there', async () => (await lab.client(home).tasks())
      .every(({ id, state }) => id !== before!.container || state === 'exited'))
    await Promise.all([outside(2), inside(2)])
  })
  for (const { answers, faults, hosts } of loads) {
    t.same(faults.slice(0, 5), [], `${faults.length} faults, ${answers} answers`)
    t.equal(Object.keys(hosts).length, 2, 'both have answered')
  }
  const [after] = await untilRunning(lab, NODE, 'single', 1)
  t.not(after!.node!.name, home)
  await lab.client(NODE).updateNode(home, { availability: 'active' })
  await lab.client(NODE).removeService('single')
})
