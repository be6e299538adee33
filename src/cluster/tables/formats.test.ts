// Hashes and encodings that nodes of different releases must compute alike.
import test from 'ava'
import { encodeRow } from './bodies.ts'
import { hashRow, hashText } from './hash.ts'
import { OctetReader, OctetWriter } from './octets.ts'
import { rowOf } from './pair.test-kit.ts'
import { readRow } from './row-codec.ts'

test('the hashes of keys and rows do not change', t => {
  const hashOf = text => {
    const hash = new Int32Array(2)
    hashRow({ ...rowOf('b', 't', 'key', text), proof: Uint8Array.of(1, 2) }, hash)
    return [...hash]
  }
  t.deepEqual([hashText('key'), hashOf('value'), hashOf(null)], [1828425872, [-558423519, -645972391], [1762485647,
    1625894127]])
})

test('each type has its encoding, also if the buffer must grow, and a truncated one is refused', t => {
  for (const [type, value, hex] of [['u8', 1, '01'], ['u16', 258, '0102'], ['u32', 258, '00000102'], ['u48', 258,
    '000000000102'], ['varint', 127, '7f'], ['varint', 128, '8001'], ['text', '\ufeffa', '04efbbbf61'], ['octets',
    Uint8Array.of(7, 8), '020708']]) {
    const writer = new OctetWriter(0)
    writer[type](value)
    const [whole, truncated] = [writer.done(), writer.done().subarray(0, -1)].map(bytes => new OctetReader(bytes))
    t.deepEqual([Buffer.from(writer.done()).toString('hex'), whole[type](128), whole.left], [hex, value, 0])
    t.deepEqual([Number(truncated[type](128)), truncated.isGood], [0, false])
  }
})

test('invalid UTF-8 and excessive numbers are refused', t => {
  for (const [type, hex, value] of [['text', '0261ff', ''], ['varint', '808080808000', 0], ['varint', '0a', 0]]) {
    const reader = new OctetReader(Buffer.from(hex, 'hex'))
    t.deepEqual([reader[type](9), reader.isGood], [value, false])
  }
})

test('a row with unknown flags is refused', t => {
  const bytes = encodeRow(rowOf('b', 't', 'key', 'value'), 0)
  for (const flipped of [0, 0x08, 0x80]) {
    const reader = new OctetReader(bytes)
    readRow(reader, 't', reader.u8() ^ flipped)
    t.is(reader.isGood, flipped === 0)
  }
})
