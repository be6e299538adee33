// ICMP or ICMPv6 echo to other hosts, never fragmented: round trips, and whether a packet of a size gets there whole.
import { randomBytes } from 'node:crypto'
import { TapmeshError } from '../../base/errors.ts'
import { familyOf } from '../../base/ip.ts'
import { IP_MTU_DISCOVER, IP_PMTUDISC_PROBE, IPPROTO_IP, IPPROTO_IPV6, IPV6_MTU_DISCOVER } from '../constants.ts'
import * as sys from '../syscalls.ts'
import { checkResult } from '../node-error.ts'
import { socketAddressOf } from './address.ts'
import { type EchoAnswer, EchoLedger, type EchoRefusal } from './echo-ledger.ts'
import { attachFilter, echoAnswers, echoAnswers6 } from './filter.ts'
import { openRawIcmp, type RawSocket } from './raw.ts'

/** Requests that may wait for the socket to take them. */
const ECHO_WAITING_MAX = 256

/** What becomes of a request that did not leave this host. */
export type EchoFailure =
  /** It is longer than the MTU of the device that it would leave by. */
  | Readonly<{ type: 'too-large-here'; sequence: number }>
  /** In the kernel's words, for example "Network is unreachable". */
  | Readonly<{ type: 'refused'; sequence: number; reason: string }>

export type EchoCounts = Record<'sent' | 'replies' | 'errors' | 'refused' | 'failed' | 'forgotten'
  | EchoRefusal, number>

export type EchoOptions = Readonly<{
  /** Own address that requests leave from, and that alone answers are taken at; 0.0.0.0 or :: for any. */
  address: string
  /** Called for each answer and each failure; it does not throw. */
  onAnswer: (answer: EchoAnswer | EchoFailure) => void
  /** The socket is broken, and closed. */
  onError: (error: Error) => void
  /** Monotonic milliseconds. */
  nowMs: () => number
}>

/**
 * Opened in the network namespace in which the calling thread is now.
 * @throws AbsentError  no package `raw-socket`, or no right to use raw sockets
 * @throws KernelError  this host does not have `options.address`
 */
export function openEcho(options: EchoOptions): Echo {
  const { address } = options
  const family = familyOf(address)
  const ledger = new EchoLedger(randomBytes)
  const { socket, fd } = openRawIcmp('probing underlay paths', family)
  try {
    attachFilter(fd, (family === 4 ? echoAnswers : echoAnswers6)(ledger.identifier))
    checkResult('bind', sys.bind(fd, socketAddressOf(address, 0)), { address })
    // DF, and what the kernel remembers of the path is not applied: it is what we want to measure.
    if (family === 4) socket.setOption(IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE)
    else socket.setOption(IPPROTO_IPV6, IPV6_MTU_DISCOVER, IP_PMTUDISC_PROBE)
    return new Echo(socket, ledger, options)
  } catch (error) {
    socket.close()
    throw error
  }
}

export class Echo {
  readonly #socket: RawSocket
  readonly #ledger: EchoLedger
  readonly #options: EchoOptions
  readonly #counts = { sent: 0, replies: 0, errors: 0, refused: 0, malformed: 0, unknown: 0,
    forged: 0, failed: 0 }
  #lastError: Error | undefined
  #waiting = 0
  #closed = false

  constructor(socket: RawSocket, ledger: EchoLedger, options: EchoOptions) {
    this.#socket = socket
    this.#ledger = ledger
    this.#options = options
    socket.on('message', (packet, from) => this.#receive(packet, from))
    // One failed read is no reason to give up; when the package gives up, it closes the socket.
    socket.on('error', error => {
      this.#counts.failed += 1
      this.#lastError = error
    })
    socket.on('close', () => this.#break())
  }

  /**
   * Send a request. What becomes of it, if anything is heard, goes to `onAnswer`, never before this
   * has returned.
   * @param destination in the family of the socket's address
   * @param sizeOctets  length of the whole IP packet: see EchoLedger.request()
   * @param sequence    0 to 65535, not in use
   */
  send(destination: string, sizeOctets: number, sequence: number): void {
    if (this.#closed) return
    if (this.#waiting >= ECHO_WAITING_MAX) {
      this.#counts.refused += 1
      const reason = `${ECHO_WAITING_MAX} requests are already pending`
      setImmediate(() => this.#tell({ type: 'refused', sequence, reason }))
      return
    }
    const { nowMs } = this.#options
    const message = this.#ledger.request(destination, sizeOctets, sequence, nowMs())
    this.#waiting += 1
    this.#socket.send(message, 0, message.length, destination,
      () => this.#ledger.sent(sequence, nowMs()),
      error => this.#sent(sequence, error))
  }

  counts(): EchoCounts {
    return { ...this.#counts, forgotten: this.#ledger.forgotten }
  }

  /** Nothing is called back any more. A second call does nothing. */
  close(): void {
    if (this.#closed) return
    this.#closed = true
    this.#socket.close()
  }

  #sent(sequence: number, error: Error | null): void {
    this.#waiting -= 1
    if (this.#closed) return
    if (error === null) {
      this.#counts.sent += 1
      return
    }
    this.#ledger.drop(sequence)
    this.#counts.refused += 1
    // The package has only the kernel's words (strerror) for EMSGSIZE.
    const failure: EchoFailure = error.message === 'Message too long'
      ? { type: 'too-large-here', sequence } : { type: 'refused', sequence, reason: error.message }
    this.#tell(failure)
  }

  #receive(packet: Buffer, from: string): void {
    if (this.#closed) return
    const nowMs = this.#options.nowMs()
    const answer = familyOf(from) === 4 ? this.#ledger.receive(packet, nowMs)
      : this.#ledger.receive6(packet, from, nowMs)
    if (typeof answer === 'string') this.#counts[answer] += 1
    else {
      this.#counts[answer.type === 'reply' ? 'replies' : 'errors'] += 1
      this.#tell(answer)
    }
  }

  /** An exception must not pass through the native code that called us. */
  #tell(answer: EchoAnswer | EchoFailure): void {
    try {
      if (!this.#closed) this.#options.onAnswer(answer)
    } catch (error) {
      setImmediate(() => { throw error })
    }
  }

  /** Never used again: the package would silently go on with a new socket that is not bound. */
  #break(): void {
    if (this.#closed) return
    this.#closed = true
    const cause = this.#lastError?.message ?? 'closed unexpectedly'
    this.#options.onError(new TapmeshError('TM_ECHO', `the raw socket failed: ${cause}`))
  }
}
