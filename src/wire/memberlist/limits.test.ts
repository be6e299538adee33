// MessagePack, LZW and envelopes on both sides of each size limit.
import test from 'ava'
import { hexOf, octetsOf } from '../vectors.test-kit.ts'
import { addressOctets } from './address.ts'
import { FieldReader } from './fields.ts'
import { encodeCompound, encodeCompressed, labelHeader, MESSAGES_MAX, openEnvelopes } from './frames.ts'
import { lzwPack, lzwUnpack } from './lzw.ts'
import { encodeFields, type Field, MsgpackReader } from './msgpack.ts'
import { decodeStreamMessage, StreamMessageDecoder } from './stream-decoder.ts'

/** The start of a map with the one key "k". */
const MAP = '81a16b'
const repeat = <T>(length: number, value: T): T[] => Array.from({ length }, () => value)

test('each value is written in its shortest form', t => {
  const cases: [Field[1], string][] = [
    [false, 'c2'],
    [127, '7f'],
    [128, 'cc80'],
    [256, 'cd0100'],
    ['é', 'a2c3a9'],
    ['€'.repeat(2000), `da1770${'e282ac'.repeat(2000)}`],
    [new Uint8Array(65_535), `daffff${'00'.repeat(65_535)}`],
    [new Uint8Array(65_536), `db00010000${'00'.repeat(65_536)}`],
  ]
  for (const [value, hex] of cases) t.is(hexOf(encodeFields([['k', value]])), MAP + hex)
})

test('values that the format cannot hold are never written', t => {
  for (const value of [-1, 0.5, 2 ** 32]) t.throws(() => encodeFields([['k', value]]))
  t.is(encodeFields(repeat<Field>(15, ['k', 0]))[0], 0x8f)
  t.throws(() => encodeFields(repeat<Field>(16, ['k', 0])))
  for (const count of [0, MESSAGES_MAX + 1]) t.throws(() => encodeCompound(repeat(count, new Uint8Array(1))))
  t.throws(() => encodeCompound(repeat(2, new Uint8Array(65_536))))
  t.deepEqual([127, 128].map(count => encodeCompound(repeat(count, new Uint8Array(1)))[1]), [127, 2])
  t.is(labelHeader(new Uint8Array(255)).length, 257)
})

test('lists and maps are skipped completely, up to a depth of 3 and 1,024 values', t => {
  const read = (hex: string) => {
    const reader = new MsgpackReader(octetsOf(MAP + hex))
    const value = reader.fields().get('k')
    return reader.fault ?? (reader.at === reader.octets.length ? value : 'incomplete')
  }
  for (const hex of ['80', '90', 'de0001 0102', 'df00000001 0102', '919190', `dc0400${'00'.repeat(1024)}`])
    t.is(read(hex), 'skipped')
  t.deepEqual(['91919190', 'dc0401', 'e0', 'c2'].map(read), ['too-deep', 'too-deep', -32, false])
})

test('a map may have 32 fields, a name 255 bytes and metadata 512', t => {
  t.is(new FieldReader(new MsgpackReader(octetsOf(`de0020${'a000'.repeat(32)}`))).fault, undefined)
  const fields = new FieldReader(
    new MsgpackReader(encodeFields([['Meta', new Uint8Array(512)], ['Node', 'n'.repeat(255)]])),
  )
  t.deepEqual([fields.name('Node').length, fields.meta('Meta').length, fields.bool('Absent')], [255, 512, false])
  t.deepEqual([fields.bool('Node'), fields.fault], [false, 'bad-value'])
})

test('after one invalid compressed part, no other part of the packet is decompressed', t => {
  const valid = encodeCompressed(octetsOf('086869'))
  t.deepEqual(openEnvelopes(encodeCompound([valid.subarray(0, -1), valid])), { messages: [],
    faults: ['cut', 'too-large'] })
})

test('a stream is decoded as it arrives', t => {
  const bytes = Uint8Array.of(6, ...encodeFields([['UserStateLen', 2]]), 1, 2)
  const decoder = new StreamMessageDecoder()
  for (let end = 1; end < bytes.length; end++) t.deepEqual(decoder.decode(bytes.subarray(0, end)), { fault: 'cut' })
  t.deepEqual(decoder.decode(bytes), {
    message: { type: 'push-pull', join: false, nodes: [], userState: Uint8Array.of(1, 2) },
  })
  t.deepEqual(decodeStreamMessage(octetsOf('0881')), { fault: 'cut' })
})

/** LZW data that clears the table, and then has these codes and the end code. */
function lzwOf(codes: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(2 * codes.length + 3)
  let at = 0
  for (const [n, code] of [256, ...codes, 257].entries()) {
    const width = Math.min(12, (256 + n).toString(2).length)
    for (let bit = 0; bit < width; bit++, at++) bytes[at >> 3]! |= (code >> bit & 1) << (at & 7)
  }
  return bytes.slice(0, Math.ceil(at / 8))
}

test('LZW ends correctly at a byte boundary, and where its codes become wider', t => {
  for (const length of [6, 254, 255, 256]) {
    const bytes = Uint8Array.from({ length }, (_, n) => n)
    t.is(hexOf(lzwPack(bytes)), hexOf(lzwOf([...bytes])))
    t.deepEqual(lzwUnpack(lzwOf([...bytes]), length), bytes)
  }
})

test('LZW keeps a full table until the sender clears it', t => {
  const literals = [...repeat(3900, 1), 2, 3]
  t.is(hexOf(lzwUnpack(lzwOf([...literals, 4095]), 5000) as Uint8Array), hexOf(Uint8Array.of(...literals, 1, 1)))
})

test('"::" may replace a single group, also before a dotted address', t => {
  t.deepEqual(addressOctets('1:2:3:4:5::6.7.8.9'), octetsOf('0001 0002 0003 0004 0005 0000 0607 0809'))
})
