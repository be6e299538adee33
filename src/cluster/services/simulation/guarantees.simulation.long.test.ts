// A few histories, and the proof that the checker notices a missing safeguard. More seeds are in the release set.
import test from 'ava'
import { checkSeeds } from '../../simulation/seeds.test-kit.ts'
import { GUARANTEES_HISTORIES, runGuaranteesHistory, type Safeguard } from './guarantees-history.test-kit.ts'

const SEEDS = 40
/** The search for a violation ends at the first one. */
const SEARCHED = Array.from({ length: 500 }, (_, n) => n + 1)

test.serial(`the guarantees hold in ${SEEDS} histories`, t => checkSeeds(t, GUARANTEES_HISTORIES, 1, SEEDS))

const VIOLATIONS: readonly (readonly [Safeguard, RegExp])[] = [
  ['majority', /without a majority/],
  ['permits', /beside its process/],
  ['volume table', /on an empty volume/],
  ['wait for tables', /on an empty volume/],
]

for (const [safeguard, violation] of VIOLATIONS) {
  test.serial(`the checker fails without the ${safeguard}`, t => {
    const seed = SEARCHED.find(one => violation.test(runGuaranteesHistory(one, safeguard).fault ?? ''))
    t.not(seed, undefined)
    t.is(runGuaranteesHistory(seed!).fault, null)
  })
}
