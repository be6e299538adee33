// Checks that a joining node is reachable at the address that it advertises. Before a manager admits it, the manager
// calls back: by TCP and UDP to its gossip port, and by UDP to its VXLAN port. The joining node listens there
// meanwhile. A shared nonce (`word`) distinguishes it from other hosts at the same address.
import { createSocket, type Socket as DatagramSocket } from 'node:dgram'
import { once } from 'node:events'
import { createConnection, createServer, type Server } from 'node:net'
import { type Family, familyOf } from '../../base/ip.ts'
import type { MeshAddress, Target } from '../mesh/address.ts'

/** From the first packet to the last reply. */
export const REACH_TIMEOUT_MS = 3000
/** Datagrams may be lost, so they are repeated. */
const RESEND_MS = 200
const TUNNEL_DATAGRAMS = 5
/**
 * No memberlist message or label starts like these. `reach` goes to the advertised address and `local` to the local
 * one, and both are echoed. `first` starts a flow, because NAT never changes the port of a reply.
 */
const DATAGRAM = /^tapmesh-(reach|local|first) ([0-9a-f]{32})$/
const DATAGRAM_BYTES = 46
type Kind = 'reach' | 'local' | 'first'
/** A VXLAN header without the I flag (RFC 7348 section 5): every VTEP drops and counts it. */
const VXLAN_NOTHING = new Uint8Array(8)

/** `localAddress` differs from `address` behind NAT. */
export type CallBack = Readonly<{ address: string; localAddress?: string | undefined; port: number; word: string }>
export type ReachRequest = CallBack & Readonly<{
  tunnelPort: number
  /** The advertised data path address; default: `address`. */
  dataAddress?: string | undefined
  localDataAddress?: string | undefined
  /** A second UDP port of the joining node, which shows it whether the manager's own NAT changes ports. */
  sparePort?: number | undefined
}>

/** The result of the TCP connection. `taken` means that something else listens there. */
export const STREAM_RESULTS = ['reached', 'refused', 'silent', 'taken'] as const
export type Reached = Readonly<{
  stream: (typeof STREAM_RESULTS)[number]
  /** The joining node got a datagram, and its reply arrived. */
  datagram: boolean
  /** Both TCP and UDP work at `localAddress`. Absent without NAT. */
  isLocal?: boolean | undefined
  /** Where the joining node's `first` datagram came from. */
  datagramSource?: MeshAddress | undefined
}>

export function isReached({ datagram, stream }: Reached): boolean {
  return datagram && stream === 'reached'
}

/** The manager's side of the check. */
export class ReachCaller {
  readonly #send: (to: MeshAddress, octets: Uint8Array) => void
  readonly #own: (family: Family) => string
  /** By the text of the awaited datagram. */
  readonly #waiting = new Map<string, (from: MeshAddress | undefined) => void>()

  /**
   * @param send sends from the gossip socket, because what firewalls allow depends on both ports
   * @param own the local data path address of this node
   */
  constructor(send: (to: MeshAddress, octets: Uint8Array) => void, own: (family: Family) => string) {
    this.#send = send
    this.#own = own
  }

