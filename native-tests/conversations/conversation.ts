// One conversation, and the rules by which it is judged.
import { DEADLINE_MS } from '../harness/wait.ts'
import { timeOf } from './journal.ts'
import type { Endpoint, Peer, Response, SocketEvent } from './peers.ts'
import type { Route } from './routes.ts'
import type { Protocol, Site } from './site.ts'

const RESEND_MS = 500
/** A segment has stalled once it was lost this often in a row, and for this long, while later packets passed. */
const STALL = { losses: 3, ms: 5000 }
const RELATED_SHOWN = 5

/** `key` names it in peer.py. */
export type PeerSocket = Readonly<{ key: string; local: Endpoint }>

const textOf = ({ address, port }: Endpoint): string => `${address.includes(':') ? `[${address}]` : address}:${port}`

/** Stopping a server does not excuse it. */
class Violation extends Error {
  readonly details: string

  constructor(message: string, details = '') {
    super(message)
    this.details = details
  }
}

/** What the conversations of a run know about each other. */
export class Conversations {
  readonly site: Site
  /** A conversation's ID is its index. */
  readonly all: Conversation[] = []
  readonly open = new Set<Conversation>()
  /** For each pair of nodes, when the newest request was sent that has had a response. */
  readonly #passedMs = new Map<string, number>()

  constructor(site: Site) {
    this.site = site
    site.peers.on('socket', (peer, event) => this.#dispatch(peer, event))
    site.peers.on('stop', peer => {
      for (const one of this.open) one.noteStop(peer)
    })
  }

  notePassage(client: Peer, server: Peer, sentMs: number): void {
    const pair = `${client.host} ${server.host}`
    this.#passedMs.set(pair, Math.max(sentMs, this.#passedMs.get(pair) ?? 0))
  }

  /** Whether load cannot explain that a packet of that time has had no response. */
  isOvertaken(sentMs: number): boolean {
    const { nodes } = this.site.lab
    const hasPassed = (from: string, to: string): boolean => (this.#passedMs.get(`${from} ${to}`) ?? 0) > sentMs
    return !this.site.hasHandedOver(sentMs) && nodes.every(from => nodes.every(to => hasPassed(from, to)))
  }

  #dispatch(peer: Peer, event: SocketEvent): void {
    if (event.event === 'datagram') return this.all[parseInt(event.label)]!.receive(peer, event)
    for (const one of this.open) {
      if (one.route.client !== peer || one.socket?.key !== event.key) continue
      if (event.event === 'error') one.noteError(event.error)
      else one.noteRetransmission()
    }
  }
}

export class Conversation {
  readonly id: number
  readonly protocol: Protocol
  readonly route: Route
  socket: PeerSocket | undefined
  /** Of the last response. */
  server: Peer | undefined
  exchanges = 0
  /** Retransmissions that neither load nor a change explains. */
  losses = 0
  outcome: 'open' | 'complete' | 'excused' | 'no free port' | 'failed' = 'open'
  readonly #others: Conversations
  readonly #beganMs = performance.now()
  #endedMs: number | undefined
  #seen: Endpoint | undefined
  #workedMs = this.#beganMs
  #sentMs = this.#beganMs
  /** When the copies of the current segment were sent that were lost in a row. */
  #lostMs: number[] = []
  /** The step in progress. */
  #step: PromiseWithResolvers<unknown> | undefined

  constructor(others: Conversations, protocol: Protocol, route: Route) {
    this.#others = others
    this.protocol = protocol
    this.route = route
    this.id = others.all.push(this) - 1
    others.open.add(this)
  }

  get isOpen(): boolean {
    return this.outcome === 'open'
  }

  get isConnected(): boolean {
    return this.socket?.key === this.#ownKey
  }

