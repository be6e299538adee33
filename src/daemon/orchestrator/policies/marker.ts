// Keeps the rows of services in line with the policies: see cluster/policy/service-marks.ts. Commands do that at once.
// One manager repairs what they cannot see: concurrent commands, automatic rollbacks and writes of managers below level 3.
import { ConflictError, messageOf } from '../../../base/errors.ts'
import { LONG_STUCK_MS, type Loop } from '../../../base/loop.ts'
import { nextTurn } from '../../../base/next-turn.ts'
import type { Watched } from '../../../base/watched-map.ts'
import { selects, serviceIdentity } from '../../../cluster/policy/select.ts'
import { withPolicyMarks } from '../../../cluster/policy/service-marks.ts'
import { supports } from '../../../cluster/features/level.ts'
import { serviceOfKey } from '../../../cluster/services/removals.ts'
import { TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { encodeService } from '../../../cluster/services/service-codec.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { Needs } from '../../network/parts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { ClusterRecords } from '../../store/records/records.ts'

/** By then, the rows that a command wrote together have normally all arrived. */
export const REPAIR_DELAY_MS = 1000
/** Every node verifies and applies the rows of one write without a pause. */
const SERVICES_PER_TURN = 8

/** It lives for one membership. */
export class ServiceMarker {
  readonly #link: ClusterLink
  readonly #ended: AbortSignal
  readonly #repairs: Loop
  /** IDs of the services to check. */
  readonly #due = new Set<string>()
  /** IDs of the policies whose services to check. */
  readonly #duePolicies = new Set<string>()
  #areAllDue = false

  constructor({ loops }: Needs<'loops'>, link: ClusterLink, ended: AbortSignal) {
    this.#link = link
    this.#ended = ended
    this.#repairs = loops.add({ what: 'record the policies of services', signal: ended }, () => this.#repair())
    const { records } = link
    const watch = (table: Watched<unknown>, note: (key: string) => void): void => void table.watch(key => {
      note(key)
      this.#repairs.request(REPAIR_DELAY_MS)
    })
    watch(records.services, key => this.#due.add(serviceOfKey(key)))
    watch(records.policyStamps, id => this.#duePolicies.add(id))
    for (const table of [records.networks, records.facts.nodes]) watch(table, () => { this.#areAllDue = true })
  }

  /** Resolves as link.flush(), with a message for each service that could not be written. */
  async mark(ids: readonly string[]): Promise<string[]> {
    const link = this.#link
    const messages: string[] = []
    let areStored = true
    for (let at = 0; at < ids.length; at += SERVICES_PER_TURN) {
      await nextTurn()
      if (this.#ended.aborted) return messages
      const { rows } = link.records.facts
      const written = ids.slice(at, at + SERVICES_PER_TURN).map(id => ({ id, before: rows.get(id) }))
        .filter(({ id }) => this.#markOne(id, messages))
      if (written.length === 0 || !areStored) continue
      await link.flush()
      // Without a majority, every further wait would last as long.
      areStored = written.some(({ before, id }) => rows.get(id) !== before)
    }
    await link.flush()
    return messages
  }

  /** Returns whether it has written the row. */
  #markOne(id: string, messages: string[]): boolean {
    const link = this.#link
    try {
      const writes = markWrites(link.records, id)
      if (writes.length > 0) link.write(writes)
      return writes.length > 0
    } catch (err) {
      const service = link.records.facts.services.get(id)?.spec.name
      messages.push(`service ${service} can still run on nodes that do not enforce its policies: ${messageOf(err)}`)
      return false
    }
  }

  async #repair(): Promise<void> {
    const link = this.#link
    if (!isResponsible(link)) return this.#forgetDue()
    if (!link.replica.may('repair records')) return this.#repairs.request(REPAIR_DELAY_MS)
    const ids = this.#areAllDue ? [...link.records.facts.services.keys()]
      : [...this.#due, ...affectedServices(link.records, this.#duePolicies)]
    this.#forgetDue()
    this.#repairs.noteProgress(LONG_STUCK_MS)
    try {
      const [message] = await this.mark(ids)
      if (message !== undefined) throw new ConflictError(message)
    } catch (error) {
      for (const id of ids) this.#due.add(id)
      throw error
    }
  }

  #forgetDue(): void {
    this.#due.clear()
    this.#duePolicies.clear()
    this.#areAllDue = false
  }
}

/** The IDs of the services whose marks may be wrong after a change of the policies with these IDs. */
export function affectedServices({ facts, networks, policies }: ClusterRecords, changed: ReadonlySet<string>): string[] {
  if (changed.size === 0) return []
  const specs = [...changed].flatMap(id => policies.get(id)?.spec ?? [])
  return [...facts.services.keys()].filter(id => {
    const { awaitedPolicies = {}, spec } = facts.rows.get(id)!
    const identity = serviceIdentity(spec, networks)
    return Object.keys(awaitedPolicies).some(one => changed.has(one)) || specs.some(one => selects(one, identity))
  })
}

function isResponsible({ isManager, nodeId, records: { facts } }: ClusterLink): boolean {
  return isManager && facts.managers.filter(id => supports(facts.nodes.get(id), 'policy')).sort()[0] === nodeId
}

/** The writes keep the version of the service, and replace no task. */
export function markWrites(records: ClusterRecords, id: string): Write[] {
  if (!records.facts.services.has(id)) return []
  const row = records.facts.rows.get(id)!
  const marked = withPolicyMarks(row, records)
  return marked === row ? [] : [{ table: TABLE_SERVICE, key: id, value: encodeService(marked) }]
}
