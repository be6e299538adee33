import test from 'ava'
import { permits, REPLICA_STATES, stateOf, WAITS_FOR } from './state.ts'

const FLAGS = ['hasStaleRows', 'wasAway', 'hasPeers', 'hasSource', 'hasManagersRows', 'hasAllRows']
const EVIDENCE = ['fetching', 'restored', 'intact'].flatMap(history =>
  Array.from({ length: 2 ** FLAGS.length },
    (_, bits) => ({ history, ...Object.fromEntries(FLAGS.map((flag, n) => [flag, (bits >> n & 1) === 1])) }))
)

const evidenceFor = (purpose, isManagerMissing = false) =>
  EVIDENCE.filter(evidence => permits(stateOf(evidence), purpose, isManagerMissing))

test('every state can occur', t => {
  t.deepEqual([...new Set(EVIDENCE.map(stateOf))].sort(), REPLICA_STATES.toSorted())
})

for (const purpose of ['change alone', 'claim slots', 'prune', 'prune used volumes', 'allocate', 'repair records',
  'reuse a lease', 'delete secrets', 'judge slots', 'rotate keys', 'take floating addresses', 'adopt tasks',
  'judge jobs and owned slots']) {
  test(`a node may not ${purpose} with lost, restored or stale tables`, t => {
    const permitted = evidenceFor(purpose)
    t.not(permitted.length, 0)
    t.true(permitted.every(({ hasStaleRows, history }) => history === 'intact' && !hasStaleRows))
  })
}

test('a manager allocates nothing while a reachable node may have leases that it lacks', t => {
  t.true(evidenceFor('allocate').every(({ hasManagersRows, hasSource }) => hasManagersRows || !hasSource))
})

test('a volume that a service has used is not pruned while a manager is missing', t => {
  t.deepEqual(evidenceFor('prune used volumes', true), [])
})

test('a node that may not change or allocate reports what it waits for', t => {
  const waiting = REPLICA_STATES.filter(state =>
    !['change alone', 'allocate'].every(purpose => permits(state, purpose, false))
  )
  t.deepEqual(waiting, Object.keys(WAITS_FOR))
})
