// A member of the mesh: what comes as octets is opened and given to the membership, the
// keep-alives or the program above; what these want to say is sealed. Still no clock, no socket and
// no chance of its own.
import { familyOf } from '../../base/ip.ts'
import type { Random32 } from '../../base/prng.ts'
import { RateLimit, type Said } from '../../base/rate-limited-log.ts'
import { encodeMessage } from '../../wire/memberlist/encode.ts'
import { MEMBERLIST_FAULTS, type MemberlistFault } from '../../wire/memberlist/faults.ts'
import {
  type PacketMessage, type ProtocolVersions, type StreamMessage, TYPE,
} from '../../wire/memberlist/messages.ts'
import type { BootOf } from '../swim/contests.ts'
import { zeroCounters } from '../swim/context.ts'
import type { SwimEffect, SwimEvent } from '../swim/events.ts'
import { isGone, type MemberView } from '../swim/members.ts'
import { Swim } from '../swim/swim.ts'
import { LAN_TIMINGS, type SwimTimings } from '../swim/timings.ts'
import { addressOf, type MeshAddress, sameAddress } from './address.ts'
import { DualStackMembers } from './dual-stack-members.ts'
import type { MeshEffect, MeshEvent, MeshKeys } from './events.ts'
import { KeepAlive, type KeepAliveEffect, type KeepAliveState } from './keepalive.ts'
import { KEEP_ALIVE } from './keepalive-message.ts'
import { Lag } from './lag.ts'
import { LocalPaths, type NatAddress } from './local-paths.ts'
import { openPacket, packetOverheadOctets, sealPacket, type SealTerms } from './packet.ts'
import { PATH_MESSAGE } from './path-message.ts'
import type { Gcm, RandomOctets } from './seal.ts'
import { sealStream, StreamReader } from './stream.ts'
import type { ReadMessage, StreamReading } from './transport.ts'
import type { KeepAliveTimings } from './keepalive-peer.ts'

/** A user message in a datagram: fits sealed, with a label, into an Ethernet MTU of 1500. */
export const USER_OCTETS_MAX = 1200
/** Reliable user messages on their way. */
export const DELIVERIES_MAX = 64
/** Octets of a datagram, sealing and all: memberlist's UDPBufferSize. */
const DATAGRAM_OCTETS_MAX = 1400
/** Messages share the datagram of a keepalive up to this size, which passes wherever the tables' own datagrams do. */
const SHARED_BYTES_MAX = 1000
const SHARED_PARTS_MAX = 8
/** Since this protocol a checksum is understood. */
const CHECKSUM_PROTOCOL = 5

export const MESH_COUNTERS = [
  'userIn', 'userOut', 'userUnknown', 'userGone', 'userTooLarge', 'deliveries', 'deliveriesFailed',
  'deliveriesFull', 'keepAlivesUnknown', 'pathProbesRefused',
] as const
type MeshCounters = Record<(typeof MESH_COUNTERS)[number], number>

export type MeshOptions = Readonly<{
  nowMs: number
  random: Random32
  /** For nonces: not to be foretold. */
  randomOctets: RandomOctets
  /** For datagrams; default: that of node:crypto. */
  gcm?: Gcm
  name: string
  /** As advertised. */
  address: MeshAddress
  /** Behind NAT: the host that the transport is bound to. */
  localHost?: string
  /** The `localHost` in a member's metadata, if it has one. */
  localHostOf?: (meta: Uint8Array) => string | undefined
  /** The IPv6 host in the metadata of a dual-stack member. */
  host6Of?: (meta: Uint8Array) => string | undefined
  /** Seconds of the boot, higher than those of any boot before. */
  epoch: number
  meta: Uint8Array
  /** Which mesh: '' for none, 255 octets at most. */
  label: string
  keys: MeshKeys
  versions?: ProtocolVersions
  timings?: SwimTimings
  keepAliveTimings?: KeepAliveTimings
  membersMax?: number
  bootOf?: BootOf
  /** Does this member understand keep-alives? All do when not given; other programs do not. */
  hasKeepAlive?: (member: MemberView) => boolean
}>

