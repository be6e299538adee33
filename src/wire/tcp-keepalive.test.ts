// A keepalive against a packet that is built from scratch.
import test from 'ava'
import { keepalivePacket } from './tcp-keepalive.ts'
import { concat, ipPacket, plainSum, TCP } from './translate.test-kit.ts'

for (const length of [4, 16]) {
  test(`with addresses of ${length} bytes, it is a bare ACK with a valid checksum`, t => {
    const [source, destination] = [0xc0, 0x80].map(first => Uint8Array.from({ length }, (_, n) => first + n))
    const packet = Buffer.from(keepalivePacket(source, destination,
      { sourcePort: 8080, destinationPort: 50_000, sequence: -2, acknowledgment: 0x12340000 }))
    const segment = packet.subarray(-20)
    t.regex(segment.toString('hex'), /^1f90c350fffffffe1234000050100400....0000$/)
    t.is(plainSum(concat(source, destination, [0, TCP, 0, 20], segment)), 0xffff)
    t.deepEqual(packet,
      Buffer.from(ipPacket({ source, destination, ports: [0, 0] }, TCP, segment, { dontFragment: true })))
  })
}
