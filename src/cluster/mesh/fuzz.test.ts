// The first of the damaged datagrams and streams of fuzz.long.test.ts. TAPMESH_FUZZ_SEED sets the first seed.
import test from 'ava'
import { FIRST_SEED, fuzzRound, sums } from './fuzz.test-kit.ts'

const SEED = Number(process.env['TAPMESH_FUZZ_SEED'] ?? FIRST_SEED)
const ROUNDS = 20_000

test(`${ROUNDS} damaged datagrams and streams are read or refused`, t => {
  for (let round = 0; round < ROUNDS; round += 1) fuzzRound(SEED + round)
  t.true(sums.messages > ROUNDS / 20)
  t.true(sums.streams > 0 && sums.faults.size > 0)
})
