import test from 'ava'
import { ConflictError } from '../../base/errors.ts'
import { makeRandom, pick } from '../../base/prng.ts'
import { Bench } from '../tables/pair.test-kit.ts'
import { SPECS } from '../tables/simulation.test-kit.ts'
import { writeOf } from './managers.test-kit.ts'
import { AgreedRows, decodeRows } from './rows.ts'

function rowsOf(name) {
  const bench = new Bench(name)
  return new AgreedRows({ tables: bench.tables, step: event => bench.step(event), nowMs: () => 0, names: [SPECS] })
}

test('rows enter the tables only when they are adopted, and deleting nothing is no change', t => {
  const rows = rowsOf('a')
  const encoded = rows.encode([writeOf('x', 1), writeOf('y', null)])
  t.deepEqual([decodeRows(encoded).length, rows.hasAny(encoded), rows.encode([writeOf('x', null)])], [1, false, ''])
  rows.adopt(encoded)
  t.true(rows.hasAny(encoded))
})

test('a change over the size limit is refused', t => {
  const writes = Array.from({ length: 600 }, (_, n) => writeOf(`k${n}`, 'x'.repeat(3000)))
  t.throws(() => rowsOf('a').encode(writes), { code: 'TM_LIMIT', message: /make it in several steps/ })
})

test('damaged rows are adopted or refused, and cause no other error (seed 1)', t => {
  const random = makeRandom(1)
  const valid = Buffer.from(rowsOf('a').encode([writeOf('x', 1), writeOf('y', [2])]), 'base64')
  const rows = rowsOf('b')
  const errors = Array.from({ length: 2000 }, () => {
    const bytes = Buffer.from(valid.subarray(0, pick(random, 2) === 0 ? valid.length : pick(random, valid.length)))
    for (let count = pick(random, 4); count > 0; count -= 1) bytes[pick(random, valid.length)] = pick(random, 256)
    try {
      return rows.adopt(bytes.toString('base64'))
    } catch (error) {
      return error.constructor
    }
  })
  t.deepEqual(new Set(errors), new Set([undefined, ConflictError]))
})
