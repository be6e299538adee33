// What the kernel has logged on egress interfaces is in the records whenever they are read, although no time passes.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import type { LoggedPacket } from '../../../kernel/firewall/nflog.ts'
import { importCopy, replacements } from '../../fake-kernel/loader.test-kit.ts'
import { fakeTap, TestNode } from '../dataplane/node.test-kit.ts'
import { Lookups } from '../fqdn/lookups.ts'
import { memoryRecord, ModelKernel } from '../host/kernel.test-kit.ts'
import { HostReconciler } from '../host/reconciler.ts'
import { READ_INTERVAL_MS } from './connections-reports.ts'
import { Connections } from './connections.ts'
import { LOG_GROUPS } from './gateway-rules.ts'

const ADDRESS = [172, 19, 0, 3]
const UDP = 17

/** The open sockets by group, with what has not been read. */
const sockets = new Map<number, { packets: LoggedPacket[]; lost: number }>()
const nothing = (): void => {}
let duringWrite = nothing

replacements.set('kernel/firewall/nflog.ts', {
  async openPacketLog(group: number) {
    const empty = () => sockets.set(group, { packets: [], lost: 0 })
    const read = () => {
      const unread = sockets.get(group)
      empty()
      return unread
    }
    empty()
    return { read, close: () => sockets.delete(group) }
  },
})
const { GatewayPolicy } = await importCopy<typeof import('./gateway.ts')>('daemon/network/policy/gateway.ts')

/** The task at ADDRESS sends a datagram. */
function send(port: number): void {
  const packet = Buffer.alloc(28)
  packet[0] = 0x45
  packet[9] = UDP
  packet.set([...ADDRESS, 192, 0, 2, 1], 12)
  packet.writeUInt16BE(port, 22)
  sockets.get(LOG_GROUPS.passed)?.packets.push({ prefix: 'egress audited', packet })
}

async function recorded(connections: Connections): Promise<string[]> {
  return (await connections.read({})).connections.map(({ port, target }) => `${target.task} ${port}`).sort()
}

/** Task "local1" runs at ADDRESS, under the audit policy "out". */
async function setUp(t: ExecutionContext) {
  const node = new TestNode().join()
  const { publisher, state } = node
  const run = mkdtempSync(join(tmpdir(), 'tapmesh-'))
  const fail = (facts: object) => t.fail(JSON.stringify(facts))
  const parts = withLoops({
    clock: new FakeClock(),
    state,
    config: { node: { name: 'me' }, paths: { run }, timers: { reconcileSeconds: 3600 } },
    handlers: { observe: nothing },
    log: { debug: nothing, warn: fail, error: fail },
    plane: { publisher, datapath: { takePolicyReports: () => [], takeUnreportedConnections: () => 0 } },
  })
  const connections = new Connections(parts)
  const kernel = new ModelKernel()
  kernel.beforeChange = () => duringWrite()
  const reconciler = new HostReconciler({ ...parts, kernel, record: memoryRecord() })
  const lookups = new Lookups({ path: join(run, 'lookups'), graceMs: 1000 }, fail)
  const gateway = new GatewayPolicy({ ...parts, lookups, connections, publisher, reconciler,
    policies: publisher.policies })
  reconciler.add(gateway)
  t.teardown(async () => {
    duringWrite = nothing
    await gateway.stop()
    rmSync(run, { recursive: true })
  })
  const start = (slot: number): Promise<void> => {
    const wayOut = { device: `veth${slot}`, address: ADDRESS.join('.') }
    node.run(slot, slot, 'red', `10.0.1.${slot}`, { labels: { job: '' }, wayOut })
    state.taps.set(slot, fakeTap())
    return gateway.apply()
  }
  const remove = (slot: number): Promise<void> => {
    state.taps.delete(slot)
    state.tasks.delete(state.tasks.get(`local${slot}`))
    return gateway.apply()
  }
  node.network('red', 4097, { subnet: '10.0.1.0/24' })
  state.set({ wayOut: { id: 'ab'.repeat(32), subnet: '172.19.0.0/16' } })
  const spec = { name: 'out', targets: [{ labels: ['job'] }], egress: [], audit: true }
  node.put('policy', 'out', { spec, version: 1, createdAt: 1, updatedAt: 1 })
  gateway.start()
  await start(1)
  return { connections, gateway, kernel, node, reconciler, parts, remove, start }
}

test.serial('a query and the totals have the connection that was just made', async t => {
  const { connections } = await setUp(t)
  send(1)
  t.deepEqual(await recorded(connections), ['local1 1'])
  send(2)
  t.like(connections.totals(), [{ count: 2 }])
})

test.serial('the log is read without a query too', async t => {
  const { parts } = await setUp(t)
  send(1)
  parts.clock.advance(READ_INTERVAL_MS)
  t.deepEqual(sockets.get(LOG_GROUPS.passed)!.packets, [])
})

test.serial('tasks that leave at once keep their connections, although they share an address', async t => {
  const { connections, remove, start } = await setUp(t)
  send(1)
  await remove(1)
  await start(2)
  send(2)
  await remove(2)
  t.deepEqual(await recorded(connections), ['local1 1', 'local2 2'])
})

test.serial('the log is closed after the last rule is gone and its packets are recorded', async t => {
  const { connections, gateway, node } = await setUp(t)
  duringWrite = () => send(1)
  node.put('policy', 'out', null)
  await gateway.apply()
  t.deepEqual(await recorded(connections), ['local1 1'])
  t.is(sockets.size, 0)
})

test.serial('a loss counts for the policy of a task that left at once', async t => {
  const { connections, remove } = await setUp(t)
  sockets.get(LOG_GROUPS.passed)!.lost = 3
  await remove(1)
  t.like(await connections.read({ policy: 'out' }), { nodes: [{ lost: 3 }] })
})

test.serial('the next daemon has the connection that was made just before the stop', async t => {
  const { connections, gateway, parts } = await setUp(t)
  send(1)
  connections.stop()
  await gateway.stop()
  const next = new Connections(parts)
  await next.start()
  t.deepEqual(await recorded(next), ['local1 1'])
})

test.serial('a pass that cannot read the host closes no interface while the rules are current', async t => {
  const { kernel, node, parts, reconciler } = await setUp(t)
  const errors = []
  Object.assign(parts.log, { warn: nothing, error: (_, message) => errors.push(message) })
  kernel.addresses = () => Promise.reject(new Error('the table changed during each dump'))
  await reconciler.apply()
  t.deepEqual(errors, [])
  node.put('policy', 'out', null)
  node.publisher.publish()
  await reconciler.settled()
  t.regex(errors.join(), /stay down/)
})
