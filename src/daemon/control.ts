// What the API can ask of a daemon: its components, and the operations that involve several of them or the queue of
// changes. Objects are given by name, ID or unique ID prefix.
import { logLinesLost } from '../base/log.ts'
import { type ContentFiles, type FilledFile, filesOf, type PlacedFile } from '../cluster/secrets/rows.ts'
import { withPermitted } from '../cluster/networks/permitted.ts'
import { flowsInUse } from '../path/conntrack/rows.ts'
import { DROP_NAMES, DROP_TAP_QUEUE_FULL } from '../path/counters.ts'
import type { FloatingAddresses } from './network/floating/addresses.ts'
import type { Vteps } from './network/underlay/vteps.ts'
import { makeDnsControl } from './network/dns/control.ts'
import type { DnsServers } from './network/dns/servers.ts'
import { underBothNames } from './diagnostics/counters/names.ts'
import { makeDoctor } from './diagnostics/doctor/doctor.ts'
import { recordEvents } from './diagnostics/events/sources.ts'
import type { History } from './diagnostics/doctor/history.ts'
import { wayOutView } from './network/egress/show.ts'
import { gatewayNetwork, gatewayNetworks } from './network/networks/gateway.ts'
import type { Egress } from './network/egress/egress.ts'
import type { Exposures } from './network/exposure/exposures.ts'
import type { Faults } from './diagnostics/faults/faults.ts'
import type { Obstacles } from './diagnostics/firewall/obstacles.ts'
import type { Flows } from './diagnostics/flows/flows.ts'
import type { Ingress } from './network/ingress/ingress.ts'
import type { Needs } from './network/parts.ts'
import { Copies } from './runtime/copy/copies.ts'
import { makeDiskControl } from './runtime/disk/control.ts'
import type { Containers } from './runtime/containers/containers.ts'
import { makeImageControl } from './runtime/images/control.ts'
import { makeLb } from './network/lb/show.ts'
import type { AddressClient } from './network/leases/client.ts'
import type { GuestWarnings } from './network/policy-tables/guests.ts'
import type { KubernetesSync } from './network/kubernetes/sync.ts'
import type { Lookups } from './network/fqdn/lookups.ts'
import type { Connections } from './network/policy/connections.ts'
import type { Cluster } from './orchestrator/membership/cluster.ts'
import type { Attachments } from './runtime/tasks/attachments.ts'
import { networkLacks, type Networks, networkServices, occupiedNetworks, pruneNetworks } from './network/networks/networks.ts'
import { makeEcho } from './diagnostics/ping/ping.ts'
import { makePackets } from './diagnostics/packets/control.ts'
import { findAnyTask } from './store/find-task.ts'
import { contentFacts } from './store/records/facts.ts'
import { type ClusterLink, notInCluster } from './store/records/link.ts'
import { checkFiles, plannedFiles } from './runtime/secrets/plan.ts'
import type { Secrets } from './runtime/secrets/secrets.ts'
import type { Policies } from './orchestrator/policies/policies.ts'
import { hasProgram } from './orchestrator/services/programs.ts'
import type { Services } from './orchestrator/services/services.ts'
import { endpointView } from './network/endpoints/endpoints.ts'
import type { TaskCgroups } from './runtime/tasks/cgroups.ts'
import { readTaskLog } from './runtime/tasks/log.ts'
import { searchPathOf } from './runtime/tasks/processes.ts'
import type { TaskStats } from './runtime/stats/stats.ts'
import type { Tasks } from './runtime/tasks/tasks.ts'
import { makeTrace } from './diagnostics/trace/control.ts'
import type {
  ConnectSpec, NetworkSpec, NetworkView, PruneSpec, VtepSpec,
} from './network/networks/views.ts'
import type { EndpointView } from './network/endpoints/views.ts'
import type { TunnelGso } from './network/underlay/tunnel-gso.ts'
import { fdbEntries, learnedEntries, vtepEntries } from './diagnostics/status/forwarding.ts'
import type { StatusView } from './diagnostics/status/views.ts'
import type { TaskSpec, WaitView } from './runtime/tasks/views.ts'
import type { ClusterRecordsParts } from './diagnostics/trace/cluster-records.ts'
import type { TrafficControl } from './diagnostics/traffic/views.ts'
import type { HostReconciler } from './network/host/reconciler.ts'
import type { Resumption } from './resumption.ts'
import { withContainerNetwork } from './runtime/tasks/guests.ts'
import { networkOwnerOf } from './store/network-owner.ts'
import { withHostNetwork } from './runtime/tasks/host-network.ts'
import { removeIdleHistory } from './runtime/tasks/idle-history.ts'
import { makeVolumeControl } from './runtime/volumes/control.ts'

