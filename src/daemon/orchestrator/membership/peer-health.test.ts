// How the results of the probes are combined, with a gossip node that is only data.
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import type { KeepAliveState } from '../../../cluster/mesh/keepalive.ts'
import type { ClusterNode, GossipMember } from '../../../overlay/gossip.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import type { ClusterHost } from './host.ts'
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
