// hot: datagrams between the underlay's sockets and the ring, by recvmmsg(2) and sendmmsg(2)
//
// Datagrams of the same size to the same place travel as a train: one message of up to TRAIN_MAX of
// them, which the kernel cuts apart as late as it can (UDP_SEGMENT), and puts together again as
// early as it can on the other side (UDP_GRO). See udp(7) and Linux
// Documentation/networking/segmentation-offloads.rst.
import {
  AF_INET, AF_INET6, EAGAIN, EINVAL, EIO, ENOBUFS, IP_TOS, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_UDP, IPV6_TCLASS,
  MSG_DONTWAIT, MSG_TRUNC, UDP_GRO, UDP_SEGMENT,
} from '../constants.ts'
import { ioctlValue, recvmmsg, sendmmsg } from '../syscalls.ts'
import { HANDLE_UNKNOWN, IPV6_ADDRESS_BYTES, type Ipv6Vteps, isHandle, unknownSenderAt } from './ipv6-vteps.ts'
import {
  CMSG_DATA, CMSG_LEVEL, CMSG_TYPE, CONTROL, CONTROL_OCTETS, FLAGS, IOV, IOV_COUNT, IOVEC_LENGTH,
  IOVEC_OCTETS, MESSAGE_OCTETS, NAME, NAME_OCTETS, RECEIVED_OCTETS, SOCKADDR_OCTETS, SOCKADDR6_ADDRESS,
  SOCKADDR6_BYTES, vectorOctets, writePointer, writePointerLow,
} from './message-header.ts'
import { BULK_SENDERS, DESTINATIONS_MAX, ERRNO_MAX, FLOW_BULK_SHIFT, senderOf, type Underlay } from './port.ts'
import { ADDRESS_STEP_OCTETS, FRAMES_MAX, makeAddressedRoom, makeRoom, type Ring } from './ring.ts'
import { closeUnderlay, SENDERS_MAX, type UnderlaySockets } from './underlay.ts'

/** Datagrams of one train; kernels before 6.9 take no more than 64 (UDP_MAX_SEGMENTS). */
const TRAIN_MAX = 64
/**
 * Datagrams that travel alone to a place which refused a train, until the next one is tried: its way
 * may have changed since. One refusal in so many costs nothing that could be measured.
 */
export const TRAIN_RETRY_DATAGRAMS = 16_384
/** Consecutive full reads of the light socket for which bulk messages wait. */
const HEAD_START_READS = 64
/** Octets of one train: what fits into one IPv4 packet behind its headers. */
const TRAIN_OCTETS_MAX = 65_507
const ONE_CONTROL_OCTETS = 24 // CMSG_SPACE of a short or an int
const SIOCOUTQ = 0x5411 // linux/sockios.h

/** 255.255.255.255, which no VTEP has. */
const BROADCAST = -1

/** Messages of one receive; with UDP_GRO each is a whole train. */
export const RECEIVE_BATCH = 32
/** A part of a receive ends after this many separate frames: see engine.ts. There are at most PARTS_MAX parts. */
const PART_FRAMES = 20
const PARTS_MAX = 4
/** Datagrams of this size that arrive together are taken for segments of one transfer. */
const BULK_BYTES_MIN = 1200
/** One read of the bulk socket returns about this much, so that light flows wait little for their turn. */
const BULK_READ_BYTES = 1 << 20
const BULK_READ_FRAMES = 768
/** A slot holds the largest train; the odd stride keeps slots off the same cache sets. */
export const SLOT_OCTETS = 65_536 + 576
/** A frame inside VXLAN then begins at a slot's 10th octet, and its IP header is 4-aligned. */
export const SLOT_LEAD_OCTETS = 2
export const RECEIVE_CONTROL_OCTETS = 64

/** Messages that may wait in one sender, and datagrams in all of them; a full sender is flushed. */
const SEND_BATCH = 128
const SEND_PAIRS = 1024
const SEND_CONTROL_OCTETS = 64
/** In a message's control room: the segment size first, then the TOS octet. */
const CONTROL_TOS_AT = 24

/** Offsets into the ring. */
export type ReceiveHeaders = Readonly<{
  slots: number
  messages: number
  names: number
  controls: number
}>

