// The rows that this node writes: stamped, proved, and written again when it turns out that an
// earlier boot of this node, whose disk was lost, has said something newer.
import { ConflictError, LimitError, UsageError } from '../../base/errors.ts'
import { pick } from '../../base/prng.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import { decodeOwnerEpoch, encodeOwnerEpoch, epochKey, EPOCHS_TABLE } from './epochs.ts'
import type { Write } from './events.ts'
import type { Membership } from './membership.ts'
import type { Parts } from './parts.ts'
import { LARGE_TOTAL_OCTETS_MAX, OLD_ROWS_MAX, OWNER_ROWS_MAX, ROWS_MAX } from './replica.ts'
import { RESTARTS_TABLE } from './restarts.ts'
import { isKey } from './row-codec.ts'
import {
  compareRows, compareStamps, COUNTER_MAX, encodeMark, EPOCH_MAX, isAgreed, type Mark, NO_OCTETS, ownerOfKey,
  PROOF_OCTETS_MAX, type Row, VALUE_OCTETS_MAX,
} from './rows.ts'

/** How often an earlier boot is overtaken; then somebody else must be running with our id. */
const EPOCH_RAISES_MAX = 16

/**
 * An earlier boot, and what it wrote, are overtaken by up to so much, by chance. What comes next
 * may be in use, too, without anybody here having heard of it, and is never to mean another thing.
 */
export const EPOCH_STEP_MAX = 1024
const STAMP_STEP_MAX_MS = 1000

/** Own rows that are told, and not left to the digests, when the first others come. */
const TOLD_ROWS_MAX = 1024
/** How often what others, or an earlier boot, wrote in our name is written over. */
export const REASSERTS_PER_MINUTE = 600

export class OwnRows {
  readonly #parts: Parts
  readonly #membership: Membership
  /** told to everybody, after all of a step is written */
  #written: Row[] = []
  #hasLeft = false
  readonly #reasserts = new TokenBucket(REASSERTS_PER_MINUTE / 60, REASSERTS_PER_MINUTE)

  constructor(parts: Parts, membership: Membership) {
    this.#parts = parts
    this.#membership = membership
  }

  get hasLeft(): boolean {
    return this.#hasLeft
  }

  /** The rows that were written since the last time. */
  take(): Row[] {
    const written = this.#written
    this.#written = []
    return written
  }

  /** Nobody has been told anything yet: tell what is ours alone, unless that is too much. */
  tellAll(): void {
    const { node, replica } = this.#parts
    const owner = replica.owners.of(node)
    if (owner.entries.size > TOLD_ROWS_MAX) return
    const epoch = replica.get(EPOCHS_TABLE, epochKey(node))
    for (const entry of [...epoch === undefined ? [] : [epoch], ...owner.entries]) {
      if (entry.row.value !== null) this.#written.push(entry.row)
    }
  }

