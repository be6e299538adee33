// A node may decide only if it has heard from most of the cluster.
import test from 'ava'
import type { Contact } from '../../mesh/contact.ts'
import type { NodeFact } from '../facts.ts'
import { Majority, STEADY_MS } from './majority.ts'
import { nodeOf } from '../services.test-kit.ts'

const NOW_MS = 100_000
const ASKED_MS = NOW_MS - 300
const HERE: Contact = { heardMs: NOW_MS - 100, steadySinceMs: -Infinity, isNear: true,
  isDoubtful: false, hasLeft: false }
const SUSPECT = { ...HERE, heardMs: NOW_MS - 2000, isDoubtful: true }
const DEAD = { ...HERE, heardMs: NOW_MS - 9000, isDoubtful: true, isNear: false }
const QUIET = { ...HERE, heardMs: ASKED_MS - 1 }
const BACK = { ...HERE, steadySinceMs: NOW_MS - STEADY_MS + 1 }
const LEFT = { ...DEAD, hasLeft: true }
const FAR = { ...HERE, isNear: false }

const others = (...contacts: Contact[]): NodeFact[] => contacts.map((contact, n) =>
  nodeOf(`n${n + 2}`, { contact, isAlive: contact !== DEAD && contact !== LEFT }))

type Row = [name: string, others: NodeFact[], isSeen: boolean, isHeard: boolean]
const rows: Row[] = [
  ['a single node', [], true, true],
  ['two nodes', others(HERE), true, true],
  ['two nodes, one is gone: there is no majority', others(DEAD), false, false],
  ['three, one is gone', others(HERE, DEAD), true, true],
  ['three, one is gone and the other is suspected', others(SUSPECT, DEAD), false, false],
  ['three, one is gone and the other has not spoken since', others(QUIET, DEAD), true, false],
  ['three, one is back and the other perhaps about to be', others(BACK, DEAD), true, false],
  ['four, half of them are gone', others(HERE, DEAD, DEAD), false, false],
  ['five, two are gone', others(HERE, HERE, DEAD, DEAD), true, true],
  ['five, three are gone', others(HERE, DEAD, DEAD, DEAD), false, false],
  ['five of which three have left', others(HERE, LEFT, LEFT, LEFT), true, true],
  ['five of which three have left, and the other is gone', others(DEAD, LEFT, LEFT, LEFT), false,
    false],
  ['forty, of which some are listened to', others(...Array.from({ length: 16 }, () => HERE),
    ...Array.from({ length: 23 }, () => FAR)), true, true],
  ['forty, and most of those that are listened to were silent a moment ago',
    others(...Array.from({ length: 7 }, () => HERE), ...Array.from({ length: 9 }, () => BACK),
      ...Array.from({ length: 23 }, () => FAR)), true, false],
]
for (const [name, nodes, isSeen, isHeard] of rows) {
  test(`majority: ${name}`, t => {
    const majority = new Majority([nodeOf('n1'), ...nodes], 'n1', NOW_MS)
    t.is(majority.isSeen, isSeen)
    t.is(majority.isHeardSince(ASKED_MS), isHeard)
  })
}
