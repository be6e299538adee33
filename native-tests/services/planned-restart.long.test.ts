// Services while the daemon of one of three nodes restarts on purpose.
import { setTimeout as pause } from 'node:timers/promises'
import { DEATH_DEADLINE_MS, stateOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { liveTasksOf, untilConverged } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const timers = { failureDetectionMultiplier: 3 }
const lab = useLab({ nodes: 3, peers: 'cluster', timers })
/** The same hosts, for starting daemons with this restart time. */
const allowing = (restartSeconds: number) => new Lab({ nodes: 3, timers: { ...timers, restartSeconds } })
const statusOf = async (node: string) => (await lab.client('node1').node(node)).status
const RESTART_MS = 30_000

/** What node1 knows of the tasks of `web`, and where it sends their connections. */
async function served() {
  const tasks = (await liveTasksOf(lab, 'node1', 'web')).map(({ addresses, id, node }) => [id, node!.name, addresses])
  const backends = (await lab.client('node1').balanced())
    .flatMap(one => one.backends.map(({ task, weight }) => `${one.network} ${task} ${weight}`))
  return { tasks, backends: backends.toSorted() }
}

lab.test('a planned restart that takes 30 s moves no task', async t => {
  await allowing(600).daemon('node3', 'restart')
  await untilWhole(lab)
  await lab.createNetwork('back', ['node1'])
  await untilEqual(lab)
  await lab.client('node1').createService({ name: 'web', replicas: 3, command: ['sleep', '100000'],
    networks: [{ network: 'back' }] })
  t.ok((await untilConverged(lab, 'web', 3)).some(({ node }) => node!.name === 'node3'))
  const before = await until('node1 balances over all tasks', async () => {
    const now = await served()
    return now.backends.length === 3 && now
  })
  const { joinedAt } = await lab.client('node1').node('node3')
  const changes: string[] = []
  const watching = new AbortController()
  t.teardown(() => watching.abort())
  void (async () => {
    for await (const { change, name } of lab.client('node1').watchCluster(watching.signal)) {
      changes.push(`${change} ${name}`)
    }
  })().catch(() => {})

  await lab.daemon('node3', 'hand-over')
  await pause(RESTART_MS)
  await until('gossip has given node3 up', async () => await stateOf(lab, 'node1', 'node3') === 'dead',
    DEATH_DEADLINE_MS)
  t.same(await served(), before)
  t.match(await lab.tapmesh('node2', 'node', 'ls'), /node3 +Restarting/)
  t.match(await lab.tapmesh('node1', 'node', 'inspect', 'node3'), /"State": "restarting"/)
  t.match((await lab.run('node1', 'tapmesh', 'doctor')).stdout, /the daemon is restarting/)

  await allowing(600).daemon('node3', 'start')
  await until('node3 is ready', async () => await statusOf('node3') === 'Ready')
  await untilConverged(lab, 'web', 3)
  t.same(await served(), before)
  t.equal((await lab.client('node1').node('node3')).joinedAt, joinedAt)
  await until('node3 has written its rows again', () => changes.some(change => change.startsWith('set endpoint/')))
  t.same(changes.filter(change => /^(hide|delete) (endpoint|task|node|lease)\//.test(change)), [])
})

lab.test('the tasks of a service resolve while there is no daemon', async t => {
  await lab.bareTask('node3', 'asker', 'back')
  const addressCount = async (transport: string) =>
    (await lab.out('node3/asker', 'dig', '@127.0.0.11', '+short', '+time=30', '+tries=1', transport, 'tasks.web'))
      .match(/^10\.[\d.]+$/gm)?.length
  await until('the daemon knows all tasks', async () => await addressCount('+notcp') === 3)
  await lab.daemon('node3', 'hand-over')
  for (const transport of ['+notcp', '+tcp']) t.equal(await addressCount(transport), 3, transport)
  await allowing(1).daemon('node3', 'start')
  await lab.client('node3').removeTask('asker', true)
  await until('node3 is ready', async () => await statusOf('node3') === 'Ready')
}, { tools: ['dig'] })

lab.test('a node that is not back in time has failed, and its tasks move', async t => {
  await lab.daemon('node3', 'hand-over')
  await until('all of web runs on the other nodes', async () => {
    const tasks = await liveTasksOf(lab, 'node1', 'web')
    return tasks.length === 3 && tasks.every(({ node }) => node!.name !== 'node3')
  })
  t.equal(await statusOf('node3'), 'Down')
  await lab.daemon('node3', 'start')
  await untilWhole(lab)
  await untilConverged(lab, 'web', 3)
})
