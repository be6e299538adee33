import test from 'ava'
import { meetsAll, parseConstraint, storedConstraint } from './constraints.ts'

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

for (const [address, constraint, isMet] of [
  ['10.1.2.3', 'Node.IP==10.1.2.3', true],
  ['10.1.2.3', 'node.ip==10.1.2.30', false],
  ['10.1.2.3', 'node.ip != 10.1.2.3', false],
  ['10.1.2.3', 'node.ip==10.1.0.9/16', true],
  ['10.1.2.3', 'node.ip!=10.2.0.0/16', true],
  ['10.1.2.3', 'node.ip==::/0', false],
  ['fd00::1', 'node.ip==FD00:0::1', true],
  ['fd00::1', 'node.ip==fd00::/64', true],
] as const) {
  test(`${address} ${isMet ? 'meets' : 'does not meet'} "${constraint}"`, t => {
    t.is(meetsAll([storedConstraint(constraint)], { ...node, address }), isMet)
  })
}

test('node.ip needs an address or a CIDR', t => {
  for (const value of ['node1', '10.1.2', '10.0.0.0/33']) {
    t.throws(() => parseConstraint(`node.ip!=${value}`), { message: /node\.ip==ADDRESS/ })
  }
})
