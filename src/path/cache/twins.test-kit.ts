// Gives two labs, one with the flow cache and one without, the same random traffic and changes, and requires the same
// output, counters, FDB, flow table and trace records of them. A failing run is repeated with TAPMESH_SEED.
import { deepStrictEqual } from 'node:assert'
import test from 'ava'
import { makeRandom, pick, type Random32 } from '../../base/prng.ts'
import { parseIpv4 } from '../../base/text.ts'
import type { Delivery, MemoryQueue } from '../../kernel/io/memory-wire.ts'
import { AesOcb } from '../../kernel/libcrypto.ts'
import { writeVirtioChecksum } from '../../wire/virtio.ts'
import { followTables } from '../conntrack/ageing.ts'
import { COUNT_CACHE_HITS } from '../counters.ts'
import { makeRule } from '../faults/faults.test-kit.ts'
import { PlaneFaults } from '../faults/plane-faults.ts'
import { forget, FROM_UNDERLAY, learnTold } from '../fdb/fdb.ts'
import { makeLearnedRows } from '../fdb/rows.ts'
import { echo, payloadOf, segmentOf, type Station, udp, viewOf, withChecksum } from '../frames.test-kit.ts'
import { FAMILIES, icmp6, text6 } from '../ipv6.test-kit.ts'
import { Lab, type LabEndpoint, type LabHost, VNI } from '../lab.test-kit.ts'
import { ACK, FIN, GATEWAY, RST, serviceRow, SYN, VIP } from '../lb/services.test-kit.ts'
import { adoptWatch } from '../plane.ts'
import { Sealing } from '../sealing/associations.ts'
import { makeReplayWindows } from '../sealing/replay-window.ts'
import { CONTROL_ON, ON_RECORDER } from '../trace/memory.ts'
import { TraceFilters } from '../trace/reader.ts'
import { watch } from '../watch/watch.test-kit.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 4789)
const KINDS = ['learning', 'cluster', 'encrypted'] as const
type Kind = typeof KINDS[number]
const WATCH_STEPS = 500
const MTU = 300
const SOURCE_PORTS = 4
const STEPS_PER_STATE_CHECK = 50
const TCP_FLAGS = [ACK, ACK, ACK, ACK, ACK | 8, ACK | 8, SYN, SYN, SYN | ACK, FIN | ACK, RST]
const EDGES = [0, 1, 2, 6, 8, 17, 0x20, 44, 58, 0x45, 0x46, 0x81, 134, 136, 0xff]

type Talk = { from: number; to: Station; protocol: number; ports: number[]; tos: number; ipv6: boolean }

/** One lab, and the random walk through it. The walk depends only on the seed and on what the lab has sent. */
class Walk {
  readonly lab: Lab
  /** What was sent since the last comparison. */
  readonly output: string[] = []
  readonly #kind: Kind
  readonly #random: Random32
  readonly #ends: LabEndpoint[]
  readonly #faults: PlaneFaults[]
  readonly #filters: TraceFilters[]
  readonly #talks: Talk[] = []
  readonly #datagrams: { host: LabHost; delivery: Delivery }[] = []
  #received: { end: number; frame: Uint8Array } | null = null
  #steps = 0
  #undo: (() => void)[] = []

