// Sockets of the underlay: those that receive on the VXLAN port, one for each worker, and several
// that only send, each from its own source port, because a flow's hash chooses the outer source
// port (RFC 7348 section 5) and a UDP socket has exactly one. A dual-stack node has such a set for each family.
import { KernelError, ConflictError } from '../../base/errors.ts'
import { familyOf, formatHostPort } from '../../base/ip.ts'
import {
  AF_INET, AF_INET6, EADDRINUSE, EADDRNOTAVAIL, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_UDP, IP_FREEBIND, IP_MTU_DISCOVER,
  IP_PMTUDISC_DO, IP_PMTUDISC_PROBE, IP_RECVERR, IP_RECVTOS, IP_TTL, IPV6_MTU_DISCOVER, IPV6_RECVERR, IPV6_RECVTCLASS,
  IPV6_UNICAST_HOPS, IPV6_V6ONLY, SOCK_CLOEXEC, SOCK_DGRAM, SOCK_NONBLOCK, SOL_SOCKET, SO_MEMINFO, SO_NO_CHECK,
  SO_RCVBUF, SO_RCVBUFFORCE, SO_REUSEPORT, SO_SNDBUF, SO_SNDBUFFORCE, UDP_GRO, UDP_NO_CHECK6_RX, UDP_SEGMENT,
} from '../constants.ts'
import { copyDescriptor } from '../descriptor.ts'
import { socketAddressOf } from '../socket/address.ts'
import { attachFilter, REFUSE_ALL } from '../socket/filter.ts'
import { heldPorts, programsOf } from '../socket/port-holders.ts'
import { bind, close, getsockopt, setsockopt, socket } from '../syscalls.ts'
import { firstBulkPort, receiverProgram } from './bulk-ports.ts'
import { BULK_SENDERS } from './port.ts'

/**
 * RFC 7348 section 5 gives 49152 to 65535. The first of them is left out: tcpdump takes it for a
 * protocol of its own (BCM-LI-SHIM) and would not show what is inside.
 */
const SOURCE_PORT_FIRST = 49_153
const SOURCE_PORTS = 16_383
/** Sending sockets at most; there is always a power of two of them. */
export const SENDERS_MAX = 16
export const SOCKET_BUFFER_OCTETS = 8 << 20
const SO_ATTACH_REUSEPORT_CBPF = 51 // asm-generic/socket.h
const SK_MEMINFO_DROPS = 8 // linux/sock_diag.h

export type UnderlaySpec = Readonly<{
  /** Of either family. */
  address: string
  /** Beside an IPv4 `address`. */
  address6?: string | undefined
  port: number
  ttl: number
  /**
   * Outer UDP checksum: real, or zero as RFC 7348 section 5 also allows. IPv6 has no header checksum, so there it is
   * always sent (RFC 8200 section 8.1), and false only accepts datagrams without one (RFC 6935).
   */
  udpChecksum: boolean
  /** MTU of the underlay's device. */
  mtu: number
  /** Whether to use UDP_SEGMENT and UDP_GRO where the kernel has them. */
  segment: boolean
  gro: boolean
  /**
   * Sockets that receive. The kernel chooses among them by a hash of outer addresses and ports, so
   * what came from one source port is read from one of them, in order.
   */
  receivers: number
  /** Sockets that send, each from a source port of its own: a power of two. */
  senders: number
  /** Whether bulk flows have sockets of their own. */
  hasBulk?: boolean
}>

/** One receiver and BULK_SENDERS senders for each worker. */
type BulkSockets = Readonly<{ receivers: number[]; senders: number[]; ports: number[] }>

export type UnderlaySockets = Readonly<{
  address: string
  receivers: number[]
  senders: number[]
  ports: number[]
  /** The largest datagram of a train, 0: no trains, because the kernel or the setting has none. */
  segmentMax: number
  /** Whether trains arrive whole. */
  gro: boolean
  bulk?: BulkSockets
  /** The IPv6 sockets of a dual-stack node. */
  second?: UnderlaySockets
}>

