// Simulates clusters that repeatedly lose a minority of their nodes for a while, at any stage of failure detection.
// Whatever those nodes believe meanwhile, a task in the majority is never stopped in favor of one that a minority
// started.
import { pick } from '../../../base/prng.ts'
import type { Change } from '../../tables/events.ts'
import type { SimNode } from '../../tables/simulation.test-kit.ts'
import { decide } from '../placement/decide.ts'
import { SERVICE_TABLES } from '../tables.test-kit.ts'
import { MeshWorld } from './mesh-world.test-kit.ts'
import { type ServiceTaskRow, TABLE_SERVICE, TABLE_TASK } from '../rows.ts'
import { firstVersion } from '../versions.ts'
import { decode, type LocalTask, NETWORK, rowWrite, ServiceHost } from './service-host.test-kit.ts'
import { specOf } from '../services.test-kit.ts'
import type { Histories } from '../../simulation/seeds.test-kit.ts'

/** Nodes, and how many of them are cut off. */
type Shape = readonly [nodes: number, part: number]
const SHAPES: readonly Shape[] = [[3, 1], [5, 2]]
const TASKS_PER_NODE = 2
const CUT_MIN_MS = 5000
const CUT_SPREAD_MS = 55_000
const CUTS_MAX = 3
/** The time between two partitions: from almost none to enough for everything to settle. */
const WHOLE_MAX_MS = [200, 3000, 20_000]
/** The time for a failure to be noticed, and for the replacement tasks to run. */
const MOVED_MS = 25_000
const SETTLE_MS = 40_000
/** Allows for a task that has just exited to restart. */
const RESTART_MS = 5000
const LOOK_MS = 500
/** One in this many clusters has nodes of an older release. */
const OLD_ONE_IN = 4
const DOWN_MS = 1000
/** A daemon that has just started claims its slots again, and needs this long to find a majority. */
const BOOT_MS = 2000

type Cut = { readonly fromMs: number; toMs: number; readonly minority: ReadonlySet<string> }

type CutResult = Readonly<{ fault: string | null; nodes: number; story: string[] }>

/** @param shape may cut the cluster in half; then there is no majority, and only the final state is checked */
export function runCutHistory(seed: number, shape = SHAPES[seed % SHAPES.length]!): CutResult {
  const history = new CutHistory(seed, shape)
  try {
    history.run()
    return { fault: null, nodes: history.nodes, story: history.story }
  } catch (error) {
    return { fault: (error as Error).message, nodes: history.nodes, story: history.story }
  }
}

class CutHistory {
  readonly story: string[] = []
  readonly #world: MeshWorld
  readonly #hosts: ServiceHost[] = []
  readonly #part: number
  readonly #cuts: Cut[] = []
  #fault: string | null = null

  constructor(seed: number, [count, part]: Shape) {
    this.#part = part
    this.#world = new MeshWorld(seed, count, SERVICE_TABLES, seed % 3 * 10)
    for (const node of this.#world.nodes) {
      const host = new ServiceHost(this.#world, node, this.#hosts, true)
      host.isOld = seed % OLD_ONE_IN === 0 && this.#chance(2) === 0
      this.#hosts.push(host)
    }
    this.#world.onChange = (node, changes) => {
      this.#check(node, changes)
      this.#hosts[node.index]!.changed(changes)
    }
    this.#world.onWord = (to, from, octets) => this.#hosts[to.index]!.hear(from, octets)
  }

  get nodes(): number {
    return this.#hosts.length
  }

