// The sockets at which the names of one task are asked for: port 53, UDP and TCP, of one address in its
// network namespace. Octets in, octets out; what is answered is decided elsewhere.
//
// A server of the task's own that takes port 53 of all addresses, as name servers do, would find it
// in use. So ours are at another port, and the headers of packets are rewritten on their way.
import { createSocket, type Socket as UdpSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type Server, type Socket } from 'node:net'
import { KernelError } from '../../../base/errors.ts'
import { parseIpv4 } from '../../../base/text.ts'
import { QUERY_OCTETS_MAX } from '../../../cluster/dns/message.ts'
import { closeDescriptor, copyDescriptor } from '../../../kernel/descriptor.ts'
import { filterGeneration, openFilter, removeTable, rewritePort } from '../../../kernel/firewall/port-rewrite.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { openBound, sendDatagram } from '../../../kernel/socket/listening.ts'
import { framed } from './upstream.ts'

export const DNS_PORT = 53
/** Where the sockets are: no port that the kernel gives by itself (ip_local_port_range). */
export const SERVED_PORT = 65_053
/** So many ports from there downwards are tried, where the task has the first. */
const SERVED_PORTS = 16
const FILTER_TABLE = 'tapmesh_names'
/** Of a packet filter that nobody has changed. */
const UNTOUCHED_GENERATION = 1
/** Connections of one task at a time, and how long one may say nothing. */
export const STREAMS_MAX = 16
export const STREAM_IDLE_MS = 10_000

/** null: nothing is answered. */
export type Answer = (octets: Buffer, isTcp: boolean) => Buffer | null | Promise<Buffer | null>

/** Both sockets, and their port. */
export type Bound = Readonly<{ udp: number; tcp: number; port: number }>

export type DnsSocketsParts = Readonly<{
  /** In the task's namespace, "127.0.0.11" */
  address: string
  answer: Answer
  /** The rules of an earlier daemon are taken for good until the next look(). */
  isKept?: boolean
  /** The sockets of an earlier daemon, to use instead of new ones. */
  passed?: Bound | null
  /** The kernel does not rewrite ports, so the sockets are at port 53 itself. */
  onLack: (error: KernelError) => void
  /** A connection was refused, because there are STREAMS_MAX. */
  onFull: () => void
  /** A socket cannot be used any more; all are closed. */
  onFailure: (error: Error) => void
}>

export class DnsSockets {
  /** Valid until close(). */
  readonly bound: Bound
  readonly #udp: UdpSocket
  readonly #tcp: Server
  readonly #streams = new Set<Socket>()
  /** Replies to datagrams that wait for another server. */
  readonly #pending = new Set<Promise<void>>()
  /** After drain(), the descriptor on which those are sent; -1 before. */
  #replyOnly = -1
  readonly #address: number
  /** A socket to the task's packet filter; -1: the kernel rewrites no ports. */
  readonly #filter: number
  /** Of the packet filter, when the rules were made. */
  #generation: number
  #isClosed = false

  /**
   * Open them in a task's network namespace.
   * @param netns its name, or a descriptor of it; null for the host's, where the caller redirects port 53,
   *   and for passed sockets whose rules are to be left alone
   * @throws KernelError EADDRINUSE when a process of the task has the port
   */
  static open(netns: string | number | null, parts: DnsSocketsParts): DnsSockets {
    if (netns === null) {
      const bound = parts.passed ?? openBoth(parseIpv4(parts.address), SERVED_PORT, SERVED_PORTS)
      return new DnsSockets({ ...bound, filter: -1, generation: 0 }, parts)
    }
    return new DnsSockets(withNetns(netns, () => openHere(parseIpv4(parts.address), parts)), parts)
  }

