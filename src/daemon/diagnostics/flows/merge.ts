// Combines what the nodes have seen into the flows of the cluster. Pure.
import { hash } from 'node:crypto'
import { compareText } from '../../../base/text.ts'
import { groupKey, MANY_ADDRESSES } from './ends.ts'
import { IDLE_FLOW_MS, OUTSIDE_CLIENTS_MAX } from './limits.ts'
import { countedOnce, current, type Seen } from './verdicts.ts'
import type { ClusterFlowsQuery, ClusterFlowView, FlowEndView, NodeFlowsView } from './views.ts'

/** A scanner tries a port no more often. */
const SCAN_TRIES_MAX = 2

/** The nodes responded between `startMs` and `nowMs`, which reveals a clock that differs from this node's. */
export function mergeFlows(nodes: readonly NodeFlowsView[], { perTask = false, withinMs = Infinity }: ClusterFlowsQuery,
  startMs: number, nowMs: number): ClusterFlowView[] {
  const seen = nodes.flatMap(node => seenBy(node, Math.min(Math.max(node.nowMs, startMs), nowMs) - node.nowMs))
  const flows = current(countedOnce(seen, new Set(nodes.map(({ node }) => node)), nowMs), nowMs).filter(({ lastMs }) =>
    nowMs - lastMs <= Math.min(withinMs, IDLE_FLOW_MS)
  )
  const endKey = (end: FlowEndView): string => perTask ? `${groupKey(end)} ${end.task} ${end.node}` : groupKey(end)
  const groups = Map.groupBy(foldScans(foldCrowds(flows)),
    flow =>
      [endKey(flow.source), endKey(flow.destination), flow.network, flow.protocol, flow.port, flow.publishedPort,
        flow.verdict, flow.hasNoBackend, flow.verdict === 'denied' && flow.direction].join())
  return [...groups].map(([key, group]) => summed(key, group)).sort((a, b) =>
    compareText(a.source.name, b.source.name) || compareText(a.destination.name, b.destination.name)
    || (a.port ?? 0) - (b.port ?? 0)
    || compareText(a.protocol, b.protocol) || compareText(a.verdict, b.verdict)
    || compareText(`${a.source.task} ${a.destination.task} ${a.id}`, `${b.source.task} ${b.destination.task} ${b.id}`)
  )
}

function seenBy({ ends, flows, node }: NodeFlowsView, offsetMs: number): Seen[] {
  return flows.map(flow => {
    const [source, destination] = [ends[flow.source]!, ends[flow.destination]!]
    return { ...flow, node, source: source.view, destination: destination.view, isSourceGone: source.isGone,
      isDestinationGone: destination.isGone, firstMs: flow.firstMs + offsetMs, verdictMs: flow.verdictMs + offsetMs,
      lastMs: flow.lastMs + offsetMs }
  })
}

/** The few clients that a node has kept by address are an arbitrary part of a crowd. */
function foldCrowds(flows: readonly Seen[]): Seen[] {
  const groups = Map.groupBy(flows,
    ({ destination, source, verdict }) => source.kind === 'outside' && `${groupKey(destination)} ${verdict}`)
  return [...groups].flatMap(([key, group]) => {
    const names = new Set(group.map(({ source }) => source.name))
    const { name } = MANY_ADDRESSES.view
    const isCrowd = key !== false && (names.has(name) || names.size > OUTSIDE_CLIENTS_MAX)
    return isCrowd ? group.map(flow => ({ ...flow, source: { ...flow.source, name } })) : group
  })
}

/** The same for the first ports of a scan. */
function foldScans(flows: readonly Seen[]): Seen[] {
  const keyOf = ({ destination, protocol, source, verdict }: Seen): string =>
    [groupKey(source), groupKey(destination), protocol, verdict].join()
  const scans = new Set(flows.filter(({ port, verdict }) => port === null && verdict !== 'answered').map(keyOf))
  return flows.map(flow => flow.count <= SCAN_TRIES_MAX && scans.has(keyOf(flow)) ? { ...flow, port: null } : flow)
}

function summed(key: string, group: readonly Seen[]): ClusterFlowView {
  const latest = group.reduce((a, b) => b.lastMs > a.lastMs ? b : a)
  const { direction, hasNoBackend, isAudited, network, policies, port, protocol, publishedPort, verdict } = latest
  const sum = (field: 'count' | 'ratePerSecond'): number => group.reduce((total, flow) => total + flow[field], 0)
  const common = (side: 'source' | 'destination'): FlowEndView => {
    const end = { ...latest[side] }
    for (const field of ['task', 'node', 'address'] as const)
      if (group.some(flow => flow[side][field] !== end[field])) end[field] = null
    return end
  }
  const sample = ({ address, node, task }: FlowEndView) => ({ task, node, address })
  return {
    id: hash('sha256', key).slice(0, 16),
    source: common('source'),
    destination: common('destination'),
    network,
    protocol,
    port,
    publishedPort,
    verdict,
    hasNoBackend,
    isAudited,
    direction,
    policies,
    count: sum('count'),
    ratePerSecond: Math.round(sum('ratePerSecond') * 100) / 100,
    firstSeen: new Date(group.reduce((ms, { firstMs }) => Math.min(ms, firstMs), Infinity)).toISOString(),
    lastSeen: new Date(latest.lastMs).toISOString(),
    latest: { source: sample(latest.source), destination: sample(latest.destination) },
  }
}
