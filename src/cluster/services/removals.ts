// A removed service leaves a tombstone in the service table. It keeps the names, addresses and open connections of
// the tasks until they have ended. It also outlasts a change by a manager that had not heard of the removal, which
// would otherwise bring the service back. Nodes of older releases ignore every key with a slash.
import { rendezvousFirst } from '../../base/rendezvous.ts'
import type { Write } from '../tables/events.ts'
import type { Now, ServiceFacts } from './orders.ts'
import { previousKey, type ServiceRow, TABLE_ROLLOUT, TABLE_SERVICE } from './rows.ts'
import { isLive } from './slots.ts'

/** How long a tombstone is kept after the removal. It is kept longer while a task of its service lives. */
export const TOMBSTONE_KEEP_MS = 3_600_000
/** The row of a removed service is deleted again after this: the first deletion may still be on its way. */
const STALE_WAIT_MS = 5000
const SUFFIX = '/removed'

/** The service table by key. */
type Rows<T> = ReadonlyMap<string, T>
type Incarnation = Pick<ServiceRow, 'createdAt'>

export const tombstoneKey = (serviceId: string): string => `${serviceId}${SUFFIX}`

/** The row of a service, unless it was removed. A new service of the same name has another creation time. */
export function existingRow<T extends Incarnation>(rows: Rows<T>, id: string): T | undefined {
  const row = rows.get(id)
  return row?.createdAt === rows.get(tombstoneKey(id))?.createdAt ? undefined : row
}

/** The services that exist, with their ids. */
export function existingServices<T extends Incarnation>(rows: Rows<T>): [id: string, row: T][] {
  return [...rows].filter(([key]) => !key.includes('/') && existingRow(rows, key) !== undefined)
}

/** The tombstones of services that have not been created again, with the ids of the services. */
export function removedServices<T extends Incarnation>(rows: Rows<T>): [id: string, row: T][] {
  return tombstones(rows).filter(([id]) => existingRow(rows, id) === undefined)
}

function tombstones<T>(rows: Rows<T>): [id: string, row: T][] {
  return [...rows].filter(([key]) => key.endsWith(SUFFIX)).map(([key, row]) => [key.slice(0, -SUFFIX.length), row])
}

/** Only what names and load balancing need: the environment and the arguments may be confidential. */
export function tombstoneOf({ createdAt, generation, spec, version }: ServiceRow, wallMs: number): ServiceRow {
  const { endpointMode, mode, name, ports, replicas, rollback, scheduler, task, update, weights } = spec
  return { createdAt, generation, version, updatedAt: wallMs,
    spec: { endpointMode, labels: {}, mode, name, ports, replicas, rollback, scheduler, update, weights,
      task: { ...task, command: [name], env: [] } } }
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
  #staleMs = new Map<string, number>()

  constructor(node: string) {
    this.#node = node
  }

  step({ nowMs, wallMs }: Now, { nodes, rollouts, rows, tasks }: ServiceFacts): { writes: Write[]; wakeAtMs: number } {
    const managers = nodes.filter(node => node.isAlive && node.role === 'manager').map(node => node.id)
    const before = this.#staleMs
    this.#staleMs = new Map()
    const writes: Write[] = []
    let wakeAtMs = Infinity
    for (const [id, { updatedAt }] of managers.includes(this.#node) ? tombstones(rows) : []) {
      if (rendezvousFirst(id, managers) !== this.#node) continue
      const isRemoved = existingRow(rows, id) === undefined
      const isStale = isRemoved && (rows.has(id) || rows.has(previousKey(id)) || rollouts.has(id))
      if (isStale) this.#staleMs.set(id, before.get(id) ?? nowMs)
      const dueMs = isStale ? this.#staleMs.get(id)! + STALE_WAIT_MS : nowMs + updatedAt + TOMBSTONE_KEEP_MS - wallMs
      if (dueMs > nowMs) wakeAtMs = Math.min(wakeAtMs, dueMs, nowMs + TOMBSTONE_KEEP_MS)
      else if (isStale) writes.push(...deletions(id))
      else if (!isRemoved || !tasks.some(task => task.service === id && isLive(task) && !task.isHidden)) {
        writes.push({ table: TABLE_SERVICE, key: tombstoneKey(id), value: null })
      }
    }
    return { writes, wakeAtMs }
  }
}
