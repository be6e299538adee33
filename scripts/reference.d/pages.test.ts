import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { SETTINGS } from '../../src/daemon/common/config-schema.ts'
import { COUNTER_GROUPS } from '../../src/daemon/diagnostics/counters/descriptions.ts'
import { DROP_REASONS } from '../../src/daemon/diagnostics/counters/drops.ts'
import { limitsPage } from './limits.ts'
import { bytes, duration } from './limits/limit.ts'
import { table } from './markdown.ts'
import { DIRECTORY, PAGES } from './pages.ts'

for (const [name, generate] of Object.entries(PAGES)) {
  test(`docs/reference/${name} matches the source`, async t => {
    const text = await generate()
    t.notRegex(text, /\bundefined\b|\bNaN\b|\[object /)
    t.deepEqual(readFileSync(join(DIRECTORY, name), 'utf8').split('\n'), text.split('\n'), 'run scripts/reference')
  })
}

test('the counters, settings and drop reasons that the limits name exist', t => {
  const known = new Set([...SETTINGS, ...COUNTER_GROUPS.flatMap(({ counters }) => counters)].map(({ name }) => name)
    .concat(Object.keys(DROP_REASONS)))
  const named = [...limitsPage().matchAll(/`(\w+\.\w+)`|Drop `(\w+)`/g)].map(([, dotted, drop]) => dotted ?? drop)
  t.true(named.length > 0)
  t.deepEqual(named.filter(name => !known.has(name)), [])
})

test('values are exact, in the largest unit that divides them', t => {
  t.deepEqual([65_535, 1_024_000, 4 << 20].map(bytes), ['65,535 bytes', '1,000 KiB', '4 MiB'])
  t.deepEqual([1500, 90_000, 86_400_000, 604_800_000].map(duration), ['1,500 ms', '90 s', '24 h', '7 days'])
})

test('table cells are escaped', t => {
  t.is(table(['a'], [['<b> `<c|d>`\ne']]), '| a |\n| --- |\n| \\<b> `<c\\|d>` e |')
})
