// The underlay's sockets for IPv6 and for both families, over the loopback device of a namespace.
// job: kernel 8
import t, { type Test } from 'tap'
import { exec } from '../../src/base/exec.ts'
import { EAFNOSUPPORT, EMSGSIZE, ENETUNREACH, IPPROTO_UDP } from '../../src/kernel/constants.ts'
import { makeArena } from '../../src/kernel/io/arena.ts'
import { DualStackPort } from '../../src/kernel/io/dual-stack-port.ts'
import { Ipv6Vteps, isUnknownSender } from '../../src/kernel/io/ipv6-vteps.ts'
import type { Underlay } from '../../src/kernel/io/port.ts'
import { makeRoom } from '../../src/kernel/io/ring.ts'
import { makeSenderAddress, makeUdpArea, makeUdpArea6, UdpPort } from '../../src/kernel/io/udp-port.ts'
import {
  closeUnderlay, openUnderlay, takeOverPathMtu, type UnderlaySockets, type UnderlaySpec,
} from '../../src/kernel/io/underlay.ts'
import { createNetns, deleteNetns, primeThreadPool, withNetns } from '../../src/kernel/namespace/netns.ts'
import { setsockopt } from '../../src/kernel/syscalls.ts'
import { VtepNumbers, vtepText } from '../../src/path/vtep-numbers.ts'
import { lacking } from '../harness/needs.ts'
import { until } from '../harness/wait.ts'

const NETNS = `tm-${process.pid}-udp6`
const UDP_NO_CHECK6_TX = 101
const skip = lacking({ tools: ['ip'], files: ['/proc/sys/net/ipv6'] })

type Spec = Pick<UnderlaySpec, 'address'> & Partial<UnderlaySpec>

function open(spec: Spec, current?: UnderlaySockets): UnderlaySockets {
  return withNetns(NETNS, () => openUnderlay({ port: 4789, ttl: 64, udpChecksum: true, mtu: 1500, segment: true,
    gro: true, receivers: 1, senders: 2, ...spec }, current))
}

class Host {
  readonly numbers = new VtepNumbers()
  readonly sockets: UnderlaySockets
  readonly port: Underlay
  readonly #ring = makeArena(128)
  readonly #area = makeUdpArea(this.#ring)
  readonly #vteps = new Ipv6Vteps()
  readonly #area6 = makeUdpArea6(this.#ring, this.#area, this.#vteps)
  readonly #body = makeRoom(this.#ring, 2048)

