// The sockets for bulk flows: which receiver the kernel chooses, and in which order a worker reads them.
// job: kernel 11
import t, { type Test } from 'tap'
import { exec } from '../../src/base/exec.ts'
import { parseIpv4 } from '../../src/base/text.ts'
import { makeArena } from '../../src/kernel/io/arena.ts'
import { BULK_SENDERS, defaultSenders, FLOW_BULK_SHIFT } from '../../src/kernel/io/port.ts'
import { makeRoom } from '../../src/kernel/io/ring.ts'
import { UdpPort } from '../../src/kernel/io/udp-port.ts'
import { addBulkSockets, closeUnderlay, openUnderlay } from '../../src/kernel/io/underlay.ts'
import { createNetns, deleteNetns, primeThreadPool, withNetns } from '../../src/kernel/namespace/netns.ts'
import { socketAddressOf } from '../../src/kernel/socket/address.ts'
import { recvfrom, sendto } from '../../src/kernel/syscalls.ts'
import { makeQueueing } from '../../src/path/queueing/state.ts'
import { lacking } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'

const NETNS = `tm-${process.pid}-bulk`
const BULK = 1 << FLOW_BULK_SHIFT
const skip = lacking({ tools: ['ip', 'tc'], files: ['/proc/sys/net/ipv6'] })

/** In two steps, as in a takeover from an older release. */
function open(t: Test, address: string, workers: number) {
  const spec = { address, port: 4789, ttl: 64, udpChecksum: true, mtu: 1500, segment: true, gro: true,
    receivers: workers, senders: defaultSenders(workers) }
  const sockets = withNetns(NETNS, () => addBulkSockets({ ...spec, hasBulk: true }, openUnderlay(spec)))
  t.teardown(() => closeUnderlay(sockets))
  t.throws(() => withNetns(NETNS, () => openUnderlay({ ...spec, hasBulk: true })), /already in use/)
  return sockets
}

function openPort(t: Test) {
  const ring = makeArena()
  const port = new UdpPort(ring, open(t, '127.0.0.1', 1))
  const head = makeRoom(ring, 2048)
  port.setDestination(0, parseIpv4('127.0.0.1'), 4789)
  const send = (flow: number, number: number) => {
    ring.view.setInt32(head, number)
    port.sendSingle(0, flow, head, 8, head, 1000)
  }
  return { ring, port, head, send }
}

t.test('bulk sockets', { skip }, async t => {
  await primeThreadPool()
  createNetns(NETNS)
  t.teardown(() => deleteNetns(NETNS))
  await exec(['ip', '-n', NETNS, 'link', 'set', 'dev', 'lo', 'up'])

  for (const [address, workers] of [['127.0.0.1', 1], ['127.0.0.1', 3], ['::1', 2], ['::1', 16]] as const) {
    await t.test(`each of ${workers} workers at ${address} sends light and bulk flows to one worker`, async t => {
      const { bulk, receivers, senders } = open(t, address, workers)
      const receiverOf = async (sender: number, candidates: number[]) => {
        sendto(sender, Uint8Array.of(1), 0, socketAddressOf(address, 4789))
        return candidates.indexOf(
          await until('the datagram',
            () => candidates.find(fd => recvfrom(fd, new Uint8Array(1), 0, new Uint8Array(28)) === 1) ?? false),
        )
      }
      const [light, heavy] = [[] as number[], [] as number[]]
      for (let n = 0; n < workers; n++)
        light.push(await receiverOf(senders[makeQueueing(n, workers).lightSender]!, receivers))
      for (const sender of bulk!.senders) heavy.push(await receiverOf(sender, bulk!.receivers))
      t.equal(new Set(light).size, workers)
      t.same(heavy, light.flatMap(worker => Array(BULK_SENDERS).fill(worker)))
    })
  }

  await t.test('a flow that becomes bulk stays in order, but a flood of light frames cannot starve it', async t => {
    const { port, ring, send } = openPort(t)
    const transfer = (light: number, bulk: number) => {
      for (let n = 0; n < light + bulk; n++) send(n < light ? 0 : BULK, n)
      const numbers: number[] = []
      for (let count = port.receive(false, true); count > 0; count = port.receive(false, true)) {
        for (const at of ring.at.subarray(0, count)) numbers.push(ring.view.getInt32(at))
      }
      return numbers
    }
    t.same(transfer(200, 100), [...Array(300).keys()])
    t.ok(transfer(3000, 1).slice(0, 2500).includes(3000))
  })

  await t.test('small light frames leave in short batches, which the receiver can take in parts', async t => {
    const { head, port } = openPort(t)
    for (let n = 0; n < 50; n++) port.queue(0, 0, 0, head, 8, head, 100)
    port.flush()
    t.same([port.receive(), port.receive(), port.receive()], [20, 20, 10])
  })

  await t.test('a socket reports only what it has in the qdisc itself', async t => {
    const { port, send } = openPort(t)
    await exec(['tc', '-n', NETNS, ...'qdisc add dev lo root tbf rate 800bit burst 2000 limit 1000000'.split(' ')])
    // Queued datagrams keep their namespace alive after it is deleted, here for 17 minutes. The ICMP errors for them
    // would wait in this qdisc too, and fill the socket from which the kernel replies to pings in every namespace.
    t.teardown(() => exec(['tc', '-n', NETNS, 'qdisc', 'del', 'dev', 'lo', 'root']))
    for (let n = 0; n < 100; n++) send(BULK, n)
    t.ok(port.queuedBytes(0, BULK) > 50_000)
    t.same([port.queuedBytes(0, 0), port.queuedBytes(0, 2 * BULK)], [0, 0])
  })
})
