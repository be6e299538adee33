// TapPort.send() chooses its system call by where the frame is in the ring.
// job: kernel 10
import t from 'tap'
import { exec } from '../../src/base/exec.ts'
import { makeTap } from '../../src/kernel/device/tap-device.ts'
import { makeArena } from '../../src/kernel/io/arena.ts'
import { makeAddressedRoom, makeRoom, VNET_HEADER_OCTETS } from '../../src/kernel/io/ring.ts'
import { makeTapArea, TapPort } from '../../src/kernel/io/tap.ts'
import { EIO } from '../../src/kernel/constants.ts'
import { createNetns, deleteNetns, primeThreadPool, withNetns } from '../../src/kernel/namespace/netns.ts'
import { ether, ipv4, payloadOf, udp } from '../../src/path/frames.test-kit.ts'
import { lacking } from '../harness/needs.ts'
import { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'

const NETNS = `tm-${process.pid}-tap`
const MAC = '02:00:00:00:00:01'
const RECEIVER = `$| = 1; socket(S, AF_INET, SOCK_DGRAM, 0); bind(S, pack_sockaddr_in(7, INADDR_ANY)) or die "$!";
  print "ready\\n"; print unpack("H*", $data), "\\n" while defined recv(S, $data, 2000, 0)`

t.test('a frame arrives intact from any offset of the ring', { skip: lacking({ tools: ['perl', 'ip'] }) }, async t => {
  await primeThreadPool()
  createNetns(NETNS)
  t.teardown(() => deleteNetns(NETNS))
  const ring = makeArena()
  const { fds: [fd] } = withNetns(NETNS, () => makeTap({ name: 'tap0', offload: 0, count: 1, steering: -1 }))
  const port = new TapPort(ring, makeTapArea(ring), fd)
  t.teardown(() => port.close())
  const addressed = makeAddressedRoom(ring, 2048)
  const starts = [addressed, addressed + 1, addressed + 46, makeRoom(ring, 2048)]
  const send = (start, payload) => {
    const frame = ether(MAC, '02:00:00:00:00:02', 0x0800,
      ipv4({ source: '10.9.0.2', destination: '10.9.0.1', protocol: 17 }, udp(9, 7, payload)))
    ring.octets.fill(0, start, start + VNET_HEADER_OCTETS).set(frame, start + VNET_HEADER_OCTETS)
    return port.send(start + VNET_HEADER_OCTETS, frame.length)
  }
  t.same(starts.map(start => send(start, payloadOf(10))), starts.map(() => -EIO), 'a device that is down refuses it')

  await exec(['ip', '-n', NETNS, 'address', 'add', '10.9.0.1/24', 'dev', 'tap0'])
  await exec(['ip', '-n', NETNS, 'link', 'set', 'dev', 'tap0', 'address', MAC, 'up'])
  const receiver = new Running(['ip', 'netns', 'exec', NETNS, 'perl', '-MSocket', '-e', RECEIVER])
  t.teardown(() => receiver.stop())
  await until('the receiver listens', () => receiver.stdout !== '')
  for (const [n, start] of starts.entries()) {
    const payload = payloadOf(100 + 301 * n)
    t.equal(send(start, payload), 0)
    const lines = await until('the datagram', () => receiver.stdout.split('\n').length > n + 2 && receiver.stdout.split('\n'))
    t.equal(lines[n + 1], Buffer.from(payload).toString('hex'), `from offset ${start}`)
  }
})
