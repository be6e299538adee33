import test from 'ava'
import { BACKDATE_MS } from '../../../cluster/identity/ca.ts'
import { REPLICA_STATES } from '../../store/replica/state.ts'
import { countsAsManager, erasesState, getsKeys, type KeyHistory, knowsRemovals, type Meeting, type MeetingPlan,
  planMeeting, type RemovalReport } from './trust-decisions.ts'

const DAY_MS = 86_400_000
const ISSUED_MS = 100 * DAY_MS
const CERTIFICATE = { role: 'manager', notBeforeMs: ISSUED_MS - BACKDATE_MS,
  notAfterMs: ISSUED_MS + 90 * DAY_MS } as const

type Holder = Readonly<{ role?: 'worker'; retiredAtMs?: number; wallMs?: number }>

for (const [what, { retiredAtMs, role, wallMs }, expected] of [
  ['a manager that was never demoted', {}, true],
  ['a worker', { role: 'worker' }, false],
  ['a certificate from before a demotion', { retiredAtMs: ISSUED_MS + 1 }, false],
  ['a certificate from the moment of a demotion', { retiredAtMs: ISSUED_MS }, false],
  ['a certificate from after a demotion, although it is backdated', { retiredAtMs: ISSUED_MS - 1 }, true],
  ['an expired certificate', { wallMs: ISSUED_MS + 91 * DAY_MS }, false],
  ['a certificate that is not valid yet', { wallMs: ISSUED_MS - DAY_MS }, false],
] as [string, Holder, boolean][]) {
  test(`${what} ${expected ? 'counts' : 'does not count'} as a manager`, t => {
    t.is(countsAsManager({ ...CERTIFICATE, ...role && { role } }, retiredAtMs, wallMs ?? ISSUED_MS + DAY_MS), expected)
  })
}

/** A worker without a manager hears it from a manager that it does not know. */
const REPORT: RemovalReport = { isPeerManager: true, isPeerListed: false, isOtherSteppingDown: false, isManager: false,
  hasManager: false }

for (const [what, facts, expected] of [
  ['a lone worker, from an unknown manager', {}, true],
  ['a lone manager, from an unknown manager', { isManager: true }, false],
  ['a worker that has a manager, from an unknown one', { hasManager: true }, false],
  ['a lone worker that knows of a deposed manager, from an unknown one', { isOtherSteppingDown: true }, false],
  ['a lone worker, from a node that is no manager', { isPeerManager: false }, false],
  ['a manager, from a listed one', { isPeerListed: true, isManager: true, hasManager: true }, true],
  ['a worker that knows of a deposed manager, from a listed one', { isPeerListed: true, isOtherSteppingDown: true },
    true],
  ['a worker, from a listed manager whose certificate does not count', { isPeerListed: true, isPeerManager: false },
    false],
] satisfies [string, Partial<RemovalReport>, boolean][]) {
  test(`a removal ${expected ? 'erases' : 'does not erase'} the state of ${what}`, t => {
    t.is(erasesState({ ...REPORT, ...facts }), expected)
  })
}

/** Its keys were replaced for a second removal after the backup. */
const HISTORY: KeyHistory = { state: 'restored', epoch: 3, announcedEpoch: 2, removedMembers: 1 }

for (const [what, facts, expected] of [
  ['restored tables that are older than the keys', {}, false],
  ['restored tables that list a removal for each epoch', { removedMembers: 2 }, true],
  ['restored tables that announce these keys', { announcedEpoch: 3 }, true],
  ['lost tables', { state: 'fetching', announcedEpoch: 0, removedMembers: 0 }, false],
  ['lost tables with the first keys', { state: 'fetching', epoch: 1, announcedEpoch: 0, removedMembers: 0 }, true],
  ['lost tables to which only the announcement has returned', { state: 'fetching', announcedEpoch: 3 }, false],
  ['lost tables to which all removals have returned', { state: 'fetching', removedMembers: 2 }, true],
] satisfies [string, Partial<KeyHistory>, boolean][]) {
  test(`a node with ${what} ${expected ? 'gives' : 'withholds'} its keys`, t => {
    t.is(getsKeys({ isPresent: false, isConfirmed: false }, { ...HISTORY, ...facts }), expected)
  })
}

test('only lost or restored tables can lack a removal that the keys have', t => {
  t.deepEqual(REPLICA_STATES.filter(state => !knowsRemovals({ ...HISTORY, state })), ['fetching', 'restored'])
})

test('a client that gossip reaches, or that the user has named, gets withheld keys', t => {
  t.true(getsKeys({ isPresent: true, isConfirmed: false }, HISTORY))
  t.true(getsKeys({ isPresent: false, isConfirmed: true }, HISTORY))
})

/** Two workers, of which the peer has newer keys. */
const MEETING: Meeting = { keys: 'newer', isManager: false, isCertificateValid: true, isPeerManager: false,
  isPeerCertificateValid: true }

for (const [what, facts, request, mayGossip] of [
  ['a worker meets a worker with newer keys', {}, null, false],
  ['a worker meets a worker of an older release', { keys: 'unknown' }, null, true],
  ['a worker meets a manager with newer keys', { isPeerManager: true }, 'keys', true],
  ['a worker meets a manager of an older release', { isPeerManager: true, keys: 'unknown' }, 'keys', true],
  ['a worker meets a manager with the same keys', { isPeerManager: true, keys: 'equal' }, null, true],
  ['a worker meets a manager with older keys', { isPeerManager: true, keys: 'older' }, null, false],
  ['a manager meets a manager with newer keys', { isManager: true, isPeerManager: true }, 'keys', true],
  ['a manager meets a worker with newer keys', { isManager: true }, 'announced keys', true],
  ['a manager meets an expired node with newer keys', { isManager: true, isPeerCertificateValid: false }, null, true],
  ['an expired node meets a manager', { isCertificateValid: false, isPeerManager: true }, 'certificate', false],
  ['an expired manager meets a worker with newer keys', { isCertificateValid: false, isManager: true }, null, false],
  ['an expired node meets a worker with the same keys', { isCertificateValid: false, keys: 'equal' }, null, true],
] satisfies [string, Partial<Meeting>, MeetingPlan['request'], boolean][]) {
  test(what, t => void t.deepEqual(planMeeting({ ...MEETING, ...facts }), { request, mayGossip }))
}
