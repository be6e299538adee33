// Translation between the families at its limits: truncated headers, quotes, and the pointers of "parameter problem".
import test from 'ava'
import { NOT_TRANSLATED, parseQuoted6, translateErrorToIpv4, translateErrorToIpv6 } from './translate-icmp.ts'
import { concat, type Ends, type Header, icmpMessage, ipPacket, UDP } from './translate.test-kit.ts'
import { makePacket6, parsePacket6 } from './translate.ts'
import { AT, atEnd } from './vectors.test-kit.ts'

const endsOf = (bytes: number): Ends => ({ source: new Uint8Array(bytes), destination: new Uint8Array(bytes),
  ports: [1, 2] })
const packet4 = (bytes: number) => ipPacket(endsOf(4), UDP, new Uint8Array(bytes))
const packet6 = (bytes: number, header?: Header) => ipPacket(endsOf(16), UDP, new Uint8Array(bytes), header)
const parses = (packet: Uint8Array) => parsePacket6(atEnd(packet).dv, AT, packet.length, makePacket6())
const OUTPUT = 2000

/** Translates "parameter problem", and returns the new length and pointer. */
function problem(quote: Uint8Array, pointer: number): { bytes: number; pointer: number } {
  const isIpv4 = quote[0] === 0x45
  const error = icmpMessage(endsOf(4), isIpv4 ? [12, 0, pointer << 24] : [4, 0, pointer], quote)
  const { dv } = atEnd(concat(error, new Uint8Array(2 * OUTPUT)))
  const quoted = makePacket6()
  parseQuoted6(dv, AT, error.length, quoted)
  const bytes = isIpv4 ? translateErrorToIpv6(dv, OUTPUT, 0, AT, error.length, 0, 0)
    : translateErrorToIpv4(dv, OUTPUT, AT, error.length, quoted, 1, 2, 0)
  return { bytes, pointer: bytes === NOT_TRANSLATED ? -1 : dv.getUint8(OUTPUT + (isIpv4 ? 47 : 4)) }
}

test('an IPv6 packet needs all its headers, and a quote also its ports', t => {
  const headers: Header[] = [{}, { extensions: [[60, 1]] }, { extensions: [[60, 2]] }, {
    fragment: { offset: 0, hasMore: true },
  }]
  for (const header of headers) {
    const packet = packet6(8, header)
    const error = icmpMessage(endsOf(16), [1, 4, 0], packet)
    for (let bytes = 0; bytes <= error.length; bytes++) {
      t.is(parses(packet.subarray(0, bytes)), bytes >= packet.length - 8)
      t.is(parseQuoted6(atEnd(error.subarray(0, bytes)).dv, AT, bytes, makePacket6()), bytes >= error.length - 4)
    }
  }
})

test('another version and a routing header with segments left are refused', t => {
  t.false(parses(packet6(8).with(0, 0x40)))
  t.deepEqual([43, 60].map(type => parses(packet6(8, { extensions: [[type, 1]] }).with(43, 1))), [false, true])
})

test('only errors about the first fragment of TCP or UDP are translated', t => {
  const accepts = (type: number, quote = packet6(8)) =>
    parseQuoted6(atEnd(icmpMessage(endsOf(16), [type, 0, 0], quote)).dv, AT, 8 + quote.length, makePacket6())
  t.deepEqual([0, 1, 4, 5].map(type => accepts(type)), [false, true, true, false])
  t.false(accepts(1, packet6(8).with(6, 58)))
  t.false(accepts(1, packet6(8, { fragment: { offset: 8, hasMore: false } })))
})

test('pointers follow figures 3 and 6 of RFC 7915', t => {
  t.deepEqual([0, 4, 11, 12, 15, 16, 19, 20].map(at => problem(packet4(8), at).pointer), [0, -1, -1, 8, 8, 24, 24, -1])
  t.deepEqual([0, 2, 7, 8, 23, 24, 39, 40].map(at => problem(packet6(8), at).pointer), [0, -1, 8, 12, 12, 16, 16, -1])
  t.is(problem(packet4(8), 20).bytes, NOT_TRANSLATED)
})

test('the quoted packet must have ports and fit IPv4, and the ICMP error fits 576 bytes', t => {
  t.deepEqual([3, 4].map(bytes => problem(packet4(bytes), 0).bytes), [NOT_TRANSLATED, 92])
  t.deepEqual([65_515, 65_516].map(bytes => problem(packet6(bytes).subarray(0, 1232), 0).bytes), [556, NOT_TRANSLATED])
})
