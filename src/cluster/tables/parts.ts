// What the parts of the tables share: time, options, counters, and what one step makes.
import type { Random32 } from '../../base/prng.ts'
import { makeCounters, type TablesCounters } from './counters.ts'
import type { Notice, TablesEffect, TablesOptions } from './events.ts'
import { Held } from './held.ts'
import { HybridClock } from './hlc.ts'
import { LogOrder } from './log-order.ts'
import { PeerClocks } from './peer-clocks.ts'
import { Pressure } from './pressure.ts'
import { Replica } from './replica.ts'
import { ReplicatedMark } from './replicated-mark.ts'
import { isAgreed, type Row } from './rows.ts'
import { StaleRows } from './stale-rows.ts'
import { Timers } from './timers.ts'
import { Watermarks } from './watermarks.ts'

/** A wall clock that moves this much against the other one was set. */
const CLOCK_STEP_MS = 1_000
/** A stamp that is further ahead of the agreed time than this waits in quarantine. */
export const FUTURE_MAX_MS = 60_000

export class Parts {
  readonly options: TablesOptions
  readonly node: string
  readonly random: Random32
  readonly counters: TablesCounters = makeCounters()
  readonly order: LogOrder
  readonly replica: Replica
  readonly held = new Held()
  readonly timers = new Timers()
  readonly clock: HybridClock
  readonly peerClocks = new PeerClocks()
  readonly pressure: Pressure
  readonly watermarks: Watermarks
  readonly stale: StaleRows
  readonly replicated: ReplicatedMark
  /** this node's boot epoch; raised when an earlier boot turns out to have had a higher one */
  epoch: number
  nowMs: number
  /** Everything of this step that is neither for the disk, nor a message, nor a change. */
  effects: TablesEffect[] = []
  readonly #startMs: number
  /** wall clock of this step */
  wallMs: number
  readonly #earlierRunMs: number
  /** How long this replica was not running before this start, by this machine's wall clock. */
  readonly downMs: number

  constructor(options: TablesOptions, nowMs: number) {
    this.options = options
    this.node = options.node
    this.random = options.random
    this.epoch = options.epoch
    this.nowMs = nowMs
    this.#startMs = nowMs
    this.wallMs = options.wallMs()
    const meta = options.restored?.meta
    this.#earlierRunMs = meta?.runMs ?? 0
    this.pressure = new Pressure(options.isLagging, options.isLossless)
    this.order = new LogOrder(options.order)
    this.replica = new Replica(options.node, options.tables, this.runMs, this.order)
    this.stale = new StaleRows(this.replica, this.counters)
    this.replicated = new ReplicatedMark(meta?.replicatedMs ?? 0)
    this.clock = new HybridClock({ ms: meta?.hlcMs ?? 0, counter: meta?.hlcCounter ?? 0 })
    this.downMs = meta === undefined ? 0 : Math.max(0, this.wallMs - meta.wallMs)
    this.watermarks = new Watermarks(this, meta)
    for (const stored of options.restored?.rows ?? []) {
      this.replica.restore(stored, this)
      this.observe(stored.row)
    }
  }

  /** Time never runs back; the wall clock may, and that is counted. */
  setNow(nowMs: number): void {
    const aheadMs = this.wallMs - this.nowMs
    this.nowMs = Math.max(this.nowMs, nowMs)
    this.wallMs = this.options.wallMs()
    if (Math.abs(this.wallMs - this.nowMs - aheadMs) > CLOCK_STEP_MS) this.counters.clockSteps += 1
  }

  /** How long this replica has been running, all its runs together. */
  get runMs(): number {
    return this.#earlierRunMs + this.nowMs - this.#startMs
  }

  /** Wall clock time as the cluster sees it. */
  get agreedMs(): number {
    return this.peerClocks.agreedMs(this.nowMs, this.wallMs)
  }

  /** Later stamps are in the future. If all clocks are set back together, the cluster's stamps go on from where they are. */
  get horizonMs(): number {
    return Math.max(this.agreedMs, this.replicated.ms) + FUTURE_MAX_MS
  }

  /** See log-order.ts. A node may also have accepted rows of a removed one before it learned of the removal. */
  isVoid(row: Row): boolean {
    const { ms, node } = row.stamp
    const fromMs = node === this.node ? null : this.options.voidFromMs?.(node) ?? null
    return this.order.isVoid(row) || (fromMs !== null && ms >= fromMs && !isAgreed(row) && !this.order.isOrderRow(row))
  }

  /** Later stamps of this node follow the row's. An agreed row may be from the future, and must not drag the clock there. */
  observe(row: Row): void {
    if (!isAgreed(row) || row.stamp.ms <= this.horizonMs) this.clock.observe(row.stamp)
  }

  /** The end of a wait for another node that begins now. @param waitMs at the default speed of failure detection */
  deadlineIn(waitMs: number): number {
    return this.nowMs + Math.round(waitMs * (this.options.failureDetectionMultiplier ?? 1))
  }

  /** How long a tombstone has been known here; 0 for a row that lives. */
  ageMs = (row: Row): number => {
    const entry = this.replica.get(row.table, row.key)
    return entry === undefined || !this.replica.dead.has(entry) ? 0
      : Math.max(0, this.runMs - entry.bornRunMs)
  }

  notice(notice: Notice): void {
    this.effects.push({ type: 'notice', notice })
  }
}
