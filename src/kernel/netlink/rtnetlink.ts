// Requests to rtnetlink, with errors as KernelError. The kernel handles a request within send(2) and produces each part
// of a dump within recv(2), so nothing is waited for, and the socket is not in the event loop.
//
// Only the codecs come from the npm package `netlink`. Its request layer would lose the error that ends a dump, mix up
// two dumps on one socket, report errors as text, and accept responses from any process.
import netlink from 'netlink'
import type { NetlinkMessage } from 'netlink'
import { type Facts, KernelError, LimitError, TapmeshError } from '../../base/errors.ts'
import {
  AF_NETLINK, EINTR, EMSGSIZE, EPERM, MSG_TRUNC, NETLINK_GET_STRICT_CHK, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_RAW,
  SOL_NETLINK,
} from '../constants.ts'
import { checkResult } from '../node-error.ts'
import * as sys from '../syscalls.ts'
import { portIn, SOCKADDR_NL_BYTES } from './netlink-socket.ts'

/** Messages in one response: one for each link, address, route or neighbor. */
const DUMP_MESSAGES_MAX = 1 << 18
/** How often a dump is restarted because the table changed meanwhile. */
export const DUMP_TRIES_MAX = 8

const { ACK, DUMP_INTR, MULTI, REQUEST } = netlink.Flags
const { DUMP } = netlink.FlagsGet
const { DONE, ERROR } = netlink.MessageType

/** The kernel fills at most 32 KiB of a datagram, unless a single message is longer. */
const received = Buffer.alloc(65_536)
const sender = Buffer.alloc(SOCKADDR_NL_BYTES)

/** A non-blocking netlink socket. A number below zero is minus errno. */
export type RequestSocket = Readonly<{
  send(request: Buffer): number
  /** The next datagram from the kernel. */
  receive(): Buffer | number
  /** Whether the kernel applies the filters in a dump request. Before Linux 4.20 it has no effect. */
  setStrict?(isStrict: boolean): void
  close(): void
}>

/** Open it with `openRtnetlink`; the functions in the files beside this one use it. */
export class Rtnetlink {
  readonly #socket: RequestSocket
  #seq = 0
  #isClosed = false

  constructor(socket: RequestSocket) {
    this.#socket = socket
  }

  /** Ask for one thing. @throws KernelError as the kernel refuses, for example ENODEV */
  async get(type: number, body: Buffer, facts: Facts): Promise<Buffer> {
    const [message] = this.#request(type, REQUEST, body, facts)
    if (message === undefined) throw new TapmeshError('TM_NETLINK', `${nameOf(type)}: empty response`)
    return message
  }

  /**
   * Ask for all of them, as they were at one moment.
   * @param isFiltered only those that match the fields of `body`; the caller must still filter, for older kernels
   */
  async dump(type: number, body: Buffer, isFiltered = false): Promise<Buffer[]> {
    const isStrict = isFiltered && !this.#isClosed
    if (isStrict) this.#socket.setStrict?.(true)
    try {
      return this.#request(type, REQUEST | DUMP, body, {})
    } finally {
      if (isStrict) this.#socket.setStrict?.(false)
    }
  }

  /** Change something. @throws KernelError as the kernel refuses, `facts` named in it */
  async change(type: number, flags: number, body: Buffer, facts: Facts): Promise<void> {
    this.changeSync(type, flags, body, facts)
  }

  changeSync(type: number, flags: number, body: Buffer, facts: Facts): void {
    this.#request(type, REQUEST | ACK | flags, body, facts)
  }

  /** A second call does nothing. */
  close(): void {
    if (!this.#isClosed) this.#socket.close()
    this.#isClosed = true
  }

  #request(type: number, flags: number, data: Buffer, facts: Facts): Buffer[] {
    if (this.#isClosed) throw new TapmeshError('TM_CLOSED', `${nameOf(type)}: the netlink socket is closed`)
    for (let tries = 0; tries < DUMP_TRIES_MAX; tries += 1) {
      this.#seq = this.#seq % 0xffffffff + 1
      const request = netlink.formatMessage({ type, flags, seq: this.#seq, port: 0, data })
      const sent = this.#socket.send(Buffer.concat(request))
      if (sent < 0) throw refusal(type, sent, facts)
      try {
        const parts = this.#readResponse(type, facts)
        if (parts !== null) return parts
      } catch (error) {
        // The kernel starts no other dump on this socket until the last one is read to its end.
        while (typeof this.#socket.receive() !== 'number');
        throw error
      }
    }
    const hint = `the table changed during each of ${DUMP_TRIES_MAX} dumps; try again`
    throw new KernelError(nameOf(type), EINTR, facts, hint)
  }

  /** null: the table changed during the dump. */
  #readResponse(type: number, facts: Facts): Buffer[] | null {
    const parts: Buffer[] = []
    let isInterrupted = false
    for (;;) {
      const datagram = this.#socket.receive()
      if (typeof datagram === 'number') throw refusal(type, datagram, facts)
      for (const { data, flags, seq, type: kind } of messagesIn(datagram, type)) {
        if (seq !== this.#seq) continue
        isInterrupted ||= (flags & DUMP_INTR) !== 0
        if (kind === ERROR || kind === DONE) {
          // Both begin with minus errno, or 0: struct nlmsgerr, and netlink_dump_done() of the kernel.
          const result = data.length < 4 ? 0 : netlink.getS32(data.subarray(0, 4))
          if (result !== 0) throw refusal(type, result, facts)
          return isInterrupted ? null : parts
        }
        if (kind < netlink.MIN_TYPE) continue
        if (parts.push(data) > DUMP_MESSAGES_MAX) {
          throw new LimitError(`${nameOf(type)}: more than ${DUMP_MESSAGES_MAX} entries`)
        }
        if ((flags & MULTI) === 0) return parts
      }
    }
  }
}

/**
 * Open a socket to the network namespace in which the calling thread is now; there it stays. So for
 * another one: `withNetns(name, openRtnetlink)`.
 * @throws KernelError as the kernel refuses
 */
export function openRtnetlink(protocol = netlink.Protocol.ROUTE): Rtnetlink {
  return new Rtnetlink(openRequestSocket(protocol))
}

export function openRequestSocket(protocol: number): RequestSocket & Readonly<{ fd: number }> {
  const fd = checkResult('socket', sys.socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, protocol), {})
  return {
    fd,
    send: request => sys.send(fd, request, 0),
    receive: () => receiveFromKernel(fd),
    setStrict: isStrict => void sys.setsockopt(fd, SOL_NETLINK, NETLINK_GET_STRICT_CHK, netlink.putU32(Number(isStrict))),
    close: () => void sys.close(fd),
  }
}

function receiveFromKernel(fd: number): Buffer | number {
  for (;;) {
    const length = sys.recvfrom(fd, received, MSG_TRUNC, sender)
    if (length < 0) return length
    // Port 0 is the kernel; another process could write to us as well.
    if (portIn(sender) === 0) return length > received.length ? -EMSGSIZE : Buffer.from(received.subarray(0, length))
  }
}

function messagesIn(datagram: Buffer, type: number): NetlinkMessage[] {
  try {
    return netlink.parseMessages(datagram)
  } catch (error) {
    throw new TapmeshError('TM_NETLINK', `${nameOf(type)}: malformed response`, {}, error)
  }
}

function nameOf(type: number): string {
  return `rtnetlink RTM_${netlink.rt.MessageType[type] ?? type}`
}

function refusal(type: number, result: number, facts: Facts): KernelError {
  return new KernelError(nameOf(type), -result, facts, result === -EPERM ? 'requires root (CAP_NET_ADMIN)' : '')
}
