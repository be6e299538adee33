// A few histories of overlapping commands. updates.simulation.long.test.ts has 2,000.
import test from 'ava'
import { checkUpdateHistories } from './update-history.test-kit.ts'

test('overlapping commands: the first 12 histories keep the invariants', t => checkUpdateHistories(t, 1, 12))
