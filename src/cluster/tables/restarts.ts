// Nodes that are waited for because they restart: their rows stay shown, whatever the membership reports.
//
// An announcement is a tombstone in the table `restarts`, with the key "NODE/MILLISECONDS". Tombstones are the only
// rows that travel and are stored with their age, so every node finds the same deadline without comparing clocks.
// Like any row, it is void once its owner has started again.
//
// A node that starts may have missed announcements, so it assumes one for each node that was present when it stopped.
import type { Peer } from './events.ts'
import type { Entry } from './merkle-tree.ts'
import type { Owner, Restart } from './owners.ts'
import type { Parts } from './parts.ts'
import { ownerOfKey } from './rows.ts'

export const RESTARTS_TABLE = 'restarts'
/** The longest restart that is waited for. */
export const RESTART_MAX_MS = 3_600_000
/** How long an assumption lasts after an unannounced stop. After an announced one, it lasts until the own deadline. */
export const ASSUMED_MS = 10_000
/** The same while other nodes keep returning from restarts of their own. */
export const ASSUMED_MAX_MS = 60_000
/** When the tables show that a wait is over, the membership has this long to report the node alive. */
export const MEMBERSHIP_LAG_MS = 2000

export class Restarts {
  readonly #parts: Parts
  readonly #awaited = new Set<Owner>()
  /** By node id: the boot in which each was when this node stopped. */
  readonly #epochsBefore = new Map<string, number>()
  /** Names of the peers that have this node's announcement. */
  readonly #informed = new Set<string>()
  readonly #assumedMaxMs: number
  #isChanged = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#assumedMaxMs = parts.deadlineIn(ASSUMED_MAX_MS)
    const { downMs, node, options: { keepsRows, restored }, replica, runMs } = parts
    const entries = [...replica.table(RESTARTS_TABLE)?.tree.entries() ?? []]
    for (const entry of entries) replica.renew(entry, entry.bornRunMs - downMs, runMs)
    const own = entries.filter(({ row }) => ownerOfKey(row.key) === node)
    const untilMs = Math.max(parts.deadlineIn(ASSUMED_MS), ...own.map(entry => this.#deadlineOf(entry)))
    for (const id of keepsRows === true ? restored?.meta.present ?? [] : []) {
      const owner = replica.owners.get(id)
      if (owner?.current?.isActive !== true) continue
      this.#epochsBefore.set(id, owner.newestEpoch)
      this.#begin(owner, { epoch: owner.newestEpoch, untilMs, isAssumed: true })
    }
    for (const entry of entries) if (!own.includes(entry)) this.announced(entry)
  }

  /** The nodes that are waited for, this one included once it has announced a restart. */
  get awaited(): ReadonlySet<Owner> {
    return this.#awaited
  }

  /** Whether `awaited` has changed since the last call. */
  takeChange(): boolean {
    const isChanged = this.#isChanged
    this.#isChanged = false
    return isChanged
  }

  /** A row of the table `restarts` was stored. */
  announced(entry: Entry): void {
    const { key, stamp: { epoch } } = entry.row
    const owner = this.#parts.replica.owners.of(ownerOfKey(key))
    if (epoch < owner.newestEpoch || owner.isGone(epoch) || owner.peer?.state === 'left') return
    if (owner.node === this.#parts.node) this.#informed.clear()
    const restart = { epoch, untilMs: this.#deadlineOf(entry), isAssumed: false }
    if (restart.untilMs > this.#parts.nowMs) this.#begin(owner, restart)
    else this.#timeOut(owner, restart)
  }

  /** Call when the membership or the table `epochs` has changed for this node. The caller shows or hides its rows. */
  follow(owner: Owner): void {
    const { current, peer, restart } = owner
    if (restart === null) return
    const hasRestarted = peer !== null && peer.epoch > restart.epoch
    const isBack = hasRestarted || (restart.isAssumed && peer?.state === 'alive')
    if (isBack || peer?.state === 'left' || current?.isActive === false) this.#end(owner)
    else if (!restart.isAssumed && owner.isVoid(restart.epoch)) this.#endSoon(owner)
    if (hasRestarted && this.#epochsBefore.has(owner.node)) this.#renewAssumed()
  }

  /** This node and a peer have the same announcements, or the peer's release has none. */
  agreed({ epoch, name, node }: Peer): void {
    this.#informed.add(name)
    // A peer that has been running all the time has heard every announcement.
    if (this.#epochsBefore.get(node) !== epoch) return
    this.#epochsBefore.clear()
    for (const owner of this.#awaited) if (owner.restart!.isAssumed) this.#endSoon(owner)
  }

  /** Names of the running peers that have yet to confirm this node's announcement. */
  uninformed(): string[] {
    const { node, replica: { owners } } = this.#parts
    if (owners.get(node)?.restart == null) return []
    return [...owners.all()].flatMap(({ isPresent, peer, restart }) =>
      isPresent && restart === null && !this.#informed.has(peer!.name) ? [peer!.name] : [])
  }

  /** Extends the assumed waits. An announced deadline is the same on all nodes, so it stays. */
  extend(byMs: number): void {
    for (const owner of this.#awaited) {
      const restart = owner.restart!
      if (restart.isAssumed) owner.restart = { ...restart, untilMs: restart.untilMs + byMs }
    }
  }

  /** Ends the waits whose time has passed. */
  expire(): void {
    const { nowMs, timers } = this.#parts
    for (const owner of this.#awaited) {
      if (owner.restart!.untilMs <= nowMs) this.#timeOut(owner, owner.restart!)
      else timers.soon('restart', owner.restart!.untilMs)
    }
  }

  #deadlineOf({ bornRunMs, row: { key, value } }: Entry): number {
    const { nowMs, runMs } = this.#parts
    const waitMs = value === null ? Number(/\/(\d+)$/.exec(key)?.[1] ?? 0) : 0
    return nowMs + Math.min(waitMs, RESTART_MAX_MS) - (runMs - bornRunMs)
  }

  /** Nodes that start together return one by one, and the more slowly, the more of them share a host. */
  #renewAssumed(): void {
    const untilMs = Math.min(this.#parts.deadlineIn(ASSUMED_MS), this.#assumedMaxMs)
    for (const owner of this.#awaited) {
      const restart = owner.restart!
      if (restart.isAssumed && restart.untilMs < untilMs) owner.restart = { ...restart, untilMs }
    }
  }

  #endSoon(owner: Owner): void {
    const restart = owner.restart!
    owner.restart = { ...restart, untilMs: Math.min(restart.untilMs, this.#parts.deadlineIn(MEMBERSHIP_LAG_MS)) }
    this.#parts.timers.soon('restart', owner.restart.untilMs)
  }

  #end(owner: Owner): void {
    owner.restart = null
    if (this.#awaited.delete(owner)) this.#isChanged = true
  }

  #timeOut(owner: Owner, { epoch, isAssumed }: Restart): void {
    if (!isAssumed && !owner.isVoid(epoch)) owner.overdueEpoch = epoch
    this.#end(owner)
    this.#parts.replica.reshow(owner, this.#parts.nowMs)
  }

  #begin(owner: Owner, restart: Restart): void {
    const { nowMs, replica, timers } = this.#parts
    owner.restart = restart
    this.#awaited.add(owner)
    this.#isChanged = true
    timers.soon('restart', restart.untilMs)
    replica.reshow(owner, nowMs)
  }
}
