// Tasks move away from a drained node: one seed for each cluster size.
import test from 'ava'
import { checkMoves, checkMovesWithOlderNodes } from './moves.test-kit.ts'

test('moves: a drained node leaves no slot without a task in service, 5 seeds', t => checkMoves(t, 5))

test('moves: older nodes start no replacement first, but the drained node still empties, 5 seeds',
  t => checkMovesWithOlderNodes(t, 5))
