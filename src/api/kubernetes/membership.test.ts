// Real daemons, and a Secret in memory.
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { startNode } from '../server/daemon.test-kit.ts'
import type { ClusterRecord } from './api.ts'
import { ABSENT_MS, Membership } from './membership.ts'

const OPTIONS = { subnet: '10.244.0.0/16', encrypted: false }

function makeWorld(t: ExecutionContext) {
  const clock = new FakeClock()
  const secret = { record: null as ClusterRecord | null, version: 0 }
  const present = new Set<string>()
  const kubernetes = {
    read: async () => ({ record: secret.record, version: String(secret.version) }),
    async write(record: ClusterRecord | null, version: string) {
      if (version !== String(secret.version)) return false
      Object.assign(secret, { record, version: secret.version + 1 })
      return true
    },
    nodeNames: async () => [...present],
  }
  async function add(nodeName: string) {
    const daemon = await startNode(t, nodeName)
    present.add(nodeName)
    const agent = (options = {}, parts = {}) =>
      new Membership({ ...daemon, kubernetes, clock, ...parts }, { nodeName, ...OPTIONS, ...options })
    const membership = agent()
    const settle = () => until(() => membership.reconcile().catch(() => false), `${nodeName} to be in the cluster`)
    return { ...daemon, agent, membership, settle }
  }
  return { add, kubernetes, present, secret, pass: (ms: number) => clock.run(clock.nowMs() + ms) }
}

test.serial('nodes that start at once form one cluster, and no log has the token', async t => {
  const { add, secret } = makeWorld(t)
  const nodes = [await add('a'), await add('b'), await add('c')]
  t.deepEqual((await Promise.all(nodes.map(node => node.membership.reconcile()))).sort(), [false, false, true])
  for (const node of nodes) {
    await node.settle()
    t.like(await node.client.cluster(), { id: secret.record!.id, role: 'manager', onPartition: 'continue' })
    t.is((await node.client.network('pods')).subnet, OPTIONS.subnet)
    t.false(node.logged.join('').includes(secret.record!.token))
  }
})

test.serial('an interrupted start continues, and an emptied Secret and a rotated token are published', async t => {
  const { add, kubernetes, secret } = makeWorld(t)
  const { agent, client } = await add('a')
  const failing = { ...kubernetes, write: () => Promise.reject(new Error('interrupted')) }
  await t.throwsAsync(agent({}, { kubernetes: failing }).reconcile(), { message: 'interrupted' })
  const { id } = (await client.cluster())!
  t.true(await agent().reconcile())
  secret.record = null
  t.true(await agent().reconcile())
  const { token } = await client.rotateJoinToken('manager')
  t.true(await agent().reconcile())
  t.like(secret.record, { id, token })
  await t.throwsAsync(agent({ encrypted: true }).reconcile(), { message: /exists with .*TAPMESH_ENCRYPTED=false/ })
  await t.throwsAsync(agent({ subnet: '10.9.0.0/16' }).reconcile(), { message: /TAPMESH_SUBNET=10.244.0.0\/16/ })
})

test.serial('a new cluster starts only after all former nodes are deleted or reinstalled', async t => {
  const { add, pass, present, secret } = makeWorld(t)
  const first = await add('a')
  await first.settle()
  await first.stop()
  const { id, members } = secret.record!
  members.push({ name: 'b', address: members[0]!.address })
  const { membership } = await add('b')
  t.false(await membership.reconcile())
  t.deepEqual(secret.record!.members.map(({ name }) => name), ['a'])
  const waits = () => t.throwsAsync(membership.reconcile(), { message: /^cannot join the cluster: a: / })
  await waits()
  pass(10 * ABSENT_MS)
  await waits()
  present.delete('a')
  await waits()
  pass(ABSENT_MS)
  t.false(await membership.reconcile())
  t.true(await membership.reconcile())
  t.not(secret.record!.id, id)
})

test.serial('the leader removes reinstalled and deleted nodes, and keeps one that is only down', async t => {
  const { add, pass, present } = makeWorld(t)
  const { agent, client, settle } = await add('a')
  await settle()
  const self = await client.node('self')
  const other = (id: string, name: string, status: string, role = 'manager') =>
    ({ ...self, id, name, status, role, self: false, managerStatus: '' })
  let nodes = [self, other('old', 'b', 'Down'), other('new', 'b', 'Ready'), other('off', 'c', 'Down'),
    other('deleted', 'd', 'Down'), other('manual', 'e', 'Down', 'worker')]
  present.add('b').add('c')
  const membership = agent({}, { client: { ...client, nodes: async () => nodes,
    removeNode: async (id: string) => { nodes = nodes.filter(node => node.id !== id) } } })
  const after = async (ms: number) => {
    pass(ms)
    await membership.reconcile()
    return nodes.slice(1).map(({ id }) => id)
  }
  t.deepEqual(await after(0), ['new', 'off', 'deleted', 'manual'])
  t.deepEqual(await after(ABSENT_MS - 1), ['new', 'off', 'deleted', 'manual'])
  t.deepEqual(await after(1), ['new', 'off', 'manual'])
  t.deepEqual(await after(ABSENT_MS), ['new', 'off', 'manual'])
})

test.serial('a node with pods does not leave its cluster for another one', async t => {
  const { add, secret } = makeWorld(t)
  const { client, membership, settle } = await add('a')
  await settle()
  await client.runTask({ name: 'pod', networks: [{ network: 'pods' }], labels: { 'tapmesh.container': 'c' } })
  const { id } = secret.record!
  secret.record = { ...secret.record!, id: 'other' }
  await t.throwsAsync(membership.reconcile(), { message: /has pods in tapmesh cluster .* names cluster other/ })
  t.like(await client.cluster(), { id })
})