type Shared = Needs<'config' | 'log' | 'clock' | 'loops' | 'handlers' | 'state' | 'plane' | 'host' | 'changes' | 'modules'>

type Parts = Shared & Readonly<{
  ingress: Pick<Ingress, 'failure' | 'ipv6Problem' | 'ports' | 'published'>
  reconciler: HostReconciler
  history: History
  cgroups: Pick<TaskCgroups, 'threadsOf'>
  resumption: Pick<Resumption, 'forChanges'>
  cluster: Cluster
  services: Services
  policies: Policies
  guestWarnings: GuestWarnings
  floating: FloatingAddresses
  kubernetes: KubernetesSync
  secrets: Secrets
  networks: Networks
  exposures: Exposures
  obstacles: Obstacles
  tunnelGso: TunnelGso
  faults: Faults
  vteps: Vteps
  tasks: Tasks
  containers: Containers
  dns: DnsServers
  egress: Egress
  attachments: Attachments
  addresses: AddressClient
  traffic: TrafficControl
  stats: TaskStats
  connections: Connections
  flows: Flows
  lookups: Lookups
  /** Packets of all nodes. */
  records: ClusterRecordsParts
  /** What is in the secrets and configs of a task. */
  contentsOf: (link: ClusterLink, files: readonly PlacedFile[]) => Promise<FilledFile[]>
  version: string
  startedAt: string
}>

export type Control = ReturnType<typeof makeControl>

