// When two managers change a service concurrently, the later row replaces the other. Only the manager whose change
// lost sees both rows, so it logs the loss and records it for `service inspect` on every node.
import type { Log } from '../../../base/log.ts'
import { type ServiceRow, TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { descendsFrom } from '../../../cluster/services/versions.ts'
import { encodeService } from '../../../cluster/services/service-codec.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { encodeRow, LOST_FIELDS_MAX, lostKey, type LostRow, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import { changedFields } from './conflicts.ts'

const FIELD_LENGTH_MAX = 64

export class LostChanges {
  readonly #log: Log
  /** This node's last version of each service, by id, while a concurrent one may still replace it. */
  readonly #written = new Map<string, ServiceRow>()
  /** Ids of the services that have changed since follow(). */
  readonly #changed = new Set<string>()
  #link: ClusterLink | null = null

  constructor(log: Log) {
    this.#log = log
  }

  /** Call this after each own write, and when rows have changed. */
  follow(link: ClusterLink): void {
    const { nodeId, records } = link
    if (link !== this.#link) records.services.watch(key => { if (!key.includes('/')) this.#changed.add(key) })
    this.#link = link
    for (const id of this.#changed) {
      this.#changed.delete(id)
      const own = this.#written.get(id)
      const row = records.services.get(id)
      const isKept = own !== undefined && row?.createdAt === own.createdAt ? descendsFrom(row, own) : null
      if (row?.writer === nodeId) this.#written.set(id, row)
      else if (isKept !== true) this.#written.delete(id)
      if (isKept !== false) continue
      // An earlier version wins only when it is written again to record policies, which is then repeated.
      if (descendsFrom(own!, row!) === true) link.write([{ table: TABLE_SERVICE, key: id, value: encodeService(own!) }])
      else this.#report(link, id, own!, row!)
    }
  }

  #report(link: ClusterLink, id: string, own: ServiceRow, winner: ServiceRow & { writer: string }): void {
    const fields = changedFields(own.spec, winner.spec).slice(0, LOST_FIELDS_MAX)
      .map(field => field.slice(0, FIELD_LENGTH_MAX))
    if (fields.length === 0) return
    const nameOf = (node: string): string => link.records.nodes.get(node)?.name ?? node
    const lost: LostRow = { createdAt: own.createdAt, version: own.version, at: own.updatedAt,
      node: nameOf(link.nodeId), winner: nameOf(winner.writer), fields }
    this.#log.warn({ service: own.spec.name, id, version: own.version, winner: lost.winner, fields },
      'service update overwritten by a concurrent update on another manager; repeat it if still needed')
    link.write([{ table: TABLE_CLUSTER, key: lostKey(id), value: encodeRow(lost) }])
  }
}
