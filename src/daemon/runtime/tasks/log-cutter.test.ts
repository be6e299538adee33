// Log truncation: the end is kept in a second file, and the writer continues.
import {
  appendFileSync, closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync,
  writeFileSync, writeSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { cutLog } from './log-cutter.ts'

function logOf(t: { teardown: (run: () => void) => void }): string {
  const folder = mkdtempSync(join(tmpdir(), 'tapmesh-log-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  return `${folder}/output.log`
}

test('a log that is short enough, or missing, is left alone', async t => {
  const path = logOf(t)
  t.is(await cutLog(path, 4), 0)
  writeFileSync(path, 'four')
  t.is(await cutLog(path, 4), 0)
  t.is(readFileSync(path, 'utf8'), 'four')
})

test('a longer log keeps its end, and the writer continues at the start', async t => {
  const path = logOf(t)
  writeFileSync(`${path}.1`, 'from the last time')
  const writer = openSync(path, 'a')
  t.teardown(() => closeSync(writer))
  writeSync(writer, `${'x'.repeat(3_000_000)}the end`)
  t.is(await cutLog(path, 2_000_000), 3_000_007)
  t.is(readFileSync(`${path}.1`, 'utf8'), `${'x'.repeat(1_999_993)}the end`)
  writeSync(writer, 'new')
  appendFileSync(path, 'er')
  t.is(readFileSync(path, 'utf8'), 'newer')
  t.deepEqual(readdirSync(join(path, '..')).toSorted(), ['output.log', 'output.log.1'])
})