export class Mesh {
  readonly swim: Swim
  readonly keepAlive: KeepAlive
  readonly paths: LocalPaths
  /** Whoever runs the mesh reports its delays here. */
  readonly lag = new Lag()
  readonly counters: MeshCounters = zeroCounters(MESH_COUNTERS)
  readonly #options: MeshOptions
  readonly #envelope: Envelope
  readonly #refusals = new RateLimit<string>()
  /** Exchanges are numbered here: whose are they? */
  readonly #exchanges = new Map<number, { swimId: number } | { to: string }>()
  /** By member name. */
  readonly #sources = new Map<string, MeshAddress>()
  readonly #localHosts = new WeakMap<Uint8Array, string | undefined>()
  readonly #dualStack = new DualStackMembers()
  #seeds: readonly MeshAddress[] = []
  /** Seeds that have not been members yet. */
  #seedsBehindNat: readonly NatAddress[] = []
  #exchangeId = 0
  #deliveries = 0
  #nowMs: number
  #effects: MeshEffect[] = []
  /** The datagrams of a round of keepalives, until flush(). */
  #held: { to: MeshAddress; parts: readonly Uint8Array[]; checksum: boolean }[] | null = null

  constructor(options: MeshOptions) {
    const { epoch, keys, label, name, nowMs, randomOctets } = options
    this.#options = options
    this.#nowMs = nowMs
    this.#envelope = new Envelope(label, keys, randomOctets, options.gcm)
    const packetOctetsMax = this.#envelope.roomOctets
    this.swim = new Swim({ ...options, incarnation: epoch, packetOctetsMax,
      memberAddressOf: seed => this.#senderOf(seed) })
    this.keepAlive = new KeepAlive({ epoch, name, nowMs, timings: options.keepAliveTimings,
      isLagging: atMs => this.lag.isLagging(atMs) })
    const { address: { host }, localHost = host, random } = options
    this.paths = new LocalPaths({ advertised: host, local: localHost }, {
      random, onChange: (advertised, local) => this.#pathChanged(advertised, local),
      send: (to, bytes) => this.#effects.push({ type: 'datagram', to, octets: this.seal(bytes) }),
    })
  }

  /**
   * What has to be done because of `event`. Nothing that comes from outside makes it throw.
   * @param holds keepalives wait for flush(), so that further messages can share their datagrams
   */
  step(nowMs: number, event: MeshEvent, holds = false): MeshEffect[] {
    this.#nowMs = Math.max(this.#nowMs, nowMs)
    this.#effects = []
    this.#handle(event)
    if (this.#nowMs >= this.swim.nextMs()) this.#swim({ type: 'tick' })
    if (this.#nowMs >= this.keepAlive.nextMs()) this.#tickKeepAlive(holds)
    this.paths.tick(this.#nowMs)
    for (const refusal of this.#refusals.due(this.#nowMs)) this.#tellRefusal(refusal)
    return this.#effects
  }

  flush(): MeshEffect[] {
    const held = this.#held ?? []
    this.#held = null
    this.#effects = []
    for (const { checksum, parts, to } of held) this.#datagram(to, parts, checksum)
    return this.#effects
  }

  /** When the next tick is due. */
  nextMs(): number {
    return Math.min(this.swim.nextMs(), this.keepAlive.nextMs(), this.paths.nextMs(), this.#refusals.nextMs())
  }

  /** Reads one stream; `side` is who speaks in it. */
  reader(side: 'caller' | 'answerer'): StreamReading {
    return this.#envelope.reader(side)
  }

  /** Octets that go another way than by the port of the mesh, sealed as what goes there. */
  seal(octets: Uint8Array): Uint8Array {
    return this.#envelope.packet([encodeMessage({ type: 'user', octets })], false)
  }

  /** What another member has sealed so; null: it has not. */
  unseal(packet: Uint8Array): Uint8Array | null {
    const [message] = this.#envelope.open(packet, () => {})
    return message?.type === 'user' ? message.octets : null
  }

  /** What could not be opened or read, by reason. */
  get refused(): Readonly<Record<MemberlistFault, number>> {
    return this.#envelope.refused
  }

  keepAliveOf(name: string): KeepAliveState | undefined {
    return this.keepAlive.stateOf(this.#nowMs, name)
  }

  /** Where the member's last authenticated datagram came from, even if that is not one of its addresses. */
  sourceOf(name: string): MeshAddress | undefined {
    return this.#sources.get(name)
  }

  /** Where the member with this advertised address is reached now. */
  route(to: MeshAddress): MeshAddress {
    return (this.#isIpv6Only ? this.#dualStack : this.paths).route(to)
  }

  #senderOf(from: MeshAddress): MeshAddress {
    return (this.#isIpv6Only ? this.#dualStack : this.paths).senderOf(from)
  }

  get #isIpv6Only(): boolean {
    return familyOf(this.paths.own.advertised) === 6
  }

  #handle(event: MeshEvent): void {
    switch (event.type) {
      case 'datagram': return this.#open(event.from, event.octets)
      case 'stream': return this.#asked(event.id, this.#senderOf(event.from), event.read)
      case 'exchanged': return this.#exchanged(event.id, event.read, event.reason)
      case 'send': return this.#send(event.to, event.octets, event.reliable === true)
      case 'epoch':
        this.keepAlive.raiseEpoch(this.#nowMs, event.epoch)
        return this.#swim({ type: 'meta', meta: event.meta })
      case 'keys':
        this.#envelope.keys = event.keys
        return
      case 'join':
        this.#seeds = event.seeds
        this.#seedsBehindNat = event.behindNat ?? []
        this.#declarePaths()
        return this.#swim(event)
      case 'address':
        this.paths.own = { advertised: event.address.host, local: event.localHost ?? event.address.host }
        return this.#swim(event)
      default: return this.#swim(event)
    }
  }

  #open(source: MeshAddress, octets: Uint8Array): void {
    const messages = this.#envelope.open(octets, fault => this.#refuse(source, fault))
    const [first] = messages
    if (first === undefined) return
    if (first.type === 'user' && first.octets[0] === PATH_MESSAGE) {
      if (!this.paths.receive(this.#nowMs, source, first.octets)) this.counters.pathProbesRefused += 1
      return
    }
    const from = this.#senderOf(source)
    // Only a ping names its sender.
    const isNamed = first.type === 'ping' && first.sourceAddress.length > 0
    const sender = this.swim.memberAt(isNamed ? addressOf(first.sourceAddress, first.sourcePort) : from)
      ?? this.swim.memberAtHost(from.host)
    if (sender !== undefined) this.#sources.set(sender.name, source)
    const forSwim = messages.filter(message => message.type !== 'user')
    if (forSwim.length > 0) this.#swim({ type: 'packet', from, messages: forSwim })
    for (const message of messages) {
      if (message.type === 'user') this.#user(from, message.octets, this.swim.memberAt(from))
    }
  }

  #asked(id: number, from: MeshAddress, read: ReadMessage): void {
    if ('fault' in read) {
      this.#envelope.refused[read.fault] += 1
      this.#refuse(from, read.fault)
      return void this.#effects.push({ type: 'answer', id, octets: null })
    }
    if (read.message.type !== 'user') {
      return this.#swim({ type: 'stream', id, from, message: read.message })
    }
    this.#effects.push({ type: 'answer', id, octets: null })
    this.#user(from, read.message.octets, this.swim.memberAtHost(from.host))
  }

  #exchanged(id: number, read: ReadMessage | null, reason: string): void {
    const whose = this.#exchanges.get(id)
    this.#exchanges.delete(id)
    if (whose === undefined) return
    if ('to' in whose) return this.#delivered(whose.to, reason)
    const fault = read !== null && 'fault' in read ? read.fault : null
    if (fault !== null) this.#envelope.refused[fault] += 1
    this.#swim({
      type: 'exchanged', id: whose.swimId,
      message: read !== null && 'message' in read ? read.message : null,
      reason: fault === null ? reason : `response rejected: ${fault}`,
    })
  }

  #user(from: MeshAddress, octets: Uint8Array, member: MemberView | undefined): void {
    if (octets[0] === KEEP_ALIVE) {
      if (member === undefined) this.counters.keepAlivesUnknown += 1
      else this.#kept(this.keepAlive.receive(this.#nowMs, member.name, octets))
      return
    }
    this.counters.userIn += 1
    this.#effects.push({ type: 'user', from: member?.name ?? null, address: from, octets })
  }

  #send(to: string, octets: Uint8Array, isReliable: boolean): void {
    const member = this.swim.member(to)
    if (member === undefined || to === this.#options.name) {
      this.counters.userUnknown += 1
    } else if (isGone(member)) {
      this.counters.userGone += 1
    } else if (isReliable) {
      return this.#deliver(member, octets)
    } else if (octets.length > USER_OCTETS_MAX) {
      this.counters.userTooLarge += 1
    } else {
      this.counters.userOut += 1
      return this.#userDatagram(member, octets)
    }
    if (isReliable) this.#effects.push({ type: 'undelivered', to, reason: 'not a live member' })
  }

  #userDatagram({ address, versions }: MemberView, octets: Uint8Array): void {
    const part = encodeMessage({ type: 'user', octets })
    this.#datagram(address, [part], versions.protocolMax >= CHECKSUM_PROTOCOL)
  }

  #deliver(member: MemberView, octets: Uint8Array): void {
    if (this.#deliveries >= DELIVERIES_MAX) {
      this.counters.deliveriesFull += 1
      const reason = 'too many messages in flight'
      return void this.#effects.push({ type: 'undelivered', to: member.name, reason })
    }
    this.counters.deliveries += 1
    this.#deliveries += 1
    const message: StreamMessage = { type: 'user', octets }
    const { streamTimeoutMs } = this.#options.timings ?? LAN_TIMINGS
    this.#exchange(member.address, message, false, streamTimeoutMs, { to: member.name })
  }

  #delivered(to: string, reason: string): void {
    this.#deliveries -= 1
    if (reason === '') return
    this.counters.deliveriesFailed += 1
    this.#effects.push({ type: 'undelivered', to, reason })
  }

