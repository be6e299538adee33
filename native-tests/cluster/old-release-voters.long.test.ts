// Three managers that vote go from release cd140290 to this tree and back, one at a time. At each stage every manager
// accepts changes. No change may be lost, and no task replaced.
import type { Test } from 'tap'
import { FEATURE_LEVEL } from '../../src/cluster/features/level.ts'
import { joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { LEVEL_4_RELEASE, useRelease } from '../harness/release.ts'
import { untilConverged } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const timers = { failureDetectionMultiplier: 60, restartSeconds: 600 }
const lab = useLab({ nodes: 4, daemons: false, timers, needs: { tools: ['git', 'tar'], commit: LEVEL_4_RELEASE } })
/** The same hosts, without the one that joins last. */
const managers = new Lab({ nodes: 3, timers })
const old = new Lab({ nodes: 4, timers, tree: useRelease(lab.lacks === false, 1, LEVEL_4_RELEASE) })

const SLEEP = { command: ['sleep', '100000'], stopGraceMs: 0 }
const REPLICAS = 3

/** The result of all acknowledged changes. */
const expected = {
  services: ['web'],
  configs: {} as Record<string, string>,
  serviceLabels: {} as Record<string, string>,
  nodeLabels: {} as Record<string, string>,
}
let changes = 0
let firstTasks: string[] = []

/** Creates, updates and removes objects. The removed service is the one that the previous call has created. */
async function changeThrough(node: string): Promise<void> {
  const client = lab.client(node)
  const name = `change${++changes}`
  const labelsAdd = { [name]: node, last: name }
  await client.createService({ ...SLEEP, name, replicas: 0 })
  await client.createConfig({ name, data: btoa(name) })
  await client.updateService('web', { labelsAdd })
  await client.updateNode('node1', { labelsAdd })
  if (changes > 1) await client.removeService(`change${changes - 1}`)
  expected.services = [name, 'web']
  expected.configs[name] = name
  Object.assign(expected.serviceLabels, labelsAdd)
  Object.assign(expected.nodeLabels, labelsAdd)
}

async function stateOf(node: string): Promise<typeof expected> {
  const client = lab.client(node)
  const configs = await Promise.all(
    (await client.configs()).map(({ name }) =>
      until(`${node} has the content of config ${name}`, () => client.config(name).catch(() => null))
    ),
  )
  return {
    services: (await client.services()).map(({ name }) => name).toSorted(),
    configs: Object.fromEntries(configs.map(({ data, name }) => [name, atob(data)])),
    serviceLabels: (await client.service('web')).spec.labels,
    nodeLabels: (await client.node('node1')).labels,
  }
}

/** Every task that the service has had, and the processes and addresses of those that run. */
async function tasks(cluster: Lab): Promise<string[]> {
  const local = await Promise.all(cluster.nodes.map(node => lab.client(node).tasks()))
  return [
    ...(await lab.client('node1').serviceTasks('web')).map(({ id, state }) => `${id} ${state}`),
    ...local.flat().filter(({ state }) => state === 'running')
      .map(({ endpoints, name, pid }) => `${name} ${pid} ${endpoints.map(({ address }) => address).join()}`),
  ].toSorted()
}

const untilVoting = (cluster: Lab): Promise<unknown> =>
  Promise.all(
    cluster.nodes.map(node =>
      until(`${node} counts all managers as voters`,
        async () => (await lab.client(node).cluster())?.voters?.length === cluster.nodes.length)
    ),
  )

async function checkState(t: Test, when: string, cluster: Lab): Promise<void> {
  await untilEqual(cluster)
  for (const node of cluster.nodes) t.strictSame(await stateOf(node), expected, `${node} has every change ${when}`)
}

/** The state is also checked before the changes, which could repair it. */
async function checkStage(t: Test, level: number, cluster = managers): Promise<void> {
  await untilWhole(cluster)
  await until(`level ${level}`, async () => (await lab.client('node1').featureLevel()).level === level)
  await untilVoting(cluster)
  await checkState(t, 'of the earlier stages', cluster)
  for (const node of cluster.nodes) await changeThrough(node)
  await checkState(t, 'of this stage', cluster)
  t.same(await tasks(cluster), firstTasks, 'no task was replaced')
}

lab.test('three managers of the release vote, and run a service', async t => {
  await Promise.all(managers.nodes.map(node => old.daemon(node, 'start')))
  const client = lab.client('node1')
  await client.initCluster({ name: 'lab' })
  for (const node of managers.nodes.slice(1)) await joinThrough(lab, 'node1', node, 'manager')
  await untilVoting(managers)
  await client.createNetwork({ name: 'private' })
  await client.createService({ ...SLEEP, name: 'web', replicas: REPLICAS, networks: [{ network: 'private' }],
    mounts: [{ source: 'data', target: '/mnt' }] })
  await untilConverged(managers, 'web', REPLICAS)
  firstTasks = await tasks(managers)
  await checkStage(t, 4)
})

for (const node of managers.nodes) {
  lab.test(`${node} is upgraded`, async t => {
    await lab.daemon(node, 'planned-restart')
    await checkStage(t, node === managers.nodes.at(-1) ? FEATURE_LEVEL : 4)
  })
}

lab.test('the release refuses to start until the level is held', async t => {
  await lab.daemon('node2', 'stop')
  t.match((await old.run('node2', 'timeout', '30', 'tapmesh', 'daemon')).stderr, /cluster\.db has format 4/)
  await lab.daemon('node2', 'start')
  await checkStage(t, FEATURE_LEVEL)
})

lab.test('node3 is downgraded as soon as the command that holds the level has returned', async t => {
  await lab.tapmesh('node1', 'cluster', 'feature-level', '--max', '4')
  await old.daemon('node3', 'planned-restart')
  await checkStage(t, 4)
})

for (const node of ['node1', 'node2']) {
  lab.test(`${node} is downgraded`, async t => {
    await old.daemon(node, 'planned-restart')
    await checkStage(t, 4)
  })
}

lab.test('a new manager of the release joins, and gets equal tables', async t => {
  await old.daemon('node4', 'start')
  await joinThrough(lab, 'node1', 'node4', 'manager')
  await checkStage(t, 4, lab)
})
