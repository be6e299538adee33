// This node's Prometheus metrics, derived from the API's views. The number of series depends on user-chosen names, so
// each kind has a limit; series above it are omitted and counted.
import { findCounter } from '../../daemon/diagnostics/counters/descriptions.ts'
import { DROP_REASONS } from '../../daemon/diagnostics/counters/drops.ts'
import type { Total } from '../../daemon/network/policy/connections-log.ts'
import type {
  FlowsView, LinkView, NodeView, PeerView, ServiceView, StatusView, TaskStatsView, TaskView,
} from '../client.ts'
import { hasLostMajority } from '../majority.ts'
import { ownStatusOf } from '../values/task-status.ts'
import { taskFamilies } from './task-families.ts'
import { counterName, type Family, type Sample } from './text.ts'

/** The limit for each kind: pairs of network and peer, services, nodes, tasks. */
export const NAMED_MAX = 1000

const MEMBER_STATES: readonly PeerView['state'][] = ['alive', 'suspect', 'dead', 'left']
/** Only the record of an earlier release can be failed. */
const TASK_STATES = ['created', 'running', 'stopping', 'exited', 'failed', 'paused', 'restarting', 'removing']

/** The format has help for a metric but not for a label value, so this one lists the reasons. */
const DROPS_HELP = ['Frames dropped, by reason.',
  ...Object.entries(DROP_REASONS).map(([name, { description }]) => `${name}: ${description}.`)].join(' ')

export type Observed = Readonly<{
  status: StatusView
  links: readonly LinkView[]
  tasks: readonly TaskView[]
  stats: readonly TaskStatsView[]
  flows: Pick<FlowsView, 'used' | 'capacity'>
  /** The shared tables of the packet path, by name; absent if a packet worker does not respond. */
  tables?: Readonly<Record<string, Readonly<{ used: number; capacity: number }>>> | undefined
  peers: readonly PeerView[]
  /** Only managers report these; other nodes would only duplicate them. */
  nodes: readonly Pick<NodeView, 'name' | 'status'>[]
  services: readonly Pick<ServiceView, 'name' | 'running' | 'wanted' | 'completed'>[]
  connections: readonly Total[]
  floating: readonly Readonly<{ address: string; isHeld: boolean; takeovers: number }>[]
  process: Readonly<{ startedSeconds: number; processorSeconds: number; memoryOctets: number }>
}>

export function familiesOf(observed: Observed): Family[] {
  const { status } = observed
  // A reinstalled node is listed twice under its name until the old entry is removed, but series must be unique.
  const allLinks = [...Map.groupBy(observed.links, ({ network, peer }) => `${network} ${peer}`).values()].map(sumOf)
  const allNodes = [...Map.groupBy(observed.nodes, ({ name }) => name)]
  const links = allLinks.toSorted((a, b) => octetsOf(b) - octetsOf(a)).slice(0, NAMED_MAX)
  const nodes = allNodes.slice(0, NAMED_MAX)
  const services = observed.services.slice(0, NAMED_MAX)
  const stats = observed.stats.slice(0, NAMED_MAX)
  return [
    ...aboutNode(observed),
    ...linkFamilies(links),
    counter('tapmesh_dropped_frames_total', DROPS_HELP,
      Object.entries(status.drops).map(([reason, count]) => [{ reason }, count])),
    ...counterFamilies({ ...status.counters, ...status.cluster?.counters }),
    counter('tapmesh_policy_connections_total', 'Connections of tasks that network policies select, including those on '
      + 'egress interfaces. For the verdict "denied", packets. The service is empty for standalone tasks.',
    observed.connections.map(({ count, direction, service, verdict }) =>
      [{ service: service ?? '', direction, verdict }, count])),
    gauge('tapmesh_members', 'Gossip peers of this node, by state.',
      status.cluster === null ? [] : byState(MEMBER_STATES, observed.peers)),
    gauge('tapmesh_node_ready', 'Whether a node is ready (1) or down (0); reported by managers.',
      nodes.map(([node, entries]) => [{ node }, entries.some(entry => entry.status === 'Ready') ? 1 : 0])),
    gauge('tapmesh_service_wanted_tasks', 'Desired number of tasks of a service; reported by managers.',
      services.map(({ name, wanted }) => [{ service: name }, wanted])),
    gauge('tapmesh_service_running_tasks', 'Running tasks of a service on all nodes; reported by managers.',
      services.map(({ name, running }) => [{ service: name }, running])),
    gauge('tapmesh_service_completed_tasks', 'Completed tasks of a service; reported by managers.',
      services.map(({ completed, name }) => [{ service: name }, completed])),
    gauge('tapmesh_floating_address_held', 'Whether this node holds a floating address (1) or not (0).',
      observed.floating.map(({ address, isHeld }) => [{ address }, Number(isHeld)])),
    counter('tapmesh_floating_address_takeovers_total', 'How often this node has taken a floating address.',
      observed.floating.map(({ address, takeovers }) => [{ address }, takeovers])),
    gauge('tapmesh_tunnel_open', 'Whether the tunnel to a peer passes traffic (1) or is blocked (0), by direction; '
      + 'absent while unknown.', observed.peers.flatMap(tunnelSamples)),
    ...taskFamilies(stats),
    gauge('tapmesh_metrics_left_out',
      `Links, nodes, services or tasks omitted from the metrics because there are more than ${NAMED_MAX}.`, [
      [{ of: 'links' }, allLinks.length - links.length], [{ of: 'nodes' }, allNodes.length - nodes.length],
      [{ of: 'services' }, observed.services.length - services.length],
      [{ of: 'tasks' }, observed.stats.length - stats.length],
    ]),
  ]
}