export function makeControl(parts: Parts) {
  const { addresses, attachments, changes, clock, cluster, networks, secrets, services, tasks, vteps } = parts
  const dns = makeDnsControl(parts.dns, { find: which => networkOwnerOf(parts.state.tasks, tasks.find(which)) },
    word => findAnyTask(parts, word)?.fullName)
  return {
    status: () => statusOf(parts),
    hostPlan: () => parts.reconciler.view(),
    get about() {
      return { name: parts.config.node.name, version: parts.version, stateDirectory: parts.config.paths.state }
    },
    /** Returns the result of a change or query once the packet workers have it too, for the caller's next packet. */
    applied: async <T>(operation: T | Promise<T>): Promise<T> => {
      const result = await operation
      await parts.resumption.forChanges()
      await parts.plane.datapath.caughtUp()
      return result
    },
    /** Every API runs its changes in this, so that a power failure takes back nothing that was acknowledged. */
    durably: <T>(change: () => Promise<T> | T): Promise<T> => parts.state.disk.durably(change),
    networks: () => [...networks.list(), ...gatewayNetworks(parts)],
    /** Cheaper than networks(), which lists all endpoints. */
    networkNames: () => ({ nameOf: (id: string) => parts.state.networks.get(id)?.name, egressId: parts.state.wayOut?.id }),
    network: (which: string): NetworkView => {
      const gateway = gatewayNetwork(parts, which)
      if (gateway !== undefined) return gateway
      const network = networks.find(which)
      return { ...networks.view(network), lacks: networkLacks(parts, network, clock) }
    },
    createNetwork: async (spec: NetworkSpec) => {
      const view = await parts.exposures.create(spec)
      if (view.mtu >= (spec.mtu ?? 0)) return view
      const warning = `the MTU is ${view.mtu}, the largest that tapmesh supports on this node`
      return { ...view, warnings: [warning, ...view.warnings ?? []] }
    },
    provideIngress: () => changes.run(() => networks.makeIngress(true)),
    exposeNetwork: async (which: string, route: boolean | undefined, pods = false) => {
      const view = await parts.exposures.expose(which, route)
      await (pods ? parts.obstacles.expectPods(view.id) : parts.obstacles.look())
      return view
    },
    hideNetwork: (which: string) => parts.exposures.hide(which),
    removeNetwork: (which: string) => changes.run(() => networks.remove(which)),
    networkServices: (which: string) => gatewayNetwork(parts, which) === undefined
      ? networkServices(parts, networks.find(which)) : [],
    occupiedNetworks: () => occupiedNetworks(parts),
    connectTask: async (which: string, { task, ...wanted }: ConnectSpec) => {
      attachments.checkAttachable(which)
      const asked = { ...wanted, network: networks.find(which).id }
      return await changes.run(() => attachments.connectStopped(task, asked))
        ?? addresses.with(withPermitted([asked], tasks.find(task)),
          ([given]) => changes.run(() => attachments.connect(task, asked, given!)))
    },
    disconnectTask: (which: string, task: string) => changes.run(() => attachments.disconnect(which, task)),
    pruneNetworks: (spec: PruneSpec) => changes.run(() => pruneNetworks(parts, networks, spec)),
    vteps: () => vteps.list(),
    addVtep: (spec: VtepSpec) => changes.run(() => vteps.add(spec)),
    removeVtep: (spec: VtepSpec) => changes.run(() => vteps.remove(spec)),
    learned: () => learnedEntries(parts),
    tableUsage: async () => (await parts.plane.datapath.usage())?.tables,
    fdbEntries: () => fdbEntries(parts),
    vtepEntries: () => vtepEntries(parts),
    runTask: async (request: TaskSpec, files: ContentFiles) => {
      const spec = withHostNetwork(withContainerNetwork(request, which => tasks.find(which)), parts.state.networks.list())
      const checkNetworks = (): void => spec.networks.forEach(({ network }) => attachments.checkAttachable(network))
      checkNetworks()
      if (spec.routed === true) await parts.kubernetes.admit(spec.labels)
      const contents = await contentsFor(parts, files)
      // A network may have been replaced during the pull, so they are checked again.
      const task = await tasks.withFiles(withImageName(spec), ready => addresses.with(withPermitted(spec.networks, spec), given =>
        tasks.start({ ...ready, contents, networks: given }, checkNetworks)))
      const warnings = parts.guestWarnings.ofTask(task.id)
      return warnings.length === 0 ? task : { ...task, warnings }
    },
    waitTask: (which: string, signal: AbortSignal) => waitFor(tasks, which, signal),
    readTaskLog,
    exec: async () => (await import('./runtime/tasks/exec.ts')).makeExec(parts),
    backup: async () => (await import('./orchestrator/backup/backup.ts')).createBackup(parts),
    events: recordEvents(parts),
    tasks, cluster, services, secrets,
    containers: parts.containers,
    copies: new Copies(parts),
    policies: parts.policies,
    guestWarnings: parts.guestWarnings,
    floating: parts.floating,
    kubernetes: parts.kubernetes,
    lb: makeLb(parts),
    dns,
    faults: parts.faults,
    traffic: parts.traffic,
    stats: parts.stats,
    connections: parts.connections,
    flows: parts.flows,
    ping: makeEcho({ ...parts, names: () => dns.names(undefined) }),
    packets: makePackets(parts, parts.records),
    doctor: makeDoctor({ ...parts, statusOf: () => statusOf(parts) }),
    trace: makeTrace(parts),
    disk: makeDiskControl(parts, tasks),
    images: makeImageControl(tasks.images, names => removeIdleHistory(parts.state, tasks, names)),
    volumes: makeVolumeControl(tasks.volumes, changes, () => clock.wallMs()),
  }
}

/** A word that names no program of this node is an image, where it may be one. */
function withImageName(spec: TaskSpec): TaskSpec {
  const { command: [first = '', ...args], env, orImage = false, rootfs, workdir = null } = spec
  if (!orImage || rootfs !== undefined || first === '') return spec
  const path = searchPathOf({ env, rootfs: null })
  return hasProgram({ program: first, path, workdir, rootfs: null }) ? spec : { ...spec, image: first, command: args }
}