/** `headerBytes`: the IP and UDP headers in front of a datagram. Both families have the same IP_PMTUDISC values. */
const FAMILIES = {
  4: { domain: AF_INET, level: IPPROTO_IP, ttl: IP_TTL, mtuDiscover: IP_MTU_DISCOVER, receiveErrors: IP_RECVERR,
    receiveTos: IP_RECVTOS, headerBytes: 28 },
  6: { domain: AF_INET6, level: IPPROTO_IPV6, ttl: IPV6_UNICAST_HOPS, mtuDiscover: IPV6_MTU_DISCOVER,
    receiveErrors: IPV6_RECVERR, receiveTos: IPV6_RECVTCLASS, headerBytes: 48 },
} as const

type Options = (typeof FAMILIES)[4 | 6]
const optionsOf = ({ address }: Readonly<{ address: string }>): Options => FAMILIES[familyOf(address)]

/**
 * Open the sockets, or none.
 * @param current sockets that are still open; those whose address stays are duplicated, because its port is taken
 * @throws ConflictError when the port is taken, KernelError for all else
 */
export function openUnderlay(spec: UnderlaySpec, current?: UnderlaySockets): UnderlaySockets {
  const opened: number[] = []
  const open = (address: string): UnderlaySockets => {
    const found = [current, current?.second].find(one => one?.address === address)
    if (found === undefined) return openFamily({ ...spec, address }, opened)
    const { second: _, ...kept } = found
    const copy = mapDescriptors(kept, fd => opened[opened.push(copyDescriptor(fd)) - 1]!)
    return { ...copy, segmentMax: segmentMax({ ...spec, address }, copy.senders[0]!) }
  }
  try {
    return addBulkSockets(spec, { ...open(spec.address), ...spec.address6 !== undefined && { second: open(spec.address6) } })
  } catch (error) {
    for (const fd of opened) close(fd)
    throw error
  }
}

/** Opens the bulk sockets that are wanted and missing, as after a takeover from an older release. */
export function addBulkSockets(spec: UnderlaySpec, sockets: UnderlaySockets): UnderlaySockets {
  if (spec.hasBulk !== true) return sockets
  const opened: number[] = []
  const complete = (one: UnderlaySockets): UnderlaySockets =>
    ({ ...one, bulk: one.bulk ?? openBulk({ ...spec, address: one.address }, one, opened) })
  try {
    return { ...complete(sockets), ...sockets.second !== undefined && { second: complete(sockets.second) } }
  } catch (error) {
    for (const fd of opened) close(fd)
    throw error
  }
}

function openBulk(spec: UnderlaySpec, light: UnderlaySockets, opened: number[]): BulkSockets {
  const workers = light.receivers.length
  const senders = Array.from({ length: workers * BULK_SENDERS }, () => openSender(spec, opened))
  const ports = senders.map((fd, n) => {
    const lightPort = light.ports[Math.ceil(Math.floor(n / BULK_SENDERS) * light.ports.length / workers)]!
    // If other programs hold the range, any port will do: only the receiver's separate queue is lost.
    return bindSourcePort(fd, spec, firstBulkPort(lightPort))
  })
  set(light.receivers[0]!, SOL_SOCKET, SO_REUSEPORT, 1)
  const receivers = light.receivers.map(() => openReceiver(spec, false, opened))
  attachFilter(receivers[0]!, receiverProgram(familyOf(spec.address), workers), SO_ATTACH_REUSEPORT_CBPF)
  if (light.gro) for (const fd of receivers) set(fd, IPPROTO_UDP, UDP_GRO, 1)
  return { receivers, senders, ports }
}

function openFamily(spec: UnderlaySpec, opened: number[]): UnderlaySockets {
  const receivers: number[] = []
  while (receivers.length < spec.receivers) {
    receivers.push(openReceiver(spec, receivers.length === 0, opened))
  }
  const gro = spec.gro && receivers.every(fd => trySet(fd, IPPROTO_UDP, UDP_GRO, 1))
  const senders = Array.from({ length: spec.senders }, () => openSender(spec, opened))
  const part = Math.floor(SOURCE_PORTS / spec.senders)
  const ports = senders.map((fd, n) => bindSourcePort(fd, spec, SOURCE_PORT_FIRST + n * part))
  return { address: spec.address, receivers, senders, ports, gro, segmentMax: segmentMax(spec, senders[0]!) }
}

