// Keeps one view of the cluster current for all open browsers, and queries nothing while there are none. The layout is
// read when the cluster reports a change, and traffic every second.
import type { Clock } from '../../base/clock.ts'
import { NotFoundError } from '../../base/errors.ts'
import type { Client, PolicyView, StatusView } from '../client.ts'
import { changesBetween, type News } from './changes.ts'
import type { Doctor } from './doctor.ts'
import { type Answers, apart, layoutOf, overlays } from './layout.ts'
import {
  type About, ALL_NODES, CARDS_MAX, emptyView, type ProblemItem, type Sample, SAMPLES_MAX, SELF, type View,
} from './model.ts'
import { policyItems, readDenials } from './policies.ts'
import { nodeProblems, problemItems, serviceProblems, statusProblems } from './problems.ts'
import { TrafficMeter } from './traffic.ts'

const LOOK_EVERY_MS = 1000
/** After a slow poll, the pause before the next one is this many times as long as the poll. */
const REST_TIMES = 3
/** Changes that come together are read together. */
const GATHER_MS = 150
/**
 * The layout is also read at this interval without a change, for counts and other data that are in no replicated row.
 */
const LAYOUT_EVERY_MS = 10_000
const DENIALS_EVERY_MS = 3000
const WATCH_AGAIN_MS = 5000
/** For how many services the reasons for missing tasks are fetched. */
const LACKING_MAX = 10

type FeedParts = Readonly<{ client: Client; clock: Clock; doctor: Doctor; mayChange: boolean }>

export class Feed {
  readonly #parts: FeedParts
  readonly #listeners = new Set<(news: News) => void>()
  #meter = new TrafficMeter()
  #view = emptyView()
  #samples: Sample[] = []
  #running: AbortController | null = null
  #layoutAtMs = -Infinity
  #denialsAtMs = -Infinity
  /** Both are read with the layout. */
  #policies: readonly PolicyView[] = []
  #layoutProblems: readonly ProblemItem[] = []
  /** Traffic comes from other nodes, and an unresponsive one takes seconds, so nothing else waits for it. */
  #isReadingTraffic = false
  /** Ends the pause between two polls. */
  #wake = (): void => {}
  #first = Promise.withResolvers<void>()

  constructor(parts: FeedParts) {
    this.#parts = parts
  }

  /** The latest view. */
  get view(): View {
    return this.#view
  }

