import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { IpAddress } from '../../../base/ip.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { defaultDenyPolicy } from '../../../cluster/policy/select.ts'
import type { ConnectionReport } from '../../../path/policy/reports.ts'
import { ConnectionLog, CONNECTIONS_MAX, type Observation, PEER_ADDRESSES_MAX } from './connections-log.ts'
import { partyOf, READ_INTERVAL_MS, type ReportParts, ReportReader } from './connections-reports.ts'
import { type KnownPeer, PeerNumbers } from '../policy-tables/peer-numbers.ts'
import { type Selection, taskNumber } from '../policy-tables/policies.ts'

const known = (service: string | null, labels = {}): KnownPeer =>
  ({ name: `${service ?? 'alone'}.1`, identity: { service, labels, networks: ['net'] } })

const SEEN: Observation = {
  direction: 'ingress', target: partyOf(known('db')), peer: partyOf(known('api')), network: 'net', protocol: 'tcp',
  port: 5432, verdict: 'allowed', policies: ['db'], allowedBy: 'db', count: 1,
}

test('equal connections are summed, and listed by policy, verdict and age', t => {
  const log = new ConnectionLog()
  log.add(SEEN, 1000)
  log.add({ ...SEEN, verdict: 'denied', port: 22, policies: ['other'] }, 2000)
  log.add({ ...SEEN, count: 2 }, 3000)
  t.deepEqual(log.list({}, 3000).map(({ count, firstMs, lastMs }) => [count, firstMs, lastMs]),
    [[3, 1000, 3000], [1, 2000, 2000]])
  t.deepEqual([{ denied: true }, { policy: 'db' }, { withinMs: 999 }, { limit: 1 }]
    .map(query => log.list(query, 3000).map(({ port }) => port)), [[22], [5432], [5432], [5432]])
})

test('a port scan evicts only denied entries, which are counted as lost and stay in the totals', t => {
  const log = new ConnectionLog()
  log.add(SEEN, 0)
  for (let port = 1; port <= CONNECTIONS_MAX + 10; port++) log.add({ ...SEEN, verdict: 'denied', port }, port)
  t.is(log.list({}, 0).length, CONNECTIONS_MAX + 1)
  t.is(log.list({}, 0).at(-1)!.verdict, 'allowed')
  t.like(log.losses.list({}, 0), [{ count: 10, lastMs: 10, policies: ['db'], target: SEEN.target }])
  t.deepEqual(log.totals().map(({ count, verdict }) => [verdict, count]), [['allowed', 1], ['denied', CONNECTIONS_MAX + 10]])
})

test('many peer addresses of one port share an entry', t => {
  const log = new ConnectionLog()
  for (const n of [...Array(200).keys(), 0]) log.add({ ...SEEN, peer: partyOf(null, `192.0.2.${n}`) }, 0)
  const counts = new Map(log.list({}, 0).map(({ count, peer }) => [peer.address, count]))
  t.deepEqual([counts.size, counts.get(null), counts.get('192.0.2.0'), log.losses.list({}, 0)],
    [PEER_ADDRESSES_MAX + 1, 200 - PEER_ADDRESSES_MAX, 2, []])
})

test('tasks that reuse a name with other labels keep their own entries', t => {
  const log = new ConnectionLog()
  for (const side of ['peer', 'target']) {
    for (const labels of [{ a: '1', b: '2' }, { b: '2', a: '1' }, { a: '3' }]) {
      log.add({ ...SEEN, [side]: partyOf(known(null, labels)) }, 0)
    }
  }
  t.deepEqual(log.list({}, 0).map(({ count }) => count), [2, 1, 2, 1])
})

test('a task keeps its address only if no selector can name it', t => {
  t.deepEqual([known('api'), known(null, { tier: 'web' }), known(null), null].map(one => partyOf(one, '10.0.1.9').address),
    [null, null, '10.0.1.9', '10.0.1.9'])
})

function reading() {
  const clock = new FakeClock()
  const selected = new WatchedMap<Selection>()
  const policy = { number: 7, spec: { ...defaultDenyPolicy('net'), name: 'db' } }
  const [waiting, recorded, lost]: [ConnectionReport[], Observation[], number[]] = [[], [], []]
  new ReportReader({
    ...withLoops({ clock }),
    readOthers() {}, takeReports: () => waiting.splice(0), record: one => recorded.push(one), lose: ({ count }) => lost.push(count),
    takeUnreported: () => 0,
    state: { tasks: new Map([['id', { name: 'db.1' }]]), networks: { list: () => [{ id: 'n', name: 'net', vni: 4097 }] },
    } as unknown as ReportParts['state'],
    policies: { selected, peerNumbers: new PeerNumbers(),
      peerAt: () => known('api'), policyAt: number => number === 7 ? policy : undefined },
  })
  selected.put('id', { identity: known('db').identity, ingress: { isAudit: false, policies: [policy] }, egress: null })
  const report = (more: Partial<ConnectionReport> = {}): number => waiting.push({
    task: taskNumber('id'), peerNumber: 0, vni: 4097, direction: 'ingress', peer: IpAddress.tryParse('fd00::9')!,
    isEndpoint: true, protocol: 6, port: 5432, verdict: 'allowed', policy: 7, isAmbiguous: false, count: 1, ...more,
  })
  return { clock, selected, recorded, lost, report }
}

test('reports get names; a sender that is no endpoint stays an address', t => {
  const { clock, recorded, report } = reading()
  report()
  report({ isEndpoint: false, protocol: 58, port: 0, verdict: 'denied' })
  clock.advance(READ_INTERVAL_MS)
  t.deepEqual(recorded, [SEEN,
    { ...SEEN, peer: partyOf(null, 'fd00::9'), protocol: 'icmp', port: null, verdict: 'denied', allowedBy: null }])
})

test('unrestricted directions are not recorded, and a guessed direction counts as lost', t => {
  const { clock, lost, recorded, report } = reading()
  report({ direction: 'egress', policy: 0 })
  report({ verdict: 'audited', isAmbiguous: true, count: 3 })
  clock.advance(READ_INTERVAL_MS)
  t.deepEqual([recorded, lost], [[], [3]])
})

test('the last connections of a removed task are recorded', t => {
  const { recorded, report, selected } = reading()
  report()
  selected.put('id', undefined)
  t.deepEqual(recorded, [SEEN])
})
