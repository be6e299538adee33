// The wire format of attach frames, and malformed input.
import test from 'ava'
import { makeRandom, pick } from '../base/prng.ts'
import { FRAME, FRAME_OCTETS_MAX, FrameReader, framesOf, windowFrame, windowIn } from './attach-frames.ts'

const rows: [name: string, octets: Buffer, hex: string][] = [
  ['input', framesOf(FRAME.stdin, Buffer.from('hi')), '00000000026869'],
  ['no octets', framesOf(FRAME.end), '0400000000'],
  ['a window', windowFrame({ columns: 80, rows: 24 }), '030000000400500018'],
]
for (const [name, octets, hex] of rows) test(`frame: ${name}`, t => t.is(octets.toString('hex'), hex))

test('long data is split into several frames, and is reassembled wherever the stream is cut', t => {
  const seed = Number(process.env['TAPMESH_SEED'] ?? 1)
  t.log(`seed ${seed}`)
  const random = makeRandom(seed)
  const octets = Buffer.from(Array.from({ length: 3 * FRAME_OCTETS_MAX + 7 }, () => pick(random, 256)))
  const sent = Buffer.concat([framesOf(FRAME.stdout, octets), framesOf(FRAME.ended, Buffer.from('{}'))])
  const reader = new FrameReader()
  const got = []
  for (let at = 0; at < sent.length;) {
    const end = at + 1 + pick(random, 100_000)
    got.push(...reader.read(sent.subarray(at, end)).map(({ kind, octets: part }) => ({ kind, part: Buffer.from(part) })))
    at = end
  }
  t.is(got.pop()!.kind, FRAME.ended)
  t.is(got.length, 4)
  t.deepEqual(Buffer.concat(got.map(({ part }) => part)), octets)
})

const refused: [name: string, hex: string, code: string][] = [
  ['an unknown kind', '0900000000', 'TM_USAGE'],
  ['one octet too long', '0000010001', 'TM_LIMIT'],
  ['a length without end', '00ffffffff', 'TM_LIMIT'],
]
for (const [name, hex, code] of refused) {
  test(`frame refused: ${name}`, t => t.throws(() => new FrameReader().read(Buffer.from(hex, 'hex')), { code }))
}

test('an invalid window size is refused', t => {
  t.deepEqual(windowIn(Buffer.from('00000000', 'hex')), { columns: 0, rows: 0 })
  t.throws(() => windowIn(Buffer.from('0050', 'hex')), { code: 'TM_USAGE' })
})
