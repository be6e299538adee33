// What the packet path knows of the kernel: small interfaces over the ring. Rules of all of
// them: nothing blocks but `wait`; answers below zero are minus errno; the VNET_HEADER_OCTETS in
// front of a frame belong to the port.
export {
  HANDLE_FIRST, HANDLE_INVALID, HANDLE_LAST, type HandleChange, IPV6_ADDRESS_BYTES, isHandle, isUnknownSender,
  unknownSenderAt,
} from './ipv6-vteps.ts'
export {
  EAFNOSUPPORT, EAGAIN, EHOSTUNREACH, EMSGSIZE, ENETDOWN, ENETUNREACH, ENOBUFS, ENODEV, ENOMEM,
} from '../constants.ts'

/** A TAP, or a stand-in for one. Frames are Ethernet without checksum. */
export interface FramePort {
  /**
   * Fill ring.at and ring.length from index 0; answers how many, 0 when none has come. The frames
   * lie behind ring.taken, which grows by what they take, and stay until it is set back.
   * @param expectsOne it may stop after the first frame
   */
  receive(expectsOne?: boolean): number
  /** Hand over the frame at `at` and the virtio header in front of it. Answers 0 or minus errno. */
  send(at: number, lengthOctets: number): number
  /**
   * Hand over one frame that lies in pieces: the head (virtio header first), then `count` pieces
   * from index `first` of the two lists. Answers 0 or minus errno. Where there are PortWrites it may
   * wait for their flush, and the pieces must stay as they are until then.
   */
  gather(headAt: number, headOctets: number, pieceAt: Int32Array, pieceOctets: Int32Array,
    first: number, count: number): number
  close(): void
}

/** Gathered frames of all ports that wait, to share a system call. */
export interface PortWrites {
  /** Is told of what gather() has taken and the kernel has not. Each piece is a frame, with the head's headers. */
  onRefused: ((errno: number, frames: number, octets: number) => void) | null
  flush(): void
}

/** The UDP side: datagrams that carry VXLAN. */
export interface Underlay {
  /**
   * Fill ring.at, length, source and tos from index 0 with UDP payloads; answers how many. They
   * stay until the next receive. Length -1 is a datagram that did not fit and was cut.
   * @param isSecond from the IPv6 socket of a dual-stack node
   * @param isBulk also from the socket for bulk flows; repeat it while `ring.backlog` is not 0
   */
  receive(isSecond?: boolean, isBulk?: boolean): number
  /** The UDP source port of the datagram from `source` that the last receive put at `at`; 0 for any other offset. */
  sourcePortOf?(source: number, at: number): number
  /**
   * Where datagrams to `destination` go from now on; 0 <= destination < DESTINATIONS_MAX.
   * @param address IPv4, or a handle (ipv6-vteps.ts)
   */
  setDestination(destination: number, address: number, port: number): void
  /**
   * Queue one datagram: the head, a VXLAN header and perhaps more, then the body. Datagrams of one
   * `flow` keep their order. Nothing is copied, so heads and bodies must stay as they are until the
   * next flush, and all that was queued must be flushed before the next receive.
   */
  queue(destination: number, flow: number, tos: number, headAt: number, headOctets: number,
    bodyAt: number, bodyOctets: number): void
  /** Send what was queued. What the kernel refuses is counted in `refused` and let go. */
  flush(): void
  /**
   * As queue() with a TOS of 0 and then flush(), when nothing else is queued. Returns false if it added to the
   * errors below.
   */
  sendSingle?(destination: number, flow: number, headAt: number, headBytes: number, bodyAt: number,
    bodyBytes: number): boolean
  /** What the socket of this flow has in the host's qdisc and NIC, including the kernel's overhead. */
  queuedBytes?(destination: number, flow: number): number
  /** Datagrams refused since the start, by errno; at index 0 all together. */
  readonly refused: Float64Array
  /** Octets, heads and bodies, of those datagrams; at index 0. */
  readonly refusedOctets: Float64Array
  /** Trains that were refused though their datagrams passed; at index 0. */
  readonly refusedTrains: Float64Array
  /** How often somebody has said that datagrams which the kernel took did not arrive; at index 0. */
  readonly lateErrors: Float64Array
  close(): void
}

/** The receiving sockets of a worker: a light and a bulk one in each family. */
export const RECEIVERS = 4
/** The sending sockets of a worker for bulk flows, in each family. */
export const BULK_SENDERS = 12
export const SOURCE_PORTS_PER_WORKER = 4

/** The default of underlay.sourcePorts. */
export function defaultSenders(workers: number): number {
  return SOURCE_PORTS_PER_WORKER * (workers > 2 ? 4 : workers)
}

// Without bulk sockets, a `flow` is a hash, whose lowest four bits select the sending socket. With them, the bits from
// FLOW_BULK_SHIFT on are the number of a bulk socket plus 1, or 0.
export const FLOW_HASH_BITS = 0xfff0
export const FLOW_BULK_SHIFT = 16

/** The socket or the source port of a flow. */
export function senderOf(flow: number, light: readonly number[], bulk: readonly number[] | undefined): number {
  const number = flow >> FLOW_BULK_SHIFT
  return bulk === undefined || number === 0 ? light[flow & light.length - 1]! : bulk[number - 1]!
}

/** With its outer IPv4, UDP and VXLAN headers, a GSO packet must fit the IPv4 length field. */
export const GSO_FRAME_BYTES_MAX = 65_535 - 36

/** The TAP for tunnel GSO. */
export interface GsoPort {
  /** Whether it can send in the family of this IPv4 address or handle. */
  reaches(address: number): boolean
  /**
   * Sends the untagged TCP frame at `at`, whose virtio header is at `vnetAt`. Returns 0 or minus errno; the kernel
   * does not report later drops, such as by a firewall.
   */
  send(address: number, port: number, flow: number, tos: number, vxlanAt: number, vnetAt: number, at: number,
    bytes: number, headBytes: number): number
}

export type CipherKey = bigint
export type KeyUse = 'seal' | 'open'

/**
 * AES-OCB over records of wire/sealed.ts, whose header gives the nonce and is authenticated. Texts begin where the
 * ring has an address at hand, and their tag follows them.
 */
export interface Cipher {
  makeKey(octets: Uint8Array, use: KeyUse): CipherKey
  freeKey(key: CipherKey): void
  /** False: nothing of it may be sent. */
  seal(key: CipherKey, headerAt: number, fromAt: number, toAt: number, octets: number): boolean
  /** In place. False: it is not what was sealed. */
  open(key: CipherKey, headerAt: number, at: number, octets: number): boolean
}

export const DESTINATIONS_MAX = 65_536
export const ERRNO_MAX = 256

/** Pieces that one gather may take, the head not counted. */
export const PIECES_MAX = 256

/** Writes the time there. */
export type Stamp = (timesMs: Float64Array, index: number) => void

/** Tells which ports have something to receive. */
export interface Waiter {
  /** Tokens of the ready ports; as many as the last `wait` answered are valid. */
  readonly ready: Int32Array
  /** Wait at most `timeoutMs`, 0 for a look only. */
  wait(timeoutMs: number): number
  /** Lets other threads that are waiting for this CPU run first. */
  yield?(): void
}
