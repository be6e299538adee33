// Services on three nodes: tasks are spread, replaced, moved when a node is drained, taken
// up by a daemon that starts anew, and updated some at a time.
// job: services 1
import type { ServiceCreate, ServiceTaskView } from '../../src/api/client.ts'
import { untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import * as services from '../harness/services.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'

const RESTART_DELAY_MS = 1000

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['pgrep'] } })

const tasksOf = (name: string) => lab.client('node1').serviceTasks(name)
const running = (name: string, node = 'node1') => services.liveTasksOf(lab, node, name)
const untilRunning = (name: string, count: number, node = 'node1') => services.untilRunning(lab, node, name, count)
const create = (name: string, more: Partial<ServiceCreate>, node = 'node1') =>
  lab.client(node).createService({ name, command: ['sleep', '100000'], ...more })

const nodesOf = (tasks: readonly ServiceTaskView[]) =>
  tasks.map(task => task.node!.name).sort()

const placesOf = (tasks: readonly ServiceTaskView[]) =>
  tasks.map(task => `${task.slot} ${task.node!.name}`).sort()

async function pidOf(task: ServiceTaskView): Promise<number> {
  return (await lab.task(task.node!.name, task.container!)).pid!
}

/** As kill -9 of all that these tasks of a node are; their numbers are those of that node. */
async function killTasks(node: string, tasks: readonly ServiceTaskView[]): Promise<void> {
  const groups = await Promise.all(tasks.map(async task => -await pidOf(task)))
  await lab.out(node, 'kill', '-KILL', '--', ...groups.map(String))
}

lab.test('C3, C4: replicas are spread over the nodes', async t => {
  await untilEqual(lab)
  await create('web', { replicas: 3, restart: { delayMs: RESTART_DELAY_MS }, update: { monitorMs: 200 },
    rollback: { monitorMs: 200, parallelism: 0 } })
  const tasks = await untilRunning('web', 3)
  t.same(nodesOf(tasks), ['node1', 'node2', 'node3'])
  for (const node of lab.nodes) t.same(placesOf(await untilRunning('web', 3, node)), placesOf(tasks))
  const [first] = tasks
  const local = await lab.task(first!.node!.name, first!.container!)
  t.equal(local.name, `web.${first!.slot}.${first!.id}`)
})

lab.test('C7, C8: scaled up and down; a slot that goes leaves nothing behind', async t => {
  await lab.client('node2').updateService('web', { replicas: 6 })
  t.same(nodesOf(await untilRunning('web', 6)),
    ['node1', 'node1', 'node2', 'node2', 'node3', 'node3'])
  await untilEqual(lab)
  await lab.client('node3').updateService('web', { replicas: 3 })
  await until('three tasks are left', async () => (await tasksOf('web')).length === 3)
  t.same((await tasksOf('web')).map(task => task.slot), ['1', '2', '3'])
})

lab.test('C9: a task that is killed by hand is replaced, and stands in the history', async t => {
  const victim = (await running('web')).find(task => task.slot === '2')!
  await killTasks(victim.node!.name, [victim])
  const next = await until('another task runs in its slot', async () => (await running('web'))
    .find(task => task.slot === '2' && task.id !== victim.id))
  await untilEqual(lab)
  const dead = (await tasksOf('web')).find(task => task.id === victim.id)!
  t.match(dead, { state: 'failed', exitCode: 137, error: 'task: non-zero exit (137)' })
  t.ok(Date.parse(next.stateAt) - Date.parse(dead.stateAt) >= RESTART_DELAY_MS, 'after the restart delay')
})

lab.test('C2: a global service has exactly one task on each node', async t => {
  await create('util', { mode: 'global' }, 'node3')
  await untilEqual(lab)
  t.same(nodesOf(await untilRunning('util', 3)), ['node1', 'node2', 'node3'])
})

lab.test('a daemon that starts anew takes its tasks up, and starts none twice', async t => {
  const before = (await running('web')).find(task => task.node!.name === 'node2')!
  const pid = await pidOf(before)
  await lab.daemon('node2', 'kill')
  await lab.daemon('node2', 'start')
  await untilWhole(lab)
  await untilEqual(lab)
  const tasks = await untilRunning('web', 3)
  t.same(nodesOf(tasks), ['node1', 'node2', 'node3'])
  const here = tasks.find(task => task.node!.name === 'node2')!
  t.equal(here.id, before.id)
  t.equal(await pidOf(here), pid)
})