  #swim(event: SwimEvent): void {
    const effects = this.swim.step(this.#nowMs, event)
    for (const effect of effects) this.#took(effect)
    // Both visit every member, and one step can change them all.
    if (!effects.some(changesMemberList)) return
    this.#declarePaths()
    this.#choosePeers()
  }

  #took(effect: SwimEffect): void {
    switch (effect.type) {
      case 'send': return this.#datagram(effect.to, effect.parts, effect.checksum)
      case 'exchange': return this.#exchange(effect.to, effect.message, true, effect.timeoutMs,
        { swimId: effect.id })
      case 'answer': return this.#answer(effect.id, effect.message)
      case 'member':
        this.#effects.push(effect)
        if (effect.change === 'forgotten') this.#sources.delete(effect.member.name)
        return this.#learnHost6(effect.member, effect.member.state === 'alive')
      case 'contest': {
        this.#learnHost6(effect, true)
        const local = this.#localHostOf(effect.meta)
        return local === undefined ? undefined : this.paths.suggest(this.#nowMs, { advertised: effect.address, local })
      }
      default: this.#effects.push(effect)
    }
  }

  #learnHost6({ address, meta }: Pick<MemberView, 'address' | 'meta'>, isAlive: boolean): void {
    this.#dualStack.learn(address.host, this.#options.host6Of?.(meta), isAlive)
  }

  #tickKeepAlive(holds: boolean): void {
    if (holds) this.#held ??= []
    const { keepAlive } = this
    const sent = keepAlive.counters.beatsOut
    this.#kept(keepAlive.tick(this.#nowMs))
    if (keepAlive.counters.beatsOut > sent) this.#swim({ type: 'awake', nextInMs: keepAlive.nextMs() - this.#nowMs })
  }

  #kept(effects: readonly KeepAliveEffect[]): void {
    for (const effect of effects) {
      if (effect.type === 'heard') {
        this.#swim(effect)
      } else if (effect.type === 'send') {
        const member = this.swim.member(effect.to)
        if (member !== undefined) this.#userDatagram(member, effect.octets)
      } else {
        this.#effects.push(effect)
        // Whether it lives is for SWIM to say, and better soon.
        if (effect.reason !== 'silent') continue
        this.#swim({ type: 'doubt', name: effect.name })
        const member = this.swim.member(effect.name)
        if (member !== undefined) this.paths.hurry(this.#nowMs, member.address)
      }
    }
  }

  #choosePeers(): void {
    const { hasKeepAlive = () => true } = this.#options
    const { phase, self } = this.swim
    const peers = phase !== 'member' ? [] : this.swim.members()
      .filter(member => member !== self && !isGone(member) && hasKeepAlive(member))
    this.#kept(this.keepAlive.setPeers(this.#nowMs, peers.map(({ name }) => name)))
  }

  /** Dead members count, because they may be reachable only at their local address when they return. */
  #declarePaths(): void {
    const { swim } = this
    this.#seedsBehindNat = this.#seedsBehindNat.filter(({ advertised }) => swim.memberAt(advertised) === undefined)
    const members = swim.members().flatMap((member): NatAddress[] => {
      const local = this.#localHostOf(member.meta)
      const isCurrent = local !== undefined && member.state !== 'left' && swim.memberAt(member.address) === member
      return isCurrent ? [{ advertised: member.address, local }] : []
    })
    this.paths.declare(this.#nowMs, [...members, ...this.#seedsBehindNat])
  }

  /** Metadata is replaced, never changed, so each is parsed once. */
  #localHostOf(meta: Uint8Array): string | undefined {
    if (this.#isIpv6Only) return undefined // NAT concerns only IPv4
    if (!this.#localHosts.has(meta)) this.#localHosts.set(meta, this.#options.localHostOf?.(meta))
    return this.#localHosts.get(meta)
  }

  #pathChanged(advertised: MeshAddress, local: string | null): void {
    this.#effects.push({ type: 'path', advertised, local })
    // The first calls to the seeds may have gone to a router that does not hairpin.
    const isWayIn = local !== null && this.swim.phase === 'member' && this.paths.inUse().size === 1
      && this.#seedsBehindNat.some(seed => sameAddress(seed.advertised, advertised))
    if (!isWayIn) return
    this.#swim({ type: 'join', seeds: [advertised, ...this.#seeds.filter(seed => !sameAddress(seed, advertised))] })
  }

  #datagram(to: MeshAddress, parts: readonly Uint8Array[], checksum: boolean): void {
    if (this.#held !== null) {
      const last = this.#held.findLast(one => sameAddress(one.to, to))
      // A receiver learns the sender only from a ping that comes first.
      const all = parts[0]![0] === TYPE.ping ? [...parts, ...last?.parts ?? []] : [...last?.parts ?? [], ...parts]
      const fits = all.length <= SHARED_PARTS_MAX && all.reduce((sum, part) => sum + part.length, 0) <= SHARED_BYTES_MAX
      if (last !== undefined && fits) last.parts = all
      else this.#held.push({ to, parts, checksum })
      return
    }
    const octets = this.#envelope.packet(parts, checksum)
    this.#effects.push({ type: 'datagram', to: this.route(to), octets })
  }

  #exchange(to: MeshAddress, message: StreamMessage, awaitsAnswer: boolean, timeoutMs: number,
    whose: { swimId: number } | { to: string }): void {
    const id = ++this.#exchangeId
    this.#exchanges.set(id, whose)
    const octets = this.#envelope.stream(message, 'caller')
    this.#effects.push({ type: 'exchange', id, to: this.route(to), octets, awaitsAnswer, timeoutMs })
  }

  #answer(id: number, message: StreamMessage | null): void {
    const octets = message === null ? null : this.#envelope.stream(message, 'answerer')
    this.#effects.push({ type: 'answer', id, octets })
  }

  #refuse(from: MeshAddress, reason: string): void {
    const refusal = this.#refusals.add(this.#nowMs, from.host, reason)
    if (refusal !== null) this.#tellRefusal(refusal)
  }

  #tellRefusal({ count, latest, source }: Said<string>): void {
    this.#effects.push({ type: 'refusal', host: source, reason: latest, count })
  }
}

