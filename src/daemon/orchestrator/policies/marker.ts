// Keeps the rows of services in line with the policies: see cluster/policy/service-marks.ts. Commands do that at once.
// One manager repairs what they cannot see: concurrent commands, automatic rollbacks and writes of managers below level 3.
import { messageOf } from '../../../base/errors.ts'
import { Throttle } from '../../../base/throttle.ts'
import { withPolicyMarks } from '../../../cluster/policy/service-marks.ts'
import { supports } from '../../../cluster/features/level.ts'
import { serviceOfKey } from '../../../cluster/services/removals.ts'
import { TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { encodeService } from '../../../cluster/services/service-codec.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { Needs } from '../../network/parts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { ClusterRecords } from '../../store/records/records.ts'

type Parts = Needs<'clock' | 'log' | 'state'>

/** By then, the rows that a command wrote together have normally all arrived. */
export const REPAIR_DELAY_MS = 1000

export class ServiceMarker {
  readonly #parts: Parts
  readonly #repairs: Throttle
  /** IDs of the services to check. */
  readonly #due = new Set<string>()
  #areAllDue = false
  #unwatch: (() => void)[] = []

  constructor(parts: Parts) {
    this.#parts = parts
    this.#repairs = new Throttle(parts.clock, () => this.#repair())
  }

  start(): void {
    this.#parts.state.watch('link', () => this.#follow())
    this.#follow()
  }

  stop(): void {
    this.#repairs.close()
  }

  /** Returns a message for each service that could not be written. */
  mark(link: ClusterLink, ids: Iterable<string> = link.records.facts.services.keys()): string[] {
    return [...ids].flatMap(id => {
      try {
        const writes = markWrites(link.records, id)
        if (writes.length > 0) link.write(writes)
        return []
      } catch (err) {
        const service = link.records.facts.services.get(id)?.spec.name
        this.#parts.log.error({ service, err }, 'failed to record the policies of a service')
        return [`service ${service} can still run on nodes that do not enforce its policies: ${messageOf(err)}`]
      }
    })
  }

  #follow(): void {
    for (const unwatch of this.#unwatch) unwatch()
    const records = this.#parts.state.link?.records
    const schedule = (key?: string): void => {
      if (key === undefined) this.#areAllDue = true
      else this.#due.add(serviceOfKey(key))
      this.#repairs.callIn(REPAIR_DELAY_MS)
    }
    this.#unwatch = records === undefined ? [] : [records.services.watch(key => schedule(key)),
      ...[records.policyStamps, records.networks, records.facts.nodes].map(table => table.watch(() => schedule()))]
  }

  #repair(): void {
    const { link } = this.#parts.state
    if (link !== null && isResponsible(link)) {
      if (!link.isCaughtUp && link.records.facts.nodes.size - link.records.facts.awayCount > 1) {
        return this.#repairs.callIn(REPAIR_DELAY_MS)
      }
      this.mark(link, this.#areAllDue ? undefined : this.#due)
    }
    this.#due.clear()
    this.#areAllDue = false
  }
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
