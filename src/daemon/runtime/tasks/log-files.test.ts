import { rmSync, writeFileSync } from 'node:fs'
import test from 'ava'
import { readOutputPart, readStoredPart } from './log-files.ts'
import { parseRecords } from './log-records.ts'
import { recordOf, tempLog, writeLogFile } from './log.test-kit.ts'

const textOf = (bytes: Buffer): string => parseRecords(bytes).map(record => record.bytes).join('')

test('a position stays valid across rotations, and what it missed is counted', async t => {
  const path = tempLog(t)
  const [one = '', two = '', six = '', ten = ''] = ['one\n', 'two\n', 'six\n', 'ten\n'].map(line => recordOf(1, line))
  const read = async (from: number | null, bytesMax = 1000) => {
    const { bytes, end, next, skipped } = await readStoredPart(path, from, null, bytesMax)
    return [textOf(bytes), next, end, skipped]
  }
  t.deepEqual(await read(null), ['', 0, 0, 0])
  writeLogFile(path, 0, one + two.slice(0, 42))
  t.deepEqual(await read(0), ['one\n', 44, 44, 0], 'half a record is not read')
  writeLogFile(path, 0, one + two)
  writeLogFile(path, 88, six)
  t.deepEqual(await read(44), ['two\nsix\n', 132, 132, 0])
  t.deepEqual(await read(0, 100), ['one\ntwo\n', 88, 132, 0])
  writeLogFile(path, 132, ten)
  rmSync(`${path}-0000000000000000`)
  t.deepEqual(await read(44), ['six\nten\n', 176, 176, 44])
  t.deepEqual(await read(null), ['six\nten\n', 176, 176, 0])
})

test('damage is passed', async t => {
  const path = tempLog(t)
  writeLogFile(path, 0, `${'\0'.repeat(250)}\n${recordOf(1, 'one\n')}`)
  let text = ''
  for (let at = 0, end = 1; at < end;) {
    const part = await readStoredPart(path, at, null, 100)
    text += textOf(part.bytes)
    at = part.next
    end = part.end
  }
  t.is(text, 'one\n')
})

for (const bytesMax of [1, 3, 7, 45_000]) {
  test(`an earlier release gets only the output, in full parts of ${bytesMax} bytes`, async t => {
    const path = tempLog(t)
    const pieces = Array.from({ length: bytesMax > 10 ? 3000 : 2 },
      (_, n) => [`line ${n}\n`, '\n', 'a prompt', '\n']).flat()
    const records = pieces.map(piece => recordOf(1, piece))
    writeLogFile(path, 9, records.slice(0, 3).join(''))
    writeLogFile(path, 9 + records.slice(0, 3).join('').length, records.slice(3).join(''))
    let text = ''
    for (let from: number | null = null, length = bytesMax; length === bytesMax;) {
      const { bytes, next } = await readOutputPart(path, from, null, bytesMax)
      text += bytes
      from = next
      length = bytes.length
    }
    t.is(text, pieces.join(''))
    t.is((await readOutputPart(path, null, 1, 100)).bytes.toString(), 'a prompt\n')
  })
}

test('a plain log in parts, from its start, from its tail, and after a cut', async t => {
  const path = tempLog(t)
  writeFileSync(path, 'one\ntwo\nthree\n')
  const first = await readOutputPart(path, null, null, 6)
  const second = await readOutputPart(path, first.next, null, 100)
  t.deepEqual([`${first.bytes}`, `${second.bytes}`], ['one\ntw', 'o\nthree\n'])
  writeFileSync(`${path}.1`, 'two\nthree\n')
  writeFileSync(path, 'four\n')
  t.is(`${(await readOutputPart(path, second.next, null, 100)).bytes}`, 'four\n')
  t.is(`${(await readOutputPart(path, null, 2, 100)).bytes}`, 'three\nfour\n')
})

test('a reader continues at the start of a file that another program has truncated', async t => {
  const path = tempLog(t)
  writeLogFile(path, 100, recordOf(1, 'one\n') + recordOf(1, 'two\n'))
  const { next } = await readStoredPart(path, null, null, 1000)
  writeLogFile(path, 100, recordOf(2, 'new\n'))
  t.is(textOf((await readStoredPart(path, next, null, 1000)).bytes), 'new\n')
})
