// A removed service leaves a tombstone in the service table. It keeps the names, addresses and open connections of
// the tasks until they have ended. It also outlasts a change by a manager that had not heard of the removal, which
// would otherwise bring the service back. Nodes of older releases ignore every key with a slash.
import { rendezvousFirst } from '../../base/rendezvous.ts'
import type { Write } from '../tables/events.ts'
import type { ClusterFacts } from './facts.ts'
import type { Now } from './orders.ts'
import { volumeOf } from './placement/volume-homes.ts'
import { previousKey, type ServiceRow, TABLE_ROLLOUT, TABLE_SERVICE } from './rows.ts'

/** How long a tombstone is kept after the removal. It is kept longer while a task of its service lives. */
export const TOMBSTONE_KEEP_MS = 3_600_000
/** The row of a removed service is deleted again after this: the first deletion may still be in transit. */
const STALE_WAIT_MS = 5000
const SUFFIX = '/removed'

/** The service table by key. */
type Rows<T> = ReadonlyMap<string, T>
type Incarnation = Pick<ServiceRow, 'createdAt'>

export const tombstoneKey = (serviceId: string): string => `${serviceId}${SUFFIX}`

/** The id of the service that a key of the service table belongs to. */
export const serviceOfKey = (key: string): string => key.split('/', 1)[0]!

/** The row of a service, unless it was removed. A new service of the same name has another creation time. */
export function existingRow<T extends Incarnation>(rows: Rows<T>, id: string): T | undefined {
  const row = rows.get(id)
  return row?.createdAt === rows.get(tombstoneKey(id))?.createdAt ? undefined : row
}

/** The services that exist, with their ids. */
export function existingServices<T extends Incarnation>(rows: Rows<T>): [id: string, row: T][] {
  return [...rows].filter(([key]) => !key.includes('/') && existingRow(rows, key) !== undefined)
}

/**
 * Only what names and load balancing need, and the slots that have volumes: the environment and the arguments may be
 * confidential.
 */
export function tombstoneOf({ createdAt, generation, slots, spec, version }: ServiceRow, wallMs: number): ServiceRow {
  const { endpointMode, mode, name, ports, replicas, rollback, scheduler, task, update, weights } = spec
  const { force, hostname, networks, restart, runtime, stopGraceMs, tty } = task
  return { createdAt, generation, version, updatedAt: wallMs, ...slots && volumeOf(spec, '') !== null && { slots },
    spec: { endpointMode, labels: {}, mode, name, ports, replicas, rollback, scheduler, update, weights,
      task: { command: [name], env: [], constraints: [], force, hostname, networks, restart, runtime, stopGraceMs, tty } } }
}

/** Deletes all rows of a service but its tombstone. */
export function deletions(id: string): Write[] {
  return [{ table: TABLE_SERVICE, key: id, value: null }, { table: TABLE_SERVICE, key: previousKey(id), value: null },
    { table: TABLE_ROLLOUT, key: id, value: null }]
}

/** Deletes rows that were written for removed services, and expired tombstones. One manager does so per service. */
export class TombstoneSweeper {
  readonly #node: string
  /** Since when a removed service has had rows again, by its id. */
  readonly #staleMs = new Map<string, number>()

  constructor(node: string) {
    this.#node = node
  }

  /** Must be called when the rows or tasks of a service, or the managers, have changed. */
  step(id: string, { nowMs, wallMs }: Now, facts: ClusterFacts, wake: (atMs: number) => void): Write[] {
    const { rollouts, rows } = facts
    const staleMs = this.#staleMs.get(id) ?? nowMs
    this.#staleMs.delete(id)
    const tombstone = rows.get(tombstoneKey(id))
    if (tombstone === undefined || rendezvousFirst(id, facts.managers) !== this.#node) return []
    const isRemoved = existingRow(rows, id) === undefined
    const isStale = isRemoved && (rows.has(id) || rows.has(previousKey(id)) || rollouts.has(id))
    if (isStale) this.#staleMs.set(id, staleMs)
    const dueMs = isStale ? staleMs + STALE_WAIT_MS : nowMs + tombstone.updatedAt + TOMBSTONE_KEEP_MS - wallMs
    if (dueMs > nowMs) wake(Math.min(dueMs, nowMs + TOMBSTONE_KEEP_MS))
    else if (isStale) return deletions(id)
    else if (!isRemoved || facts.liveTasksOf(id).size === 0) {
      return [{ table: TABLE_SERVICE, key: tombstoneKey(id), value: null }]
    }
    return []
  }
}
