// The header of an encrypted datagram, and its line in a capture.
import test from 'ava'
import { type OpenSealed, vxlanLine } from './dump.ts'
import { copySealed, isSameRecord, pieceOctets, pieceOffset, RECORD_OCTETS_MAX, sealedLane, SEQUENCE_MAX,
  tunnelOverheadOctets, writeSealed } from './sealed.ts'
import { concat, type Ends, ipPacket, transport, UDP } from './translate.test-kit.ts'
import { AT, hexAt, hexOf, octetsOf, ringOf } from './vectors.test-kit.ts'

const header = (bytes: number, count: number, index: number) =>
  concat(octetsOf('40000007 00100100 81020304 0506 a5a5a5a5a5a5 88b6'), [bytes >> 8, bytes, count, index])

function linesOf(payload: Uint8Array, open?: OpenSealed): string[] {
  const ends: Ends = { source: new Uint8Array(4), destination: new Uint8Array(4), ports: [1, 4789] }
  const packet = ipPacket(ends, UDP, transport(ends, UDP, payload))
  return vxlanLine(ringOf(packet), AT, packet.length, 4789, open).replace(/^.*?: /, '').split('\n  + ')
}

test('the header is written from a VXLAN header, and copied for each fragment', t => {
  const view = ringOf('08000007 00100100')
  writeSealed(view, AT + 8, AT, 0x81020304, 0x0506, 3000, 3)
  copySealed(view, AT + 34, AT + 8, 2)
  t.is(hexAt(view, AT + 8, 53), hexOf(concat(header(3000, 3, 0), header(3000, 3, 2), [0xa5])))
  t.is(sealedLane(view, AT + 8), 0x0506)
  t.is(SEQUENCE_MAX, 0xffff_ffff_ffff)
})

test('the fragments of one record differ only in their index', t => {
  const first = header(3000, 3, 0)
  for (let at = 0; at < 26; at++) {
    t.is(isSameRecord(ringOf(concat(first, first.with(at, 0xff))), AT, AT + 26), at === 25, `byte ${at}`)
  }
})

test('only the last fragment is shorter, and impossible fragments are refused', t => {
  const length = (bytes: number, count: number, index: number) => pieceOctets(ringOf(header(bytes, count, index)), AT)
  t.deepEqual([0, 1, 2, 3].map(index => length(100, 3, index)), [34, 34, 32, -1])
  t.is(pieceOffset(ringOf(header(99, 3, 2)), AT), 66)
  t.deepEqual([length(17, 1, 0), length(RECORD_OCTETS_MAX, 1, 0)], [17, 65_535])
  t.deepEqual([length(16, 1, 0), length(100, 0, 0), length(18, 10, 9)], [-1, -1, -1])
})

test('encryption takes 34 more bytes of the MTU, and IPv6 takes 20', t => {
  t.deepEqual([tunnelOverheadOctets(), tunnelOverheadOctets(true), tunnelOverheadOctets(false, true)], [50, 84, 70])
})

test('a capture lists each fragment of a UDP GSO batch, up to 128', t => {
  const batch = concat(...Array.from({ length: 130 }, (_, n) => concat(header(130, 130, n), [0])))
  t.deepEqual(linesOf(batch),
    Array.from({ length: 128 },
      (_, n) => `VXLAN vni 4097: encrypted, spi 81020304, length 130, fragment ${n + 1} of 130`))
})

test('a capture decrypts only complete datagrams with a valid header', t => {
  const open = () => octetsOf('020000000001 020000000002 1234')
  t.deepEqual(linesOf(concat(header(30, 1, 0), new Uint8Array(30), header(30, 1, 0)), open), [
    'VXLAN vni 4097, decrypted: 02:00:00:00:00:02 > 02:00:00:00:00:01, ethertype 0x1234, length 0',
    'VXLAN vni 4097: encrypted, spi 81020304, length 30',
  ])
  t.regex(linesOf(header(30, 1, 1), open)[0]!, /^VXLAN without I flag/)
  t.deepEqual(linesOf(new Uint8Array()), ['VXLAN [truncated]'])
})
