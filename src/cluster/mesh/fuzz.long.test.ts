// A million damaged datagrams and streams: memory does not grow with the input, and every fault is reached.
// TAPMESH_FUZZ_SEED sets the first seed, and TAPMESH_FUZZ_DATAGRAMS the number of rounds.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import test from 'ava'
import { MEMBERLIST_FAULTS } from '../../wire/memberlist/faults.ts'
import { FIRST_SEED, fuzzRound, sums } from './fuzz.test-kit.ts'

const SEED = Number(process.env['TAPMESH_FUZZ_SEED'] ?? FIRST_SEED)
const DATAGRAMS = Number(process.env['TAPMESH_FUZZ_DATAGRAMS'] ?? 1_000_000)
const BATCHES = 50
/** What is still held when the collector has been there. */
const GROWTH_MAX_OCTETS = 16 * 1024 * 1024
/** Whatever the collector does: all that the process ever had. */
const RESIDENT_MAX_OCTETS = 512 * 1024 * 1024

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

function memoryOctets(): number {
  collect()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

const startOctets = memoryOctets()

for (let batch = 0; batch < BATCHES; batch += 1) {
  test.serial(`damaged datagrams, seed ${SEED}, part ${batch + 1} of ${BATCHES}`, t => {
    const rounds = Math.ceil(DATAGRAMS / BATCHES)
    for (let i = 0; i < rounds; i += 1) fuzzRound(SEED + batch * rounds + i)
    t.true(memoryOctets() - startOctets < GROWTH_MAX_OCTETS)
  })
}

test.serial('memory was bounded, and the damage reached every corner', t => {
  t.true(process.resourceUsage().maxRSS * 1024 < RESIDENT_MAX_OCTETS)
  if (DATAGRAMS < 1_000_000) return
  t.deepEqual([...sums.faults.keys()].sort(), MEMBERLIST_FAULTS.toSorted())
  t.true(sums.messages > DATAGRAMS / 20)
  t.true(sums.drains > DATAGRAMS / 1000)
})
