// Two managers go from release cd140290, which has feature level 4, to this tree and back.
import type { Test } from 'tap'
import { FEATURE_LEVEL } from '../../src/cluster/features/level.ts'
import { joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { LEVEL_4_RELEASE, useRelease } from '../harness/release.ts'
import { untilConverged, untilUpdate } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const timers = { failureDetectionMultiplier: 60, restartSeconds: 600 }
const lab = useLab({ nodes: 2, daemons: false, timers,
  needs: { tools: ['git', 'tar', 'ping'], commit: LEVEL_4_RELEASE } })
const old = new Lab({ nodes: 2, timers, tree: useRelease(lab.lacks === false, 1, LEVEL_4_RELEASE) })

const NETWORKS = Array.from({ length: 9 }, (_, n) => ({ network: `net${n + 1}` }))
const SLEEP = { command: ['sleep', '100000'], stopGraceMs: 0 }
const SERVICE = { ...SLEEP, mode: 'global' as const, update: { parallelism: 0, monitorMs: 0 } }
const createProxy = () => lab.client('node1').createService({ ...SERVICE, name: 'proxy', networks: NETWORKS })

async function runningTasks(): Promise<string[]> {
  const all = await Promise.all(lab.nodes.map(node => lab.client(node).tasks()))
  return all.flat().filter(({ state }) => state === 'running').map(({ name, pid }) => `${name} ${pid}`).toSorted()
}

async function keepsTasks(t: Test, what: string, action: () => Promise<unknown>): Promise<void> {
  const before = await runningTasks()
  await action()
  await untilWhole(lab)
  await untilEqual(lab)
  await untilConverged(lab, 'web', 2)
  t.same(await runningTasks(), before, `${what} replaces no task`)
}

const untilLevel = (level: number) =>
  until(`level ${level}`, async () => (await lab.client('node1').featureLevel()).level === level)

lab.test('a service needs level 5 for a ninth network, and a task from `run` does not', async t => {
  for (const node of lab.nodes) await old.daemon(node, 'start')
  await lab.client('node1').initCluster({ name: 'lab' })
  await joinThrough(lab, 'node1', 'node2', 'manager')
  for (const { network } of NETWORKS) await lab.client('node1').createNetwork({ name: network, attachable: true })
  await lab.client('node1').createService({ ...SERVICE, name: 'web', networks: NETWORKS.slice(1) })
  await untilConverged(lab, 'web', 2)
  await keepsTasks(t, 'the upgrade of node1', () => lab.daemon('node1', 'planned-restart'))
  await t.rejects(createProxy(),
    /"more than 8 networks" in service "proxy" needs feature level 5, but the cluster has level 4; .* node node2$/)
  await lab.client('node1').runTask({ ...SLEEP, name: 'own', networks: NETWORKS })
  await keepsTasks(t, 'the upgrade of node2', () => lab.daemon('node2', 'planned-restart'))
  await untilLevel(FEATURE_LEVEL)
  await keepsTasks(t, 'a later change', () => lab.client('node1').updateService('web', { labelsAdd: { a: 'b' } }))
})

lab.test('while a service needs level 5, the release refuses to start, and the level cannot be held', async t => {
  await createProxy()
  await untilConverged(lab, 'proxy', 2)
  await untilEqual(lab)
  await keepsTasks(t, 'a downgrade without preparation', async () => {
    await lab.daemon('node2', 'stop')
    t.match((await old.run('node2', 'tapmesh', 'daemon')).stderr, /cluster\.db has format 3/)
    await lab.daemon('node2', 'start')
  })
  await t.rejects(lab.client('node1').setFeatureLevel({ max: 4 }),
    /cannot return to feature level 4: proxy \(more than 8 networks\)/)
})

lab.test('with the level held, both nodes go back to the release', async t => {
  await lab.client('node1').updateService('proxy', { networksRemove: ['net1'] })
  await untilUpdate(lab, 'node1', 'proxy', 'completed')
  await untilConverged(lab, 'proxy', 2)
  await keepsTasks(t, 'holding the level', () => lab.tapmesh('node1', 'cluster', 'feature-level', '--max', '4'))
  for (const node of lab.nodes)
    await keepsTasks(t, `the downgrade of ${node}`, () => old.daemon(node, 'planned-restart'))
  t.has(await lab.client('node1').featureLevel(), { level: 4, nodes: [{ level: 4 }, { level: 4 }] })
  t.equal((await lab.client('node1').task('own')).endpoints.length, 9)
  await lab.tapmesh('node1', 'exec', 'own', '--', 'ping', '-c', '1', '-w', '30', 'tasks.web.net9')
})

lab.test('a node of the release joins unless a service needs level 5', async t => {
  await lab.client('node1').removeTask('own', true)
  await Promise.all(lab.nodes.map(node => lab.client(node).leaveCluster(true)))
  await lab.daemon('node1', 'restart')
  await lab.client('node1').initCluster({ name: 'new' })
  for (const { network } of NETWORKS) await lab.client('node1').createNetwork({ name: network })
  await lab.client('node1').createService({ ...SERVICE, name: 'web', networks: NETWORKS.slice(1) })
  await createProxy()
  await t.rejects(joinThrough(lab, 'node1', 'node2', 'worker'),
    /uses feature level 5; upgrade the node, or run .*--max 4/)
  await lab.client('node1').removeService('proxy')
  await joinThrough(lab, 'node1', 'node2', 'worker')
  t.equal((await untilConverged(lab, 'web', 2)).length, 2)
})