function openSender(spec: UnderlaySpec, opened: number[]): number {
  const sender = openSocket(spec, opened)
  attachFilter(sender, REFUSE_ALL) // it must not collect what strangers send to its port
  hearErrors(sender, optionsOf(spec))
  return sender
}

/** The same sockets of both families, with the descriptors that `map` returns. */
export function mapDescriptors(sockets: UnderlaySockets, map: (fd: number) => number): UnderlaySockets {
  const mapped = <Sockets extends BulkSockets>(one: Sockets): Sockets =>
    ({ ...one, receivers: one.receivers.map(fd => map(fd)), senders: one.senders.map(fd => map(fd)) })
  return { ...mapped(sockets), ...sockets.bulk !== undefined && { bulk: mapped(sockets.bulk) },
    ...sockets.second !== undefined && { second: mapDescriptors(sockets.second, map) } }
}

export function closeUnderlay(sockets: UnderlaySockets): void {
  mapDescriptors(sockets, close)
}

/**
 * Whether we measure the paths ourselves. The kernel then no longer applies what routers, or
 * whoever forges their words, told it about the path of a datagram, and remembers for ten minutes
 * (ip(7), IP_MTU_DISCOVER). Either way nothing is ever fragmented.
 */
export function takeOverPathMtu(sockets: UnderlaySockets, ours: boolean): void {
  const mode = ours ? IP_PMTUDISC_PROBE : IP_PMTUDISC_DO
  const { level, mtuDiscover } = optionsOf(sockets)
  for (const fd of [...sockets.senders, ...sockets.bulk?.senders ?? []]) set(fd, level, mtuDiscover, mode)
  if (sockets.second !== undefined) takeOverPathMtu(sockets.second, ours)
}

/** Datagrams that the kernel dropped because the receive buffer was full, since it was opened. */
export function receiveQueueDrops(fd: number): number {
  const value = new Uint8Array(9 * 4)
  const octets = getsockopt(fd, SOL_SOCKET, SO_MEMINFO, value)
  if (octets < (SK_MEMINFO_DROPS + 1) * 4) return 0
  return new DataView(value.buffer).getUint32(SK_MEMINFO_DROPS * 4, true)
}

/** A user namespace may not force a size, and gets at most net.core.rmem_max and wmem_max. */
function enlargeBuffers(fd: number): void {
  const size = new Uint8Array(Int32Array.of(SOCKET_BUFFER_OCTETS).buffer)
  for (const [forced, capped] of [[SO_RCVBUFFORCE, SO_RCVBUF], [SO_SNDBUFFORCE, SO_SNDBUF]] as const) {
    if (setsockopt(fd, SOL_SOCKET, forced, size) < 0) set(fd, SOL_SOCKET, capped, SOCKET_BUFFER_OCTETS)
  }
}

/** The smaller of the two buffers that a new tunnel socket gets. */
export function probeSocketBufferBytes(): number {
  const fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)
  if (fd < 0) throw new KernelError('socket', -fd)
  try {
    enlargeBuffers(fd)
    return Math.min(...[SO_RCVBUF, SO_SNDBUF].map(name => {
      const size = new Int32Array(1)
      getsockopt(fd, SOL_SOCKET, name, new Uint8Array(size.buffer))
      return size[0]! / 2 // the kernel doubles the value: socket(7)
    }))
  } finally {
    close(fd)
  }
}

function openSocket(spec: UnderlaySpec, opened: number[]): number {
  const { domain, level, mtuDiscover, ttl } = optionsOf(spec)
  const fd = socket(domain, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)
  if (fd < 0) throw new KernelError('socket', -fd)
  opened.push(fd)
  enlargeBuffers(fd)
  set(fd, level, ttl, spec.ttl)
  // A VTEP must not fragment (RFC 7348 section 4.3): what does not fit is refused and counted.
  set(fd, level, mtuDiscover, IP_PMTUDISC_DO)
  if (domain === AF_INET6) set(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1)
  if (!spec.udpChecksum && domain === AF_INET6) set(fd, IPPROTO_UDP, UDP_NO_CHECK6_RX, 1)
  else if (!spec.udpChecksum) set(fd, SOL_SOCKET, SO_NO_CHECK, 1)
  // A second address that is missing or still tentative must not stop IPv4.
  if (spec.address === spec.address6) set(fd, IPPROTO_IP, IP_FREEBIND, 1)
  return fd
}