function aboutNode({ flows, process, status, tables = {}, tasks }: Observed): Family[] {
  const { cluster, node, obstacles, plane, underlay, unsaved, version } = status
  const one = (value: number): Sample[] => [[{}, value]]
  const seconds = (ms: number | null = null): Sample[] => ms === null ? [] : one(ms / 1000)
  return [
    gauge('tapmesh_build_info', 'Version of the running daemon, as a label.', [[{ version }, 1]]),
    gauge('tapmesh_node_info', 'Name, cluster and role of this node, as labels.',
      [[{ node, cluster: cluster?.name ?? '', role: cluster?.role ?? '' }, 1]]),
    gauge('tapmesh_manager_majority', 'Whether this node sees a majority of the voting managers (1) or not (0); absent '
      + 'if changes need no majority.', cluster?.voters === undefined ? [] : one(hasLostMajority(cluster) ? 0 : 1)),
    gauge('tapmesh_cluster_state_waiting', 'Whether this node holds back work until other nodes reply (1) or not (0); '
      + '`tapmesh status` shows why.', cluster === null ? [] : one(cluster.waitsFor === undefined ? 0 : 1)),
    gauge('tapmesh_agreement_latency_seconds', 'Median time until a majority had the last changes of this manager; '
      + 'absent without recent changes.', seconds(cluster?.latency.agreementMs)),
    gauge('tapmesh_disk_sync_latency_seconds', 'Median time of the last syncs of cluster.db; absent without recent syncs.',
      seconds(cluster?.latency.diskMs)),
    gauge('tapmesh_underlay_ready', 'Whether the underlay address of this node is available (1) or not (0).',
      one(underlay.fault === null ? 1 : 0)),
    gauge('tapmesh_packet_workers', 'Number of packet worker threads.', one(plane.workers)),
    gauge('tapmesh_tables_generation', 'Generation of the forwarding tables in use by the packet workers.',
      one(plane.generation)),
    gauge('tapmesh_fdb_entries', 'Learned MAC addresses.', one(plane.learned)),
    gauge('tapmesh_flows', 'Load-balanced connections in the flow table.', one(flows.used)),
    gauge('tapmesh_flows_limit', 'Capacity of the flow table, set by plane.flows.', one(flows.capacity)),
    gauge('tapmesh_shared_table_entries', 'Entries in use in each table of the packet path that tasks share; an estimate '
      + 'for large tables.', Object.entries(tables).map(([table, { used }]) => [{ table }, used])),
    gauge('tapmesh_shared_table_limit', 'Capacity of each table of the packet path that tasks share.',
      Object.entries(tables).map(([table, { capacity }]) => [{ table }, capacity])),
    gauge('tapmesh_tasks', 'Tasks on this node, by state.',
      byState(TASK_STATES, tasks.map(task => ({ state: task.state === 'failed' ? task.state : ownStatusOf(task) })))),
    gauge('tapmesh_blocking_host_settings',
      'Host settings that prevent a feature from working; tapmesh status lists them.', one(obstacles.length)),
    gauge('tapmesh_obstacles', 'Former name of tapmesh_blocking_host_settings.', one(obstacles.length)),
    gauge('tapmesh_unsaved_files', 'State files that could not be written; tapmesh status lists them.',
      one(unsaved.length)),
    gauge('tapmesh_certificate_expiry_timestamp_seconds',
      'Expiry time of the node certificate since the Unix epoch, in seconds.',
      cluster === null ? [] : one(Date.parse(cluster.certificate.expiresAt) / 1000)),
    gauge('process_start_time_seconds', 'Start time of the process since the Unix epoch, in seconds.',
      one(process.startedSeconds)),
    counter('process_cpu_seconds_total', 'Total user and system CPU time spent, in seconds.',
      one(process.processorSeconds)),
    gauge('process_resident_memory_bytes', 'Resident memory size, in bytes.', one(process.memoryOctets)),
  ]
}

