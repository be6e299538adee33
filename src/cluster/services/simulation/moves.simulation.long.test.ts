// Tasks move away from a drained node: more seeds.
import test from 'ava'
import { checkMoves, checkMovesWithOlderNodes } from './moves.test-kit.ts'

test('moves: a drained node leaves no slot without a task in service, 30 seeds', t => checkMoves(t, 30))

test('moves: nodes of an older release start nothing first, and the drained node is empty all the same',
  t => checkMovesWithOlderNodes(t, 30))
