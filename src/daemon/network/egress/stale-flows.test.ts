// Which conntrack entries are deleted, and when, against a table in memory.
import { setImmediate as turn } from 'node:timers/promises'
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { parseIp } from '../../../base/ip.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import type { Flow } from '../../../kernel/firewall/conntrack.ts'
import { importCopy, replacements } from '../../fake-kernel/loader.test-kit.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import type { NetworkRecord, TaskRecord, WayOutRecord } from '../../store/state.ts'
import { address6Of } from '../networks/gateway-subnet.ts'

const kernel = { flows: [] as Flow[], dumps: 0, isBroken: false }
replacements.set('kernel/firewall/conntrack.ts', {
  async deleteFlows(matches: (flow: Flow) => boolean) {
    kernel.dumps += 1
    if (kernel.isBroken) throw new Error('no conntrack')
    kernel.flows = kernel.flows.filter(one => !matches(one))
  },
})
const { PAUSE_MS_MIN, RETRIED_MAX, StaleFlows } = await importCopy<typeof import('./stale-flows.ts')>(
  'daemon/network/egress/stale-flows.ts',
)

const [HOST, OTHER_HOST_ADDRESS, PEER] = ['192.0.2.1', '192.0.2.2', '198.51.100.7']
const NETWORK = { id: 'egress', subnet: '172.18.0.0/16' } as WayOutRecord
const PODS = { id: 'pods', name: 'pods', subnet: '10.7.0.0/24', subnet6: 'fd00:7::/64' } as NetworkRecord

/** `from` sends to `to`, which DNAT changes to `receiver`; SNAT shows `from` as `shown`. All use the same port. */
function flow(from: string, to: string, { port = 5000, protocol = 17, receiver = to, shown = from } = {}): Flow {
  return { protocol, hasReply: true,
    original: { source: parseIp(from), destination: parseIp(to), destinationPort: port },
    reply: { source: parseIp(receiver), destination: parseIp(shown), destinationPort: port } }
}

function startNode(wayOut = NETWORK, more: { device: string; address: string; prefix: number }[] = []) {
  kernel.dumps = 0
  const [clock, state] = [new FakeClock(), memoryState({ wayOut, networks: [PODS] })]
  const hostAddresses = () => [...[HOST, OTHER_HOST_ADDRESS].map(address => ({ device: 'eth0', address, prefix: 24 })),
    { device: 'eth0', address: 'fe80::1', prefix: 64 }, ...more]
  const parts = withLoops({ clock, state, hostAddresses, log: pino({ level: 'silent' }),
    modules: { missing: new Set<string>() }, reconciler: { async settled() {} } })
  const flows = new StaleFlows(parts)
  flows.start()
  const run = (address: string, fields = {}): TaskRecord => {
    const task = { id: address, name: address, endpoints: [], wayOut: { address }, ...fields } as unknown as TaskRecord
    state.tasks.add(task)
    return task
  }
  const stop = (task: TaskRecord): void => state.tasks.update(task, { wayOut: null, endpoints: [] })
  const pass = async (ms: number): Promise<void> => {
    clock.advance(ms)
    await turn()
  }
  return { ...parts, flows, run, stop, pass }
}

test.serial("a stopped task's entries go in both families, and those of others stay", async t => {
  const { pass, run, stop } = startNode()
  const tasks = [run('172.18.0.3'),
    run('pod', { wayOut: null, routed: true, endpoints: [{ network: 'pods', address: '10.7.0.5' }] })]
  run('172.18.0.4')
  const live = [flow('172.18.0.4', PEER, { shown: HOST }), flow(PEER, HOST), flow(HOST, '10.7.0.6')]
  kernel.flows = [...live, flow('172.18.0.3', PEER, { shown: HOST }), flow('10.7.0.5', PEER, { shown: HOST }),
    flow(PEER, HOST, { protocol: 6, receiver: '172.18.0.3' }), flow('fd00:7::5', '2001:db8::1'),
    flow(address6Of(NETWORK, '172.18.0.3'), '2001:db8::1')]
  tasks.forEach(stop)
  await pass(0)
  t.deepEqual(kernel.flows, live)
})

test.serial('the table is read once a second while 1,000 tasks stop, and not when they start', async t => {
  const { flows, pass, run, state, stop } = startNode()
  const tasks = Array.from({ length: 1000 }, (_, n) => run(`172.18.${1 + (n >> 8)}.${n & 255}`))
  for (const task of tasks) await flows.clearFor(task)
  t.is(kernel.dumps, 0)
  kernel.flows = tasks.map(({ id }) => flow(id, PEER))
  for (const task of tasks) {
    stop(task)
    await pass(5)
  }
  await pass(PAUSE_MS_MIN)
  t.deepEqual([kernel.flows, state.wayOut!.freedAddresses, kernel.dumps], [[], undefined, 6])
})

test.serial("an address is cleared before its next owner sends, and the new owner's entries stay", async t => {
  const { flows, pass, run, stop } = startNode()
  stop(run('172.18.0.9'))
  await pass(0)
  stop(run('172.18.0.3'))
  kernel.flows = [flow('172.18.0.3', PEER)]
  await flows.clearFor(run('172.18.0.3', { id: 'next' }))
  t.deepEqual(kernel.flows, [])
  kernel.flows = [flow('172.18.0.3', PEER)]
  stop(run('172.18.0.9'))
  await pass(PAUSE_MS_MIN)
  t.is(kernel.flows.length, 1)
})