/** A suspect is still a member. */
function changesMemberList(effect: SwimEffect): boolean {
  return effect.type === 'member' && effect.change !== 'suspected' && effect.change !== 'recovered'
}

/**
 * Puts messages into what is around them on the wire, the label and the seal of the mesh, takes
 * them out of it, and counts what was refused.
 */
class Envelope {
  keys: MeshKeys
  readonly refused: Record<MemberlistFault, number> = zeroCounters(MEMBERLIST_FAULTS)
  readonly #label: string
  readonly #random: RandomOctets
  readonly #gcm: Gcm | undefined

  constructor(label: string, keys: MeshKeys, random: RandomOctets, gcm: Gcm | undefined) {
    this.#gcm = gcm
    this.#label = label
    this.keys = keys
    this.#random = random
  }

  /** Octets for messages in one datagram. */
  get roomOctets(): number {
    return DATAGRAM_OCTETS_MAX - packetOverheadOctets({ ...this.#terms(), checksum: true })
  }

  /** @param checksum the receiver understands it; what is sealed does not need it */
  packet(parts: readonly Uint8Array[], checksum: boolean): Uint8Array {
    const key = this.keys.primary
    return sealPacket(parts,
      { label: this.#label, key, compress: false, random: this.#random, gcm: this.#gcm, checksum: checksum && key === null })
  }

  stream(message: StreamMessage, side: 'caller' | 'answerer'): Uint8Array {
    return sealStream(message, { ...this.#terms(), side })
  }

  /** The good messages; `refuse` is told about the others. */
  open(octets: Uint8Array, refuse: (fault: MemberlistFault) => void): readonly PacketMessage[] {
    const { faults, messages } = openPacket(octets, { label: this.#label, keys: this.keys.all, gcm: this.#gcm })
    for (const fault of faults) {
      this.refused[fault] += 1
      refuse(fault)
    }
    return messages
  }

  reader(side: 'caller' | 'answerer'): StreamReader {
    return new StreamReader({ label: this.#label, keys: this.keys.all, side })
  }

  #terms(): SealTerms {
    return {
      label: this.#label, key: this.keys.primary, compress: false, random: this.#random,
    }
  }
}
