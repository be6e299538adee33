// A few histories of overlapping commands. updates.simulation.long.test.ts has more.
import test from 'ava'
import { sized } from '../../../base/sizes.test-kit.ts'
import { checkUpdateHistories } from './update-history.test-kit.ts'

const SEEDS = sized(3, 12)

test(`overlapping commands: the first ${SEEDS} histories keep the invariants`, t => checkUpdateHistories(t, 1, SEEDS))
