// Reads from the packet worker's flow table which backends are still in use.
import { BACKEND_ID_SHIFT, FLOW_KIND, FLOW_SEEN_SECONDS, FLOW_SHIFT, FLOW_STATE, PHASE_CLOSED, PHASE_MASK, type Shard,
  SHARD_FRESH, SHARD_NOW_SECONDS } from '../../path/conntrack/memory.ts'
import { flowsOfBackend } from '../../path/conntrack/rows.ts'
import type { Forwarding } from '../forwarding/forwarding.ts'

/** UDP, and TCP that opens or closes, stay in the table for minutes. They count as ended after this much silence. */
const QUIET_SECONDS = 3

/** The returned function is valid for one synchronous pass, in which it scans the table at most once. */
export function backendsInUse(shards: readonly Shard[],
  services: Forwarding['placedServices']): (vip: string, backend: string) => boolean {
  let recent: Set<number> | undefined
  return (vip, backend) => {
    const id = services.get(vip)?.backends.get(backend)?.id
    if (id === undefined) return false
    const { active, inactive } = flowsOfBackend(shards, id)
    return active > 0 || (inactive > 0 && (recent ??= recentBackends(shards)).has(id))
  }
}

function recentBackends(shards: readonly Shard[]): Set<number> {
  const ids = new Set<number>()
  for (const { head, rows } of shards) {
    for (let row = head[SHARD_FRESH]!; row > 0; row -= 1) {
      const at = row << FLOW_SHIFT
      const state = rows[at + FLOW_STATE]!
      if (rows[at + FLOW_KIND] === 0 || (state & PHASE_MASK) === PHASE_CLOSED) continue
      if (head[SHARD_NOW_SECONDS]! - rows[at + FLOW_SEEN_SECONDS]! < QUIET_SECONDS) ids.add(state >>> BACKEND_ID_SHIFT)
    }
  }
  return ids
}