/** The standard and the former name of a counter can give the same metric name, which must appear once. */
function counterFamilies(counters: Readonly<Record<string, number>>): Family[] {
  const families = Object.entries(counters).map(([name, count]) => {
    const known = findCounter(name)
    const help = known === undefined ? `Counter ${name} of tapmesh status.`
      : counterName(known.name) === counterName(name) ? known.description : `Former name of ${counterName(known.name)}.`
    return counter(counterName(name), help, [[{}, name.endsWith('Milliseconds') ? count / 1000 : count]])
  })
  return [...new Map(families.map(family => [family.name, family])).values()]
}

function linkFamilies(links: readonly LinkView[]): Family[] {
  const of = (name: string, help: string, sum: (link: LinkView) => number): Family =>
    counter(name, help, links.map(link => [{ network: link.network, peer: link.peer }, sum(link)]))
  return [
    of('tapmesh_link_receive_frames_total', 'Frames received from a peer.', ({ inFrames }) => inFrames),
    of('tapmesh_link_receive_bytes_total', 'Bytes of inner frames received from a peer.', ({ inOctets }) => inOctets),
    of('tapmesh_link_transmit_frames_total', 'Frames sent to a peer.', ({ outFrames }) => outFrames),
    of('tapmesh_link_transmit_bytes_total', 'Bytes of inner frames sent to a peer.', ({ outOctets }) => outOctets),
  ]
}

function tunnelSamples({ name, tunnel }: PeerView): Sample[] {
  if (tunnel === undefined) return []
  return (['out', 'in'] as const).filter(direction => tunnel[direction] !== 'unknown')
    .map(direction => [{ peer: name, direction }, tunnel[direction] === 'open' ? 1 : 0])
}

function sumOf(links: readonly LinkView[]): LinkView {
  return links.reduce((sum, link) => ({
    ...sum, inFrames: sum.inFrames + link.inFrames, inOctets: sum.inOctets + link.inOctets,
    outFrames: sum.outFrames + link.outFrames, outOctets: sum.outOctets + link.outOctets,
  }))
}

function octetsOf({ inOctets, outOctets }: LinkView): number {
  return inOctets + outOctets
}

/** An empty state is reported as 0, so that alerts can see it increase. */
function byState<T extends string>(states: readonly T[], things: readonly { state: T }[]): Sample[] {
  return states.map(state => [{ state }, things.filter(one => one.state === state).length])
}

function gauge(name: string, help: string, samples: readonly Sample[]): Family {
  return { name, type: 'gauge', help, samples }
}

function counter(name: string, help: string, samples: readonly Sample[]): Family {
  return { name, type: 'counter', help, samples }
}