  constructor(t: Test, spec: Spec, current?: UnderlaySockets) {
    const sockets = this.sockets = open(spec, current)
    this.numbers.watch(changes => changes.forEach(change => this.#vteps.apply(change)))
    const first = new UdpPort(this.#ring, sockets, 0, spec.address.includes(':') ? this.#area6 : this.#area)
    this.port = sockets.second === undefined ? first
      : new DualStackPort(first, new UdpPort(this.#ring, sockets.second, 0, this.#area6))
    t.teardown(() => this.port.close())
  }

  send(to: string, sizes: readonly number[], tos = 0): void {
    this.port.setDestination(0, this.numbers.numberOf(to), 4789)
    for (const bytes of sizes) this.port.queue(0, 0, tos, this.#body, 8, this.#body, bytes - 8)
    this.port.flush()
  }

  /** One batch, as "SENDER BYTES TOS". */
  receive(isSecond = false): Promise<string[]> {
    const { length, source, tos } = this.#ring
    const sender = (vtep: number): string => isUnknownSender(vtep)
      ? `unknown ${vtepText(makeSenderAddress(this.#ring, this.#area6, vtep))}` : this.numbers.textOf(vtep)
    return until('a datagram', () => {
      const count = this.port.receive(isSecond)
      return count > 0 && Array.from({ length: count }, (_, n) => `${sender(source[n]!)} ${length[n]} ${tos[n]}`)
    })
  }
}

if (skip === false) {
  t.before(async () => {
    await primeThreadPool()
    createNetns(NETNS)
    await exec(['ip', '-n', NETNS, 'link', 'set', 'dev', 'lo', 'mtu', '1500', 'up'])
    for (const n of [1, 2, 3]) await exec(['ip', '-n', NETNS, 'address', 'add', `fd00::${n}`, 'dev', 'lo', 'nodad'])
  })
  t.teardown(() => deleteNetns(NETNS))
}

for (const isBatched of [true, false]) {
  t.test(`a dual-stack host talks to both kinds, with UDP GSO and GRO ${isBatched ? 'on' : 'off'}`, { skip }, async t => {
    const [both, four, six] = [{ address: '127.0.0.1', address6: 'fd00::1' }, { address: '127.0.0.2' },
      { address: 'fd00::2' }].map(spec => new Host(t, { ...spec, segment: isBatched, gro: isBatched })) as [Host, Host, Host]
    six.send('fd00::1', [100])
    t.same(await both.receive(true), ['unknown fd00::2 100 0'])
    both.send('fd00::2', [1452, 1452, 30], 0xba)
    t.same(await six.receive(), ['fd00::1 1452 186', 'fd00::1 1452 186', 'fd00::1 30 186'])
    both.send('127.0.0.2', [1472], 2)
    t.same(await four.receive(), ['127.0.0.1 1472 2'])
    six.send('fd00::1', [100])
    four.send('127.0.0.1', [200])
    t.same([await both.receive(), await both.receive(true)], [['127.0.0.2 200 0'], ['fd00::2 100 0']])
    t.same([both.port.refused[0], both.port.refusedTrains[0]], [0, 0])
  })
}

t.test('a family without a socket, and a datagram that would be fragmented, are refused and counted', { skip }, async t => {
  const [four, six] = [new Host(t, { address: '127.0.0.2' }), new Host(t, { address: 'fd00::2' })]
  four.send('fd00::2', [100, 100])
  t.equal(four.port.refused[EAFNOSUPPORT], 2)
  six.send('127.0.0.2', [100, 100])
  t.equal(six.port.refused[ENETUNREACH], 2)
  six.send('fd00::1', [1453])
  takeOverPathMtu(six.sockets, true)
  six.send('fd00::1', [1453])
  t.equal(six.port.refused[EMSGSIZE], 2)
})

t.test('only udpChecksum: false accepts IPv6 without a checksum, and it still sends one', { skip }, async t => {
  const [strict, lax, other] = [{ address: 'fd00::1' }, { address: 'fd00::2', udpChecksum: false },
    { address: 'fd00::3' }].map(spec => new Host(t, spec)) as [Host, Host, Host]
  setsockopt(other.sockets.senders[0]!, IPPROTO_UDP, UDP_NO_CHECK6_TX, Uint8Array.of(1, 0, 0, 0))
  for (const to of ['fd00::1', 'fd00::2']) other.send(to, [100])
  t.same(await lax.receive(), ['unknown fd00::3 100 0'])
  lax.send('fd00::1', [200, 200])
  t.same(await strict.receive(), ['unknown fd00::2 200 0', 'unknown fd00::2 200 0'])
})

t.test('the IPv6 address can change or be missing while the IPv4 sockets stay', { skip }, async t => {
  const before = open({ address: '127.0.0.1', address6: 'fd00::99' })
  new Host(t, { address: '127.0.0.2' }).send('127.0.0.1', [100])
  const after = new Host(t, { address: '127.0.0.1', address6: 'fd00::1' }, before)
  closeUnderlay(before)
  t.same(await after.receive(), ['127.0.0.2 100 0'])
  t.throws(() => open({ address: 'fd00::1' }), /UDP \[fd00::1\]:4789 is already in use/)
  t.throws(() => open({ address: 'fd00::99' }), /not assigned to this host/)
})
