// Log lines written to a descriptor that accepts some bytes, blocks for a while, or fails.
import test from 'ava'
import { LogSink } from './log-sink.ts'

const refused = (code: string) => Object.assign(new Error(code), { code })

/** Writes `lines` to a scripted descriptor: for each call, the number of bytes that it accepts, or an error code. */
function written(answers: (number | string)[], lines: string[]): { text: string; lost: number } {
  let text = ''
  const sink = new LogSink(octets => {
    const answer = answers.shift() ?? Infinity
    if (typeof answer === 'string') throw refused(answer)
    const taken = octets.subarray(0, answer)
    text += Buffer.from(taken).toString()
    return taken.length
  })
  for (const line of lines) sink.write(line)
  return { text, lost: sink.lost }
}

const rows: [name: string, answers: (number | string)[], text: string, lost: number][] = [
  ['all of it', [], 'one\ntwo\n', 0],
  ['piece by piece', [1, 2, 1, 3, 1], 'one\ntwo\n', 0],
  ['a reader who was away for a moment', ['EAGAIN', 2, 'EAGAIN'], 'one\ntwo\n', 0],
  ['full for one line', ['ENOSPC'], 'two\n', 1],
  ['full in the middle of a line: the next one begins anew', [2, 'ENOSPC'], 'on\ntwo\n', 1],
  ['closed', ['EPIPE', 'EPIPE'], '', 2],
  ['a reader who stays away', Array.from({ length: 99 }, () => 'EAGAIN'), '', 2],
]
for (const [name, answers, text, lost] of rows) {
  test(`log destination: ${name}`, t =>
    t.deepEqual(written(answers, ['one\n', 'two\n']), { text, lost }))
}
