// What Prometheus is told of this node, out of what the API shows. How many series there are follows from
// names that people chose, so each kind has a limit; what is above it is left out, and counted.
import type {
  FlowsView, LinkView, NodeView, PeerView, ServiceView, StatusView, TaskView,
} from '../client.ts'
import { counterName, type Family, type Sample } from './text.ts'

/** Of each: pairs of network and peer, services, nodes. */
export const NAMED_MAX = 1000

const MEMBER_STATES: readonly PeerView['state'][] = ['alive', 'suspect', 'dead', 'left']
const TASK_STATES: readonly TaskView['state'][] = ['created', 'running', 'stopping', 'exited', 'failed']

export type Observed = Readonly<{
  status: StatusView
  links: readonly LinkView[]
  tasks: readonly Pick<TaskView, 'state'>[]
  flows: Pick<FlowsView, 'used' | 'capacity'>
  peers: readonly PeerView[]
  /** As managers tell of them; other nodes would only say the same. */
  nodes: readonly Pick<NodeView, 'name' | 'status'>[]
  services: readonly Pick<ServiceView, 'name' | 'running' | 'wanted' | 'completed'>[]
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
  return [
    ...aboutNode(observed),
    ...linkFamilies(links),
    counter('tapmesh_dropped_frames_total', 'Frames that went nowhere, by reason; docs/CLI.md explains each.',
      Object.entries(status.drops).map(([reason, count]) => [{ reason }, count])),
    ...Object.entries({ ...status.counters, ...status.cluster?.counters }).map(([name, count]) =>
      counter(counterName(name), `Counter ${name} of tapmesh status; docs/CLI.md explains it.`, [[{}, count]])),
    gauge('tapmesh_members', 'Other members of the mesh as this node sees them.',
      status.cluster === null ? [] : byState(MEMBER_STATES, observed.peers)),
    gauge('tapmesh_node_ready', 'Nodes of the cluster that are there (1) or down (0), as a manager sees them.',
      nodes.map(([node, entries]) => [{ node }, entries.some(entry => entry.status === 'Ready') ? 1 : 0])),
    gauge('tapmesh_service_wanted_tasks', 'Tasks that a service is to have on all nodes, as a manager sees it.',
      services.map(({ name, wanted }) => [{ service: name }, wanted])),
    gauge('tapmesh_service_running_tasks', 'Tasks of a service that run on all nodes, as a manager sees it.',
      services.map(({ name, running }) => [{ service: name }, running])),
    gauge('tapmesh_service_completed_tasks', 'Tasks of a service that have done their work, as a manager sees it.',
      services.map(({ completed, name }) => [{ service: name }, completed])),
    gauge('tapmesh_tunnel_open', 'Whether frames get through between this node and another, 1 or 0, by direction; '
      + 'left out while it is not known.', observed.peers.flatMap(tunnelSamples)),
    gauge('tapmesh_metrics_left_out', `What has no metrics, because there are more than ${NAMED_MAX}.`, [
      [{ of: 'links' }, allLinks.length - links.length], [{ of: 'nodes' }, allNodes.length - nodes.length],
      [{ of: 'services' }, observed.services.length - services.length],
    ]),
  ]
}

function aboutNode({ flows, process, status, tasks }: Observed): Family[] {
  const { cluster, node, obstacles, plane, underlay, unsaved, version } = status
  const one = (value: number): Sample[] => [[{}, value]]
  return [
    gauge('tapmesh_build_info', 'The release that runs.', [[{ version }, 1]]),
    gauge('tapmesh_node_info', 'What this node is called, and its place in the cluster.',
      [[{ node, cluster: cluster?.name ?? '', role: cluster?.role ?? '' }, 1]]),
    gauge('tapmesh_underlay_ready', 'Whether the tunnels of this node have their address.',
      one(underlay.fault === null ? 1 : 0)),
    gauge('tapmesh_packet_workers', 'Threads that carry frames.', one(plane.workers)),
    gauge('tapmesh_tables_generation', 'Of the tables that the packet workers have.', one(plane.generation)),
    gauge('tapmesh_fdb_entries', 'Learned MAC addresses.', one(plane.learned)),
    gauge('tapmesh_flows', 'Connections through virtual addresses in the flow table.', one(flows.used)),
    gauge('tapmesh_flows_limit', 'How many the flow table can hold: setting plane.flows.', one(flows.capacity)),
    gauge('tapmesh_tasks', 'Tasks of this node.', byState(TASK_STATES, tasks)),
    gauge('tapmesh_obstacles', 'Settings of this host that hinder something; tapmesh status names them.',
      one(obstacles.length)),
    gauge('tapmesh_unsaved_files', 'Files that the disk does not take; tapmesh status names them.', one(unsaved.length)),
    gauge('tapmesh_certificate_expiry_timestamp_seconds', 'When the certificate of this node ends.',
      cluster === null ? [] : one(Date.parse(cluster.certificate.expiresAt) / 1000)),
    gauge('process_start_time_seconds', 'When the daemon was started, since 1970.', one(process.startedSeconds)),
    counter('process_cpu_seconds_total', 'Processor time of the daemon.', one(process.processorSeconds)),
    gauge('process_resident_memory_bytes', 'Memory of the daemon.', one(process.memoryOctets)),
  ]
}

function linkFamilies(links: readonly LinkView[]): Family[] {
  const of = (name: string, help: string, sum: (link: LinkView) => number): Family =>
    counter(name, help, links.map(link => [{ network: link.network, peer: link.peer }, sum(link)]))
  return [
    of('tapmesh_link_receive_frames_total', 'Frames from a peer.', ({ inFrames }) => inFrames),
    of('tapmesh_link_receive_bytes_total', 'Octets of frames from a peer.', ({ inOctets }) => inOctets),
    of('tapmesh_link_transmit_frames_total', 'Frames to a peer.', ({ outFrames }) => outFrames),
    of('tapmesh_link_transmit_bytes_total', 'Octets of frames to a peer.', ({ outOctets }) => outOctets),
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

/** A state in which nothing is has its 0, so that alerts can see it grow. */
function byState<T extends string>(states: readonly T[], things: readonly { state: T }[]): Sample[] {
  return states.map(state => [{ state }, things.filter(one => one.state === state).length])
}

function gauge(name: string, help: string, samples: readonly Sample[]): Family {
  return { name, type: 'gauge', help, samples }
}

function counter(name: string, help: string, samples: readonly Sample[]): Family {
  return { name, type: 'counter', help, samples }
}
