// The daemon as people and programs see it: every change goes through one queue, every answer is a
// copy.
import { systemClock } from '../base/clock.ts'
import { logLinesLost } from '../base/log.ts'
import { formatIpv4, formatMac } from '../base/text.ts'
import { type ContentFiles, type FilledFile, filesOf, type PlacedFile } from '../cluster/secrets/rows.ts'
import type { Rtnetlink } from '../kernel/netlink/rtnetlink.ts'
import { flowsInUse } from '../path/conntrack/rows.ts'
import { DROP_NAMES, DROP_TAP_QUEUE_FULL } from '../path/counters.ts'
import { FROM_UNDERLAY } from '../path/fdb/fdb.ts'
import type { Core } from './core.ts'
import type { Vteps } from './dataplane/vteps.ts'
import { makeDnsControl } from './dns/control.ts'
import type { DnsServers } from './dns/servers.ts'
import { makeDoctor } from './doctor/doctor.ts'
import type { History } from './doctor/history.ts'
import { gatewayNetwork, gatewayNetworks, wayOutView } from './egress/show.ts'
import type { WayOut } from './egress/way-out.ts'
import type { Exclusive } from './exclusive.ts'
import type { Faults } from './faults/faults.ts'
import type { Obstacles } from './host/obstacles.ts'
import type { Ingress } from './ingress/ingress.ts'
import { makeImageControl } from './images/control.ts'
import { makeLb } from './lb/show.ts'
import type { AddressClient } from './leases/client.ts'
import type { ClusterControl } from './membership/views.ts'
import type { Attachments } from './networks/attachments.ts'
import {
  networkLacks, type Networks, networkServices, pruneNetworks,
} from './networks/networks.ts'
import { makeEcho } from './ping/ping.ts'
import { makePackets } from './packets/control.ts'
import { contentFacts } from './records/facts.ts'
import { type ClusterLink, notInCluster } from './records/link.ts'
import { checkFiles, plannedFiles } from './secrets/plan.ts'
import type { SecretControl } from './secrets/views.ts'
import { hasProgram } from './services/programs.ts'
import type { ServiceControl } from './services/views.ts'
import { netnsOf } from './tasks/endpoints.ts'
import { searchPathOf } from './tasks/processes.ts'
import type { Tasks } from './tasks/tasks.ts'
import { endpointView } from './tasks/view.ts'
import { makeTrace } from './trace/control.ts'
import type { Control, EndpointView, LearnedView, StatusView, TaskSpec, WaitView } from './views.ts'
import type { ClusterRecordsParts } from './trace/cluster-records.ts'
import type { TrafficControl } from './traffic/views.ts'
import { makeVolumeControl } from './volumes/volumes.ts'

export type ControlParts = {
  core: Core
  ingress: Pick<Ingress, 'ports' | 'published'>
  history: History
  /** A netlink socket in the machine's own namespace. */
  host: Rtnetlink
  cluster: ClusterControl
  services: ServiceControl
  secrets: SecretControl
  networks: Networks
  obstacles: Obstacles
  faults: Faults
  vteps: Vteps
  tasks: Tasks
  dns: DnsServers
  wayOut: WayOut
  attachments: Attachments
  changes: Exclusive
  addresses: AddressClient
  traffic: TrafficControl
  /** Packets of all nodes. */
  records: ClusterRecordsParts
  /** What is in the secrets and configs of a task. */
  contentsOf: (link: ClusterLink, files: readonly PlacedFile[]) => Promise<FilledFile[]>
  version: string
  startedAt: string
}

