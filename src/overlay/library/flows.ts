// Reads from the packet worker's flow table which backends are still in use.
import { parseIpv4 } from '../../base/text.ts'
import { BACKEND_ID_SHIFT, FLOW_CLIENT, FLOW_KIND, FLOW_SEEN_SECONDS, FLOW_SHIFT, FLOW_STATE, PHASE_CLOSED,
  PHASE_ESTABLISHED, PHASE_MASK, type Shard, SHARD_FRESH, SHARD_NOW_SECONDS } from '../../path/conntrack/memory.ts'
import type { Forwarding } from '../forwarding/forwarding.ts'

/** UDP, and TCP that opens or closes, stay in the table for minutes. They count as ended after this much silence. */
const QUIET_SECONDS = 3

/** Scans the table once. The returned function is valid until the services change. */
export function backendsInUse(shards: readonly Shard[],
  { placedServices, ports }: Pick<Forwarding, 'placedServices' | 'ports'>): (vip: string, backend: string) => boolean {
  // A client that has been detached can send no FIN, so its connections stay established for hours.
  const clients = new Set(Array.from(ports.values(), ({ address }) => parseIpv4(address) | 0))
  const ids = new Set<number | undefined>()
  for (const { head, rows } of shards) {
    for (let row = head[SHARD_FRESH]!; row > 0; row -= 1) {
      const at = row << FLOW_SHIFT
      const state = rows[at + FLOW_STATE]!
      const phase = state & PHASE_MASK
      if (rows[at + FLOW_KIND] === 0 || phase === PHASE_CLOSED) continue
      const isRecent = head[SHARD_NOW_SECONDS]! - rows[at + FLOW_SEEN_SECONDS]! < QUIET_SECONDS
      if ((isRecent || phase === PHASE_ESTABLISHED) && clients.has(rows[at + FLOW_CLIENT]!)) {
        ids.add(state >>> BACKEND_ID_SHIFT)
      }
    }
  }
  return (vip, backend) => ids.has(placedServices.get(vip)?.backends.get(backend)?.id)
}