  /** Takes the descriptors over. */
  private constructor({ filter, generation, port, tcp, udp }: Opened, parts: DnsSocketsParts) {
    this.#address = parseIpv4(parts.address)
    this.bound = { port, tcp, udp }
    this.#filter = filter
    this.#generation = generation
    const { answer, onFailure, onFull } = parts
    const fail = (error: Error): void => {
      if (this.#isClosed) return
      this.close()
      onFailure(error)
    }
    this.#udp = createSocket({ type: 'udp4', lookup: sameAddress })
    this.#udp.on('error', fail)
    this.#udp.on('message', (octets, { address, port }) => {
      const reply = answer(octets, false)
      if (!(reply instanceof Promise)) return this.#send(reply, port, address)
      const sent = reply.then(late => {
        this.#pending.delete(sent)
        this.#send(late, port, address)
      })
      this.#pending.add(sent)
    })
    this.#udp.bind({ fd: udp })
    this.#tcp = createServer({ allowHalfOpen: true }, stream => this.#serve(stream, answer))
    this.#tcp.maxConnections = STREAMS_MAX
    this.#tcp.on('error', fail)
    this.#tcp.on('drop', onFull)
    this.#tcp.listen({ fd: tcp }, STREAMS_MAX)
  }

  /**
   * Make the rules again if somebody has changed the packet filter of the task since.
   * @throws KernelError
   */
  look(): void {
    if (this.#filter < 0 || filterGeneration(this.#filter) === this.#generation) return
    this.#generation = rewrite(this.#filter, this.#address, this.bound.port)
  }

  /**
   * Stops reading datagrams and accepting connections, which stay queued for another process that has the sockets.
   * Resolves when the queries that were read are answered and the open connections have ended. Call close() afterwards.
   */
  async drain(): Promise<void> {
    // Node cannot stop reading a UDP socket without closing it.
    this.#replyOnly = copyDescriptor(this.bound.udp)
    this.#udp.close()
    await Promise.all([...this.#pending, once(this.#tcp.close(), 'close')])
  }

  /** The namespace is free of us when this returns, but for rules that lead nowhere. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (this.#replyOnly >= 0) closeDescriptor(this.#replyOnly)
    else {
      this.#udp.close()
      this.#tcp.close()
    }
    if (this.#filter >= 0) closeDescriptor(this.#filter)
    for (const stream of this.#streams) stream.destroy()
  }

  #send(reply: Buffer | null, port: number, address: string): void {
    // Whoever asked may be gone; the answer is then nobody's loss.
    if (reply === null || this.#isClosed) return
    if (this.#replyOnly >= 0) sendDatagram(this.#replyOnly, reply, address, port)
    else this.#udp.send(reply, port, address, () => {})
  }

  #serve(stream: Socket, answer: Answer): void {
    this.#streams.add(stream)
    stream.setTimeout(STREAM_IDLE_MS, () => stream.destroy())
    stream.on('error', () => stream.destroy())
    stream.on('close', () => this.#streams.delete(stream))
    answerStream(stream, answer).then(() => stream.end(), () => stream.destroy())
  }
}

/** Take the rules out of a namespace that goes on without us. */
export function removeNameRules(netns: string): void {
  try {
    withNetns(netns, () => removeTable(FILTER_TABLE))
  } catch (error) {
    if (!(error instanceof KernelError)) throw error // a kernel that rewrites no ports has none
  }
}

type Opened = Bound & Readonly<{ filter: number; generation: number }>

function openHere(address: number, { isKept = false, onLack, passed }: DnsSocketsParts): Opened {
  if (passed?.port === DNS_PORT) return { ...passed, filter: -1, generation: 0 }
  const served = passed ?? openBoth(address, SERVED_PORT, SERVED_PORTS)
  let filter = -1
  try {
    filter = openFilter()
    const hasRules = isKept && served.port === SERVED_PORT && filterGeneration(filter) > UNTOUCHED_GENERATION
    return { ...served, filter, generation: hasRules ? UNTOUCHED_GENERATION : rewrite(filter, address, served.port) }
  } catch (error) {
    if (filter >= 0) closeDescriptor(filter)
    closeDescriptor(served.udp)
    closeDescriptor(served.tcp)
    if (!(error instanceof KernelError)) throw error
    onLack(error)
    return { ...openBoth(address, DNS_PORT, 1), filter: -1, generation: 0 }
  }
}

/** @returns the generation of the packet filter with the rules */
function rewrite(filter: number, address: number, served: number): number {
  // Read afterwards, it could include a change by another process, which would then never be repaired.
  const before = filterGeneration(filter)
  rewritePort(filter, { table: FILTER_TABLE, address, port: DNS_PORT, served })
  return before < 0 ? before : before + 1
}

/** Both sockets at one port, the first of `tries` from `port` downwards that is free. */
function openBoth(address: number, port: number, tries: number): Bound {
  let udp = -1
  try {
    udp = openBound('udp', address, port)
    return { udp, tcp: openBound('tcp', address, port), port }
  } catch (error) {
    if (udp >= 0) closeDescriptor(udp)
    const isTaken = error instanceof KernelError && error.errnoName === 'EADDRINUSE'
    if (!isTaken || tries <= 1) throw error
    return openBoth(address, port - 1, tries - 1)
  }
}

/** One question after the other: while one is answered, the next waits in the kernel. */
async function answerStream(stream: Socket, answer: Answer): Promise<void> {
  let kept = Buffer.alloc(0)
  for await (const octets of stream as AsyncIterable<Buffer>) {
    kept = Buffer.concat([kept, octets])
    while (kept.length >= 2) {
      const end = 2 + kept.readUInt16BE(0)
      if (end > 2 + QUERY_OCTETS_MAX) return
      if (kept.length < end) break
      const reply = await answer(kept.subarray(2, end), true)
      kept = kept.subarray(end)
      if (reply === null) return
      if (!stream.write(framed(reply))) {
        const over = new AbortController() // removes the listener of the other event
        await Promise.race(['drain', 'close'].map(event => once(stream, event, { signal: over.signal })))
          .finally(() => over.abort())
      }
    }
  }
}

/** Addresses are sent to, and no names: there is nothing to look up. */
function sameAddress(address: string, _options: unknown,
  found: (error: null, address: string, family: number) => void): void {
  found(null, address, 4)
}