  /** Gives it a connected socket of its own. @param port 0: the kernel chooses */
  async connect(port: number): Promise<void> {
    const { client, family, remote } = this.route
    const key = this.#ownKey
    await this.#take(async () => {
      const parameters = { key, protocol: this.protocol, version: family.version, port, remote }
      this.socket = { key, local: await client.call<Endpoint>('open', parameters) }
    })
  }

  async exchange(size: number): Promise<void> {
    if (!this.isOpen) return
    const { client, remote } = this.route
    const request = { key: this.socket!.key, label: this.#label, size }
    const sentMs = performance.now()
    let resend: NodeJS.Timeout | undefined
    const response = await this.#take(() => {
      if (this.protocol === 'tcp') return client.call<Response>('exchange', request)
      const send = (): void =>
        void client.call('send', { ...request, remote }).catch(error => this.noteError(error.message))
      send()
      resend = setInterval(send, RESEND_MS)
      return this.#step!.promise as Promise<Response>
    })
    clearInterval(resend)
    if (response === undefined) return
    await this.#check(response).catch(error => this.#judge(error))
    if (!this.isOpen) return
    this.exchanges += 1
    this.#workedMs = performance.now()
    if (this.route.network !== undefined) this.#others.notePassage(client, this.server!, sentMs)
  }

  /** @param first the side that closes a TCP connection; undefined: the client resets it */
  async end(first?: 'client' | 'server'): Promise<void> {
    const { client } = this.route
    if (this.isOpen && this.protocol === 'tcp' && first !== undefined) {
      await this.#take(() => client.call('finish', { key: this.socket!.key, first }))
    }
    if (this.isOpen) this.outcome = 'complete'
    this.#endedMs = performance.now()
    this.#others.open.delete(this)
    await client.call('close', { key: this.#ownKey }).catch(() => {})
  }

  receive(peer: Peer, datagram: Extract<SocketEvent, { event: 'datagram' }>): void {
    // A late duplicate may find the port in other hands.
    if (datagram.label !== this.#label || !this.isOpen || this.route.client.hasStopped) {
      if (peer.group === this.route.client.group) return
    }
    if (peer !== this.route.client || datagram.key !== this.socket!.key) {
      this.#fail(new Violation('a response reached another socket', `${datagram.key} of ${peer.name}`))
    } else if (textOf(datagram.source) !== textOf(this.route.remote)) {
      this.#fail(new Violation('a response came from another address', textOf(datagram.source)))
    } else this.#step?.resolve(datagram)
  }

  /** A UDP conversation outlasts the errors that a stopped server causes, and those of path MTU discovery. */
  noteError(message: string): void {
    if (message === 'EMSGSIZE') return
    void this.#hasLostServer(this.#beganMs).then(hasLost => hasLost || this.#judge(new Error(message)))
  }

  noteRetransmission(): void {
    const isLost = this.#others.isOvertaken(this.#sentMs) && !this.#isReplacing(this.#sentMs)
    this.losses += Number(isLost)
    this.#lostMs = isLost ? [...this.#lostMs, this.#sentMs] : []
    this.#sentMs = performance.now()
    if (this.#lostMs.length >= STALL.losses && this.#sentMs - this.#lostMs[0]! >= STALL.ms) {
      this.#step?.reject(new Violation('stalled while other packets passed'))
    }
  }

  noteStop(peer: Peer): void {
    if (this.isOpen && (peer === this.route.client || peer === this.#onlyServer)) this.#close('excused')
  }

  toString(): string {
    const { client, kind, remote } = this.route
    const local = this.socket === undefined ? '' : ` ${textOf(this.socket.local)}`
    const server = this.server === undefined ? '' : `, ${this.server.name} saw ${textOf(this.#seen!)}`
    const end = this.#endedMs === undefined ? '' : ` to ${timeOf(this.#endedMs)}`
    return `${this.protocol} ${this.id} (${kind}) ${client.name}${local} > ${textOf(remote)}${server}, `
      + `${this.exchanges} exchanges, ${this.losses} losses, from ${timeOf(this.#beganMs)}${end}`
  }

  get #ownKey(): string {
    return `c${this.id}`
  }

  get #label(): string {
    return `${this.id}.${this.exchanges}`
  }

  /** A UDP conversation through a VIP or a published port has none: it must continue with the next server. */
  get #onlyServer(): Peer | undefined {
    return this.route.server ?? (this.protocol === 'tcp' ? this.server : undefined)
  }

  /** Runs one step. @returns undefined if that ended the conversation */
  async #take<T>(begin: () => Promise<T>): Promise<T | undefined> {
    if (this.route.client.hasStopped || this.#onlyServer?.hasStopped) return void this.#close('excused')
    const step = (this.#step = Promise.withResolvers<unknown>())
    const deadline = setTimeout(() => step.reject(new Violation(`no response in ${DEADLINE_MS} ms`)), DEADLINE_MS)
    this.#sentMs = performance.now()
    this.#lostMs = []
    begin().then(step.resolve, step.reject)
    try {
      return (await step.promise) as T | undefined
    } catch (error) {
      return void (await this.#judge(error as Error))
    } finally {
      clearTimeout(deadline)
    }
  }

  async #check({ isIntact, label, seen, server: name }: Response): Promise<void> {
    if (label !== this.#label || !isIntact) throw new Violation('wrong data', `${label} from ${name}`)
    const server = await this.#others.site.peers.named(name)
    if (!this.route.isServer(server)) throw new Violation('wrong server', name)
    const promised = this.route.seenBy(server) ?? seen.address
    if (seen.address !== promised)
      throw new Violation('wrong client address', `${name} saw ${textOf(seen)}, not ${promised}`)
    if (this.server === server) {
      if (textOf(seen) !== textOf(this.#seen!)) throw new Violation('the client address changed', `to ${textOf(seen)}`)
    } else if (this.server !== undefined) {
      await this.server.refresh()
      if (!this.server.hasStopped) throw new Violation('moved away from a running server', `to ${name}`)
    }
    this.server = server
    this.#seen = seen
  }

  #isReplacing(sinceMs: number): boolean {
    return this.#others.site.peers.all.some(
      peer => peer.isLeaving && peer.replacedMs > sinceMs && this.route.isServer(peer),
    )
  }

  async #hasLostServer(sinceMs: number): Promise<boolean> {
    await Promise.all(this.#others.site.peers.running().filter(this.route.isServer).map(peer => peer.refresh()))
    return this.#onlyServer?.hasStopped ?? this.#isReplacing(sinceMs)
  }

  async #judge(error: Error): Promise<void> {
    if (this.socket === undefined && ['EADDRNOTAVAIL', 'EAGAIN'].includes(error.message)) {
      return this.#close('no free port')
    }
    await this.route.client.refresh()
    // Until the first response, any server that has stopped may have been this conversation's.
    const hasLostServer = await this.#hasLostServer(this.#beganMs)
    if (!this.isOpen) return
    if (this.route.client.hasStopped || (hasLostServer && !(error instanceof Violation))) this.#close('excused')
    else this.#fail(error)
  }

  #fail(error: Error): void {
    if (this.outcome === 'failed') return
    const ports = [this.socket?.local.port, this.#seen?.port].filter(port => port !== undefined)
    const related = this.#others.all.filter(
      other =>
        other !== this && other.protocol === this.protocol && other.#beganMs < this.#sentMs
        && ports.some(port => port === other.socket?.local.port || port === other.#seen?.port)
        && (other.route.client.host === this.route.client.host || other.#seen?.address === this.#seen?.address)
        && (other.server === undefined || this.route.isServer(other.server)),
    )
    const lines = [
      error instanceof Violation ? error.details : '',
      String(this),
      ...related.slice(-RELATED_SHOWN).map(other => `  same port: ${other}`),
    ]
    const kind = `${this.protocol}, ${this.route.kind}: ${error.message}`
    this.#others.site.journal.fault(kind, lines.join('\n'), this.#workedMs)
    this.#close('failed')
  }

  #close(outcome: Conversation['outcome']): void {
    this.outcome = outcome
    this.#step?.resolve(undefined)
  }
}