/** Offsets into the ring: of each sender SEND_BATCH messages and SEND_PAIRS pairs of vectors. */
type SendHeaders = Readonly<{
  names: number
  messages: number
  vectors: number
  controls: number
  /** The message of sendSingle(), followed by its two vectors. */
  single: number
  /** The result of SIOCOUTQ. */
  queued: number
}>

// What waits in each sender: a row of STATE_WORDS numbers in one list, to share a cache line.
const STATE_WORDS = 8
const MESSAGES = 0
const PAIRS = 1
/** The open train: datagram size (0: none is open), destination, TOS, datagrams and octets. */
const SEGMENT = 2
const DESTINATION = 3
const TOS = 4
const COUNT = 5
const OCTETS = 6
/** The socket. Light ones take the rows from the first on, and bulk ones from the last, so two may share a row. */
const SOCKET = 7

type Errors = Pick<Underlay, 'refused' | 'refusedOctets' | 'refusedTrains' | 'lateErrors'>
export type UdpArea = Readonly<{ receive: ReceiveHeaders; send: SendHeaders; errors: Errors; vteps: Ipv6Vteps | null }>

/** The message headers of one IPv4 port. Writing them takes milliseconds and needs no socket. */
export function makeUdpArea(ring: Ring): UdpArea {
  return { receive: makeReceiveHeaders(ring), send: makeSendHeaders(ring, false), vteps: null,
    errors: { refused: new Float64Array(ERRNO_MAX), refusedOctets: new Float64Array(1),
      refusedTrains: new Float64Array(1), lateErrors: new Float64Array(1) } }
}

/** Those of an IPv6 port. It shares the receive slots and the error counters of `ipv4`. */
export function makeUdpArea6(ring: Ring, ipv4: UdpArea, vteps: Ipv6Vteps): UdpArea {
  return { receive: makeReceiveHeaders(ring, SOCKADDR6_BYTES, ipv4.receive.slots), send: makeSendHeaders(ring, true),
    errors: ipv4.errors, vteps }
}

/** The address of an unknown IPv6 sender. It is valid until the next receive. */
export function makeSenderAddress(ring: Ring, { receive }: UdpArea, sender: number): Uint8Array {
  const at = unknownSenderAt(receive.names, sender)
  return ring.octets.slice(at, at + IPV6_ADDRESS_BYTES)
}

export class UdpPort implements Underlay {
  readonly refused: Float64Array
  readonly refusedOctets: Float64Array
  readonly refusedTrains: Float64Array
  readonly lateErrors: Float64Array
  /** null: the sockets are IPv4. */
  readonly #vteps: Ipv6Vteps | null
  readonly #nameBytes: number
  readonly #ring: Ring
  readonly #sockets: UnderlaySockets
  readonly #receiver: number
  readonly #bulkReceiver: number
  readonly #bulkSenders: readonly number[] | undefined
  readonly #low: number
  readonly #in: ReceiveHeaders
  readonly #out: SendHeaders
  /** What waits in each sender, see STATE_WORDS. */
  readonly #state = makeSendState()
  /** The largest datagram that may be part of a train; 0: the kernel has no trains. */
  readonly #segmentMax: number
  /** By destination: datagrams that are still to travel alone. */
  readonly #alone = new Int32Array(DESTINATIONS_MAX)
  /** By destination: its address or handle. */
  readonly #addresses = new Int32Array(DESTINATIONS_MAX)
  /** Of the last recvmmsg(). */
  #messages = 0
  /** The messages to read from the bulk socket, and those that were read last. */
  #bulkBatch = 1
  #bulkMessages = 0
  #fullLightReads = 0

  /** @param receiver which of the receiving sockets this worker reads */
  constructor(ring: Ring, sockets: UnderlaySockets, receiver = 0, area = makeUdpArea(ring)) {
    this.refused = area.errors.refused
    this.refusedOctets = area.errors.refusedOctets
    this.refusedTrains = area.errors.refusedTrains
    this.lateErrors = area.errors.lateErrors
    this.#vteps = area.vteps
    this.#nameBytes = area.vteps === null ? SOCKADDR_OCTETS : SOCKADDR6_BYTES
    this.#ring = ring
    this.#sockets = sockets
    this.#receiver = sockets.receivers[receiver]!
    this.#bulkReceiver = sockets.bulk?.receivers[receiver] ?? -1
    this.#bulkSenders = sockets.bulk?.senders
    this.#low = (ring.base % 2 ** 32) | 0
    this.#in = area.receive
    this.#out = area.send
    this.#segmentMax = sockets.segmentMax
  }

