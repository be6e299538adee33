import test from 'ava'
import { describeShortfall } from './errors.ts'
import type { Round } from './round.ts'

/** @param tokens those in the replies of n1, n2 and n3; a manager without one is down */
function adviceFor(...tokens: string[]): string {
  const asked = ['n1', 'n2', 'n3'].map(node => ({ node, token: 'kept' }))
  const replies = new Map(tokens.map((token, n) => [`n${n + 1}`, { token }]))
  const round = { replies, failures: new Map() } as unknown as Round
  const names = { isDown: () => true, isUp: () => false, nameOf: id => id.toUpperCase() }
  return describeShortfall(names, { asked, round }, { elapsedMs: 0, isStalled: false, stalledMs: 0 }).split('; ')[1]!
}

test('the advice is to start managers only if that can restore the majority', t => {
  t.regex(adviceFor('kept', 'new'), /^start the missing managers/)
  t.regex(adviceFor('new', 'new'), /^start the other managers if you can, then run `tapmesh init --force-new-cluster`/)
  t.regex(adviceFor('new', 'new', 'new'), /^run `tapmesh init --force-new-cluster` on one manager/)
})
