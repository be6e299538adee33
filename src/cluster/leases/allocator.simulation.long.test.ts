// More seeds of the random histories in allocator.simulation.test.ts.
import test from 'ava'
import { faultOf } from './random-history.test-kit.ts'

/** TAPMESH_SEEDS makes it more, TAPMESH_SEED one of them. */
const SEEDS = Number(process.env['TAPMESH_SEEDS'] ?? 2000)
const ONE = process.env['TAPMESH_SEED']

test('whatever happens, in the end every holder has an address of its own', t => {
  const seeds = ONE === undefined ? Array.from({ length: SEEDS }, (_, i) => i) : [Number(ONE)]
  for (const seed of seeds) {
    const fault = faultOf(seed)
    if (fault !== null) return t.fail(`TAPMESH_SEED=${seed}: ${fault}`)
  }
  t.pass()
})
