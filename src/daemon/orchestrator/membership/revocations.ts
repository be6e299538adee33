// The revocation list: unexpired certificates of nodes that managers removed, and of nodes that left. Its signed rows
// are replicated to all nodes, and each row is deleted when no certificate of its node can still be valid.
import { AUTHORITY_LIFE_MS, MEMBER_LIFE_MS } from '../../../cluster/identity/ca.ts'
import { isOpenTo, type KeyRing, noticeOf } from '../../../cluster/identity/keyring.ts'
import type { Role } from '../../../cluster/identity/member.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import {
  decodeRow, encodeRow, forgottenRow, KEY_FORGOTTEN, removedKey, type RemovedRow, removedRow,
  TABLE_CLUSTER,
} from '../../store/records/shapes.ts'

/**
 * A manager that has not learned of a revocation still renews that node's certificate. A partition may last this long
 * without such a certificate outliving the row.
 */
const UNHEARD_MS = 7 * 86_400_000
/** How long the row of a node that has left, and so has erased its identity, is kept. */
export const REVOCATION_MS = MEMBER_LIFE_MS + UNHEARD_MS
/**
 * A removed node keeps its identity, and a manager that was off since before the removal would renew it. Shorter than the
 * life of the CA, so that a full list keeps the former managers.
 */
export const REMOVAL_MS = AUTHORITY_LIFE_MS / 2
/** The most revocation rows. Above it, those that would expire next are deleted at once. */
export const REVOCATIONS_MAX = 16_384

export type Gone = Readonly<{ id: string; name: string; role: Role | null }>

export class Revocations {
  /** The number of rows that were deleted early because there were too many. */
  cut = 0
  readonly #rows = new Map<string, RemovedRow>()
  #forgotten = 0

  /** When a node's certificates were revoked, in milliseconds since 1970; null if they were not. */
  atMs(nodeId: string): number | null {
    return this.#rows.get(nodeId)?.at ?? null
  }

  /** As atMs(), but only if no row from then on was in effect on the manager that removed the node. */
  voidFromMs(nodeId: string): number | null {
    const row = this.#rows.get(nodeId)
    return row?.coversRows === true ? row.at : null
  }

  has(nodeId: string): boolean {
    return this.#rows.has(nodeId)
  }

  /** Whether the node has left by itself, and so has erased its identity. */
  hasLeft(nodeId: string): boolean {
    return this.#rows.get(nodeId)?.knows != null
  }

  /** By ID or name. If several nodes had the name, finds the last one. */
  find(which: string): Gone | null {
    const known = this.#rows.get(which)
      ?? [...this.#rows.values()].filter(({ name }) => name === which)
        .reduce<RemovedRow | null>((a, b) => a === null || b.at > a.at ? b : a, null)
    return known === null ? null : { id: known.id, name: known.name, role: known.role }
  }

  /** The number of nodes ever removed, excluding those that left by themselves: see isReplacementDue(). */
  get removedMembers(): number {
    return this.#forgotten + [...this.#rows.values()].filter(({ knows }) => knows === null).length
  }

  /** Whether a node that has left still has keys of this ring. */
  isOpenToAny(ring: KeyRing): boolean {
    return [...this.#rows.values()].some(({ knows }) => knows !== null && isOpenTo(ring, knows))
  }

  /** Applies a row of TABLE_CLUSTER that a manager has signed. */
  follow(key: string, value: Uint8Array | null): void {
    if (key === KEY_FORGOTTEN) {
      this.#forgotten = value === null ? 0 : decodeRow(forgottenRow, value)?.count ?? 0
    } else if (value === null) {
      this.#rows.delete(key.slice(removedKey('').length))
    } else {
      const row = decodeRow(removedRow, value)
      if (row !== null && removedKey(row.id) === key) this.#rows.set(row.id, row)
    }
  }

  /**
   * The row that revokes a node.
   * @param knows the ring whose keys it may have, if they are to be rotated out; null if they are replaced at once
   * @param wasManager its disk or its backups have the CA key, with which it renews its own certificate
   * @param latestStampMs of the rows that this node has. They stay valid, although its clock may be behind.
   */
  write({ id, name, role }: Gone, atMs: number, knows: KeyRing | null, wasManager = false,
    latestStampMs?: number): Write {
    // A repeated revocation must not validate what the node wrote in between.
    const at = Math.min(Math.max(atMs, (latestStampMs ?? -1) + 1), this.atMs(id) ?? Infinity)
    const coversRows = latestStampMs !== undefined && (!this.has(id) || this.voidFromMs(id) !== null)
    const lifeMs = wasManager ? AUTHORITY_LIFE_MS : knows === null ? REMOVAL_MS : REVOCATION_MS
    const until = Math.max(atMs + lifeMs, this.#rows.get(id)?.until ?? 0)
    const notice = knows === null ? null : noticeOf(knows)
    return { table: TABLE_CLUSTER, key: removedKey(id), value: encodeRow({
      id, name, at, ...coversRows && { coversRows }, until, role,
      knows: notice === null ? null : { epoch: notice.epoch, lamport: notice.lamport },
    }) }
  }

  /** The writes that delete expired and surplus rows. */
  writeEnds(wallMs: number): Write[] {
    const byEnd = [...this.#rows.values()].sort((a, b) => untilMs(a) - untilMs(b))
    const over = byEnd.filter(row => untilMs(row) <= wallMs).length
    const surplus = Math.max(0, byEnd.length - over - REVOCATIONS_MAX)
    this.cut += surplus
    const going = byEnd.slice(0, over + surplus)
    if (going.length === 0) return []
    const removed = going.filter(({ knows }) => knows === null).length
    return [
      ...going.map(({ id }) => ({ table: TABLE_CLUSTER, key: removedKey(id), value: null })),
      ...removed === 0 ? [] : [{ table: TABLE_CLUSTER, key: KEY_FORGOTTEN,
        value: encodeRow({ count: this.#forgotten + removed }) }],
    ]
  }
}

/** Rows of earlier releases have no expiry time. */
function untilMs({ at, until }: RemovedRow): number {
  return until ?? at + REVOCATION_MS
}
