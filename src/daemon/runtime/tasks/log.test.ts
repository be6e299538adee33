import { appendFile, rm, truncate, writeFile } from 'node:fs/promises'
import { setTimeout as delay } from 'node:timers/promises'
import test from 'ava'
import { recordOf, tempLog, timeAt, writeLogFile } from './log.test-kit.ts'
import { readTaskLog } from './log.ts'

const DEADLINE_MS = 60_000

async function until(holds: () => boolean, what: string): Promise<void> {
  const endMs = performance.now() + DEADLINE_MS
  while (!holds()) {
    if (performance.now() > endMs) throw new Error(`waited in vain for: ${what}`)
    await delay(5)
  }
}

type Options = Partial<Parameters<typeof readTaskLog>[0]>

async function partsOf(path: string, options: Options = {}): Promise<string[]> {
  const { signal } = new AbortController()
  const ended = new Promise(() => {})
  const log = readTaskLog({ path, follow: false, tailLines: undefined, ended, signal, ...options })
  return Array.fromAsync(log, part => 'note' in part ? `note ${part.note}` : `${part.stream} ${part.bytes}`)
}

const whole = async (path: string, tailLines?: number): Promise<string> =>
  (await partsOf(path, { tailLines })).map(part => part.slice('stdout '.length)).join('')

/** A reader that follows, what it has read, and a way to end the task. */
function follower(path: string) {
  const seen = { text: '' }
  const task = Promise.withResolvers<void>()
  const abort = new AbortController()
  const log = readTaskLog({
    path, follow: true, tailLines: undefined, ended: task.promise, signal: abort.signal,
  })
  const done = (async () => {
    for await (const part of log) seen.text += 'note' in part ? part.note : part.bytes
  })()
  return { seen, end: () => task.resolve(), abort: () => abort.abort(), done }
}

const lines = Array.from({ length: 30_000 }, (_, i) => `line ${i}`)
const tails: [what: string, text: string, tailLines: number | undefined, wanted: string][] = [
  ['all', 'a\nb\n', undefined, 'a\nb\n'],
  ['the last line', 'a\nb\n', 1, 'b\n'],
  ['the last line without its newline', 'a\nb', 1, 'b'],
  ['as many as there are', 'a\nb\n', 2, 'a\nb\n'],
  ['more than there are', 'a\nb\n', 9, 'a\nb\n'],
  ['none', 'a\nb\n', 0, ''],
  ['empty lines count', 'a\n\n\n', 2, '\n\n'],
  ['of an empty file', '', 5, ''],
  ['over several chunks', lines.join('\n'), 20_000, lines.slice(-20_000).join('\n')],
]
for (const [what, text, tailLines, wanted] of tails) {
  test(`tail: ${what}`, async t => {
    const path = tempLog(t)
    await writeFile(path, text)
    t.is(await whole(path, tailLines), wanted, 'of a plain log')
    await rm(path)
    // Long lines are in two records, and the log is in two files.
    const records = (text.match(/.{1,7}\n?|\n/g) ?? []).map(piece => recordOf(1, piece))
    const older = records.splice(0, records.length / 2).join('')
    writeLogFile(path, 7, older)
    writeLogFile(path, 7 + older.length, records.join(''))
    t.is(await whole(path, tailLines), wanted, 'of records')
  })
}

test('a file that is not there is an empty one', async t => {
  t.is(await whole(tempLog(t)), '')
})

test('following ends when the task has ended and all is sent', async t => {
  const path = tempLog(t)
  await writeFile(path, 'one\n')
  const { seen, end, done } = follower(path)
  await until(() => seen.text === 'one\n', 'the first line')
  await appendFile(path, 'two\n')
  await until(() => seen.text === 'one\ntwo\n', 'the second line')
  await appendFile(path, 'three\n')
  end()
  await done
  t.is(seen.text, 'one\ntwo\nthree\n')
})

test('following waits for a file that comes later', async t => {
  const path = tempLog(t)
  const { seen, end, done } = follower(path)
  await writeFile(path, 'late\n')
  await until(() => seen.text === 'late\n', 'the line')
  end()
  await done
  t.is(seen.text, 'late\n')
})

test('a file that was cut to zero is read again from its start', async t => {
  const path = tempLog(t)
  await writeFile(path, 'a long first part\n')
  const { seen, end, done } = follower(path)
  await until(() => seen.text !== '', 'the first part')
  await truncate(path, 0)
  await appendFile(path, 'new\n')
  await until(() => seen.text.endsWith('new\n'), 'what came after the cut')
  end()
  await done
  t.is(seen.text, 'a long first part\nnew\n')
})

test('following stops when it is told to', async t => {
  const path = tempLog(t)
  await writeFile(path, 'x\n')
  const { seen, abort, done } = follower(path)
  await until(() => seen.text === 'x\n', 'the line')
  abort()
  await t.throwsAsync(done, { name: 'AbortError' }, 'that is not taken for the end of the log')
  t.is(seen.text, 'x\n')
})

const TALK = recordOf(1, 'one\n') + recordOf(2, 'tw') + recordOf(3, 'no\n', 'stderr') + recordOf(4, 'o\n')
  + recordOf(5, 'three\n')

test('streams stay apart, and each line gets one timestamp', async t => {
  const path = tempLog(t)
  writeLogFile(path, 0, TALK)
  t.deepEqual(await partsOf(path), ['stdout one\ntw', 'stderr no\n', 'stdout o\nthree\n'])
  t.deepEqual(await partsOf(path, { timestamps: true }), [`stdout ${timeAt(1)} one\n${timeAt(2)} tw`,
    `stderr ${timeAt(3)} no\n`, `stdout o\n${timeAt(5)} three\n`])
})

test('a time range includes both ends, and following stops after it', async t => {
  const path = tempLog(t)
  writeLogFile(path, 0, TALK)
  t.deepEqual(await partsOf(path, { since: timeAt(5) }), ['stdout three\n'])
  t.deepEqual(await partsOf(path, { until: timeAt(1), follow: true }), ['stdout one\n'])
})

test('a plain log is shown whole, with its older part, and with a note if times are requested', async t => {
  const path = tempLog(t)
  await writeFile(`${path}.1`, 'one\n')
  await writeFile(path, 'two\n')
  t.deepEqual(await partsOf(path, { since: timeAt(5), timestamps: true }),
    ['note the log of this task has no timestamps, so all of it is shown without them', 'stdout one\ntwo\n'])
})

test('a reader that is overtaken by rotation is told', async t => {
  const path = tempLog(t)
  writeLogFile(path, 0, recordOf(1, 'one\n'))
  const { signal } = new AbortController()
  const log = readTaskLog({ path, follow: true, tailLines: undefined, ended: Promise.resolve(), signal })
  await log.next()
  await rm(`${path}-0000000000000000`)
  writeLogFile(path, 1044, recordOf(2, 'two\n'))
  t.like((await log.next()).value,
    { note: '1000 bytes of the log of this task were rotated out before they were read; raise tasks.logMaxBytes' })
  await log.return()
})
