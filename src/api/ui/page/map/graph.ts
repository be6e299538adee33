// The boxes and edges of the service map, derived from the services and flows of the cluster.
import type { ClusterFlowView, FlowEndView, FlowVerdict } from '../../../client.ts'
import type { ProblemItem, ServiceItem, View } from '../../model.ts'
import { compareNames, withPort } from '../format.ts'

export type Box = Readonly<{
  /** "service:web" */
  id: string
  kind: FlowEndView['kind'] | 'client'
  /** SEVERAL stands for many addresses. */
  name: string
  /** Without the name of its group. */
  label: string
  /** "stack:NAME", "namespace:NAME", or one of the fixed groups in words.ts. */
  group: string
  /** For a service, the floating address and port on which it is published. */
  address: string | null
  service: ServiceItem | null
  problems: readonly ProblemItem[]
  isFailing: boolean
}>

/** The flows between two boxes on one port. */
export type Edge = Readonly<{
  id: string
  from: string
  to: string
  /** "5432/tcp", "icmp", or "dns" for failed lookups of a service without tasks. */
  port: string
  /** Of the first flow. */
  verdict: FlowVerdict
  isAudited: boolean
  /** All of its failures occurred while the destination had no available task. */
  hasNoBackend: boolean
  ratePerSecond: number
  /** Failures first. */
  flows: readonly ClusterFlowView[]
}>

export type Graph = Readonly<{ boxes: ReadonlyMap<string, Box>; edges: readonly Edge[] }>

export const SEVERAL = '*'
/** Of clients, and of outside destinations; the others share one box. */
export const ADDRESSES_MAX = 12
export const VERDICTS: readonly FlowVerdict[] = ['refused', 'unanswered', 'denied', 'answered']

/** The problems that mark a service as failing. */
const FAILURES: readonly ProblemItem['kind'][] = ['replicas', 'job', 'crashLoop', 'restarts', 'update']
/** The task of a pod. Only flows report its pod name and namespace, so it appears once it has traffic. */
const POD_TASK = /_.*_[\da-f]{8}$/

export const hasFailed = ({ verdict }: Pick<Edge, 'verdict'>): boolean => verdict !== 'answered'

export function graphOf(view: View, flows: readonly ClusterFlowView[]): Graph {
  const { services, tasks } = view
  const byService = Map.groupBy([...view.problems.values()].filter(({ kind }) => FAILURES.includes(kind)),
    one => one.subject)
  const boxes = new Map<string, Box>()
  const add = (kind: Box['kind'], name: string, parent: string | null, address: string | null): string => {
    const id = `${kind}:${name}`
    const service = kind === 'service' ? services.get(name) ?? null : null
    const label = parent && /^[_/]./.test(name.slice(parent.length)) && name.startsWith(parent)
      ? name.slice(parent.length + 1) : name
    const problems = service === null ? [] : byService.get(name) ?? []
    if (!boxes.has(id))
      boxes.set(id, { id, kind, name, label, group: groupOf(kind, parent), address, service, problems,
        isFailing: problems.length > 0 })
    return id
  }
  for (const [name, { ports, stack }] of services) {
    const port = ports.find(({ hostIp = '' }) => view.floating.has(hostIp))
    add('service', name, stack, port === undefined ? null : withPort(port.hostIp!, port.published))
  }
  for (const { label, node, places, service } of tasks.values()) {
    // A node's own endpoint, as exposures.ts names it. Its flows belong to the box of the node.
    if (label === `${node.slice(0, 58)}-host`) continue
    if (service === '' && !POD_TASK.test(label)) add('task', label, null, places[0]?.address ?? null)
  }
  const listed = { client: new Set<string>(), outside: new Set<string>() }
  const addEnd = ({ address, kind, name, namespace, stack }: FlowEndView, side: keyof typeof listed): string => {
    if (kind !== 'outside') return add(kind, name, kind === 'pod' ? namespace : stack, address)
    if (listed[side].size < ADDRESSES_MAX) listed[side].add(name)
    return listed[side].has(name) ? add(side, name, null, address) : add(side, SEVERAL, null, null)
  }
  const isRemoved = ({ kind, name }: FlowEndView): boolean => kind === 'service' && !services.has(name)
  const rows = flows
    // The flows of a new service can arrive before the service does.
    .filter(({ destination, ratePerSecond, source }) => ratePerSecond > 0 || ![source, destination].some(isRemoved))
    .toSorted((a, b) =>
      VERDICTS.indexOf(a.verdict) - VERDICTS.indexOf(b.verdict)
      || Date.parse(a.firstSeen) - Date.parse(b.firstSeen)
    )
    .map(flow => ({ flow, from: addEnd(flow.source, 'client'), to: addEnd(flow.destination, 'outside'),
      port: portOf(flow) })
    )
  const edges = [...Map.groupBy(rows, ({ from, port, to }) => `${from}>${to}>${port}`)].map(([id, all]): Edge => {
    const { flow: { verdict }, ...ends } = all[0]!
    return { id, ...ends, verdict, flows: all.map(({ flow }) => flow),
      hasNoBackend: verdict === 'refused' && all.every(({ flow }) => !hasFailed(flow) || flow.hasNoBackend),
      isAudited: all.some(({ flow }) => flow.isAudited),
      ratePerSecond: all.reduce((sum, { flow }) => sum + flow.ratePerSecond, 0) }
  })
  return { boxes: new Map([...boxes].sort(([a], [b]) => compareNames(a, b))),
    edges: edges.sort((a, b) => compareNames(a.id, b.id)) }
}

function groupOf(kind: Box['kind'], parent: string | null): string {
  if (kind === 'pod') return `namespace:${parent}`
  if (kind === 'service') return parent ? `stack:${parent}` : 'services'
  return { task: 'tasks', node: 'nodes', client: 'clients', outside: 'outside' }[kind]
}

function portOf({ port, protocol, publishedPort }: ClusterFlowView): string {
  const dialed = publishedPort ?? port
  return dialed === null ? protocol : `${dialed}/${protocol}`
}

function subgraph({ boxes }: Graph, edges: readonly Edge[], isKept: (box: Box) => boolean): Graph {
  const ends = new Set(edges.flatMap(({ from, to }) => [from, to]))
  return { edges, boxes: new Map([...boxes].filter(([id, box]) => ends.has(id) || isKept(box))) }
}

export function problemsOf(graph: Graph): Graph {
  return subgraph(graph, graph.edges.filter(hasFailed), box => box.isFailing)
}

/** One box or group, between the boxes that connect to it and those that it connects to. */
export function focusOn(graph: Graph, focus: string): Graph {
  const isInside = ({ group, id }: Box): boolean => id === focus || group === focus
  const edges = graph.edges.filter(({ from, to }) => isInside(graph.boxes.get(from)!) || isInside(graph.boxes.get(to)!))
  const sources = new Set(edges.map(({ from }) => from))
  const boxes = [...subgraph(graph, edges, isInside).boxes].map((
    [id, box],
  ): [string, Box] => [id,
    isInside(box) ? box : { ...box, label: box.name, group: sources.has(id) ? 'sources' : 'destinations' }]
  )
  return { edges, boxes: new Map(boxes) }
}
