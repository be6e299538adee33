import test from 'ava'
import { meetsAll, storedConstraint } from './constraints.ts'

const node = { id: 'n', name: 'one', role: 'manager', isAlive: true, availability: 'active',
  labels: { Zone: 'A' } } as const

for (const [written, stored] of [
  ['node.role==Manager', 'node.role==manager'], ['Node.Role != WORKER', 'node.role != worker'],
  ['engine.labels.Zone==A', 'node.labels.Zone==A'], ['NODE.Hostname==One', 'node.hostname==One'],
  [' node.labels.Zone == a ', ' node.labels.Zone == a '],
] as const) {
  test(`"${written}" is stored as "${stored}"`, t => {
    t.is(storedConstraint(written), stored)
    t.true(meetsAll([stored], node))
  })
}
