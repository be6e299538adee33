// A cluster of the previous release is upgraded node by node while a service grows, with the failure detection of
// production. Nodes of both releases therefore claim the same vacant slots.
import { joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { PREVIOUS_RELEASE, useRelease } from '../harness/release.ts'
import { untilConverged } from '../harness/services.ts'

const NODES = 5
const MANAGERS = 3
const FIRST_REPLICAS = 50
const MORE_REPLICAS = 10

const timers = { failureDetectionMultiplier: 1 }
const lab = useLab({ nodes: NODES, daemons: false, timers, needs: { tools: ['git', 'tar'], commit: PREVIOUS_RELEASE } })
const old = new Lab({ nodes: NODES, timers, tree: useRelease(lab.lacks === false, 1, PREVIOUS_RELEASE) })
const manager = () => lab.client('node1')
let replicas = FIRST_REPLICAS

async function processes() {
  await untilConverged(lab, 'agent', NODES)
  await untilConverged(lab, 'web', replicas)
  const tasks = await Promise.all(lab.nodes.map(node => lab.client(node).tasks()))
  return tasks.flat().filter(({ state }) => state === 'running').map(({ id, pid }) => `${id} ${pid}`)
}

async function starts() {
  const logs = await Promise.all(lab.nodes.map(node => lab.log(node)))
  return logs.join('').split('"task started"').length - 1
}

async function grow(t, before) {
  replicas += MORE_REPLICAS
  await manager().updateService('web', { replicas })
  const after = await processes()
  t.same(before.filter(one => !after.includes(one)), [], 'no task was replaced')
  t.equal(await starts(), NODES + replicas, 'each slot was started once')
}

lab.test('the release runs a global and a replicated service', async t => {
  for (const node of lab.nodes) await old.daemon(node, 'start')
  await manager().initCluster({ name: 'lab' })
  for (const [n, node] of lab.nodes.entries()) {
    if (n > 0) await joinThrough(lab, 'node1', node, n < MANAGERS ? 'manager' : 'worker')
  }
  await untilEqual(lab)
  await manager().createNetwork({ name: 'app' })
  const task = { command: ['sleep', '100000'], networks: [{ network: 'app' }] }
  await manager().createService({ name: 'agent', mode: 'global', ...task })
  await manager().createService({ name: 'web', replicas, ...task })
  t.equal((await processes()).length, NODES + replicas)
})

// Workers and managers take turns, with each kind of restart.
for (const [node, how] of [['node4', 'planned-restart'], ['node1', 'planned-restart'], ['node2', 'crash-restart'],
  ['node5', 'restart'], ['node3', 'planned-restart']]) {
  lab.test(`${node} is upgraded by a ${how}`, async t => {
    const before = await processes()
    await lab.daemon(node, how)
    await untilWhole(lab)
    await grow(t, before)
  })
}

lab.test('the cluster has reached the level of this tree', async t => {
  const { level, nodes } = await manager().featureLevel()
  t.same(nodes.map(node => node.level), lab.nodes.map(() => level))
  await grow(t, await processes())
})