  constructor(kind: Kind, hasCache: boolean) {
    this.#kind = kind
    this.#random = makeRandom(SEED)
    this.lab = new Lab({ hosts: 3, vnis: [VNI, VNI + 1], mtu: MTU, learnedMax: 5, inheritDscp: true, hasCache,
      ipv6: true, strict: kind !== 'learning', isSealed: kind === 'encrypted' })
    const { hosts } = this.lab
    // The second network has the same addresses as the first.
    this.#ends = [0, 0, 1].flatMap((network, n) => hosts.map((host, h) =>
      host.addEndpoint(`10.0.1.${2 + h + 3 * (n % 2)}`, { network, promiscuous: n === 1 && h === 2 })))
    this.#faults = hosts.map(host => new PlaneFaults(host.plane, 0, 0))
    this.#filters = hosts.map(host => new TraceFilters(host.plane.trace.control.buffer as SharedArrayBuffer))
    for (const host of hosts) {
      host.rows.members.forEach((member, n) => { member.traffic = n + 1 })
      this.#watch(host.underlay.inbound, `host ${host.address}`, delivery => {
        if (this.#datagrams.push({ host, delivery }) > 8) this.#datagrams.shift()
      })
      host.adopt()
    }
    this.#ends.forEach((one, end) => this.#watch(one.port.outbound, `port ${end}`, ({ octets }) => {
      this.#received = { end, frame: octets }
    }))
    if (kind !== 'learning') this.#serve()
    if (kind === 'encrypted') for (const host of hosts) this.#giveKeys(host)
  }

  step(): void {
    // Only the lab with the cache has periods in which its flows are watched, which must make no difference either.
    const period = this.#steps++ / WATCH_STEPS
    for (const { plane } of Number.isInteger(period) ? this.lab.hosts : []) {
      if (plane.hasCache && period % 2 === 1) watch(plane, [], period)
      else adoptWatch(plane, null)
    }
    const choice = this.#pick(1000)
    if (choice < 450) this.#talk()
    else if (choice < 700) this.#reply()
    else if (choice < 920) this.#repeatDatagram()
    else if (choice < 940) for (let n = 0; n < 3; n++) this.#talk()
    else if (choice < 975) this.lab.advance(this.#pick(30) === 0 ? 160_000 : this.#pick(1500))
    else if (choice < 985) this.#change()
    else for (const undo of this.#undo.splice(0).reverse()) undo()
    this.lab.run()
    for (const faults of this.#faults) faults.letGo()
    for (const end of this.#ends) end.takeAll()
  }

  counters(): string[] {
    return this.lab.hosts.map(({ counters, plane }) =>
      `${counters.with(COUNT_CACHE_HITS, 0).join()} ${plane.traffic.subarray(0, 32).join()}`)
  }

  state(): unknown {
    return this.lab.hosts.map(({ plane: { flows, learned, nowSeconds, trace } }) =>
      [makeLearnedRows(learned, nowSeconds), flows.own.rows, trace.written, trace.records])
  }

  #pick(below: number): number {
    return pick(this.#random, below)
  }

  #any<T>(list: readonly T[]): T {
    return list[this.#pick(list.length)]!
  }

  #watch(queue: MemoryQueue, name: string, keep: (delivery: Delivery) => void): void {
    const push = queue.push.bind(queue)
    queue.push = delivery => {
      const { flow, octets, source, tos, vnetHeader = [] } = delivery
      this.output.push(`${name} ${source} ${flow} ${tos} ${vnetHeader.join()} ${Buffer.from(octets).toString('hex')}`)
      keep(delivery)
      return push(delivery)
    }
  }

  #serve(): void {
    const backends = this.#ends.slice(0, 6).map(({ address }, id) => ({ id, address })).filter(() => this.#pick(4) > 0)
    for (const { rows } of this.lab.hosts) {
      rows.networks[0]!.gateway = parseIpv4(GATEWAY.address)
      rows.services = [serviceRow(backends)]
    }
    this.lab.share()
  }

  #giveKeys({ address, plane }: LabHost): void {
    const association = (from: number, to: number, vni: number) => ({ id: `${from} ${to} ${vni}`, spi: 7,
      key: payloadOf(16, from * 16 + to * 4 + vni), windows: makeReplayWindows(SOURCE_PORTS) })
    plane.sealing = new Sealing({ ring: plane.ring, cipher: new AesOcb(plane.ring), counters: plane.counters, worker: 0,
      sourcePorts: SOURCE_PORTS })
    plane.sealing.adopt(plane.tables, this.lab.hosts.flatMap(other => [VNI, VNI + 1].map(vni => ({ vni,
      address: other.address, outbound: association(address, other.address, vni),
      inbound: [association(other.address, address, vni)] }))))
  }

  #talk(): void {
    if (this.#talks.length < 4 || this.#pick(40) === 0) {
      const to = this.#kind !== 'learning' && this.#pick(2) === 0 ? VIP : this.#any(this.#ends)
      this.#talks[this.#talks.length < 4 ? this.#talks.length : this.#pick(4)] = { from: this.#pick(this.#ends.length),
        to, protocol: this.#any([6, 6, 17, 1]), ports: [5000 + this.#pick(4), 80], tos: this.#any([0, 0, 0, 2, 0x28]),
        ipv6: this.#pick(2) === 0 }
    }
    this.#send(this.#any(this.#talks))
  }

  #reply(): void {
    if (this.#received === null || this.#received.frame.length < 42) return this.#talk()
    const { end, frame } = this.#received
    const mac = Array.from(frame.subarray(6, 12), byte => byte.toString(16).padStart(2, '0')).join(':')
    const ipv6 = frame[12] === 0x86 && frame.length >= 62
    const l4At = ipv6 ? 54 : 34
    const ports = [viewOf(frame).getUint16(l4At + 2), viewOf(frame).getUint16(l4At)]
    const to = { mac, address: ipv6 ? text6(frame, 22) : frame.subarray(26, 30).join('.') }
    this.#send({ from: end, to, protocol: frame[ipv6 ? 20 : 23]!, ports, tos: 0, ipv6 })
  }

  #send({ from, ipv6, ports: [sourcePort, port], protocol, to, tos }: Talk): void {
    const end = this.#ends[from]!
    const payload = payloadOf(this.#pick(8) === 0 ? MTU - (ipv6 ? 64 : 44) + this.#pick(20) : this.#pick(20), this.#pick(256))
    const flags = this.#any(TCP_FLAGS)
    const hasMss = (flags & SYN) !== 0
    const message = protocol === 17 ? udp(sourcePort!, port!, payload)
      : protocol !== 6 ? ipv6 ? icmp6(this.#any([128, 128, 129, 134, 135, 136]), 0, 1, payload) : echo(8, 1, payload)
      : segmentOf(sourcePort!, port!, flags, this.#random(), this.#random(),
        hasMss ? Uint8Array.of(2, 4, 5, 0) : payload)
    if (protocol === 6 && hasMss) message[12] = 0x60
    const family = FAMILIES[+ipv6]!
    const isPorted = protocol === 6 || protocol === 17
    const isPartial = isPorted && this.#pick(2) === 0
    const frame = family.frame(end, to, ipv6 && protocol === 1 ? 58 : protocol, message,
      { checksum: isPartial ? 'partial' : 'right', trafficClass: tos })
    const vnetHeader = new Uint8Array(10)
    if (isPartial) writeVirtioChecksum(viewOf(vnetHeader), 0, family.l4At, protocol === 6 ? 16 : 6)
    if (this.#pick(15) === 0) vnetHeader[this.#pick(10)] = this.#pick(2) === 0 ? this.#any(EDGES) : this.#pick(40)
    const sender = this.#pick(30) === 0 ? this.#any(this.#ends) : end
    sender.port.inbound.push({ octets: this.#pick(5) === 0 ? this.#mutate(frame, 0) : frame, vnetHeader, source: 0,
      tos: 0, flow: 0 })
  }

  /** From another VTEP, its source MAC moves. */
  #repeatDatagram(): void {
    if (this.#datagrams.length === 0) return
    const { host, delivery } = this.#any(this.#datagrams)
    let bytes = delivery.octets.slice()
    const choice = this.#pick(8)
    if (choice < 4) bytes = this.#mutate(bytes, 8)
    else if (choice < 6 && (bytes[22] === 0x45 ? bytes.length >= 62 : bytes[20] === 0x86 && bytes.length >= 82)) {
      bytes.set(withChecksum(bytes.subarray(22), 'partial'), 22)
    }
    const source = this.#pick(12) === 0 ? this.lab.host(0).address + this.#pick(4) : delivery.source
    host.receive(bytes, source, this.#pick(8) === 0 ? this.#pick(8) : delivery.tos)
  }

  #mutate(bytes: Uint8Array, frameAt: number): Uint8Array {
    const at = this.#pick(frameAt + (bytes[frameAt + 12] === 0x86 ? 74 : 54))
    const choice = this.#pick(5)
    if (choice < 2) bytes[at]! ^= 1 << this.#pick(8)
    else if (choice === 2) bytes[at] = this.#any(EDGES)
    if (choice < 3) return bytes
    const resized = new Uint8Array(this.#pick(2) === 0 ? frameAt + 30 + this.#pick(30) : bytes.length + this.#pick(20))
    resized.set(bytes.subarray(0, resized.length))
    if (choice === 3 && resized.length >= frameAt + 20) {
      if (bytes[frameAt + 12] === 0x86) viewOf(resized).setUint16(frameAt + 18, resized.length - frameAt - 54)
      else viewOf(resized).setUint16(frameAt + 16, resized.length - frameAt - 14)
    }
    return resized
  }

  #change(): void {
    const n = this.#pick(3)
    const host = this.lab.host(n)
    const { plane, rows } = host
    const edit = <Row>(row: Row, over: Partial<Row>): void => {
      const before = Object.fromEntries(Object.keys(over).map(key => [key, row[key]]))
      Object.assign(row!, over)
      host.adopt()
      this.#undo.push(() => {
        Object.assign(row!, before)
        host.adopt()
      })
    }
    const [member, port, other] = [this.#any(rows.members), this.#any(rows.ports), this.#any(this.lab.hosts)]
    const { macHigh, macLow } = this.#any(other.rows.ports)
    this.#any([
      () => edit(rows.networks[0]!, { mtu: 60 + this.#pick(MTU) }),
      () => edit(rows.networks[0]!, { strict: !rows.networks[0]!.strict }),
      () => edit(rows.networks[0]!, { isIngress: true }),
      () => edit(rows.networks[0]!, { ipv6: undefined }),
      () => edit(member, { remoteChecksum: true }),
      () => edit(member, { marksPartial: !member.marksPartial }),
      () => edit(rows, { members: rows.members.filter(one => one !== member) }),
      () => edit(port, { address: port.address + 100 }),
      () => edit(port, { promiscuous: !port.promiscuous }),
      () => this.#kind !== 'learning' && this.#serve(),
      () => {
        // As after a restart: flows are kept for a while, though their backends are missing.
        edit(rows, { services: [] })
        followTables(plane.flows, plane.tables, true, true)
      },
      () => forget(plane.learned, VNI, -1),
      () => learnTold(plane.learned, VNI, 5, macHigh, macLow, FROM_UNDERLAY, member.address | 0, plane.nowSeconds),
      () => {
        const held = plane.ports[port.slot]
        if (held === undefined) return
        // The device refuses frames.
        plane.ports[port.slot] = { receive: () => held.receive(), send: () => -11, gather: () => -11, close() {} }
        this.#undo.push(() => { plane.ports[port.slot] = held })
      },
      () => {
        this.lab.network.delete(host.address | 0)
        this.#undo.push(() => this.lab.network.set(host.address | 0, host.underlay.inbound))
      },
      () => {
        this.#faults[n]!.set([makeRule(this.#any([{ lossShare: 0.3, duplicateShare: 0.3 }, { delayMs: 5 },
          { isPartition: true, addresses: [other.address] }]))])
        this.#undo.push(() => this.#faults[n]!.set([]))
      },
      () => {
        const row = this.#filters[n]!.add({ kind: this.#any(['trace', 'capture'] as const) })
        this.#undo.push(() => this.#filters[n]!.remove(row))
      },
      () => {
        plane.trace.control[CONTROL_ON]! |= ON_RECORDER
        this.#undo.push(() => { plane.trace.control[CONTROL_ON]! &= ~ON_RECORDER })
      },
    ])()
  }
}

export function testTwins(steps: number): void {
  for (const kind of KINDS) {
    test.serial(`the flow cache changes nothing in ${steps} random steps: ${kind} network, seed ${SEED}`, t => {
      const [cached, ordinary] = [new Walk(kind, true), new Walk(kind, false)]
      for (let step = 1; step <= steps; step++) {
        cached.step()
        ordinary.step()
        deepStrictEqual([step, cached.output.splice(0), cached.counters()],
          [step, ordinary.output.splice(0), ordinary.counters()])
        if (step % STEPS_PER_STATE_CHECK === 0) deepStrictEqual([step, cached.state()], [step, ordinary.state()])
      }
      const hits = ({ lab }: Walk) => lab.hosts.reduce((sum, host) => sum + host.count('flow_cache.hits'), 0)
      t.true(hits(cached) > steps / 10, `${hits(cached)} hits`)
      t.is(hits(ordinary), 0)
    })
  }
}