/** Nobody else could tell whether a task that was started by hand is to have them. */
async function contentsFor({ contentsOf, state }: Parts, files: ContentFiles): Promise<FilledFile[]> {
  if (filesOf(files).length === 0) return []
  const { link } = state
  if (link === null) throw notInCluster()
  link.checkManager('use secrets and configs with `tapmesh run`')
  checkFiles(files)
  const known = contentFacts(link.records)
  return contentsOf(link, filesOf({ secrets: plannedFiles('secret', files.secrets ?? [], known),
    configs: plannedFiles('config', files.configs ?? [], known) }))
}

async function statusOf(parts: Parts): Promise<StatusView> {
  const { config, networks, plane, state, vteps } = parts
  const obstacles = await parts.obstacles.view()
  const { datapath, underlay } = plane
  const counters = datapath.counts()
  const cluster = parts.cluster.view()
  return {
    node: config.node.name,
    version: parts.version,
    pid: process.pid,
    startedAt: parts.startedAt,
    underlay: {
      device: underlay.device,
      address: underlay.address,
      ...underlay.address6 !== undefined && { address6: underlay.address6 },
      port: config.underlay.port,
      mtu: underlay.mtu,
      fault: plane.underlayFault,
      udpChecksum: config.underlay.udpChecksum,
      sourcePorts: plane.tunnel.sockets.ports,
      bulkSourcePorts: plane.tunnel.sockets.bulk?.ports ?? [],
    },
    plane: {
      generation: plane.publisher.generation,
      networks: state.networks.size,
      ports: state.taps.size,
      workers: datapath.workers,
      multiQueuePorts: [...state.taps.values()].filter(tap => tap.isMultiQueue).length,
      scheduling: { ...datapath.scheduling, realtimePercent: config.plane.realtimePercent },
      learned: datapath.learnedCount(),
      flows: flowsInUse(datapath.flows).used,
      features: {
        tcpSegmentation: plane.tapKind.offload.tcp,
        udpSegmentation: plane.tapKind.offload.udp,
        udpSegment: plane.tunnel.sockets.segmentMax > 0,
        udpGro: plane.tunnel.sockets.gro,
        multiQueue: plane.tapKind.steering >= 0,
        uringReads: plane.tunnel.uring.reads,
        uringWrites: plane.tunnel.uring.writes,
      },
      tunnelGso: parts.tunnelGso.view(),
    },
    cluster: cluster && { ...cluster, counters: underBothNames(cluster.counters) },
    lastCluster: parts.cluster.last(),
    networks: networks.list(),
    endpoints: endpointsOf(parts),
    vteps: vteps.list(),
    counters: underBothNames({ ...counters, ...parts.dns.counts(), 'log.lines_lost': logLinesLost() }),
    dns: parts.dns.view(),
    wayOut: wayOutView(parts, parts.egress, obstacles),
    obstacles,
    faults: parts.faults.count,
    unsaved: [...state.unsaved.values()].map(({ path, error, sinceMs }) =>
      ({ path, error, since: new Date(sinceMs).toISOString() })),
    drops: { ...datapath.drops(), [DROP_NAMES[DROP_TAP_QUEUE_FULL]]: queueDropsOf(parts) },
  }
}

/** The devices are asked at this moment, so that what is shown is true. */
function queueDropsOf({ plane, state }: Parts): number {
  for (const task of state.tasks.list()) {
    if (task.endpoints.length > 0) plane.queueDrops.look(task, task.endpoints)
  }
  return plane.queueDrops.total
}

function endpointsOf({ plane, state }: Parts): EndpointView[] {
  return state.tasks.list().flatMap(task => task.endpoints.flatMap(endpoint => {
    const network = state.networks.get(endpoint.network)
    return network === undefined ? [] : [endpointView(task, endpoint, plane.inUse(network))]
  }))
}

async function waitFor(tasks: Tasks, which: string, signal: AbortSignal): Promise<WaitView> {
  const { error, exitCode, state } = await tasks.ended(which, signal)
  return { error, exitCode, state }
}
