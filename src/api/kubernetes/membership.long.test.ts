// Real daemons, and a Secret in memory.
import { existsSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { startNode } from '../server/daemon.test-kit.ts'
import { ABSENT_MS } from './absence.ts'
import { fakeKubernetes } from './api.test-kit.ts'
import { Managers } from './managers.ts'
import { Membership } from './membership.ts'

const OPTIONS = { subnet: '10.244.0.0/16', encrypted: false, checksSubnet: true, kubernetesName: 'a' }

function makeWorld(t: ExecutionContext) {
  const clock = new FakeClock()
  const { addNode, kubernetes, nodes: present, secret } = fakeKubernetes()
  async function add(nodeName: string) {
    const daemon = await startNode(t, nodeName)
    addNode(nodeName, { addresses: [daemon.address] })
    const agent = (options = {}, parts = {}) =>
      new Membership({ ...daemon, kubernetes, clock, ...parts }, { nodeName, ...OPTIONS, ...options })
    const membership = agent()
    const settle = () => until(() => membership.reconcile().catch(() => false), `${nodeName} to be in the cluster`)
    const manage = (managersMax: number) =>
      new Managers({ ...daemon, kubernetes, clock }, { managersMax, usesNodeIp: true }).reconcile()
    const hasKey = () => existsSync(`${daemon.config.paths.state}/identity/ca.key`)
    return { ...daemon, agent, hasKey, manage, membership, settle }
  }
  return { add, kubernetes, present, secret, pass: (ms: number) => clock.run(clock.nowMs() + ms) }
}

test.serial('nodes that start at once form one cluster, and no log has the token', async t => {
  const { add, secret } = makeWorld(t)
  const nodes = [await add('a'), await add('b'), await add('c')]
  t.deepEqual((await Promise.all(nodes.map(node => node.membership.reconcile()))).sort(), [false, false, true])
  for (const node of nodes) {
    await node.settle()
    t.like(await node.client.cluster(), { id: secret.record!.id, onPartition: 'continue' })
    t.is((await node.client.network('pods')).subnet, OPTIONS.subnet)
    t.false(node.logged.join('').includes(secret.record!.token))
  }
  t.is(nodes.filter(node => node.hasKey()).length, 1, 'the token in the Secret admits only workers')
})

test.serial('an interrupted start continues, and an emptied Secret and a rotated token are published', async t => {
  const { add, kubernetes, secret } = makeWorld(t)
  const { agent, client, manage } = await add('a')
  const failing = { ...kubernetes, write: () => Promise.reject(new Error('interrupted')) }
  await t.throwsAsync(agent({}, { kubernetes: failing }).reconcile(), { message: 'interrupted' })
  const { id } = (await client.cluster())!
  t.true(await agent().reconcile())
  secret.record = null
  t.true(await agent().reconcile())
  const { token } = await client.rotateJoinToken('worker')
  t.true(await manage(5))
  t.like(secret.record, { id, token })
  await t.throwsAsync(agent({ encrypted: true }).reconcile(), { message: /exists with .*TAPMESH_ENCRYPTED=false/ })
  await t.throwsAsync(agent({ subnet: '10.9.0.0/16' }).reconcile(), { message: /TAPMESH_SUBNET=10.244.0.0\/16/ })
  await t.throwsAsync(agent({ subnet6: 'fd00::/64' }).reconcile(), { message: /TAPMESH_SUBNET=10.244.0.0\/16 and/ })
})

test.serial('a subnet outside the cluster CIDR stops a new cluster, but not an existing one', async t => {
  const { add, kubernetes, secret } = makeWorld(t)
  const { agent, client } = await add('a')
  const warnings: string[] = []
  const parts = (...cidrs: string[]) => ({ kubernetes: { ...kubernetes, podCidrs: async () => cidrs },
    log: { info() {}, warn: (text: string) => warnings.push(text) } })
  await t.throwsAsync(agent({}, parts('fd00::/64', '10.42.0.0/24')).reconcile(),
    { message: /^TAPMESH_SUBNET 10.244.0.0\/16 is not the cluster CIDR: node a has the pod CIDR 10.42.0.0\/24; set / })
  t.is(await client.cluster(), null)
  t.true(await agent({ checksSubnet: false }, parts('10.42.0.0/24')).reconcile())
  t.true(await agent({}, parts('10.244.3.0/24', 'fd00::/64')).reconcile())
  t.deepEqual(warnings, [])
  const existing = agent({}, parts('10.42.0.0/24'))
  for (secret.record of [secret.record, null]) t.true(await existing.reconcile())
  t.is(warnings.length, 1)
})

test.serial('a node whose name is still in use gets no advice to delete the managers', async t => {
  const { add } = makeWorld(t)
  const [a, b] = [await add('a'), await add('b')]
  await a.settle()
  const joinCluster = () => Promise.reject(new Error('the name b is already in use by a live node'))
  await t.throwsAsync(b.agent({}, { client: { ...b.client, joinCluster } }).reconcile(),
    { message: 'cannot join the cluster yet: a: the name b is already in use by a live node' })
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

test.serial('after an upgrade, the old token is void, and the CA key is only on the current manager', async t => {
  const { add, present, secret } = makeWorld(t)
  const [a, b, c] = [await add('a'), await add('b'), await add('c')]
  await a.settle()
  const { token } = await a.client.joinToken('manager')
  secret.record!.token = token
  await b.settle()
  t.true(b.hasKey())
  const untilOnly = (holder: typeof a, other: typeof a) => until(async () => {
    for (const node of [a, b]) await node.manage(1).catch(t.log)
    return holder.hasKey() && !other.hasKey()
  }, 'one holder of the key')
  await untilOnly(a, b)
  await t.throwsAsync(c.client.joinCluster({ token, seeds: [a.address] }), { message: /token/ })
  present.delete('a')
  await untilOnly(b, a)
})

test.serial('without managers, a worker keeps its pods, and a new cluster starts once they are gone', async t => {
  const { add, pass, present, secret } = makeWorld(t)
  const [a, b, c] = [await add('a'), await add('b'), await add('c')]
  for (const node of [a, b]) await node.settle()
  await until(async () => await a.manage(1) && secret.record!.nodes?.length === 2, 'b in the Secret')
  await b.client.runTask({ name: 'pod', networks: [{ network: 'pods' }], labels: { 'tapmesh.container': 'c' } })
  const record = secret.record!
  await a.stop()
  const worker = b.agent({}, { client: { ...b.client,
    nodes: async () => (await b.client.nodes()).map(node => node.self ? node : { ...node, status: 'Down' }) } })
  const later = async (membership: Membership) => {
    await membership.reconcile().catch(() => {})
    pass(ABSENT_MS)
    return membership.reconcile()
  }
  for (secret.record of [null, record]) t.true(await later(worker), 'the manager may return')
  present.delete('a')
  await t.throwsAsync(later(worker), { message: /^all managers were deleted.*drain and reboot/ })
  await t.throwsAsync(later(c.membership), { message: /left: b\)/ })
  await b.client.removeTask('pod', true)
  t.false(await later(worker))
  t.false(await later(c.membership))
  for (const node of [c, b]) await node.settle()
  t.not(secret.record!.id, record.id)
  t.like(await b.client.cluster(), { id: secret.record!.id })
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
