// Starts conversations at random, or one of each sort.
import { setTimeout as pause } from 'node:timers/promises'
import { makeRandom, pick, type Random32 } from '../../src/base/prng.ts'
import { FAMILIES } from '../harness/families.ts'
import { until } from '../harness/wait.ts'
import { Conversation, Conversations, type PeerSocket } from './conversation.ts'
import type { Endpoint, Peer } from './peers.ts'
import { addressIn, type Route, routesOf } from './routes.ts'
import { GUARDED, PORT, type Protocol, PROTOCOLS, SERVICES, type Site } from './site.ts'

const SHORT_LANES = 8
const LONG_LANES = 300
const SHORT_PAUSE_MS = 20
const IDLE_MS_MAX = 4000
const LONG_EXCHANGES_MAX = 40
const DATAGRAM_BYTES_MAX = 1100
const FRAGMENTED_BYTES_MAX = 6000
const BULK_BYTES_MAX = 200_000
const COLLISIONS_MAX = 3
const UNUSED_PORTS = { first: 10_000, count: 20_000 }

/** How one conversation, or a group that shares a socket, proceeds. */
type Plan = Readonly<{
  random: Random32
  /** After the first one. */
  exchanges: number
  idleMs: number
  /** 0 lets the kernel choose. */
  nextPort: () => number
}>

const oneOf = <T>(random: Random32, all: readonly T[]): T => all[pick(random, all.length)]!

export function shuffled<T>(random: Random32, all: readonly T[]): T[] {
  const rest = [...all]
  return all.map(() => rest.splice(pick(random, rest.length), 1)[0]!)
}

export class Traffic {
  readonly conversations: Conversations
  readonly #site: Site
  readonly #random: Random32
  readonly #running: Promise<void>[] = []
  readonly #stop = Promise.withResolvers<void>()
  #isStopping = false
  /** hold() also runs on the previous release, which loses some fragmented datagrams. */
  #bulkBytesMax = { tcp: BULK_BYTES_MAX, udp: DATAGRAM_BYTES_MAX }
  #routes = { ready: [] as readonly Peer[], byKind: new Map<string, Route[]>() }
  #lastSocket = 0
  #usedPorts = 0

  constructor(site: Site, seed: number) {
    this.#site = site
    this.#random = makeRandom(seed)
    this.conversations = new Conversations(site)
  }