  /** Returns a part of what one system call has read. The rest stays in `ring.backlog`. */
  receive(_isSecond?: boolean, isBulk = false): number {
    if (isBulk) return this.#receiveBulk()
    const ring = this.#ring
    if (ring.backlog[0] === 0) ring.backlog[0] = this.#messages = this.#read(this.#receiver, 0, RECEIVE_BATCH)
    const messages = this.#messages
    const start = messages - ring.backlog[0]!
    // After a full read the socket's queue may be growing, so nothing else gets a turn.
    const isBehind = messages === RECEIVE_BATCH
    let count = 0
    let separate = 0
    let i = start
    for (; i < messages && (separate < PART_FRAMES || (i - start) * PARTS_MAX < messages || isBehind); i++) {
      const first = count
      count = this.#cutApart(i, count)
      separate += ring.length[first]! < BULK_BYTES_MIN ? count - first : 1
    }
    ring.backlog[0] = messages - i
    ring.separateFrames[0] = isBehind ? 0 : separate
    ring.isFullRead[0] = isBehind ? 1 : 0
    return count
  }

  sourcePortOf(_source: number, at: number): number {
    const offset = at - this.#in.slots
    if (offset < 0 || offset >= this.#messages * SLOT_OCTETS) return 0
    return this.#ring.view.getUint16(this.#in.names + (offset / SLOT_OCTETS | 0) * this.#nameBytes + 2, false)
  }

  setDestination(destination: number, address: number, port: number): void {
    const view = this.#ring.view
    const name = this.#out.names + destination * this.#nameBytes
    if (this.#addresses[destination] !== (address | 0)) this.#alone[destination] = 0
    this.#addresses[destination] = address
    // For a VTEP that these sockets cannot reach, the name gets the other family, which the kernel refuses.
    const isIpv6 = this.#vteps === null ? isHandle(address)
      : this.#vteps.write(address | 0, view, name + SOCKADDR6_ADDRESS)
    view.setUint16(name, isIpv6 ? AF_INET6 : AF_INET, true)
    view.setUint16(name + 2, port, false)
    if (this.#vteps === null) view.setInt32(name + 4, address, false)
  }

  queue(destination: number, flow: number, tos: number, headAt: number, headOctets: number,
    bodyAt: number, bodyOctets: number): void {
    const state = this.#state
    const { senders } = this.#sockets
    const fd = senderOf(flow, senders, this.#bulkSenders)
    const bulk = this.#bulkSenders === undefined ? 0 : flow >> FLOW_BULK_SHIFT
    const sender = bulk === 0 ? flow & (senders.length - 1) : SENDERS_MAX - 1 - bulk % BULK_SENDERS
    const row = sender * STATE_WORDS
    const octets = headOctets + bodyOctets
    this.#ring.flowBits[0]! |= 1 << (flow >> 4)
    if (state[row + PAIRS] === SEND_PAIRS || state[row + SOCKET] !== fd) this.#flushSender(sender)
    state[row + SOCKET] = fd
    // The receiver divides its work only between messages, and all light flows would be in one.
    const isPartFull = state[row + COUNT]! >= PART_FRAMES && bulk === 0 && this.#bulkSenders !== undefined
      && state[row + SEGMENT]! < BULK_BYTES_MIN
    if (isPartFull || !this.#joinTrain(sender, destination, tos, octets)) {
      this.#beginMessage(sender, destination, tos, octets)
    }
    const pair = (this.#out.vectors
      + (sender * SEND_PAIRS + state[row + PAIRS]!) * 2 * IOVEC_OCTETS) >> 2
    const words = this.#ring.words
    words[pair] = this.#low + headAt
    words[pair + 2] = headOctets
    words[pair + 4] = this.#low + bodyAt
    words[pair + 6] = bodyOctets
    state[row + PAIRS]! += 1
  }

  flush(): void {
    for (let sender = 0; sender < SENDERS_MAX; sender++) {
      if (this.#state[sender * STATE_WORDS + MESSAGES] !== 0) this.#flushSender(sender)
    }
  }

  sendSingle(destination: number, flow: number, headAt: number, headBytes: number, bodyAt: number,
    bodyBytes: number): boolean {
    const { view } = this.#ring
    const { senders } = this.#sockets
    const { names, single } = this.#out
    const vector = single + MESSAGE_OCTETS
    const lateErrors = this.lateErrors[0]
    this.#ring.flowBits[0]! |= 1 << (flow >> 4)
    view.setInt32(single + NAME, this.#low + names + destination * this.#nameBytes, true)
    view.setInt32(vector, this.#low + headAt, true)
    view.setInt32(vector + IOVEC_LENGTH, headBytes, true)
    view.setInt32(vector + IOVEC_OCTETS, this.#low + bodyAt, true)
    view.setInt32(vector + IOVEC_OCTETS + IOVEC_LENGTH, bodyBytes, true)
    const sent = this.#send(senderOf(flow, senders, this.#bulkSenders), single, 1)
    if (sent <= 0) this.#refuse(-sent, single)
    return sent > 0 && this.lateErrors[0] === lateErrors
  }

  queuedBytes(_destination: number, flow: number): number {
    const { addresses, words } = this.#ring
    const { queued } = this.#out
    const fd = senderOf(flow, this.#sockets.senders, this.#bulkSenders)
    return ioctlValue(fd, SIOCOUTQ, addresses[queued / ADDRESS_STEP_OCTETS] as number) < 0 ? 0 : words[queued >> 2]!
  }

  /** Whether trains are in use on the way there: a device or a tunnel of the host may take none. */
  hasTrains(destination: number): boolean {
    return this.#segmentMax > 0 && this.#alone[destination] === 0
  }

  close(): void {
    closeUnderlay(this.#sockets)
  }

  /**
   * A flow that has just become bulk may have earlier frames in the light socket. So that socket is read after the bulk
   * one, into the remaining slots, and its frames are returned first.
   */
  #receiveBulk(): number {
    const ring = this.#ring
    if (ring.backlog[0] === 0) this.#bulkMessages = this.#read(this.#bulkReceiver, 0, this.#bulkBatch)
    const bulk = this.#bulkMessages
    this.#messages = bulk + this.#read(this.#receiver, bulk, RECEIVE_BATCH - bulk)
    this.#fullLightReads = this.#messages < RECEIVE_BATCH ? 0 : Math.min(this.#fullLightReads + 1, HEAD_START_READS)
    const mustWait = this.#fullLightReads > 0 && this.#fullLightReads < HEAD_START_READS
    ring.backlog[0] = mustWait ? bulk : 0
    ring.isFullRead[0] = !mustWait && bulk === this.#bulkBatch ? 1 : 0
    let count = 0
    for (let i = bulk; i < this.#messages; i++) count = this.#cutApart(i, count)
    if (mustWait || bulk === 0) return count
    const lightFrames = count
    let bytes = 1
    for (let i = 0; i < bulk; i++) {
      bytes += ring.view.getInt32(this.#in.messages + i * MESSAGE_OCTETS + RECEIVED_OCTETS, true)
      count = this.#cutApart(i, count)
    }
    if (ring.isFullRead[0] === 0) ring.separateFrames[0]! += this.#messages
    const fitting = Math.min(bulk * BULK_READ_BYTES / bytes | 0, bulk * BULK_READ_FRAMES / (count - lightFrames) | 0)
    this.#bulkBatch = Math.max(1, Math.min(fitting, 2 * this.#bulkBatch, RECEIVE_BATCH >> 1))
    return count
  }

  /** Returns how many messages were read into the slots from `first` on. */
  #read(fd: number, first: number, messagesMax: number): number {
    const address = this.#ring.addresses[(this.#in.messages + first * MESSAGE_OCTETS) / ADDRESS_STEP_OCTETS] as number
    return Math.max(0, recvmmsg(fd, address, messagesMax, MSG_DONTWAIT))
  }

  /** Lay the datagrams of message `i` into the ring's lists from index `count` on. */
  #cutApart(i: number, count: number): number {
    const ring = this.#ring
    const view = ring.view
    const source = this.#senderOf(i)
    const control = this.#in.controls + i * RECEIVE_CONTROL_OCTETS
    const message = this.#in.messages + i * MESSAGE_OCTETS
    const end = control + view.getInt32(message + CONTROL_OCTETS, true)
    const octets = view.getInt32(message + RECEIVED_OCTETS, true)
    const cut = (view.getInt32(message + FLAGS, true) & MSG_TRUNC) !== 0
    view.setInt32(message + CONTROL_OCTETS, RECEIVE_CONTROL_OCTETS, true)
    let tos = 0
    let segment = octets
    for (let at = control; at + CMSG_DATA < end; at += (view.getInt32(at, true) + 7) & ~7) {
      const level = view.getInt32(at + CMSG_LEVEL, true)
      const type = view.getInt32(at + CMSG_TYPE, true)
      if (level === IPPROTO_IP && type === IP_TOS) tos = view.getUint8(at + CMSG_DATA)
      else if (level === IPPROTO_UDP && type === UDP_GRO) {
        segment = view.getInt32(at + CMSG_DATA, true)
      } else if (level === IPPROTO_IPV6 && type === IPV6_TCLASS) tos = view.getUint8(at + CMSG_DATA)
    }
    const first = this.#in.slots + i * SLOT_OCTETS + SLOT_LEAD_OCTETS
    let offset = 0
    do {
      const rest = octets - offset
      ring.at[count] = first + offset
      ring.length[count] = cut ? -1 : rest < segment ? rest : segment
      ring.source[count] = source
      ring.tos[count] = tos
      count += 1
      offset += segment
    } while (offset < octets && !cut && count < FRAMES_MAX)
    return count
  }

  #senderOf(message: number): number {
    const { view } = this.#ring
    const name = this.#in.names + message * this.#nameBytes
    if (this.#vteps !== null) return this.#vteps.find(view, name + SOCKADDR6_ADDRESS) || HANDLE_UNKNOWN + message
    // Linux drops multicast sources from the network, but not those that a raw socket sends over loopback.
    const address = view.getInt32(name + 4, false)
    return isHandle(address) ? BROADCAST : address
  }

  /** Let the datagram follow the one before in a train. Answers false when it cannot. */
  #joinTrain(sender: number, destination: number, tos: number, octets: number): boolean {
    const state = this.#state
    const row = sender * STATE_WORDS
    if (octets > state[row + SEGMENT]! || state[row + DESTINATION] !== destination
      || state[row + TOS] !== tos || state[row + COUNT] === TRAIN_MAX
      || state[row + OCTETS]! + octets > TRAIN_OCTETS_MAX) return false
    const index = sender * SEND_BATCH + state[row + MESSAGES]! - 1
    const message = this.#out.messages + index * MESSAGE_OCTETS
    const control = this.#out.controls + index * SEND_CONTROL_OCTETS
    const view = this.#ring.view
    state[row + COUNT]! += 1
    state[row + OCTETS]! += octets
    if (state[row + COUNT] === 2) {
      view.setUint16(control + CMSG_DATA, state[row + SEGMENT]!, true)
      writePointerLow(view, message + CONTROL, this.#low + control)
      view.setInt32(message + CONTROL_OCTETS, (tos === 0 ? 1 : 2) * ONE_CONTROL_OCTETS, true)
    }
    view.setInt32(message + IOV_COUNT, state[row + COUNT]! * 2, true)
    // Only the last of a train may be shorter: it closes the train.
    if (octets < state[row + SEGMENT]!) state[row + SEGMENT] = 0
    return true
  }

  #beginMessage(sender: number, destination: number, tos: number, octets: number): void {
    const state = this.#state
    const row = sender * STATE_WORDS
    if (state[row + MESSAGES] === SEND_BATCH) this.#flushSender(sender)
    const index = sender * SEND_BATCH + state[row + MESSAGES]!
    const message = this.#out.messages + index * MESSAGE_OCTETS
    const control = this.#out.controls + index * SEND_CONTROL_OCTETS + CONTROL_TOS_AT
    const vector = this.#out.vectors
      + (sender * SEND_PAIRS + state[row + PAIRS]!) * 2 * IOVEC_OCTETS
    const view = this.#ring.view
    writePointerLow(view, message + NAME,
      this.#low + this.#out.names + destination * this.#nameBytes)
    writePointerLow(view, message + IOV, this.#low + vector)
    view.setInt32(message + IOV_COUNT, 2, true)
    writePointerLow(view, message + CONTROL, this.#low + control)
    view.setInt32(message + CONTROL_OCTETS, tos === 0 ? 0 : ONE_CONTROL_OCTETS, true)
    if (tos !== 0) view.setInt32(control + CMSG_DATA, tos, true)
    state[row + MESSAGES]! += 1
    state[row + DESTINATION] = destination
    state[row + TOS] = tos
    state[row + COUNT] = 1
    state[row + OCTETS] = octets
    const alone = this.#alone[destination]!
    if (alone !== 0) this.#alone[destination] = alone - 1
    state[row + SEGMENT] = alone === 0 && octets <= this.#segmentMax ? octets : 0
  }

  /** What is refused is let go and the rest goes on: one bad destination must not stop others. */
  #flushSender(sender: number): void {
    const state = this.#state
    const row = sender * STATE_WORDS
    const fd = state[row + SOCKET]!
    const count = state[row + MESSAGES]!
    const first = this.#out.messages + sender * SEND_BATCH * MESSAGE_OCTETS
    let done = 0
    while (done < count) {
      const message = first + done * MESSAGE_OCTETS
      const sent = this.#send(fd, message, count - done)
      if (sent > 0) {
        done += sent
        continue
      }
      const datagrams = this.#ring.view.getInt32(message + IOV_COUNT, true) >> 1
      // Before Linux 6.11 a device without checksum offload takes no trains: EIO, or EINVAL. Nor
      // does IPsec. But a "blackhole" route, for one, says EINVAL to whatever is sent there.
      if (datagrams > 1 && (sent === -EIO || sent === -EINVAL)) {
        this.#sendSingly(fd, message, -sent)
      } else this.#refuse(-sent, message)
      done += 1
    }
    state[row + MESSAGES] = 0
    state[row + PAIRS] = 0
    state[row + SEGMENT] = 0
  }

  /**
   * Answers how many of the messages were sent, or minus errno. A first refusal may tell of a
   * datagram that was sent long ago (ip(7), IP_RECVERR); then the next try is not refused.
   */
  #send(fd: number, message: number, count: number): number {
    const address = this.#ring.addresses[message / ADDRESS_STEP_OCTETS] as number
    const sent = sendmmsg(fd, address, count, MSG_DONTWAIT)
    if (sent > 0 || sent === -EAGAIN || sent === -ENOBUFS || sent === -EINVAL || sent === -EIO) {
      return sent
    }
    const again = sendmmsg(fd, address, count, MSG_DONTWAIT)
    if (again > 0) this.lateErrors[0]! += 1
    return again
  }

  /**
   * Send the datagrams of a refused train one by one. When the first, which is as large as any of
   * them, passes, there are no trains on this way; when it is refused as the train was, so are all.
   */
  #sendSingly(fd: number, message: number, errno: number): void {
    const view = this.#ring.view
    const pairs = view.getInt32(message + IOV_COUNT, true) >> 1
    const vector = view.getInt32(message + IOV, true)
    const hasTos = view.getInt32(message + CONTROL_OCTETS, true) > ONE_CONTROL_OCTETS
    const control = view.getInt32(message + CONTROL, true)
    if (hasTos) writePointerLow(view, message + CONTROL, control + CONTROL_TOS_AT)
    view.setInt32(message + CONTROL_OCTETS, hasTos ? ONE_CONTROL_OCTETS : 0, true)
    view.setInt32(message + IOV_COUNT, 2, true)
    for (let pair = 0; pair < pairs; pair++) {
      writePointerLow(view, message + IOV, vector + pair * 2 * IOVEC_OCTETS)
      const sent = this.#send(fd, message, 1)
      if (pair === 0 && sent === -errno) {
        view.setInt32(message + IOV_COUNT, pairs * 2, true)
        return this.#refuse(errno, message)
      }
      if (sent <= 0) this.#refuse(-sent, message)
      else if (pair === 0) this.#goAlone(message)
    }
  }

  /** Make no trains for a while to where the message goes. */
  #goAlone(message: number): void {
    const name = (this.#ring.view.getInt32(message + NAME, true) - this.#low | 0) - this.#out.names
    this.#alone[name / this.#nameBytes] = TRAIN_RETRY_DATAGRAMS
    this.refusedTrains[0]! += 1
  }

  #refuse(errno: number, message: number): void {
    const view = this.#ring.view
    const vectors = view.getInt32(message + IOV_COUNT, true)
    const first = (view.getInt32(message + IOV, true) - this.#low) | 0
    this.refused[0]! += vectors >> 1
    this.refused[errno & (ERRNO_MAX - 1)]! += vectors >> 1
    this.refusedOctets[0]! += vectorOctets(view, first, vectors)
  }
}

function makeSendState(): Int32Array {
  return new Int32Array(SENDERS_MAX * STATE_WORDS)
}

export function makeReceiveHeaders(ring: Ring, nameBytes = SOCKADDR_OCTETS,
  slots = makeRoom(ring, RECEIVE_BATCH * SLOT_OCTETS)): ReceiveHeaders {
  const headers = {
    slots,
    messages: makeAddressedRoom(ring, RECEIVE_BATCH * MESSAGE_OCTETS),
    names: makeRoom(ring, RECEIVE_BATCH * nameBytes),
    controls: makeRoom(ring, RECEIVE_BATCH * RECEIVE_CONTROL_OCTETS),
  }
  const vectors = makeRoom(ring, RECEIVE_BATCH * IOVEC_OCTETS)
  for (let i = 0; i < RECEIVE_BATCH; i++) {
    const message = headers.messages + i * MESSAGE_OCTETS
    const vector = vectors + i * IOVEC_OCTETS
    writePointer(ring, message + NAME, headers.names + i * nameBytes)
    writePointer(ring, message + IOV, vector)
    writePointer(ring, message + CONTROL, headers.controls + i * RECEIVE_CONTROL_OCTETS)
    writePointer(ring, vector, headers.slots + i * SLOT_OCTETS + SLOT_LEAD_OCTETS)
    ring.view.setInt32(message + NAME_OCTETS, nameBytes, true)
    ring.view.setInt32(message + IOV_COUNT, 1, true)
    ring.view.setInt32(message + CONTROL_OCTETS, RECEIVE_CONTROL_OCTETS, true)
    ring.view.setInt32(vector + IOVEC_LENGTH, 65_535, true)
  }
  return headers
}

function makeSendHeaders(ring: Ring, isIpv6: boolean): SendHeaders {
  const nameBytes = isIpv6 ? SOCKADDR6_BYTES : SOCKADDR_OCTETS
  const headers = {
    names: makeRoom(ring, DESTINATIONS_MAX * nameBytes),
    messages: makeAddressedRoom(ring, SENDERS_MAX * SEND_BATCH * MESSAGE_OCTETS),
    vectors: makeRoom(ring, SENDERS_MAX * SEND_PAIRS * 2 * IOVEC_OCTETS),
    controls: makeRoom(ring, SENDERS_MAX * SEND_BATCH * SEND_CONTROL_OCTETS),
    single: makeAddressedRoom(ring, MESSAGE_OCTETS + 2 * IOVEC_OCTETS),
    queued: makeAddressedRoom(ring, 4),
  }
  for (const at of [NAME, IOV, MESSAGE_OCTETS, MESSAGE_OCTETS + IOVEC_OCTETS]) {
    writePointer(ring, headers.single + at, headers.single + MESSAGE_OCTETS)
  }
  ring.view.setInt32(headers.single + NAME_OCTETS, nameBytes, true)
  ring.view.setInt32(headers.single + IOV_COUNT, 2, true)
  for (let i = 0; i < SENDERS_MAX * SEND_PAIRS * 2; i++) {
    writePointer(ring, headers.vectors + i * IOVEC_OCTETS, 0)
  }
  for (let i = 0; i < SENDERS_MAX * SEND_BATCH; i++) {
    const message = headers.messages + i * MESSAGE_OCTETS
    const control = headers.controls + i * SEND_CONTROL_OCTETS
    writePointer(ring, message + NAME, headers.names)
    writePointer(ring, message + IOV, headers.vectors)
    writePointer(ring, message + CONTROL, control)
    ring.view.setInt32(message + NAME_OCTETS, nameBytes, true)
    writeControl(ring, control, IPPROTO_UDP, UDP_SEGMENT, 2)
    writeControl(ring, control + CONTROL_TOS_AT, isIpv6 ? IPPROTO_IPV6 : IPPROTO_IP, isIpv6 ? IPV6_TCLASS : IP_TOS, 4)
  }
  return headers
}

/** struct cmsghdr with data of `octets` octets. */
function writeControl(ring: Ring, at: number, level: number, type: number, octets: number): void {
  ring.view.setInt32(at, CMSG_DATA + octets, true)
  ring.view.setInt32(at + CMSG_LEVEL, level, true)
  ring.view.setInt32(at + CMSG_TYPE, type, true)
}
