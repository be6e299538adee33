// Scaling and changes of placement leave the tasks that Docker Swarm 26.1 leaves.
import test, { type ExecutionContext } from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { addWorker } from '../../server/daemon.test-kit.ts'
import { clusterLab } from '../cli.test-kit.ts'

async function lab(t: ExecutionContext) {
  const manager = await clusterLab(t)
  const run = async (line: string): Promise<string> => {
    const { code, stderr, stdout } = await manager.run(...line.split(' '))
    t.is(code, 0, stderr)
    return stdout
  }
  const create = (options: string) => run(`service create -d --name web --update-monitor 1ms ${options} -- sleep 600`)
  const tasks = () => manager.client.serviceTasks('web')
  /** The tasks, once so many run and no other has yet to start or stop. */
  const settled = async (count: number) => {
    const live = async () => (await tasks()).filter(({ state }) => !['failed', 'shutdown'].includes(state))
    await until(async () => {
      const all = await live()
      return all.length === count && all.every(({ desired, state }) => state === 'running' && desired === 'running')
    }, `${count} tasks`)
    return (await live()).map(({ id, node, slot }) => ({ id, node: node!.name, slot }))
  }
  return { create, manager, run, settled, tasks }
}

test('scaling down keeps the running task, and the pending slot later finds its volume', async t => {
  const { create, manager, run, settled, tasks } = await lab(t)
  await addWorker(t, manager)
  await create('--replicas 2 --replicas-max-per-node 1 --mount src=data,dst=/data')
  const [first, second] = await settled(2)
  await run(`node update --availability drain ${first!.node}`)
  await until(async () => (await tasks())[0]!.state === 'pending', 'slot 1 to wait for its volume')
  await run('service scale -q web=1')
  t.deepEqual(await settled(1), [second])
  t.regex(await run('service ls'), /web .* 1\/1/)
  await run(`node update --availability active ${first!.node}`)
  await run('service scale -q web=2')
  t.like(await settled(2), [{ slot: '1', node: first!.node }, second])
})

test('scaling down keeps the spread, and a change of placement replaces only misplaced tasks', async t => {
  const { create, manager, run, settled } = await lab(t)
  await create('--replicas 2')
  const [first] = await settled(2)
  await addWorker(t, manager)
  await run('service scale -q web=4')
  const third = (await settled(4))[2]
  await run('service scale -q web=2')
  t.deepEqual([await settled(2), third!.node], [[first, third], 'node2'])
  for (const change of ['--constraint-add node.platform.os==linux', '--placement-pref-add spread=node.labels.zone',
    '--replicas-max-per-node 5', '--constraint-add node.ip==127.0.0.0/8']) {
    await run(`service update -q ${change} web`)
    t.deepEqual(await settled(2), [first, third], change)
  }
  await run('service update -q --update-delay 1h --constraint-add node.hostname==node1 web')
  t.like(await settled(2), [first, { slot: '3', node: 'node1' }])
})

test('at 0 replicas, failed tasks keep their logs, but hold up no new start, no volume and no image', async t => {
  const { manager, run, settled, tasks } = await lab(t)
  const { client, processOf } = manager
  await run('service create -d --name web --update-monitor 1ms --replicas 2 --restart-condition none '
    + '--mount src=data,dst=/data app:1')
  await settled(2)
  const crashing = await processOf('web.2')
  crashing.write('the reason\n')
  crashing.exit(1)
  await settled(1)
  const stop = async (): Promise<void> => {
    await run('service scale -q web=0')
    await until(async () => (await client.tasks()).length === 1, 'the removal of the tasks that were stopped')
  }
  await stop()
  t.deepEqual((await tasks()).map(({ name, state }) => [name, state]), [['web.2', 'failed']])
  t.is(await run('ps -aq --filter volume=data'), '')
  await run('volume rm data')
  t.is(await run('service logs --raw web'), 'the reason\n')
  await run('service scale -q web=2')
  await settled(2)
  t.is((await manager.run('image', 'rm', 'app:1')).code, 1)
  await stop()
  await run('image rm app:1')
  t.is(await run('service logs --raw web'), '')
  await run('service scale -q web=1')
  await until(async () => (await client.table('task')).filter(({ deleted }) => !deleted).length === 3,
    'one row of each slot, besides that of the new task')
})
