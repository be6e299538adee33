import test from 'ava'
import type { LogRecord } from '../../runtime/tasks/log-records.ts'
import { LINE_BYTES_MAX, lineFields, LineJoiner } from './log-lines.ts'

const record = (time: string, text: string, stream: LogRecord['stream'] = 'stdout'): LogRecord =>
  ({ time, stream, bytes: Buffer.from(text, 'latin1') })

test('each stream has its own lines, also where a character is split', t => {
  const joiner = new LineJoiner()
  t.deepEqual(joiner.take([record('1', 'zw\xc3'), record('2', 'no\n', 'stderr'), record('3', '\xb6lf\n'),
    record('4', '\xff\n'), record('5', 'rest')]).map(lineFields), [
    { time: '2', stream: 'stderr', line: 'no' }, { time: '1', stream: 'stdout', line: 'zwölf' },
    { time: '4', stream: 'stdout', line: '\ufffd', base64: '/w==' },
  ])
  t.like(joiner.end().map(lineFields), [{ line: 'rest' }])
  t.deepEqual(joiner.end(), [])
})

test('a line of 100,000 bytes stays whole, and one over the limit comes in marked pieces', t => {
  const linesOf = (count: number) => new LineJoiner()
    .take([...Array.from({ length: count }, () => record('1', 'x'.repeat(10_000))), record('1', '\n')])
    .map(({ bytes, isPartial }) => [bytes.length, isPartial])
  t.deepEqual(linesOf(10), [[100_000, false]])
  t.deepEqual(linesOf(20), [[LINE_BYTES_MAX - LINE_BYTES_MAX % 10_000, true], [70_000, false]])
})
