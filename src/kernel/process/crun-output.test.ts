import test from 'ava'
import { CrunOutput } from './crun-output.ts'

const HEAD = '\u001b[1;31m2026-01-02T03:04:05.500447Z: '
const piece = (text: string) => `${HEAD}${text}\u001b[0m\n`

test('pieces are restored, wherever a read ends after the first timestamp', t => {
  const octets = Buffer.from(piece('eth0 ä\r\n  HWad') + piece('x'.repeat(255)) + piece('dr\r\n'))
  for (let cut = HEAD.length; cut <= octets.length; cut++) {
    const output = new CrunOutput()
    t.is(Buffer.concat([output.take(octets.subarray(0, cut)), output.take(octets.subarray(cut))]).toString(),
      `eth0 ä\r\n  HWad${'x'.repeat(255)}dr\r\n`, `at ${cut}`)
  }
})

test('colours and real errors pass at once', t => {
  for (const text of ['\u001b', '\u001b[1;31m2026', `${HEAD}not found\u001b[0m\r\n# `, HEAD + 'x'.repeat(300)]) {
    t.is(new CrunOutput().take(Buffer.from(text)).toString(), text)
  }
})

test('a piece without an end is not lost', t => {
  const output = new CrunOutput()
  t.is(`${output.take(Buffer.from(`a${HEAD}b`))}|${output.rest}`, `a|${HEAD}b`)
})

test('a piece with the longer timestamp of crun 0.17 is restored, also if its last byte arrives late', t => {
  const output = new CrunOutput()
  const text = 'x'.repeat(255)
  t.is(output.take(Buffer.from(`\u001b[1;31m2027-01-02T09:48:25.000427308Z: ${text}\u001b[0m`)).length, 0)
  t.is(output.take(Buffer.from('\n')).toString(), text)
})
