import test from 'ava'
import { packetOf } from './packet.ts'

test('a head is described whatever length a node reports, also if its extension headers lead beyond it', t => {
  const head = Buffer.alloc(64)
  head.writeUInt16BE(0x86dd, 12)
  head[14] = 0x60
  head.writeUInt16BE(60_000, 18)
  head.set([60, 255], 54) // 2,048 bytes of hop-by-hop options, and then destination options
  const packet = packetOf(head, 60_054)
  t.like(packet, { from: '::', to: '::' })
  t.deepEqual(packetOf(head, 1e18), packet)
})
