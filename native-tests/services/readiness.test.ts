// Servers that listen long after their process has begun: scaled, updated and moved to another node, and
// each request is answered.
// It runs alone: a request is lost when its client or server gets no processor for as long as a drain lasts.
import { rowsOf } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { type Load, underLoad } from '../harness/request-load.ts'
import { liveTasksOf, serviceOf, untilLed, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const LATE_SECONDS = 25
const STARTED_MS = 60_000
/** Of each service, by each way. */
const PER_SECOND = 50
const NODE = 'node1'
const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['ip'] } })

const late = (word: string): string => `sleep ${LATE_SECONDS}; exec env WORD=${word} tapmesh whoami`
/** How long a task may need says a check, a start period, or what tasks before it did. */
const SERVICES: Readonly<Record<string, string[]>> = {
  checked: ['-p', '8080:80', '--health-tcp', '80', '--update-order', 'start-first', '--update-parallelism', '4'],
  patient: ['-p', '8081:80', '--health-start-period', '60s', '--update-parallelism', '2'],
  plain: ['--update-order', 'start-first', '--update-parallelism', '4'],
}
const NAMES = Object.keys(SERVICES)

/** A command that waits until the service has converged, which takes longer than others may. */
async function converge(node: string, ...words: string[]): Promise<string> {
  const running = lab.start(node, 'tapmesh', 'service', ...words)
  if (await running.ended === 0) return running.stdout
  throw new Error(`${words.join(' ')}: ${running.stderr}${running.stdout}`)
}

async function vipOf(name: string): Promise<string> {
  const { vips } = await serviceOf(lab, NODE, name)
  return `http://${vips.find(({ address }) => !address.startsWith('10.0.0.'))!.address.split('/')[0]}/`
}
const published = (...ports: number[]): string[] =>
  ports.flatMap(port => [`http://192.168.56.11:${port}/`, `http://192.168.56.12:${port}/`])

/** Asks by published ports from outside, and by virtual addresses from a task. */
async function bothWays(ports: readonly number[], names: readonly string[], change: () => Promise<unknown>,
): Promise<Load[]> {
  const vips = await Promise.all(names.map(vipOf))
  const changing = Promise.withResolvers<unknown>()
  const loads = [
    underLoad(lab, published(...ports), () => changing.promise, { perSecond: PER_SECOND * ports.length }),
    underLoad(lab, vips, () => changing.promise, { from: `${NODE}/asker`, perSecond: PER_SECOND * names.length }),
  ]
  changing.resolve(change())
  return Promise.all(loads)
}

/** They need half a minute, in which the first test has something else to look at. */
let created: Promise<string[]>

lab.test('a task that SIGSTOP has stopped gets no connection after its check has failed', async t => {
  await lab.tapmesh(NODE, 'network', 'create', 'mynet')
  created = Promise.all(NAMES.map(name => converge(NODE, 'create', '--name', name, '--network', 'mynet',
    '--replicas', '2', '--update-monitor', '500ms', '--stop-grace-period', '1s', ...SERVICES[name]!, '--',
    'sh', '-c', late('one'))))
  created.catch(() => {})
  await converge(NODE, 'create', '--name', 'frozen', '--replicas', '2', '-p', '8083:80', '--health-tcp', '80',
    '--health-interval', '200ms', '--health-retries', '2', '--health-start-period', '60s', '--update-monitor', '500ms',
    '--stop-grace-period', '1s', '--restart-delay', '0s', '--', 'tapmesh', 'whoami')
  const [victim] = await untilRunning(lab, 'node2', 'frozen', 2)
  const node = victim!.node!.name
  const { pid } = await lab.task(node, victim!.container!)
  await lab.out(node, 'kill', '-STOP', '--', `-${pid}`)
  await until('it is out of service', async () =>
    !(await liveTasksOf(lab, NODE, 'frozen')).some(({ id }) => id === victim!.id), STARTED_MS)
  await untilLed(lab, 'frozen', 1)
  const { answers, faults } = await underLoad(lab, published(8083), () => untilRunning(lab, NODE, 'frozen', 2, STARTED_MS))
  t.same(faults, [], `${answers} answers`)
  t.match(await lab.tapmesh(NODE, 'service', 'ps', '--no-trunc', 'frozen'),
    /Failed .*"unhealthy: the process that listens on 80\/tcp is stopped"/)
  await lab.tapmesh(NODE, 'service', 'rm', 'frozen')
})

lab.test('who listens after 25 s gets no connection before: scaled from 2 to 4, and updated', async t => {
  await lab.bareTask(NODE, 'asker', 'mynet')
  const shown = await created
  t.match(shown[0], /1\/2: starting\n[^]*1\/2: running\n[^]*verify: Service converged/)
  await until('it is known that "plain" listens', async () =>
    JSON.stringify(await rowsOf(lab, NODE, 'task')).split('listens').length > 4, STARTED_MS)
  const loads = await bothWays([8080, 8081], NAMES, () => Promise.all(NAMES.map(async name => {
    await converge('node2', 'scale', `${name}=4`)
    await converge(NODE, 'update', '--args', `sh -c '${late('two')}'`, name)
  })))
  for (const { answers, faults, hosts } of loads) {
    t.comment(`${answers} answers of ${Object.keys(hosts).length} tasks`)
    t.same(faults.slice(0, 5), [], `${faults.length} faults`)
  }
  t.equal(Object.keys(loads[1]!.hosts).length, NAMES.length * 8, 'all tasks have answered, old and new ones')
  for (const name of NAMES) t.equal((await serviceOf(lab, NODE, name)).update!.state, 'completed', name)
})

lab.test('the only task of a service moves away from a drained node, and is called all the time', async t => {
  await lab.tapmesh(NODE, 'service', 'rm', ...NAMES)
  await lab.tapmesh(NODE, 'service', 'create', '--name', 'single', '--network', 'mynet', '-p', '8082:80',
    '--update-order', 'start-first', '--update-monitor', '500ms', '--', 'sh', '-c', 'sleep 5; exec tapmesh whoami')
  const [before] = await untilRunning(lab, NODE, 'single', 1)
  const home = before!.node!.name
  const loads = await bothWays([8082], ['single'], async () => {
    await lab.tapmesh(NODE, 'node', 'update', '--availability', 'drain', home)
    await until('it is gone from there', async () =>
      !(await lab.tapmesh(NODE, 'ps', '--filter', 'name=single')).includes(before!.id)
        && !(await lab.tapmesh('node2', 'ps', '--filter', 'name=single')).includes(before!.id), STARTED_MS)
  })
  for (const { answers, faults, hosts } of loads) {
    t.same(faults.slice(0, 5), [], `${faults.length} faults, ${answers} answers`)
    t.equal(Object.keys(hosts).length, 2, 'both have answered')
  }
  const [after] = await untilRunning(lab, NODE, 'single', 1)
  t.not(after!.node!.name, home)
  await lab.tapmesh(NODE, 'node', 'update', '--availability', 'active', home)
  await lab.tapmesh(NODE, 'service', 'rm', 'single')
})