lab.test('drain: the tasks of a node move away, and new ones do not come', async t => {
  await lab.client('node1').updateNode('node2', { availability: 'drain' })
  await until('nothing runs on node2', async () =>
    (await lab.client('node2').tasks())
      .every(task => task.service === null || task.state === 'exited'))
  await untilEqual(lab)
  const tasks = await untilRunning('web', 3)
  t.notOk(nodesOf(tasks).includes('node2'), nodesOf(tasks).join())
  t.same(nodesOf(await untilRunning('util', 2)), ['node1', 'node3'])
  await lab.client('node1').updateNode('node2', { availability: 'active' })
  t.same(nodesOf(await untilRunning('util', 3)), ['node1', 'node2', 'node3'])
})

lab.test('a rolling update replaces all tasks, one after the other', async t => {
  const before = await running('web')
  await lab.client('node1').updateService('web', { command: ['sleep', '200000'] })
  // Each node is asked about its own slots. A slot that is down in two passes was down between them.
  const slotsUp = async () => (await Promise.all(lab.nodes.map(async node =>
    (await running('web', node)).filter(task => task.node!.name === node)))).flat().map(({ slot }) => slot)
  let fewest = before.length
  await until('the update is over', async () => {
    fewest = Math.min(fewest, new Set([...await slotsUp(), ...await slotsUp()]).size)
    return (await lab.client('node1').service('web')).update?.state === 'completed'
  })
  await untilEqual(lab)
  const after = await running('web')
  t.equal(after.length, 3)
  t.same(placesOf(after), placesOf(before), 'each slot stays on its node')
  t.ok(after.every(task => before.every(old => old.id !== task.id)))
  t.ok(fewest >= 2, `at least 2 of 3 ran all the while, not ${fewest}`)
  t.ok(await runs(after[0]!, 'sleep 200000'))
})

lab.test('a rollback goes back to what was there before', async t => {
  await lab.client('node2').rollBackService('web')
  await services.untilUpdate(lab, 'node1', 'web', 'rollback_completed')
  await untilEqual(lab)
  const [task] = await untilRunning('web', 3)
  t.ok(await runs(task!, 'sleep 100000'))
})

lab.test('a constraint that no node meets: the task waits, and says why', async t => {
  await create('picky', { constraints: ['node.labels.disk==ssd'] })
  const [task] = await tasksOf('picky')
  t.match(task, { state: 'pending', node: null })
  t.match(task!.error, /no suitable node/)
  await lab.client('node1').updateNode('node3', { labelsAdd: { disk: 'ssd' } })
  t.same(nodesOf(await untilRunning('picky', 1)), ['node3'])
})

lab.test('a command that is not there is refused with its reason, and tried later', async t => {
  await create('typo', { command: ['no-such-program'], restart: { delayMs: RESTART_DELAY_MS } })
  const refused = await until('a task was refused', async () => (await tasksOf('typo'))
    .find(task => task.state === 'rejected'))
  t.match(refused.error, /cannot run "no-such-program": executable file not found in \$PATH/)
  await until('and another', async () => (await tasksOf('typo'))
    .filter(task => task.state === 'rejected').length >= 2)
})

lab.test('templates are filled for each task', async t => {
  await create('named', { replicas: 2, hostname: '{{.Service.Name}}-{{.Task.Slot}}',
    env: ['WHERE={{.Node.Hostname}}'] })
  for (const task of await services.untilConverged(lab, 'named', 2)) {
    const node = task.node!.name
    t.equal((await lab.task(node, task.container!)).hostname, `named-${task.slot}`)
    await runs(task, 'sleep 100000') // a process has no environment in the middle of an exec
    t.match(await lab.sh(node, `tr '\\0' '\\n' </proc/$(pgrep -g ${await pidOf(task)} -fx 'sleep 100000')/environ`),
      new RegExp(`^WHERE=${node}$`, 'm'))
  }
})

lab.test('C10: what is removed is gone everywhere', async t => {
  for (const name of ['web', 'util', 'picky', 'typo', 'named']) {
    await lab.client('node1').removeService(name)
  }
  for (const node of lab.nodes) {
    await until(`no task of a service is left on ${node}`, async () =>
      (await lab.api<unknown[]>(node, 'tasks')).length === 0)
    await untilSame(t, `no namespace is left on ${node}`, async () =>
      (await lab.out(node, 'ip', 'netns', 'list')).match(/tm-\S*/g), null)
  }
  await untilEqual(lab)
})

/** Waits until this command runs in the task's process group. */
async function runs(task: ServiceTaskView, command: string): Promise<boolean> {
  const pid = await pidOf(task)
  return until(`${task.name} runs ${command}`, async () =>
    (await lab.run(task.node!.name, 'pgrep', '-g', String(pid), '-fx', command)).code === 0)
}