test.serial('the next daemon finishes the work, unless another program has the subnet now', async t => {
  const { flows, run, state, stop } = startNode()
  stop(run('172.18.0.3'))
  flows.stop()
  kernel.flows = [flow('172.18.0.3', PEER)]
  await startNode(state.wayOut!, [{ device: 'docker_gwbridge', address: '172.18.0.1', prefix: 16 }]).pass(0)
  t.is(kernel.flows.length, 1)
  await startNode(state.wayOut!, [{ device: 'tapmesh_gw', address: '172.18.0.1', prefix: 16 }]).pass(0)
  t.deepEqual(kernel.flows, [])
})

test.serial('a published UDP port takes over the flows that lead nowhere', async t => {
  const { flows, run } = startNode()
  run('172.18.0.4')
  const live = [flow(PEER, OTHER_HOST_ADDRESS), flow(PEER, HOST, { port: 5001 }), flow(PEER, HOST, { protocol: 6 }),
    flow('172.18.0.4', PEER, { shown: HOST }), flow(PEER, HOST, { receiver: '172.18.0.3' })]
  kernel.flows = [...live, flow(PEER, HOST), flow(HOST, PEER), flow('172.18.0.77', PEER, { shown: HOST })]
  await flows.clearFor(run('172.18.0.3', { boundPorts: [{ protocol: 'udp', published: 5000, hostIp: HOST }] }))
  t.deepEqual(kernel.flows, live)
})

test.serial('a published TCP port takes over connections without a reply, without delaying the start', async t => {
  const { flows, pass, run } = startNode()
  const tcp = (hasReply: boolean, more = {}) => ({ ...flow(PEER, HOST, { protocol: 6, ...more }), hasReply })
  const live = [tcp(true), tcp(false, { port: 5001 }), tcp(false, { receiver: '172.18.0.3' }), flow(PEER, HOST)]
  kernel.flows = [...live, tcp(false)]
  await flows.clearFor(run('172.18.0.3', { boundPorts: [{ protocol: 'tcp', published: 5000 }] }))
  t.is(kernel.dumps, 0)
  await pass(0)
  t.deepEqual(kernel.flows, live)
})

test.serial('a task starts although the table cannot be read', async t => {
  const { flows, run, state, stop } = startNode()
  kernel.isBroken = true
  t.teardown(() => void (kernel.isBroken = false))
  stop(run('172.18.0.3'))
  await flows.clearFor(run('172.18.0.3'))
  t.deepEqual([kernel.dumps, state.wayOut!.freedAddresses], [1, undefined])
})

test.serial('a pass that fails is reported and repeated, but not for an address that is in use again', async t => {
  const { flows, loops, pass, run, stop } = startNode()
  kernel.isBroken = true
  t.teardown(() => void (kernel.isBroken = false))
  for (const address of ['172.18.0.3', '172.18.0.4']) stop(run(address))
  await pass(0)
  t.like(loops.faults(), [{ what: 'delete stale conntrack entries', error: { message: 'no conntrack' } }])
  await flows.clearFor(run('172.18.0.4'))
  const live = flow('172.18.0.4', PEER, { shown: HOST })
  Object.assign(kernel, { isBroken: false, flows: [flow('172.18.0.3', PEER, { shown: HOST }), live] })
  await pass(PAUSE_MS_MIN)
  t.deepEqual([kernel.flows, loops.faults()], [[live], []])
})

test.serial('failing passes keep a bounded amount of work, and none without the kernel module', async t => {
  const { loops, modules, pass, run, state, stop } = startNode()
  kernel.isBroken = true
  t.teardown(() => void (kernel.isBroken = false))
  for (let n = 0; n < RETRIED_MAX; n += 1) stop(run(`172.18.${1 + (n >> 8)}.${n & 255}`))
  await pass(0)
  stop(run('172.18.0.3'))
  t.is(state.wayOut!.freedAddresses!.length, RETRIED_MAX + 2)
  modules.missing.add('conntrack')
  await pass(PAUSE_MS_MIN)
  t.deepEqual([state.wayOut!.freedAddresses, loops.faults()], [undefined, []])
})

test.serial("publishing a service's port deletes the entries of tasks that sent to it before", async t => {
  const { flows, pass, run } = startNode()
  run('172.18.0.3')
  const live = [flow('172.18.0.3', HOST, { shown: '127.0.16.0' }), flow('172.18.0.3', HOST, { port: 5001 }),
    flow('172.18.0.3', HOST, { protocol: 6 }), flow('172.18.0.3', PEER), flow(PEER, HOST)]
  kernel.flows = [...live, flow('172.18.0.3', HOST), { ...flow('172.18.0.3', HOST, { protocol: 6 }), hasReply: false }]
  flows.notePublished([{ published: 5000, protocol: 'udp' }, { published: 5000, protocol: 'tcp' }])
  await pass(0)
  t.deepEqual(kernel.flows, live)
  flows.notePublished([])
  await pass(PAUSE_MS_MIN)
  t.is(kernel.dumps, 1)
})
