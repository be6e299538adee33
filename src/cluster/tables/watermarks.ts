// When a deletion may be forgotten, and how a copy that is older than a forgotten deletion is repaired.
//
// A tombstone stays until every member has it (see expiry.ts). A node that was off or cut off, for however long,
// therefore just merges its rows with the others. Only a copy that went back in time, to a backup or a snapshot, can
// have a row whose tombstone is gone. Two times identify such a copy. They are stored with the rows, and sent with each
// digest:
//
// - `commonMs`: at this time or later, every member had the same lasting tables as this copy, or as one that it has
//   equalled since. So this copy has had every older row, and if it lacks one, that row was deleted.
// - `forgottenMs`: tombstones up to this stamp may be gone. It stays below the `commonMs` that each member has reported.
//
// Neither advances while a member is missing, so absence cannot put one node's `commonMs` below another's `forgottenMs`.
// A copy for which that does hold is outdated. The others refuse its old rows, and it marks them stale until a complete
// copy whose `commonMs` covers them shows which still exist. If no member has such a copy, it keeps them all.
//
// Neither goes back, because the other nodes would take such a copy for outdated. So after clocks that were ahead have
// been corrected, both advance with the running time, and more slowly than the clocks, until those have caught up.
import { HAS_WATERMARKS, type Header, INCOMPLETE, STEADY } from './codec.ts'
import { EPOCHS_TABLE, isDead } from './epochs.ts'
import type { ReplicaMeta } from './events.ts'
import type { Root } from './item-codec.ts'
import type { Owner } from './owners.ts'
import type { Replica } from './replica.ts'
import type { Row } from './rows.ts'
import type { StaleRows } from './stale-rows.ts'
import { TOMBSTONE_MS } from './tombstones.ts'

/** `forgottenMs` trails by this much, which covers stamps of slow clocks and times that are not saved yet. */
export const WATERMARK_LAG_MS = TOMBSTONE_MS / 2
/** The pace of times that are ahead of the clocks. At this pace, the lag still ends well before a tombstone does. */
const AHEAD_PACE = 0.75
/** The times travel as the digest of a table of this name, in seconds. Earlier releases skip unknown tables. */
const WATERMARK_ROOT = 'watermarks'

type Times = Readonly<{ commonMs: number; forgottenMs: number }>

/** What the last digest of a member has shown. */
type Report = Readonly<{
  epoch: number
  /** Null for releases up to 0.3.0. */
  times: Times | null
  /** It has had every row up to this stamp. */
  coversMs: number
  /** When its lasting tables last equalled these, by the slower of the two clocks. */
  equalMs: number
  /** The same time as a value for `commonMs`, which differs only while that is ahead of the clocks. */
  matchMs: number
}>

type Context = Readonly<{
  node: string
  epoch: number
  runMs: number
  agreedMs: number
  downMs: number
  replica: Replica
  stale: StaleRows
  options: Readonly<{ isComplete?: (() => boolean) | undefined }>
  isVoid(row: Row): boolean
  notice(notice: Readonly<{ what: 'stale'; awayMs: number; rows: number }>): void
}>

export function watermarkRoot({ commonMs, forgottenMs }: Times): Root {
  return { table: WATERMARK_ROOT, high: (commonMs / 1000) | 0, low: (forgottenMs / 1000) | 0, count: 0 }
}

function timesOf(roots: readonly Root[]): Times | null {
  const root = roots.find(({ table }) => table === WATERMARK_ROOT)
  return root === undefined ? null : { commonMs: (root.high >>> 0) * 1000, forgottenMs: (root.low >>> 0) * 1000 }
}

const wholeSeconds = (ms: number): number => Math.floor(ms / 1000) * 1000

/** Whether only a tombstone keeps a deleted row of this table away. In the others, its owner deletes it again. */
export function isLasting(replica: Replica, table: string): boolean {
  return table === EPOCHS_TABLE || replica.table(table)?.owned === false
}

export class Watermarks {
  readonly #context: Context
  readonly #reports = new WeakMap<Owner, Report>()
  #commonMs: number
  #forgottenMs: number
  #awayMs: number
  /** See #pacedMs(). */
  #paceStartMs = -Infinity