  start(): void {
    if (this.#parts.options.keepsRows === true) this.#rewrite()
    this.#announce(true)
  }

  announceRestart(waitMs: number): void {
    if (this.#hasLeft) return
    const key = `${this.#parts.node}/${Math.ceil(waitMs)}`
    this.#put(RESTARTS_TABLE, key, null)
    this.#membership.restarts.announced(this.#parts.replica.get(RESTARTS_TABLE, key)!)
  }

  /**
   * All of them or, when one cannot be, none.
   * @throws UsageError for what can be in no table, LimitError when a limit is reached,
   *         ConflictError after this node has left
   */
  write(writes: readonly Write[]): void {
    for (const row of this.stamp(writes)) this.#store(row)
  }

  /** The rows that write() would store. @param agreedAt the position of their entry @throws as write() */
  stamp(writes: readonly Write[], agreedAt?: number): Row[] {
    if (this.#hasLeft) throw new ConflictError('this node has left the cluster; run `tapmesh join` first')
    for (const write of writes) this.#check(write)
    this.#checkRoom(writes)
    this.#checkLarge(writes)
    const written = new Set<string>()
    const markOf = this.#parts.order.marksOf(writes, agreedAt)
    return writes.flatMap(write => {
      const { table, key, value } = write
      if (value !== null) written.add(`${table}/${key}`)
      const exists = written.has(`${table}/${key}`) || (this.#parts.replica.get(table, key)?.row.value ?? null) !== null
      return exists || write.isRewrite === true ? this.#stamped(write, markOf(write)) : []
    })
  }

  leave(): void {
    if (this.#hasLeft) return
    this.#announce(false)
    this.#hasLeft = true
  }

  /** @throws UsageError when it is this node itself */
  remove(node: string, epoch: number): void {
    if (node === this.#parts.node) throw new UsageError('a node cannot remove itself; run `tapmesh leave` instead')
    this.#put(EPOCHS_TABLE, epochKey(node), encodeOwnerEpoch({ epoch, isActive: false }))
  }

  /**
   * A row that is this node's own by its key, and newer than what is here, came from elsewhere. An
   * earlier boot of this node may have written it before its disk was lost, a manager that takes
   * this node out, or somebody who lies. The last word has the owner.
   * @returns 'accepted' when the row is right, else what was done against it
   */
  meet(row: Row): 'accepted' | 'overtaken' | 'twin' {
    const { epoch, node, replica } = this.#parts
    if (row.table === EPOCHS_TABLE) {
      const isRemoval = !decodeOwnerEpoch(row)!.isActive && row.stamp.node !== node
      if (isRemoval) return 'accepted'
      this.#raise(row)
      return 'overtaken'
    }
    if (row.stamp.epoch > epoch) {
      this.#raise(row)
      return 'overtaken'
    }
    const entry = replica.get(row.table, row.key)
    if (entry === undefined && row.value === null) return 'accepted'
    this.#parts.notice({ what: 'twin', table: row.table, key: row.key })
    this.#reassert(row, entry?.row.value ?? null)
    return 'twin'
  }

  /** Whether an earlier boot, its clock ahead of ours, has stamped the row later than this one. */
  isBehind(row: Row): boolean {
    const entry = this.#parts.replica.get(row.table, row.key)
    return ownerOfKey(row.key) === this.#parts.node && entry !== undefined
      && compareRows(row, entry.row) > 0
  }

  /** Stamp ours later: others take it for the older one while they keep what that boot wrote. */
  outlive(row: Row): void {
    this.#reassert(row, this.#parts.replica.get(row.table, row.key)?.row.value ?? null)
  }

  /** Whether the others would accept a row with the present time. A certificate from the future proves none. */
  canRestamp(): boolean {
    const { agreedMs, epoch, node, options, replica, replicated } = this.#parts
    if (this.#hasLeft || epoch >= EPOCH_MAX) return false
    const { row } = replica.get(EPOCHS_TABLE, epochKey(node))!
    const trial = { ...row, proof: NO_OCTETS, stamp: { ...row.stamp, ms: Math.floor(Math.max(agreedMs, replicated.ms)) } }
    return (options.check?.({ ...trial, proof: options.prove?.(trial) ?? NO_OCTETS }) ?? null) === null
  }

  /** Writes the own rows and these again, in a new boot epoch. */
  restamp(rows: readonly Row[]): void {
    this.#begin(this.#parts.epoch + 1)
    for (const { table, key, value } of rows) this.#put(table, key, value)
  }

  /** Also those that stay in effect while this node is down. */
  rewriteAll(): void {
    const { node, replica } = this.#parts
    if (this.#hasLeft) return
    this.restamp([...replica.tables()].flatMap(({ owned, tree }) => owned ? [] : [...tree.entries()])
      .map(({ row }) => row).filter(({ key, stamp }) => ownerOfKey(key) === node && stamp.node === node))
  }

  /** Somebody who may has taken this node out of the cluster. */
  end(row: Row): void {
    this.#hasLeft = true
    this.#parts.notice({ what: 'removed', by: row.stamp.node })
  }

  /** Write over what was written in our name, unless that is from the future. */
  #reassert(row: Row, value: Uint8Array | null): void {
    const { clock, counters, horizonMs, nowMs, random } = this.#parts
    if (row.stamp.ms > horizonMs) return
    if (!this.#reasserts.take(nowMs)) {
      counters.restampsFull += 1
      return
    }
    clock.observe({ ms: row.stamp.ms + 1 + pick(random, STAMP_STEP_MAX_MS), counter: 0 })
    this.#put(row.table, row.key, value)
  }

  #raise(row: Row): void {
    const { counters, random } = this.#parts
    const from = this.#parts.epoch
    const said = Math.max(row.stamp.epoch, decodeOwnerEpoch(row)?.epoch ?? 0)
    const to = said + 1 + pick(random, EPOCH_STEP_MAX)
    if (counters.epochRaises >= EPOCH_RAISES_MAX || to > EPOCH_MAX) {
      this.#parts.notice({ what: 'twin', table: row.table, key: row.key })
      return
    }
    counters.epochRaises += 1
    this.#parts.notice({ what: 'epoch-raised', from, to })
    this.#begin(to)
  }

  #begin(epoch: number): void {
    this.#parts.epoch = epoch
    this.#parts.effects.push({ type: 'epoch', epoch })
    this.#rewrite()
    this.#announce(!this.#hasLeft)
  }

  /** Writes all own rows again in the current boot. */
  #rewrite(): void {
    const { node, replica } = this.#parts
    const rows = [...replica.owners.of(node).entries].map(entry => entry.row)
    for (const { table, key, value } of rows) if (value !== null) this.#put(table, key, value)
  }

  /** Say which boot of this node is current. Rows of earlier ones are void from here on. */
  #announce(isActive: boolean): void {
    const { epoch, node, replica } = this.#parts
    this.#put(EPOCHS_TABLE, epochKey(node), encodeOwnerEpoch({ epoch, isActive }))
    this.#membership.dropVoid(replica.owners.of(node))
  }

  #put(table: string, key: string, value: Uint8Array | null): void {
    const write = { table, key, value }
    this.#store(this.#stamped(write, this.#parts.order.marksOf([write])(write)))
  }

  #stamped({ table, key, value }: Write, mark: Mark | null): Row {
    const { agreedMs, clock, epoch, node, options, replica } = this.#parts
    let stamp = { ...clock.next(agreedMs), node, epoch }
    // The clock does not follow an agreed row from the future, but the stamps of one key keep their order.
    const before = replica.get(table, key)?.row
    if (before !== undefined && isAgreed(before) && compareStamps(before.stamp, stamp) >= 0) {
      const { counter, ms } = before.stamp
      stamp = { ...stamp, ms: ms + Number(counter === COUNTER_MAX), counter: (counter + 1) & COUNTER_MAX }
    }
    const octets = value === null ? null : Uint8Array.from(value)
    const bare = { table, key, value: octets, proof: mark === null ? NO_OCTETS : encodeMark(mark), stamp }
    const rest = options.prove?.(bare) ?? NO_OCTETS
    // A copy, because a slice of Node's buffer pool would keep the whole pool in memory for as long as the row.
    const proof = rest.length === 0 ? bare.proof : new Uint8Array(Buffer.concat([bare.proof, rest]))
    if (proof.length > PROOF_OCTETS_MAX) {
      throw new LimitError(`proof is too large: ${proof.length} bytes (maximum ${PROOF_OCTETS_MAX})`)
    }
    return { ...bare, proof }
  }

  #store(row: Row): void {
    const { replica, runMs } = this.#parts
    const { table } = row
    const before = table === EPOCHS_TABLE ? this.#membership.epochOf(row) : null
    replica.put(row, runMs, this.#parts)
    if (table === EPOCHS_TABLE) this.#membership.epochCame(row, before)
    this.#written.push(row)
  }

  #check({ isRewrite, table, key, value }: Write): void {
    if (isRewrite === true) return
    const { node, replica } = this.#parts
    const spec = replica.table(table)
    if (spec === undefined || table === EPOCHS_TABLE) {
      throw new UsageError(`table "${table}" does not exist or is not writable`, { table })
    }
    if (!isKey(key)) {
      throw new UsageError(`invalid key "${key}": must be 1 to 255 bytes without control characters`, { table, key })
    }
    if (spec.owned && ownerOfKey(key) !== node) {
      throw new UsageError(`keys that this node writes to table "${table}" must start with "${node}/"`,
        { table, key })
    }
    if (value !== null && value.length > spec.valueOctetsMax) {
      throw new LimitError(`value of ${key} in table "${table}" is too large: `
        + `${value.length} bytes (maximum ${spec.valueOctetsMax})`, { table, key })
    }
  }

