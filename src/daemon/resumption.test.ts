// Resumed tables stay in force until the control plane has complete ones.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { wholeUpdate } from '../path/fib/editor.ts'
import { Exclusive } from './common/exclusive.ts'
import { describeNetwork, fakeTap, TestNode } from './network/dataplane/node.test-kit.ts'
import { Publisher } from './network/dataplane/publisher.ts'
import { Resumption } from './resumption.ts'

const VNI = 4097
const ADDRESSES = ['10.0.1.2', '10.0.1.3', '10.0.1.8']

function addTask(node: TestNode, slot: number) {
  node.run(slot + 1, slot, 'red', ADDRESSES[slot])
  node.state.taps.set(slot + 1, fakeTap())
}

function addPeer(node: TestNode) {
  node.node('n2', '192.168.56.12')
  node.endpoint('n2/1', 'red', '10.0.1.8')
}

/** The earlier daemon had two tasks and a peer. This one has adopted the first task, and lacks the peer's rows. */
function restarted(nodeId = 'me') {
  const [before, node] = [new TestNode().join(), new TestNode().join(nodeId)]
  for (const one of [before, node]) one.network('red', VNI)
  addPeer(before)
  for (const slot of [0, 1]) addTask(before, slot)
  const { generation, words } = before.tables
  const ports = [0, 1].map(slot => ({ slot, tap: fakeTap() }))
  const { datapath, traffic, underlay } = new TestNode().tunnel
  const saved = []
  const tunnel = { datapath, traffic, underlay, resumed: { words, ports, node: 'me' }, save: entry => {
    saved.push([entry.update.isWhole, datapath.updates.length])
    tunnel.resumed = null
  } }
  datapath.publish(wholeUpdate(words), { attached: ports, closed: [], detached: [] })
  node.publisher.freeze()
  const publisher = new Publisher({ state: node.state, tunnel, log: {} })
  addTask(node, 0)
  const rows = Promise.withResolvers<void>()
  const calls: string[] = []
  const resumption = new Resumption({ state: node.state, plane: { publisher, tunnel }, changes: new Exclusive(),
    log: { info() {} }, cluster: { rowsLoaded: rows.promise }, ingress: { refresh() {} },
    dns: { takeOver: () => calls.push('take over') },
    forwarding: { dismissStandby: () => calls.push('dismiss'), discardAtStop: () => calls.push('discard') } })
  resumption.start()
  const places = () => describeNetwork(datapath.tables, VNI, ADDRESSES).byAddress.map(place => place !== null)
  return { node, publisher, resumption, rows, datapath, ports, saved, generation, places, calls }
}

test('the first update waits for the rows, replaces everything, and is saved before it is sent', async t => {
  const { datapath, generation, node, places, ports, publisher, resumption, rows, saved } = restarted()
  await resumption.forChanges()
  await nextTurn()
  t.deepEqual([places(), publisher.isCurrent, saved], [[true, true, true], false, []])
  t.true(node.rows.has('endpoint me/1'), 'its own rows are written meanwhile')
  addPeer(node)
  rows.resolve()
  await publisher.released
  t.deepEqual([places(), publisher.isCurrent, saved], [[true, false, true], true, [[true, 1]]])
  t.is(datapath.generation, generation + 1)
  t.deepEqual(ports.map(({ tap }) => tap.closes), [1, 1])
  t.deepEqual([...datapath.ports], [[0, node.state.taps.get(1)]])
})

test('the standby serves DNS queries until the rows are loaded and this daemon responds', async t => {
  const { calls, publisher, rows } = restarted()
  await nextTurn()
  t.deepEqual(calls, [])
  rows.resolve()
  await publisher.released
  t.deepEqual(calls, ['take over', 'dismiss'])
})

test('a stop discards the saved state only on a node without a cluster and without tasks', t => {
  for (const [isMember, hasTask] of [[true, true], [true, false], [false, true], [false, false]]) {
    const { calls, node: { state }, resumption } = restarted()
    if (!isMember) state.set({ link: null })
    if (!hasTask) for (const task of state.tasks.list()) state.tasks.delete(task)
    resumption.stop()
    t.deepEqual(calls, isMember || hasTask ? [] : ['discard'])
  }
})

test('a local change is confirmed only when the tables have it', async t => {
  const { node, publisher, resumption, rows } = restarted()
  addTask(node, 1)
  const confirmed = resumption.forChanges().then(() => publisher.isHeld)
  await nextTurn()
  rows.resolve()
  t.false(await confirmed)
})

test('tables of another cluster are replaced without waiting', async t => {
  const { places, publisher } = restarted('another')
  await publisher.released
  t.deepEqual(places(), [true, false, false])
})

test('a daemon that is stopping changes neither the tables nor the snapshot', async t => {
  const { node, places, publisher, rows, saved } = restarted()
  publisher.freeze()
  rows.resolve()
  node.state.set({ link: null })
  publisher.release()
  await nextTurn()
  t.deepEqual([places(), saved], [[true, true, true], []])
})