  /** Tests both ports. */
  async reach(request: ReachRequest): Promise<Reached> {
    const { address, dataAddress = address, localAddress, localDataAddress, sparePort, tunnelPort, word } = request
    const tunnel = createSocket(`udp${familyOf(address)}`).bind({ address: this.#own(familyOf(address)) })
    await once(tunnel, 'listening').catch(error => {
      tunnel.close()
      throw error
    })
    tunnel.on('error', () => {})
    try {
      if (sparePort !== undefined) this.#send({ host: address, port: sparePort }, Buffer.from(textOf('first', word)))
      const reached = await this.callBack(request)
      const host = reached.isLocal === true && localDataAddress === localAddress ? localAddress : dataAddress
      // These get no reply, so several are sent. All must have left before the socket closes.
      await Promise.all(Array.from({ length: TUNNEL_DATAGRAMS }, () => new Promise<void>(resolve => {
        tunnel.send(VXLAN_NOTHING, tunnelPort, host, () => resolve())
      })))
      return reached
    } finally {
      tunnel.close()
    }
  }

  /** Tests the gossip port. */
  async callBack({ address, localAddress = address, port, word }: CallBack): Promise<Reached> {
    const advertised = this.#call({ host: address, port }, 'reach', word)
    if (localAddress === address) return advertised
    let datagramSource: MeshAddress | undefined
    this.#waiting.set(textOf('first', word), from => { datagramSource = from })
    const [reached, local] = await Promise.all([advertised, this.#call({ host: localAddress, port }, 'local', word)])
    this.#waiting.delete(textOf('first', word))
    return { ...reached, isLocal: isReached(local), datagramSource }
  }

  /**
   * Handles a datagram that arrived on the gossip socket.
   * @returns whether it belongs to this check
   */
  hear(octets: Uint8Array, from?: MeshAddress): boolean {
    const found = parse(octets)
    if (found !== null) this.#waiting.get(found[0])?.(from)
    return found !== null
  }

  async #call(to: MeshAddress, kind: Kind, word: string): Promise<Reached> {
    const text = textOf(kind, word)
    const answered = Promise.withResolvers<boolean>()
    const knock = (): void => this.#send(to, Buffer.from(text))
    const resend = setInterval(knock, RESEND_MS)
    const late = setTimeout(() => answered.resolve(false), REACH_TIMEOUT_MS)
    // A reply that passed NAT does not show a shared private network.
    this.#waiting.set(text, from => { if (kind === 'reach' || from?.host === to.host) answered.resolve(true) })
    try {
      knock()
      const [stream, datagram] = await Promise.all([connectBack(to, word), answered.promise])
      return { stream, datagram }
    } finally {
      clearInterval(resend)
      clearTimeout(late)
      this.#waiting.delete(text)
    }
  }
}

/** The joining node's side of the check. It echoes datagrams that carry the nonce. */
export class ReachListener {
  /** Where datagrams for the advertised address came from: the first at the gossip port, and one at the spare port. */
  readonly sources = new Map<Kind, MeshAddress>()
  readonly #word: string
  readonly #udp: DatagramSocket
  readonly #spare: DatagramSocket
  readonly #tcp: Server
  #manager: Target | null = null

  private constructor(word: string, family: Family) {
    this.#udp = createSocket(`udp${family}`)
    this.#spare = createSocket(`udp${family}`)
    this.#word = word
    this.#tcp = createServer(socket => {
      socket.on('error', () => {})
      socket.setTimeout(REACH_TIMEOUT_MS, () => socket.destroy())
      // A socket that is not read would never notice that the peer has closed.
      socket.resume().end(word)
    })
  }

  /** @throws the system's error if the address cannot be bound */
  static async open(address: MeshAddress, word: string): Promise<ReachListener> {
    const listener = new ReachListener(word, familyOf(address.host))
    const { host, port } = address
    try {
      listener.#tcp.listen({ host, port })
      await once(listener.#tcp, 'listening')
      await listener.#bind(listener.#udp, address)
      await listener.#bind(listener.#spare, { host, port: 0 })
    } catch (error) {
      await listener.close()
      throw error
    }
    return listener
  }

  /** Whether a datagram with the nonce has arrived at the advertised gossip address. */
  get isHeard(): boolean {
    return this.sources.has('reach')
  }

  get sparePort(): number {
    return this.#spare.address().port
  }

  /** Starts a flow to the manager before it calls back, and repeats that datagram before each reply. */
  async sendFirst(manager: Target): Promise<void> {
    this.#manager = manager
    await new Promise(resolve => this.#udp.send(textOf('first', this.#word), manager.port, manager.host, resolve))
  }

  async close(): Promise<void> {
    const isClosed = this.#tcp.listening && once(this.#tcp, 'close')
    this.#tcp.close()
    const closing = [this.#udp, this.#spare].map(socket => new Promise<void>(resolve => { socket.close(resolve) }))
    await Promise.all([isClosed, ...closing])
  }

  async #bind(socket: DatagramSocket, { host, port }: MeshAddress): Promise<void> {
    socket.bind({ address: host, port, exclusive: true })
    await once(socket, 'listening')
    socket.on('error', () => {})
    socket.on('message', (octets, from) => {
      const [, kind, word] = parse(octets) ?? []
      if (kind === undefined || word !== this.#word) return
      if (kind !== 'local' && !this.sources.has(kind)) this.sources.set(kind, { host: from.address, port: from.port })
      if (kind === 'first') return
      if (this.#manager !== null) void this.sendFirst(this.#manager)
      socket.send(octets, from.port, from.address, () => {})
    })
  }
}

/** Connects by TCP, and expects the listener to send the nonce and nothing else. */
async function connectBack(to: MeshAddress, word: string): Promise<Reached['stream']> {
  const socket = createConnection(to)
  const timer = setTimeout(() => socket.destroy(new Error('late')), REACH_TIMEOUT_MS)
  let isThere = false
  let said = ''
  socket.on('connect', () => { isThere = true })
  try {
    for await (const chunk of socket) {
      said += String(chunk)
      if (said.length >= word.length) break
    }
    return said === word ? 'reached' : 'taken'
  } catch (error) {
    if (isThere) return 'taken'
    return (error as NodeJS.ErrnoException).code === 'ECONNREFUSED' ? 'refused' : 'silent'
  } finally {
    clearTimeout(timer)
    socket.destroy()
  }
}

function textOf(kind: Kind, word: string): string {
  return `tapmesh-${kind} ${word}`
}

function parse(octets: Uint8Array): [text: string, kind: Kind, word: string] | null {
  if (octets.length !== DATAGRAM_BYTES) return null
  return DATAGRAM.exec(Buffer.from(octets).toString('latin1')) as [string, Kind, string] | null
}
