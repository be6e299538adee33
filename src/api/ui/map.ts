// The flows for the service map. The daemon is asked only when a page asks, so collection ends with the last visible map.
import type { Clock } from '../../base/clock.ts'
import { NotFoundError } from '../../base/errors.ts'
import type { Client, ClusterFlowsView, ClusterFlowView } from '../client.ts'

/** `omitted`: the number of flows above the limit. */
export type MapFlows = Readonly<Pick<ClusterFlowsView, 'flows' | 'notes'> & { omitted: number }>

export const MAP_FLOWS_MAX = 1000
/** All pages share a response for this long. */
const FRESH_MS = 1000

export function makeFlowReader(client: Pick<Client, 'clusterFlows'>,
  clock: Pick<Clock, 'nowMs'>): () => Promise<MapFlows> {
  let latest: Promise<MapFlows>
  let staleAtMs = -Infinity
  return () => {
    if (clock.nowMs() < staleAtMs) return latest
    staleAtMs = Infinity
    return latest = client.clusterFlows().then(limited, explain).finally(() => {
      staleAtMs = clock.nowMs() + FRESH_MS
    })
  }
}

/** Keeps failures, and then the flows with the most connections. */
function limited({ flows, notes }: ClusterFlowsView): MapFlows {
  const rank = ({ verdict }: ClusterFlowView): number => Number(verdict === 'answered')
  const kept = new Set(flows.toSorted((a, b) => rank(a) - rank(b) || b.count - a.count).slice(0, MAP_FLOWS_MAX))
  return { flows: flows.filter(flow => kept.has(flow)), notes, omitted: flows.length - kept.size }
}

function explain(error: unknown): never {
  throw error instanceof NotFoundError
    ? new NotFoundError('the running daemon is too old to report flows; restart it to complete the upgrade') : error
}
