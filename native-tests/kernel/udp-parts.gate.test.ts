// How the underlay divides one read from its socket into parts.
// job: kernel 9
import t, { type Test } from 'tap'
import { exec } from '../../src/base/exec.ts'
import { parseIpv4 } from '../../src/base/text.ts'
import { makeArena } from '../../src/kernel/io/arena.ts'
import { makeRoom } from '../../src/kernel/io/ring.ts'
import { UdpPort } from '../../src/kernel/io/udp-port.ts'
import { openUnderlay } from '../../src/kernel/io/underlay.ts'
import { createNetns, deleteNetns, primeThreadPool, withNetns } from '../../src/kernel/namespace/netns.ts'
import { lacking } from '../harness/needs.ts'

const NETNS = `tm-${process.pid}-parts`
const skip = lacking({ tools: ['ip'] })

/** Sends batches of numbered datagrams over loopback, and returns each part as "FRAMES/SEPARATE FRAMES". */
function partsOf(t: Test, batches: number, datagrams: number, bytes: number): string {
  const ring = makeArena()
  const port = new UdpPort(ring,
    withNetns(NETNS,
      () =>
        openUnderlay({ address: '127.0.0.1', port: 4789, ttl: 64, udpChecksum: true, mtu: 1500, segment: true,
          gro: true, receivers: 1, senders: 1 })))
  const total = batches * datagrams
  const heads = makeRoom(ring, total * 8 + bytes)
  port.setDestination(0, parseIpv4('127.0.0.1'), 4789)
  for (let n = 0; n < total; n++) {
    ring.view.setInt32(heads + n * 8, n)
    port.queue(0, 0, 0, heads + n * 8, 8, heads, bytes - 8)
    if ((n + 1) % datagrams === 0) port.flush()
  }
  const [parts, numbers] = [[] as string[], [] as number[]]
  for (let count = port.receive(); count > 0; count = port.receive()) {
    parts.push(`${count}/${ring.separateFrames[0]}`)
    for (const at of ring.at.subarray(0, count)) numbers.push(ring.view.getInt32(at))
  }
  port.close()
  t.same(numbers, [...Array(total).keys()], 'all arrive in order')
  return parts.join(' ')
}

t.test('parts of a read', { skip }, async t => {
  await primeThreadPool()
  createNetns(NETNS)
  t.teardown(() => deleteNetns(NETNS))
  await exec(['ip', '-n', NETNS, 'link', 'set', 'dev', 'lo', 'up'])
  t.equal(partsOf(t, 4, 16, 100), '32/32 32/32', 'a part ends with the batch that brings it to 20 frames')
  t.equal(partsOf(t, 12, 30, 100), '90/90 90/90 90/90 90/90', 'there are at most four')
  t.equal(partsOf(t, 4, 40, 1400), '160/4', 'the segments of a bulk transfer are not divided')
  t.equal(partsOf(t, 33, 10, 100), '320/0 10/10', 'a full read is neither divided nor followed by a yield')
})