/**
 * Without this the kernel says nothing of what the queue of a device drops (udp_send_skb,
 * net/ipv4/udp.c), nor of a neighbour that does not answer. What it keeps of each error nobody reads,
 * so it gets no room.
 */
function hearErrors(sender: number, { level, receiveErrors }: Options): void {
  set(sender, level, receiveErrors, 1)
  set(sender, SOL_SOCKET, SO_RCVBUF, 0)
}

/**
 * The first is bound alone, so that a port which somebody has is refused; only then does it let
 * others join.
 */
function openReceiver(spec: UnderlaySpec, isFirst: boolean, opened: number[]): number {
  const fd = openSocket(spec, opened)
  if (!isFirst) set(fd, SOL_SOCKET, SO_REUSEPORT, 1)
  const bound = bind(fd, socketAddressOf(spec.address, spec.port))
  if (bound < 0) throw bindError(-bound, spec)
  if (isFirst && spec.receivers > 1) set(fd, SOL_SOCKET, SO_REUSEPORT, 1)
  const { level, receiveTos } = optionsOf(spec)
  set(fd, level, receiveTos, 1)
  return fd
}

function bindError(errno: number, spec: UnderlaySpec): Error {
  const where = formatHostPort(spec.address, spec.port)
  if (errno === EADDRINUSE) {
    return new ConflictError(
      `UDP ${where} is already in use by ${holderOf(spec.port)}; stop it, or change underlay.port`, { address: where })
  }
  const hint = errno === EADDRNOTAVAIL
    ? 'the address is not assigned to this host; set underlay.address' : ''
  return new KernelError('bind', errno, { address: where }, hint)
}

/** What a VXLAN device of the kernel has is no program's. */
function holderOf(port: number): string {
  const inodes = new Set(heldPorts().filter(one => one.protocol === 'udp' && one.port === port).map(({ inode }) => inode))
  const programs = new Set(programsOf(inodes).values())
  if (programs.size > 0) return [...programs].join(' and ')
  return inodes.size === 0 ? 'another process (check `ss -ulpn`)'
    : 'a kernel VXLAN device (check `ip -d link show type vxlan`; Docker keeps its own in other namespaces)'
}

/** Binds to the first free port from `first` on, wrapping around at the end of the range. */
function bindSourcePort(fd: number, spec: UnderlaySpec, first: number): number {
  let result = 0
  for (let n = 0; n < SOURCE_PORTS; n++) {
    const port = SOURCE_PORT_FIRST + (first - SOURCE_PORT_FIRST + n) % SOURCE_PORTS
    if (port === spec.port) continue
    result = bind(fd, socketAddressOf(spec.address, port))
    if (result >= 0) return port
    if (result !== -EADDRINUSE) break
  }
  throw bindError(-result, { ...spec, port: first })
}

/** A train's datagrams need real checksums, and none may be larger than the device takes. */
function segmentMax(spec: UnderlaySpec, sender: number): number {
  const hasChecksums = spec.udpChecksum || familyOf(spec.address) === 6
  const works = spec.segment && hasChecksums && trySet(sender, IPPROTO_UDP, UDP_SEGMENT, 0)
  return works ? spec.mtu - optionsOf(spec).headerBytes : 0
}

/** Answers whether the kernel knows the option. */
function trySet(fd: number, level: number, name: number, value: number): boolean {
  return setsockopt(fd, level, name, new Uint8Array(new Int32Array([value]).buffer)) >= 0
}

function set(fd: number, level: number, name: number, value: number): void {
  const result = setsockopt(fd, level, name, new Uint8Array(new Int32Array([value]).buffer))
  if (result < 0) throw new KernelError('setsockopt', -result, { level, name, value })
}