  constructor(context: Context, meta: ReplicaMeta | undefined) {
    this.#context = context
    this.#commonMs = wholeSeconds(meta?.contactMs ?? 0)
    this.#forgottenMs = meta?.forgottenMs ?? 0
    this.#awayMs = (meta?.awayMs ?? 0) + context.downMs
  }

  get isOutdated(): boolean {
    return this.#commonMs < this.#forgottenMs
  }

  /** The copy is old enough to be outdated, and no digest has arrived yet that would show it. */
  get wasAway(): boolean {
    return this.#awayMs > TOMBSTONE_MS
  }

  get root(): Root {
    return watermarkRoot({ commonMs: this.#commonMs, forgottenMs: this.#forgottenMs })
  }

  get meta(): Pick<ReplicaMeta, 'awayMs' | 'contactMs' | 'forgottenMs'> {
    return { awayMs: this.#awayMs, contactMs: this.#commonMs, forgottenMs: this.#forgottenMs }
  }

  /** Resumes a repair that a restart has interrupted. */
  start(): void {
    if (this.isOutdated) this.#markStale(this.#forgottenMs)
  }

  /**
   * Releases up to 0.3.0 report no times, and a node that was merely absent must not believe their STEADY. For a copy
   * that is known to be a backup, it is the best evidence there is.
   */
  noteHeader(header: Header): void {
    const isOldBackup = this.wasAway && this.#context.options.isComplete?.() === false
    if (isOldBackup && !this.isOutdated && isSteadyLegacy(header)) this.#markStale(this.#commonMs + 1)
  }

  /** Call it before the digest is compared. @param isMatch the member is complete, and has the same lasting tables */
  noteDigest(owner: Owner, header: Header, roots: readonly Root[], isMatch: boolean): void {
    const times = timesOf(roots)
    const coversMs = times?.commonMs ?? (this.isOutdated && isSteadyLegacy(header) ? wholeSeconds(header.wallMs) : 0)
    const before = this.#reports.get(owner)
    const equalMs = isMatch ? Math.min(this.#context.agreedMs, header.wallMs) : before?.equalMs ?? 0
    const matchMs = isMatch ? this.#pacedMs(equalMs) : before?.matchMs ?? 0
    this.#reports.set(owner, { epoch: header.epoch, times, coversMs, equalMs, matchMs })
    // A node that is outdated itself could not end the repair.
    if (times !== null && times.forgottenMs <= times.commonMs) {
      if (times.forgottenMs > Math.max(this.#commonMs, this.#forgottenMs)) this.#markStale(times.forgottenMs)
    }
    this.#awayMs = 0
    if (this.isOutdated && this.#isUnprovable()) {
      this.#forgottenMs = 0
      this.#context.stale.confirmWhere(row => !this.#context.isVoid(row), this.#context.runMs)
    }
  }

  /** The lasting tables equal those of this complete member, so what holds for its copy holds for this one. */
  inherit(owner: Owner): void {
    if (!this.#context.stale.isEmpty || !this.isCovered(owner)) return
    const { coversMs, times } = this.#reports.get(owner)!
    const forgottenMs = times !== null && times.forgottenMs <= coversMs ? times.forgottenMs : 0
    this.#forgottenMs = Math.max(this.isOutdated ? 0 : this.#forgottenMs, forgottenMs)
    this.#commonMs = Math.max(this.#commonMs, coversMs)
  }

  /** Call it only on a complete copy. The only node never advances: it may be a snapshot from before the others joined. */
  advance(isMissingAny: boolean): void {
    const reports = this.#members().map(member => this.#reports.get(member))
    if (this.isOutdated || reports.length === 0 || !reports.every(report => report !== undefined)) return
    const matchMs = wholeSeconds(Math.min(...reports.map(report => report.matchMs)))
    this.#commonMs = Math.max(this.#commonMs, matchMs)
    if (isMissingAny || this.#context.runMs < WATERMARK_LAG_MS) return
    const reportedMs = Math.min(matchMs, ...reports.map(({ times }) => times?.commonMs ?? Infinity))
    this.#forgottenMs = Math.max(this.#forgottenMs, reportedMs - WATERMARK_LAG_MS)
  }

  /** Tombstones of lasting tables up to this stamp may expire. */
  get expiryMs(): number {
    return this.#members().length === 0 ? Infinity : this.#forgottenMs
  }

  /** Whether a digest of the member's present boot has arrived. An earlier boot may have had another disk. */
  hasReport(owner: Owner): boolean {
    return owner.peer !== null && this.#reports.get(owner)?.epoch === owner.peer.epoch
  }

  /** Whether the member has had every deletion that may be forgotten, and every row that was older. */
  isCovered(owner: Owner): boolean {
    return this.hasReport(owner) && this.#reports.get(owner)!.coversMs >= this.#forgottenMs
  }

  /** Whether this node's digest would show the member that it is outdated. */
  mustInform(owner: Owner): boolean {
    const times = this.#reports.get(owner)?.times ?? null
    return !this.isOutdated && times !== null && Math.max(times.commonMs, times.forgottenMs) < this.#forgottenMs
  }

  /** Whether a row may be one whose tombstone is gone. An outdated sender marks exactly these rows stale. */
  refuses(row: Row, sender: Owner | undefined, { epoch, flags }: Header): boolean {
    const { replica, stale } = this.#context
    if (isDead(row) || (flags & HAS_WATERMARKS) === 0 || !this.#isOld(row, sender?.node, epoch)) return false
    if (sender?.peer?.epoch === epoch && this.isCovered(sender)) return false
    const entry = replica.get(row.table, row.key)
    return entry === undefined || (this.isOutdated && stale.has(entry))
  }

  /**
   * Whether a member of a release up to 0.3.0 gets STEADY, so that after a day's absence it drops what this node lacks.
   * If it and all others had the same rows a few hours ago, it was not absent, but has gone back to an old disk.
   */
  isSteadyFor(owner: Owner | undefined): boolean {
    const report = owner && this.#reports.get(owner)
    return report?.times === null && this.#forgottenMs > 0
      && this.#context.agreedMs - Math.min(report.equalMs, this.#commonMs) < WATERMARK_LAG_MS
  }

  /** This copy is the cluster's state by decree, so no other may prove its rows deleted. */
  trust(): void {
    this.#commonMs = wholeSeconds(Math.max(this.#commonMs, this.#forgottenMs, this.#context.agreedMs))
    this.#forgottenMs = this.#awayMs = 0
  }

  /** This copy has dropped rows that were not deleted, so it proves nothing any more. */
  reset(): void {
    this.#commonMs = this.#forgottenMs = 0
  }

  /** The time of the clocks, unless `commonMs` is ahead of it. */
  #pacedMs(clockMs: number): number {
    if (this.#commonMs <= clockMs) {
      this.#paceStartMs = -Infinity
      return clockMs
    }
    const pacedMs = AHEAD_PACE * this.#context.runMs
    this.#paceStartMs = Math.max(this.#paceStartMs, this.#commonMs - pacedMs)
    return this.#paceStartMs + pacedMs
  }

  #members(): Owner[] {
    const { node, replica } = this.#context
    return [...replica.owners.all()].filter(owner => owner.node !== node && owner.current?.isActive === true)
  }

  #isUnprovable(): boolean {
    return this.#members().every(member => this.hasReport(member))
      && ![...this.#context.replica.owners.all()].some(owner =>
        owner.current?.isActive !== false && this.isCovered(owner)
      )
  }

  /** What its holder has written since it started is not from a backup, whatever its clock showed. */
  #isOld({ stamp }: Row, holder: string | undefined, epoch: number): boolean {
    return stamp.ms <= this.#forgottenMs && !(stamp.node === holder && stamp.epoch === epoch)
  }

  #markStale(forgottenMs: number): void {
    const { epoch, node, replica, stale } = this.#context
    this.#forgottenMs = forgottenMs
    const entries = [...replica.tables()].flatMap(({ tree }) => [...tree.entries()])
      .filter(({ row }) => this.#isOld(row, node, epoch))
    for (const entry of entries) stale.add(entry)
    if (entries.length > 0 && this.#commonMs > 0)
      this.#context.notice({ what: 'stale', awayMs: this.#awayMs, rows: entries.length })
  }
}

function isSteadyLegacy({ flags }: Header): boolean {
  return (flags & (HAS_WATERMARKS | INCOMPLETE | STEADY)) === STEADY
}