  /**
   * Calls `listen` with the whole view, and then with each change.
   * @returns a function that unsubscribes
   */
  async subscribe(listen: (news: News) => void): Promise<() => void> {
    if (this.#running === null) this.#start()
    const end = (): void => {
      this.#listeners.delete(hear)
      if (this.#listeners.size === 0) this.close()
    }
    let isToldAll = false
    const hear = (news: News): void => {
      if (isToldAll) listen(news)
    }
    this.#listeners.add(hear)
    await this.#first.promise
    if (this.#listeners.has(hear)) {
      listen({ changes: changesBetween(emptyView(), this.#view), sample: null })
      for (const sample of this.#samples) listen({ changes: null, sample })
      isToldAll = true
    }
    return end
  }

  close(): void {
    this.#running?.abort()
    this.#running = null
    this.#listeners.clear()
    this.#wake()
    this.#first.resolve()
  }

  #start(): void {
    const running = new AbortController()
    this.#running = running
    this.#first = Promise.withResolvers()
    this.#meter = new TrafficMeter()
    this.#view = emptyView()
    this.#samples = []
    this.#layoutAtMs = -Infinity
    void this.#look(running.signal)
    void this.#watch(running.signal)
  }

  async #look(signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts
    while (!signal.aborted) {
      const beganMs = clock.nowMs()
      await this.#lookOnce(signal)
      const tookMs = clock.nowMs() - beganMs
      await this.#pause(Math.max(LOOK_EVERY_MS - tookMs, tookMs * REST_TIMES))
    }
  }

  async #lookOnce(signal: AbortSignal): Promise<void> {
    const { client, clock, mayChange } = this.#parts
    try {
      const status = await client.status()
      if (!this.#isReadingTraffic) void this.#lookAtTraffic(status, signal)
      const isDue = clock.nowMs() - this.#layoutAtMs >= LAYOUT_EVERY_MS
      if (isDue) this.#layoutAtMs = clock.nowMs()
      const [layout, peers, addresses] = await Promise.all([
        isDue ? this.#readLayout(status) : null,
        status.cluster === null ? [] : client.peers(),
        // No row changes when one moves.
        status.cluster === null ? [] : orNone(client.floatingAddresses()),
      ])
      const floating = new Map(addresses.map(({ address, node, problems = [] }) =>
        [address, { node: node?.name ?? '', ...problems.length > 0 && { problems } }]))
      const about = aboutOf(status, { ...this.#about, mayChange, apart: apart(peers) })
      this.#publish(signal, { ...layout, ...this.#health(status, about, signal), floating,
        about: new Map([[SELF, about]]) })
    } catch (error) {
      this.#layoutAtMs = -Infinity
      this.#publish(signal, { about: new Map([[SELF, { ...this.#about, fault: (error as Error).message }]]) })
    }
    if (!signal.aborted) this.#first.resolve()
  }

  #health(status: StatusView, about: About, signal: AbortSignal): Pick<View, 'problems' | 'doctor'> {
    const { doctor } = this.#parts
    const live = [...statusProblems(status, about), ...this.#layoutProblems]
    const ofNodes = live.filter(({ kind }) => kind === 'node' || kind === 'host')
    if (!signal.aborted) doctor.refresh(ofNodes.map(({ subject }) => subject).join())
    const { latest } = doctor
    return { problems: problemItems(live, latest?.findings ?? []), doctor: new Map(latest && [[SELF, latest]]) }
  }

  async #lookAtTraffic(status: StatusView, signal: AbortSignal): Promise<void> {
    const { client, clock } = this.#parts
    this.#isReadingTraffic = true
    try {
      // Only managers may query other nodes.
      const scope = status.cluster?.role === 'manager' ? 'all' : 'self'
      const [{ nodes, notes }, denials] = await Promise.all([client.traffic(scope), this.#readDenials()])
      if (signal.aborted) return
      const rates = this.#meter.read(nodes, clock.nowMs())
      this.#publish(signal, { ...rates, denials, about: new Map([[SELF, { ...this.#about, notes }]]) })
    } catch {
      // The daemon is gone, which the next poll reports.
    } finally {
      this.#isReadingTraffic = false
    }
  }

  get #about(): About {
    return this.#view.about.get(SELF) ?? NOTHING_KNOWN
  }

  #publish(signal: AbortSignal, news: Partial<View>): void {
    if (signal.aborted) return
    const next = { ...this.#view, ...news }
    const sample = (news.flows?.size ?? 0) > 0 ? sampleOf(next, this.#parts.clock.wallMs()) : null
    const changes = changesBetween(this.#view, next)
    this.#view = next
    if (sample !== null) this.#samples = [...this.#samples, sample].slice(-SAMPLES_MAX)
    if (changes !== null || sample !== null) for (const hear of this.#listeners) hear({ changes, sample })
  }

  async #readLayout(status: StatusView) {
    const { client, clock } = this.#parts
    const isMember = status.cluster !== null
    const [nodes, networks, services, policies] = await Promise.all([isMember ? client.nodes() : [], client.networks(),
      isMember ? client.services() : [], isMember ? orNone(client.policies()) : []])
    const contents: Answers['contents'] = new Map(await Promise.all(overlays(networks)
      .map(async ({ name }) => [name, await orNone(client.networkServices(name))] as const)))
    const lacking = services.filter(({ completed, running, wanted }) => running + completed < wanted)
    const tasks = new Map(await Promise.all(lacking.slice(0, LACKING_MAX)
      .map(async ({ name }) => [name, await orNone(client.serviceTasks(name))] as const)))
    this.#policies = policies
    this.#layoutProblems = [...nodeProblems(nodes),
      ...services.flatMap(service => serviceProblems(service, tasks.get(service.name) ?? [], clock.wallMs()))]
    return { ...layoutOf({ status, nodes, networks, services, contents, lacking: tasks }),
      policies: policyItems(policies, networks) }
  }

  /** The notes of the traffic query name the same missing nodes. */
  async #readDenials(): Promise<View['denials']> {
    if (this.#view.policies.size === 0) return new Map()
    const { client, clock } = this.#parts
    if (clock.nowMs() - this.#denialsAtMs < DENIALS_EVERY_MS) return this.#view.denials
    this.#denialsAtMs = clock.nowMs()
    return readDenials(client, this.#policies, this.#view.policies)
  }

  /**
   * Triggers a poll when the cluster changes. A node outside a cluster has nothing to watch, and is only polled
   * periodically.
   */
  async #watch(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        for await (const _ of this.#parts.client.watchCluster(signal)) {
          this.#layoutAtMs = -Infinity
          setTimeout(() => this.#wake(), GATHER_MS)
        }
      } catch {
        // The daemon is gone or is in no cluster, which the next poll reports.
      }
      if (!signal.aborted) await new Promise(resolve => setTimeout(resolve, WATCH_AGAIN_MS).unref())
    }
  }

  #pause(ms: number): Promise<void> {
    return new Promise(resolve => {
      const timer = setTimeout(resolve, ms)
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}

const NOTHING_KNOWN: About = { node: '', version: '', cluster: '', role: 'alone', apart: [], troubles: [], mayChange: false,
  notes: [], fault: '' }

function aboutOf({ cluster, node, obstacles = [], version }: StatusView,
  { apart, mayChange, notes }: Pick<About, 'mayChange' | 'apart' | 'notes'>): About {
  return { ...NOTHING_KNOWN, node, version, cluster: cluster?.name ?? '', role: cluster?.role ?? 'alone',
    troubles: [...cluster?.tunnelFaults ?? [], ...obstacles.map(({ reason }) => reason)],
    apart, mayChange, notes }
}

function sampleOf({ flows, nodes }: View, atMs: number): Sample {
  const out = [...flows].map(([node, { out: bits }]): [string, number] => [node, bits])
  if (nodes.size <= CARDS_MAX) return { atMs, out: Object.fromEntries(out) }
  return { atMs, out: { [ALL_NODES]: out.reduce((sum, [, bits]) => sum + bits, 0) } }
}

/** Returns an empty list for an object that was removed since it was listed, or a route that an older daemon lacks. */
async function orNone<T>(things: Promise<T[]>): Promise<T[]> {
  try {
    return await things
  } catch (error) {
    if (error instanceof NotFoundError) return []
    throw error
  }
}