  /** Keeps short and long conversations going until `stop`. @param kinds selects them by name */
  startRandom(kinds = /./): void {
    const all = [...this.#byKind.keys(), ...Object.keys(this.#groups)].filter(kind => kinds.test(kind))
    if (all.length === 0) throw new Error(`no kind of conversation matches ${kinds}`)
    this.#bulkBytesMax.udp = FRAGMENTED_BYTES_MAX
    // The overlay has few kinds, but the most pairs of addresses.
    const weighted = all.flatMap(kind => Array<string>(['direct', 'VIP'].includes(kind) ? 5 : 1).fill(kind))
    for (let lane = 0; lane < SHORT_LANES + LONG_LANES; lane++) {
      this.#running.push(this.#runLane(makeRandom(this.#random()), weighted, lane >= SHORT_LANES))
    }
  }

  /**
   * Opens a conversation of each kind in each protocol, family and network, with and without a policy, and keeps them
   * until `stop`. Returns when each has had a response. No two have the same port, because those collide in cd140290.
   */
  async hold(): Promise<void> {
    const nextPort = this.#unusedPort
    const plan = (): Plan => ({ random: makeRandom(this.#random()), exchanges: Infinity, idleMs: IDLE_MS_MAX,
      nextPort })
    const sorts = Map.groupBy([...this.#byKind.values()].flat(), route => {
      const isGuarded = this.#site.ready.some(peer => GUARDED.includes(peer.group) && route.isServer(peer))
      return [route.kind, route.family.name, route.network?.name, isGuarded].join()
    })
    for (const routes of sorts.values()) {
      for (const protocol of PROTOCOLS) this.#running.push(this.#single(plan(), protocol, oneOf(this.#random, routes)))
    }
    this.#running.push(this.#sendFirst(plan()))
    await this.untilAllRespond()
  }

  /** From the port of each open conversation that has its own socket, tries other routes to the same server. */
  async collide(): Promise<void> {
    const routes = [...this.#byKind.values()].flat()
    const connected = [...this.conversations.open].filter(one => one.isOpen && one.isConnected)
    await Promise.all(
      connected.map(async ({ protocol, route: { client, family, network, remote }, server, socket }) => {
        const random = makeRandom(this.#random())
        const plan = { random, exchanges: 0, idleMs: 0, nextPort: () => socket!.local.port }
        const others = routes.filter(other =>
          other.client === client && other.family === family && other.network === network && other.isServer(server!)
          && (other.remote.address !== remote.address || other.remote.port !== remote.port)
        )
        for (const other of shuffled(random, others).slice(0, COLLISIONS_MAX)) await this.#single(plan, protocol, other)
      }),
    )
  }

  /** Waits until every conversation that is open now has had another response, or has ended. */
  async untilAllRespond(): Promise<void> {
    const before = [...this.conversations.open].map(one => ({ one, exchanges: one.exchanges }))
    const hasResponded = ({ exchanges, one }: (typeof before)[number]) => !one.isOpen || one.exchanges > exchanges
    await until('every conversation responds or fails', () => before.every(hasResponded), Infinity)
  }

  /** Every open conversation has a last exchange. */
  async stop(): Promise<void> {
    this.#isStopping = true
    this.#stop.resolve()
    await Promise.all(this.#running)
  }

  get #byKind(): Map<string, Route[]> {
    const { ready } = this.#site
    if (this.#routes.ready !== ready) {
      this.#routes = { ready, byKind: Map.groupBy(routesOf(this.#site), ({ kind }) => kind) }
    }
    return this.#routes.byKind
  }

  readonly #unusedPort = (): number => UNUSED_PORTS.first + (this.#usedPorts++ % UNUSED_PORTS.count)

  /** UDP conversations that share an unconnected socket. */
  readonly #groups: Readonly<Record<string, (plan: Plan) => Promise<void>>> = {
    'two VIPs and tasks from one socket': plan => this.#vipAndTasks(plan),
    'published ports from one socket': plan => this.#publishedPorts(plan),
    'callback': plan => this.#callBack({ ...plan, nextPort: this.#unusedPort }),
    'container sends first': plan => this.#sendFirst(plan),
    'service sends first': plan => this.#serviceSendsFirst({ ...plan, nextPort: this.#unusedPort }),
  }

  async #runLane(random: Random32, kinds: readonly string[], isLong: boolean): Promise<void> {
    const idleMs = isLong ? IDLE_MS_MAX : 0
    while (!this.#isStopping) {
      await this.#idle(pick(random, isLong ? IDLE_MS_MAX : SHORT_PAUSE_MS))
      const plan = { random, exchanges: pick(random, isLong ? LONG_EXCHANGES_MAX : 2), idleMs, nextPort: () => 0 }
      const kind = oneOf(random, kinds)
      if (kind in this.#groups) await this.#groups[kind]!(plan)
      else await this.#single(plan, oneOf(random, ['tcp', 'tcp', 'udp']), oneOf(random, this.#byKind.get(kind)!))
    }
  }

  async #idle(ms: number): Promise<void> {
    if (ms > 0) await Promise.race([pause(ms, undefined, { ref: false }), this.#stop.promise])
  }

  async #single(plan: Plan, protocol: Protocol, route: Route): Promise<void> {
    const one = new Conversation(this.conversations, protocol, route)
    await one.connect(plan.nextPort())
    await this.#exchange(plan, one)
    await this.#continue(plan, one)
  }

  #exchange({ random }: Plan, one: Conversation): Promise<void> {
    const isBulk = pick(random, 20) === 0
    return one.exchange(pick(random, isBulk ? this.#bulkBytesMax[one.protocol] : DATAGRAM_BYTES_MAX))
  }

  async #continue(plan: Plan, one: Conversation): Promise<void> {
    for (let n = 0, isLast = false; n < plan.exchanges && one.isOpen && !isLast; n++) {
      await this.#idle(pick(plan.random, plan.idleMs + 1))
      isLast = this.#isStopping
      await this.#exchange(plan, one)
    }
    await one.end(oneOf(plan.random, ['client', 'client', 'server', 'server', undefined]))
  }

  /** Runs `use` with a new unconnected socket of the route's client, unless that client has stopped. */
  async #withSocket(plan: Plan, { client, family }: Route, use: (socket: PeerSocket) => Promise<void>): Promise<void> {
    const key = `s${++this.#lastSocket}`
    const parameters = { key, protocol: 'udp', version: family.version, port: plan.nextPort() }
    const local = await client.call<Endpoint>('open', parameters).catch(error => {
      if (!client.hasStopped && error.message !== 'EADDRINUSE') throw error
    })
    if (local !== undefined) await use({ key, local })
    await client.call('close', { key }).catch(() => {})
  }

  async #begin(plan: Plan, route: Route, socket: PeerSocket): Promise<Conversation> {
    const one = new Conversation(this.conversations, 'udp', route)
    one.socket = socket
    await this.#exchange(plan, one)
    return one
  }

  async #together(plan: Plan, kind: string, routes: readonly Route[]): Promise<void> {
    await this.#withSocket(plan, routes[0]!, async socket => {
      const all: Conversation[] = []
      for (const route of shuffled(plan.random, routes)) all.push(await this.#begin(plan, { ...route, kind }, socket))
      await Promise.all(all.map(one => this.#continue(plan, one)))
    })
  }

  #vipAndTasks(plan: Plan): Promise<void> {
    const { client, family } = oneOf(plan.random, this.#byKind.get('VIP')!)
    const service = oneOf(plan.random, SERVICES)
    const servers = this.#site.ready.filter(({ group }) => group === service)
    const routes = ['direct', 'VIP', 'hairpin'].flatMap(kind => this.#byKind.get(kind)!)
      .filter(route => route.client === client && route.family === family && servers.some(route.isServer))
    return this.#together(plan, 'two VIPs and tasks from one socket', routes)
  }

  #publishedPorts(plan: Plan): Promise<void> {
    const family = oneOf(plan.random, FAMILIES)
    const service = oneOf(plan.random, SERVICES)
    const server = this.#site.ready.find(({ group }) => group === service)!
    const routes = [...this.#byKind].filter(([kind]) => kind.endsWith('from outside')).flatMap(([, some]) => some)
      .filter(route => route.family === family && route.isServer(server))
    return this.#together(plan, 'published ports from one socket', shuffled(plan.random, routes).slice(0, 3))
  }

  /** A conversation from the port that `from` serves to the socket of the client of `route`. */
  #beginReverse(plan: Plan, from: Peer, route: Route, remote: Endpoint, seen: string): Promise<Conversation> {
    const { client: server, family } = route
    const reverse = { ...route, client: from, remote, server, isServer: (peer: Peer) => peer === server,
      seenBy: () => seen }
    return this.#begin(plan, reverse, { key: `server${family.version}`, local: { address: seen, port: PORT } })
  }

  /**
   * Backends call a socket that then talks to their VIP, as members of a gossip protocol do. The policy forbids that. The
   * port is unused and the backends go first: while it has a flow to the VIP, a backend's datagram is a reply on that flow.
   */
  async #callBack(plan: Plan): Promise<void> {
    const web = this.#site.ready.filter(({ group }) => group === 'web')
    const routes = this.#byKind.get('VIP')!.filter(one => !GUARDED.includes(one.client.group) && one.isServer(web[0]!))
    const route = { ...oneOf(plan.random, routes), kind: 'callback' }
    const addressOf = (peer: Peer): string => addressIn(route.network!, peer.addresses, route.family)!
    await this.#withSocket(plan, route, async socket => {
      const remote = { address: addressOf(route.client), port: socket.local.port }
      const all = await Promise.all(web.map(peer => this.#beginReverse(plan, peer, route, remote, addressOf(peer))))
      all.push(await this.#begin(plan, route, socket))
      await Promise.all(all.map(one => this.#continue(plan, one)))
    })
  }

  /**
   * A task contacts an outside socket from its published port, and that socket also calls one of the service's ports. The
   * policy lets a guarded task contact only the outside server.
   */
  async #serviceSendsFirst(plan: Plan): Promise<void> {
    const kind = 'service sends first'
    const service = oneOf(plan.random, SERVICES)
    const task = oneOf(plan.random, this.#site.ready.filter(({ group }) => group === service))
    const route = {
      ...oneOf(plan.random, this.#byKind.get('source=preserve from outside')!.filter(one => one.isServer(task))),
      kind,
    }
    await this.#withSocket(plan, route, async socket => {
      const remote = { address: route.family.client, port: GUARDED.includes(service) ? PORT : socket.local.port }
      const first = await this.#beginReverse(plan, task, route, remote, route.family.ofNode(task.host))
      const second = await this.#begin(plan, route, socket)
      await Promise.all([first, second].map(one => this.#continue(plan, one)))
    })
  }

  /** A container contacts a peer from its published port, as VPN and SIP servers do. The peer then keeps sending. */
  async #sendFirst(plan: Plan): Promise<void> {
    const box = this.#site.ready.find(({ group }) => group === 'box1')!
    const found = this.#byKind.get('container port from outside')!.find(one =>
      one.isServer(box) && one.remote.port === PORT
    )!
    const route = { ...found, kind: 'container sends first' }
    await this.#withSocket(plan, route, async socket => {
      const remote = { address: route.family.client, port: socket.local.port }
      await (await this.#beginReverse(plan, box, route, remote, route.remote.address)).end()
      await this.#continue(plan, await this.#begin(plan, route, socket))
    })
  }
}