  run(): void {
    for (const host of this.#hosts) host.boot()
    this.#runFor(8000)
    const [first] = this.#hosts
    const spec = specOf('web', this.nodes * TASKS_PER_NODE, {
      networks: [{ id: NETWORK, aliases: [] }],
      restart: { condition: 'any', delayMs: 1000, maxAttempts: null },
    })
    first!.write(rowWrite(TABLE_SERVICE, 'web', firstVersion(spec, this.#world.wallMs(first!.node))))
    this.#untilAllRun(this.#hosts, 10_000)
    for (let cuts = 1 + this.#chance(CUTS_MAX); cuts > 0; cuts -= 1) {
      this.#runFor(this.#chance(WHOLE_MAX_MS[this.#chance(WHOLE_MAX_MS.length)]!))
      this.#cut()
    }
    this.#untilAllRun(this.#hosts, SETTLE_MS, true)
  }

  #chance(below: number): number {
    return pick(this.#world.random, below)
  }

  #tell(what: string): void {
    this.story.push(`${(this.#world.nowMs / 1000).toFixed(3)} ${what}`)
  }

  #runFor(ms: number): void {
    this.#world.runFor(ms)
    if (this.#fault !== null) throw new Error(this.#fault)
  }

  #cut(): void {
    const off = this.#chance(this.nodes)
    const isOff = (host: ServiceHost) =>
      (host.node.index - off + this.nodes) % this.nodes < this.#part
    const minority = this.#hosts.filter(isOff)
    const majority = this.#hosts.filter(host => !isOff(host))
    const [these, those] = [minority, majority].map(side => side.map(({ node }) => node))
    const lastsMs = CUT_MIN_MS + this.#chance(CUT_SPREAD_MS)
    this.#tell(`${these!.map(({ name }) => name).join(' and ')} cut off for ${lastsMs} ms`)
    this.#world.cut(these!, those!)
    this.#world.cut(those!, these!)
    const cut: Cut = { fromMs: this.#world.nowMs, toMs: Infinity,
      minority: new Set(these!.map(({ id }) => id)) }
    this.#cuts.push(cut)
    const endMs = cut.fromMs + lastsMs
    if (this.#chance(3) === 0) this.#disturb(majority, this.#chance(lastsMs))
    this.#runFor(Math.max(0, endMs - this.#world.nowMs))
    if (lastsMs > MOVED_MS * 2) {
      this.#untilAllRun(majority, RESTART_MS)
      this.#untilAllRun(minority, RESTART_MS)
    }
    this.#tell('heal')
    this.#world.heal()
    cut.toMs = this.#world.nowMs
  }

  /** Restarts within the majority must not make its claims count as newer. */
  #disturb(majority: readonly ServiceHost[], afterMs: number): void {
    this.#runFor(afterMs)
    const host = majority[this.#chance(majority.length)]!
    if (this.#chance(2) === 0) {
      this.#tell(`the daemon of ${host.node.name} starts anew`)
      host.kill(false)
      this.#runFor(this.#chance(DOWN_MS))
      return host.boot()
    }
    const task = this.#running([host])[0]
    if (task === undefined) return
    this.#tell(`${task.slot} on ${host.node.name} ends`)
    host.end(task, 1)
  }

  /**
   * Waits until every slot has a task on these hosts.
   * @param isOnce also require that no slot has two
   */
  #untilAllRun(hosts: readonly ServiceHost[], withinMs: number, isOnce = false): void {
    const endMs = this.#world.nowMs + withinMs
    const wanted = this.nodes * TASKS_PER_NODE
    for (;;) {
      const running = this.#running(hosts)
      const slots = new Set(running.map(task => task.slot))
      if (slots.size === wanted && !(isOnce && running.length > wanted)) return
      if (this.#world.nowMs >= endMs) {
        throw new Error(`${slots.size} of ${wanted} slots have ${running.length} tasks on ${
          hosts.map(({ node }) => node.name).join(', ')}`)
      }
      this.#runFor(LOOK_MS)
    }
  }

  #running(hosts: readonly ServiceHost[]): LocalTask[] {
    return hosts.flatMap(host => [...host.local.values()])
      .filter(task => task.state === 'running')
  }

  /** When a node gives up one of its tasks, checks which task it yields to. */
  #check(node: SimNode, changes: readonly Change[]): void {
    for (const { table, key, new: row, old } of changes) {
      const isOwn = table === TABLE_TASK && key.startsWith(`${node.id}/`)
      if (!isOwn || row === null || row.value === null || old === null || old.value === null) continue
      const now = decode<ServiceTaskRow>(row.value)
      const before = decode<ServiceTaskRow>(old.value)
      const isLetGo = before.desired === 'running' && now.desired === 'shutdown'
      if (before.state === 'running' && isLetGo) this.#checkLoser(node, now)
    }
  }

  #checkLoser(node: SimNode, { slot }: ServiceTaskRow): void {
    const { facts } = this.#hosts[node.index]!
    const winner = decide(facts).get('web')!.find(plan => plan.slot === slot)?.holder
    const begunMs = this.#begunMs(winner?.id)
    if (winner === undefined || winner === null || begunMs === undefined) return
    const during = this.#cuts.filter(cut => cut.toMs > begunMs)
    const isOfMinority = during.some(cut => cut.fromMs < begunMs && cut.minority.has(winner.node))
    const wasOffToo = during.some(cut => cut.minority.has(node.id))
    if (this.#part * 2 >= this.nodes) return
    const { bootedMs, isOld } = this.#hosts[node.index]!
    if (!isOfMinority || wasOffToo || isOld || this.#world.nowMs - bootedMs < BOOT_MS) return
    this.#fault ??= `slot ${slot}: ${node.name} of the majority stops its task for one that ${
      winner.node} started while it was cut off`
    this.#tell(this.#fault)
  }

  #begunMs(id: string | undefined): number | undefined {
    for (const host of this.#hosts) {
      const task = host.local.get(id ?? '')
      if (task !== undefined) return task.begunMs
    }
    return undefined
  }
}

export const CUT_HISTORIES: Histories = { run: runCutHistory, command: 'scripts/simulate --cuts' }
