// Decides between the two ends that report a connection, and between old and new verdicts. Pure.
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { addressKey, groupKey, LOOKUP } from './ends.ts'
import { UNANSWERED_MS } from './limits.ts'
import type { FlowEndView, NodeFlowView } from './views.ts'

/** `node` has seen it. */
export type Seen = Readonly<
  Omit<NodeFlowView, 'source' | 'destination'> & { node: string; source: FlowEndView; destination: FlowEndView;
    isSourceGone: boolean; isDestinationGone: boolean }
>

/** Where verdicts alternate, one stays listed for so long. It also covers the reporting interval of ongoing traffic. */
export const QUIET_MS = 5000
/** Between the times at which two nodes see one packet. */
const TRANSIT_MS = 1000

/**
 * The source's node counts a connection. The destination's adds what its policies decided, and substitutes for a source
 * whose node is not among `nodes`.
 */
export function countedOnce(all: readonly Seen[], nodes: ReadonlySet<string>, nowMs: number): Seen[] {
  const atDestination = all.filter(flow => flow.isAtDestination)
  const byPair = Map.groupBy(atDestination,
    flow => pairKey(flow, flow.network === INGRESS_NETWORK ? flow.source.node ?? '' : addressKey(flow.source)))
  const [matched, replaced] = [new Set<Seen>(), new Set<Seen>()]
  const fromSources = all.filter(flow => !flow.isAtDestination).flatMap((flow): Seen | Seen[] => {
    // The backend of a published port sees the node that the client connected to, or else the client.
    const isPublished = flow.network === INGRESS_NETWORK
    const sources = isPublished ? new Set([flow.node, flow.source.node ?? '', '']) : [addressKey(flow.source)]
    const others = [...sources].flatMap(source => byPair.get(pairKey(flow, source)) ?? []).filter(other =>
      mayEqual(flow.port, other.port)
      && (other.source.kind === 'node' || mayEqual(flow.source.address, other.source.address))
    )
    for (const other of others) matched.add(other)
    const denials = flow.verdict === 'unanswered' ? others.filter(other => other.verdict === 'denied') : []
    const denial = denials.find(({ lastMs }) =>
      flow.verdictMs <= lastMs + TRANSIT_MS && flow.lastMs <= lastMs + QUIET_MS
    )
    if (denial !== undefined) {
      if (!isPublished) return []
      for (const other of denials) replaced.add(other)
      return { ...flow, verdict: 'denied', direction: denial.direction, policies: denial.policies }
    }
    const audit = flow.direction === null ? others.find(other => other.isAudited && other.verdict === flow.verdict)
      : undefined
    return { ...flow, count: Math.max(1, denials.reduce((rest, { count }) => rest - count, flow.count)),
      ...audit && { isAudited: true, direction: audit.direction, policies: audit.policies } }
  })
  return [...fromSources, ...atDestination.filter(flow => {
    const isCovered = matched.has(flow) || nodes.has(flow.source.node ?? '')
    if (flow.verdict !== 'denied' || !isCovered) return !isCovered
    // The node that knows the client reports it once it counts as `unanswered` there.
    return flow.network !== INGRESS_NETWORK
      || (!replaced.has(flow) && nowMs - flow.firstMs > 2 * UNANSWERED_MS && nowMs - flow.lastMs < 6 * QUIET_MS)
  })]
}

function pairKey({ destination, network, protocol }: Seen, source: string): string {
  return `${source} ${addressKey(destination)} ${network} ${protocol}`
}

/** null stands for many. */
function mayEqual<T>(a: T | null, b: T | null): boolean {
  return a === null || b === null || a === b
}

/** Without the flows whose verdict is out of date. */
export function current(all: readonly Seen[], nowMs: number): Seen[] {
  const edges = Map.groupBy(withoutCorrectedPorts(reconciledWithLookups(all, nowMs)),
    ({ destination, network, port, protocol, source }) =>
      [groupKey(source), groupKey(destination), network, protocol, port].join())
  return [...edges.values()].flatMap(edge => {
    const kinds = [
      ...Map.groupBy(edge,
        ({ direction, hasNoBackend, verdict }) => `${verdict} ${hasNoBackend} ${verdict === 'denied' && direction}`)
        .values(),
    ]
    return kinds.flatMap(kind =>
      kind.filter(flow =>
        !kinds.some(others => others !== kind && others.some(other => supersedes(other, flow, nowMs)))
      )
    )
  })
}

/** A failed lookup outdates its source's flows to every port, and any connection to a task outdates the lookup. */
function reconciledWithLookups(all: readonly Seen[], nowMs: number): Seen[] {
  return [...Map.groupBy(all, ({ destination }) => groupKey(destination)).values()].flatMap(flows => {
    const lookups = flows.filter(({ protocol }) => protocol === LOOKUP)
    return flows.filter(({ lastMs, protocol, source }) =>
      nowMs - lastMs <= QUIET_MS || !(protocol === LOOKUP
        ? flows.some(other => !other.hasNoBackend && other.verdictMs > lastMs)
        : lookups.some(other => other.verdictMs > lastMs && groupKey(other.source) === groupKey(source)))
    )
  })
}

/** A refusal is out of date once its task has ended, and a running task of its service has since used another port. */
function withoutCorrectedPorts(all: readonly Seen[]): Seen[] {
  const pairs = Map.groupBy(all,
    ({ destination, protocol, source }) => [groupKey(source), groupKey(destination), protocol].join())
  return [...pairs.values()].flatMap(flows => {
    const working = flows.filter(({ isSourceGone, verdict }) => verdict === 'answered' && !isSourceGone)
    return flows.filter(({ isSourceGone, lastMs, port, verdict }) =>
      !(isSourceGone && verdict === 'refused' && working.some(other => other.port !== port && other.verdictMs > lastMs))
    )
  })
}

/** A good replica proves nothing about a bad one. Policies and the lack of backends concern all replicas. */
function supersedes(newer: Seen, older: Seen, nowMs: number): boolean {
  if (newer.verdictMs <= older.lastMs) return false
  const either = (test: (flow: Seen) => boolean): boolean => test(newer) || test(older)
  const isSameSource = addressKey(newer.source) === addressKey(older.source)
  const isSameDestination = addressKey(newer.destination) === addressKey(older.destination)
    || either(flow => flow.hasNoBackend)
  if (isSameSource && isSameDestination && newer.firstMs > older.lastMs) return true
  return nowMs - older.lastMs > QUIET_MS
    && (isSameSource || older.isSourceGone || !either(flow => flow.verdict === 'unanswered'))
    && (isSameDestination || older.isDestinationGone || either(flow => flow.verdict === 'denied'))
}