  #checkLarge(writes: readonly Write[]): void {
    const { replica } = this.#parts
    const growth = writes.reduce((sum, write) => sum + replica.growth(write), 0)
    if (growth <= 0) return
    const total = replica.largeOctets + growth
    if (total > LARGE_TOTAL_OCTETS_MAX) {
      throw new LimitError(`the cluster tables are full: definitions over ${VALUE_OCTETS_MAX} bytes would take `
        + `${total} bytes (maximum ${LARGE_TOTAL_OCTETS_MAX}); remove or shorten a large service`)
    }
    const legacy = [...this.#membership.peers()].find(peer => peer.isLegacy === true && peer.state === 'alive')
    if (legacy === undefined) return
    throw new LimitError(`node ${legacy.name} runs an older release that cannot read definitions over `
      + `${VALUE_OCTETS_MAX} bytes; upgrade it first`)
  }

  #checkRoom(writes: readonly Write[]): void {
    const { node, options, replica } = this.#parts
    const fresh = writes.filter(w => w.value !== null && replica.get(w.table, w.key) === undefined)
    if (replica.rows + fresh.length > ROWS_MAX) {
      throw new LimitError(`the cluster tables are full: ${replica.rows} rows (maximum ${ROWS_MAX})`)
    }
    if (fresh.length > 0 && replica.rows + fresh.length > OLD_ROWS_MAX && options.hasOldLimits?.() === true) {
      throw new LimitError(`the cluster tables are full: ${replica.rows} rows (maximum ${OLD_ROWS_MAX} at this feature `
        + 'level); upgrade all nodes, and check `tapmesh cluster feature-level`')
    }
    const added = writes.filter(({ table, key, value }) =>
      value !== null && replica.table(table)!.owned && (replica.get(table, key)?.row.value ?? null) === null).length
    const { entries, tombstones } = replica.owners.of(node)
    const live = entries.size - tombstones.size
    if (added > 0 && live + added > OWNER_ROWS_MAX) {
      throw new LimitError(`this node owns too many rows: ${live} (maximum ${OWNER_ROWS_MAX}); `
        + 'move some of its tasks to another node')
    }
  }
}