export function makeControl(parts: ControlParts): Control {
  const { addresses, attachments, changes, cluster, core, networks, secrets, services, tasks, vteps } = parts
  const dns = makeDnsControl(parts.dns, tasks)
  return {
    status: () => statusOf(parts),
    networks: () => [...networks.list(), ...gatewayNetworks(core)],
    network: which => {
      const gateway = gatewayNetwork(core, which)
      if (gateway !== undefined) return gateway
      const network = networks.find(which)
      return { ...networks.view(network), lacks: networkLacks(core, network, systemClock) }
    },
    createNetwork: spec => changes.run(() => networks.create(spec)),
    removeNetwork: which => changes.run(() => networks.remove(which)),
    networkServices: which => gatewayNetwork(core, which) === undefined
      ? networkServices(core, networks.find(which)) : [],
    connectTask: (which, { task, ...wanted }) =>
      addresses.with([{ ...wanted, network: which }], ([given]) =>
        changes.run(() => attachments.connect(which, task, given!))),
    disconnectTask: (which, task) => changes.run(() => attachments.disconnect(which, task)),
    pruneNetworks: spec => changes.run(() => pruneNetworks(core, networks, spec)),
    vteps: () => vteps.list(),
    addVtep: spec => changes.run(() => vteps.add(spec)),
    removeVtep: spec => changes.run(() => vteps.remove(spec)),
    learned: () => learnedOf(core),
    tasks: () => tasks.list(),
    task: which => tasks.view(which),
    runTask: async (spec, files = {}) => {
      const checkNetworks = (): void => spec.networks.forEach(({ network }) => attachments.checkAttachable(network))
      checkNetworks()
      const contents = await contentsFor(parts, files)
      return tasks.withFiles(withImageName(spec), ready => addresses.with(spec.networks, given =>
        changes.run(() => {
          checkNetworks() // one may have been replaced during the pull
          return tasks.run({ ...ready, contents, networks: given })
        })))
    },
    execPlace: (which, user) => tasks.execPlace(which, user),
    attachTask: (which, client) => tasks.attachClient(which, client),
    killTask: async (which, signal) => tasks.signal(which, signal),
    stopTask: async (which, graceMs) => {
      tasks.hurry(which)
      return tasks.stop(which, graceMs)
    },
    // Both may have to wait for a process to end, and that end takes its turn in the queue: so they
    // must not, until it has come.
    removeTask: async (which, force, volumes) => {
      tasks.hurry(which)
      return tasks.remove(which, force, volumes)
    },
    waitTask: (which, signal) => waitFor(tasks, which, signal),
    taskLogPath: which => tasks.logPathOf(which),
    cluster,
    services,
    secrets,
    lb: makeLb(core),
    dns,
    faults: parts.faults,
    traffic: parts.traffic,
    ping: makeEcho({ core, clock: systemClock, names: () => dns.names(undefined), findTask: which => tasks.find(which) }),
    packets: makePackets(core, parts.records),
    doctor: makeDoctor({ ...parts, clock: systemClock, statusOf: () => statusOf(parts) }),
    trace: makeTrace({ core, records: parts.records, clock: systemClock, version: parts.version }),
    images: makeImageControl(tasks.images),
    volumes: makeVolumeControl(tasks.volumes, changes, () => systemClock.wallMs()),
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
async function contentsFor({ core, contentsOf }: ControlParts, files: ContentFiles): Promise<FilledFile[]> {
  if (filesOf(files).length === 0) return []
  const { link } = core
  if (link === null) throw notInCluster()
  link.checkManager('use secrets and configs with `tapmesh run`')
  checkFiles(files)
  const known = contentFacts(link.records)
  return contentsOf(link, filesOf({ secrets: plannedFiles('secret', files.secrets ?? [], known),
    configs: plannedFiles('config', files.configs ?? [], known) }))
}

async function statusOf(parts: ControlParts): Promise<StatusView> {
  const { core, networks, vteps } = parts
  const { config, datapath, underlay } = core
  const counters = datapath.counts()
  const obstacles = await parts.obstacles.view()
  return {
    node: config.node.name,
    version: parts.version,
    pid: process.pid,
    startedAt: parts.startedAt,
    underlay: {
      device: underlay.device,
      address: underlay.address,
      port: config.underlay.port,
      mtu: underlay.mtu,
      fault: core.underlayFault,
      udpChecksum: config.underlay.udpChecksum,
      sourcePorts: core.sockets.ports,
    },
    plane: {
      generation: core.generation,
      networks: core.state.networks.length,
      ports: core.taps.size,
      workers: datapath.workers,
      multiQueuePorts: [...core.taps.values()].filter(tap => tap.isMultiQueue).length,
      learned: datapath.learnedCount(),
      flows: flowsInUse(datapath.flows).used,
      features: {
        tcpSegmentation: core.tapKind.offload.tcp,
        udpSegmentation: core.tapKind.offload.udp,
        udpSegment: core.sockets.segmentMax > 0,
        udpGro: core.sockets.gro,
        multiQueue: core.tapKind.steering >= 0,
        uringReads: core.tunnel.uring.reads,
        uringWrites: core.tunnel.uring.writes,
      },
    },
    cluster: parts.cluster.view(),
    lastCluster: parts.cluster.last(),
    networks: networks.list(),
    endpoints: endpointsOf(core),
    vteps: vteps.list(),
    counters: { ...counters, ...parts.dns.counts(), 'log.lines_lost': logLinesLost() },
    dns: parts.dns.view(),
    wayOut: wayOutView(core, parts.wayOut, obstacles),
    obstacles,
    faults: parts.faults.count,
    unsaved: [...core.unsaved.values()].map(({ path, error, sinceMs }) =>
      ({ path, error, since: new Date(sinceMs).toISOString() })),
    drops: { ...datapath.drops(), [DROP_NAMES[DROP_TAP_QUEUE_FULL]]: queueDropsOf(core) },
  }
}

/** The devices are asked at this moment, so that what is shown is true. */
function queueDropsOf(core: Core): number {
  for (const task of core.state.tasks) {
    if (task.endpoints.length > 0) core.queueDrops.look(netnsOf(task), task.endpoints)
  }
  return core.queueDrops.total
}

function endpointsOf(core: Core): EndpointView[] {
  return core.state.tasks.flatMap(task => task.endpoints.flatMap(endpoint => {
    const network = core.networksInUse().find(one => one.id === endpoint.network)
    return network === undefined ? [] : [endpointView(task, endpoint, network)]
  }))
}

async function learnedOf(core: Core): Promise<LearnedView[]> {
  const rows = await core.datapath.learned()
  const names = new Map(core.state.networks.map(network => [network.vni, network.name]))
  const owners = new Map(core.state.tasks.flatMap(task =>
    task.endpoints.map(endpoint => [endpoint.slot, task.name] as const)))
  return rows.map(row => ({
    network: names.get(row.vni) ?? `vni ${row.vni}`,
    mac: formatMac(row.macHigh, row.macLow),
    via: row.port === FROM_UNDERLAY ? formatIpv4(row.address)
      : owners.get(row.port) ?? 'a local port',
    ageMs: row.ageMs,
  }))
}

async function waitFor(tasks: Tasks, which: string, signal: AbortSignal): Promise<WaitView> {
  const { id } = tasks.find(which)
  tasks.hurry(id)
  const aborted = Promise.withResolvers<never>()
  const stop = (): void => aborted.reject(signal.reason)
  signal.addEventListener('abort', stop, { once: true })
  try {
    signal.throwIfAborted()
    const ended = await Promise.race([tasks.ended(id), aborted.promise])
    return { error: ended.error, exitCode: ended.exitCode, state: ended.state }
  } finally {
    signal.removeEventListener('abort', stop)
  }
}
