// Capture files, byte by byte as draft-ietf-opsawg-pcapng specifies them. A native test checks that tshark reads them.
import test from 'ava'
import { pcapngInterface, pcapngPacket, pcapngSection } from './pcapng.ts'
import { hexOf } from './vectors.test-kit.ts'

const hex = (text: string) => text.replaceAll(' ', '')

test('a file starts with the magic number, version 1.0, an unknown length and its application', t => {
  t.is(hexOf(pcapngSection('tapmesh')), hex('0a0d0d0a 2c000000 4d3c2b1a 0100 0000 ffffffffffffffff '
    + '0400 0700 7461706d65736800 00000000 2c000000'))
})

test('an interface has its name in UTF-8, a snap length and nanoseconds', t => {
  t.is(hexOf(pcapngInterface('节点', 'a', 80)), hex('01000000 34000000 0100 0000 50000000 0200 0600 e88a82e782b9 0000 '
    + '0300 0100 61000000 0900 0100 09000000 00000000 34000000'))
})

test('a packet has its interface, time, captured length and original length', t => {
  const octets = Uint8Array.of(1, 2, 3, 4, 5)
  const packet = { interface: 2, wallMs: 4295.000001, octets, originalOctets: 1500 }
  t.is(hexOf(pcapngPacket(packet)), hex('06000000 28000000 02000000 01000000 c1e90000 05000000 dc050000 '
    + '0102030405000000 28000000').replace('c1e90000', hexOf(new Uint8Array(Uint32Array.of(4295000001 - 2 ** 32).buffer))))
  const told = hexOf(pcapngPacket({ ...packet, comment: 'ä', direction: 'out' }))
  t.true(told.includes(hex('0102030405000000 0100 0200 c3a40000 0200 0400 02000000 00000000')))
})

test('a comment that is too long ends with a whole character', t => {
  const whole = pcapngPacket({ interface: 0, wallMs: 0, octets: new Uint8Array(), originalOctets: 0, comment: '节'.repeat(30_000) })
  const view = new DataView(whole.buffer)
  t.is(view.getUint16(30, true), 65_535)
  t.is(view.getUint32(4, true), whole.length)
  t.is(whole.length % 4, 0)
})

test('times of today are right to a quarter of a microsecond', t => {
  const wallMs = 1_797_557_007_804.972
  const view = new DataView(pcapngPacket({ interface: 0, wallMs, octets: new Uint8Array(), originalOctets: 0 }).buffer)
  const nanoseconds = BigInt(view.getUint32(12, true)) << 32n | BigInt(view.getUint32(16, true))
  t.true(Math.abs(Number(nanoseconds - 1_797_557_007_804_972_000n)) < 250)
})
