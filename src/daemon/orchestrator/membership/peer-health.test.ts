// How the results of the probes are combined, with a gossip node that is only data.
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import type { KeepAliveState } from '../../../cluster/mesh/keepalive.ts'
import type { ClusterNode, GossipMember } from '../../../overlay/gossip.ts'
import { PathProber } from '../../network/underlay/path-prober.ts'
import { putNode, recordsOf } from '../../store/records/records.test-kit.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import type { ClusterHost } from './host.ts'
import { memberOf } from './members.test-kit.ts'
import { PeerHealth } from './peer-health.ts'

const MEMBER: GossipMember = { name: 'node2', id: 'n2', epoch: 1, address: { host: '192.168.56.12', port: 7946 },
  state: 'alive', reason: '', heardMs: 900, roundTripMs: 5 }

function peerOf(change: Partial<GossipMember>, keepAlive?: Partial<KeepAliveState>, isRemoved = false) {
  const parts = { plane: { underlay: { address: '192.168.56.11', mtu: 1500 } }, state: { pathMtu: null } }
  const host = { clock: new FakeClock(1000), log: pino({ level: 'silent' }), ...parts } as unknown as ClusterHost
  const node = { epoch: 1, members: () => [{ ...MEMBER, ...change }], mesh: { keepAliveOf: () => keepAlive },
    tables: { peers: () => [{ name: 'node2', isEqual: false, clockAheadMs: 3 }], isOverdue: () => false },
  } as unknown as ClusterNode
  return new PeerHealth(host, { node, records: new ClusterRecords(), isRemoved: () => isRemoved }, 'node1').peers()[0]!
}

test('without other probes, a peer is what SWIM and the tables report', t => {
  t.deepEqual(peerOf({}), {
    name: 'node2', id: 'n2', mesh: '192.168.56.12:7946', state: 'alive', reason: '', doubtful: false, rttMs: 5,
    tables: 'differ', lastSeenMsAgo: 100, pathMtuOctets: null, clockAheadMs: 3,
  })
  t.like(peerOf({ name: 'other', heardMs: -Infinity }), { tables: 'unknown', lastSeenMsAgo: null, clockAheadMs: null })
})

test('keepalives supply the round trip and the doubt, but not the state', t => {
  t.like(peerOf({}, { doubt: null, roundTripMs: 2 }), { doubtful: false, rttMs: 2 })
  t.like(peerOf({ state: 'suspect', reason: 'no ack' }, { doubt: 'deaf', roundTripMs: null }),
    { state: 'suspect', doubtful: true, reason: 'deaf', rttMs: 5 })
})

test('a removed node is no peer, even while it gossips', t => {
  t.like(peerOf({}, { doubt: 'deaf' }, true), { state: 'left', reason: 'no longer in the cluster; being notified' })
  t.is(peerOf({ state: 'dead' }, undefined, true).state, 'dead')
  t.is(peerOf({ id: null }, undefined, true).state, 'alive')
})

/** Of node n1, with the nodes n2 and up. */
function healthOf(nodes, members) {
  const records = recordsOf({}, ...nodes)
  const changes = []
  const host = { clock: new FakeClock(1000), log: pino({ level: 'silent' }), state: { pathMtu: null, hasIpv6Nodes: false },
    plane: { underlay: { address: '192.0.2.1', mtu: 1500 }, tunnel: { hearProbes() {} } },
    changes: { runSurely: async change => void changes.push(change) } }
  const node = { members: () => members, mesh: { keepAliveOf: () => ({ doubt: 'deaf' }), route: address => address },
    tables: { peers: () => members.map(({ name }) => ({ name, isEqual: true })), isOverdue: id => id === 'n9' } }
  const health = new PeerHealth(host, { node, records, nodeId: 'n1', isRemoved: () => false }, 'node1')
  return { changes, health, host, node, records }
}

test('a node whose disk has failed is not compared, and this node doubts no peer while its own has', t => {
  const { health, records } = healthOf([{}, {}], [memberOf('n3'), memberOf('n2')])
  const views = () => health.peers().map(({ doubtful, name, tables }) => `${name} ${tables} ${doubtful}`)
  records.setSuspended(['n2'], 'n1')
  t.deepEqual(views(), ['node2 unknown true', 'node3 equal true'])
  records.setSuspended(['n1'], 'n1')
  t.deepEqual(views(), ['node2 unknown false', 'node3 unknown false'])
})

test('a peer shows its other addresses, and is dead when its restart has timed out', t => {
  const source = { host: '203.0.113.9', port: 1 }
  const { health, node } = healthOf([], [memberOf('n9', { host6: 'fd00::9', localHost: '10.0.0.9', source })])
  t.like(health.peers()[0], { state: 'dead', mesh6: '[fd00::9]:7946', localMesh: '10.0.0.9:7946', usesLocal: false,
    source: '203.0.113.9:1' })
  node.mesh.route = () => ({ host: '10.0.0.9' })
  t.true(health.peers()[0].usesLocal)
})

test('tunnels are probed only to listed nodes that are up and not restarting', t => {
  const { health, records } = healthOf([{ localAddress: '10.0.0.2' }, {}, { hidden: true }, {}],
    [memberOf('n2'), memberOf('n3'), memberOf('n4', { state: 'dead' }), memberOf('n5'), memberOf('n6'), memberOf('n7', { id: null })])
  records.setRestarting(new Set(['n3']))
  let followed
  health.tunnels.follow = (_, ends, peers) => followed = [ends.map(({ local, name }) => [name, local]), peers[0].name]
  health.follow()
  t.deepEqual(followed, [[['node2', '10.0.0.2'], ['node5', undefined]], 'node4'])
})

test('the MTU changes once when the first IPv6-only node is listed, and once when the last is gone', t => {
  const { changes, health, records } = healthOf([], [])
  health.tunnels.follow = () => {}
  t.deepEqual(['192.0.2.2', 'fd00::2', 'fd00::3', '192.0.2.2'].map(address => {
    putNode(records, 'n2', { address, hidden: true })
    health.follow()
    return changes.length
  }), [0, 1, 1, 2])
})

test('the paths are measured again when the MTU or the IPv6 address of the underlay changes', t => {
  const { health, host: { plane } } = healthOf([], [])
  const { underlay } = plane
  t.deepEqual([{}, { mtu: 9000 }, { address6: 'fd00::1' }].map(change => {
    let hasMoved = false
    health.move = () => hasMoved = true
    plane.underlay = { ...underlay, ...change }
    health.followUnderlay()
    return hasMoved
  }), [false, true, true])
})

test.serial('paths and tunnels are probed from the start to the close, and the paths again after a move', t => {
  const { health } = healthOf([], [])
  const calls = []
  for (const method of ['start', 'close', 'setMembers']) {
    const original = PathProber.prototype[method]
    PathProber.prototype[method] = () => void calls.push(`paths ${method}`)
    t.teardown(() => PathProber.prototype[method] = original)
  }
  for (const method of ['start', 'close', 'follow']) health.tunnels[method] = () => calls.push(`tunnels ${method}`)
  t.deepEqual(['start', 'move', 'close'].map(method => (health[method](), calls.splice(0))), [
    ['paths start', 'tunnels start'],
    ['paths close', 'paths start', 'tunnels follow', 'paths setMembers'],
    ['paths close', 'tunnels close'],
  ])
})
