// The library export "./client": everything that can be asked of a daemon over its socket, typed,
// bounded in time, with the errors that the daemon itself threw.
import { text as textOf } from 'node:stream/consumers'
import type { HoldLevel } from '../cluster/features/level.ts'
import type { DnsNameView, DnsWhySpec, DnsWhyView } from '../daemon/network/dns/views.ts'
import type { Diagnosis, Finding } from '../daemon/diagnostics/doctor/views.ts'
import type { FaultView } from '../daemon/diagnostics/faults/views.ts'
import type { ImageImport, ImagesRemoved, ImageView, PullView, SharedLoginView } from '../daemon/runtime/images/views.ts'
import type { HostPlanView } from '../daemon/network/host/views.ts'
import type { BalancedView, FlowsView, LbRuleView } from '../daemon/network/lb/views.ts'
import type {
  ClusterChangeView, ClusterView, FeatureLevelView, JoinedView, NodeRole, NodeView, PeerView, PingView, TableRowView, TableView, TokenView,
  UpdatedNodeView,
} from '../daemon/orchestrator/membership/views.ts'
import type { KubernetesUpdate } from '../cluster/policy/kubernetes.ts'
import type { PolicyChanged, PolicyView } from '../daemon/orchestrator/policies/views.ts'
import type { EchoView } from '../daemon/diagnostics/ping/views.ts'
import type { PacketsView } from '../daemon/diagnostics/packets/views.ts'
import type { ConfigView, SecretView } from '../daemon/runtime/secrets/views.ts'
import type {
  AcceptedService, ServiceChanged, ServiceLogLine, ServiceProblem, ServiceRebalanced, ServiceTaskView, ServiceView,
} from '../daemon/orchestrator/services/views.ts'
import type { ExecPlaceView, TaskView, WaitView } from '../daemon/runtime/tasks/views.ts'
import type {
  FdbEntryView, LearnedView, NetworkServiceView, NetworkView, VtepEntryView, VtepView,
} from '../daemon/network/networks/views.ts'
import type { FloatingAddressChanged, FloatingAddressView } from '../daemon/network/floating/views.ts'
import type { ConnectionsQuery, ConnectionsView } from '../daemon/network/policy/views.ts'
import type { StatusView } from '../daemon/diagnostics/status/views.ts'
import type { TraceLineView, TraceView } from '../daemon/diagnostics/trace/views.ts'
import type { TaskStatsView } from '../daemon/runtime/stats/views.ts'
import type { TrafficView } from '../daemon/diagnostics/traffic/views.ts'
import type { ClusterVolumeView, VolumeView } from '../daemon/runtime/volumes/views.ts'
import { UsageError } from '../base/errors.ts'
import { makeCall } from './http-client.ts'
import { GRACE_MS_MAX, PING_COUNT, PULL_MS_MAX, SETUP_MS_MAX, VOLUME_COPY_MS_MAX } from './limits.ts'
import { loggedOutput } from './log-frames.ts'
import type { MountInput } from '../cluster/services/spec/mounts.ts'
import type { ClusterFlowsQuery, ClusterFlowsView } from '../daemon/diagnostics/flows/views.ts'
import type { FaultAdd } from './schema/fault.ts'
import type { FloatingAddressCreate, FloatingAddressUpdate } from './schema/floating.ts'
import type { PolicyCreate, PolicyReplace } from './schema/policy.ts'
import type {
  ClusterInit, ClusterJoin, ClusterUpdate, ContentCreate, NetworkConnect, NetworkCreate, NetworkPrune, NodeUpdate, PacketsWatch, RegistryLogin, TaskRun,
  VolumeCreate, VolumePrune,
  VtepAdd,
} from './schema/schema.ts'
import type { ServiceCreate, ServiceReplace, ServicesCheck, ServiceUpdate } from './schema/service.ts'
import type { TraceFollow, TraceWhatIf } from './schema/trace.ts'

export {
  AbsentError, ApiError, ConflictError, LimitError, NoMajorityError, NotFoundError, TapmeshError, UsageError,
} from '../base/errors.ts'
export type { TaskConnection, TaskOutput } from './attach-client.ts'
export type { LoggedOutput } from './log-frames.ts'
export type { Facts } from '../base/errors.ts'

export type {
  ClusterChangeView, ClusterView, JoinedView, LastClusterView, NodeView, PeerView, PingView, UpdatedNodeView,
  TableRowView, TableView, TokenView,
} from '../daemon/orchestrator/membership/views.ts'
export type { EndpointView } from '../daemon/network/endpoints/views.ts'
export type {
  FdbEntryView, LearnedView, NetworkServiceView, NetworkView, VtepEntryView, VtepView,
} from '../daemon/network/networks/views.ts'
export type { ExecPlaceView, TaskState, TaskView, WaitView } from '../daemon/runtime/tasks/views.ts'
export type { ConnectionsView, ConnectionView, PartyView } from '../daemon/network/policy/views.ts'
export type { ClusterFlowsView, ClusterFlowView, FlowEndView, FlowVerdict } from '../daemon/diagnostics/flows/views.ts'
export type { StatusView } from '../daemon/diagnostics/status/views.ts'
export type { HostObjectView, HostPlanView } from '../daemon/network/host/views.ts'
export type {
  BackendView, BalancedView, FlowsView, FlowView, LbRuleView,
} from '../daemon/network/lb/views.ts'
export type { PolicySpec } from '../cluster/policy/spec.ts'
export type { FloatingAddressChanged, FloatingAddressCreate, FloatingAddressUpdate, FloatingAddressView }
export type { PolicyChanged, PolicyCreate, PolicyReplace, PolicyView }
export type { ContentFile } from '../cluster/secrets/rows.ts'
export type { EchoView } from '../daemon/diagnostics/ping/views.ts'
export type { ConfigView, SecretView } from '../daemon/runtime/secrets/views.ts'
export type { DnsNameView, DnsWhyView } from '../daemon/network/dns/views.ts'
export type { PacketRecordView, PacketsView } from '../daemon/diagnostics/packets/views.ts'
export type { TraceLineView, TraceStepView, TraceView } from '../daemon/diagnostics/trace/views.ts'
export type { TaskStatsView } from '../daemon/runtime/stats/views.ts'
export type { LinkView, NodeTrafficView, TaskTrafficView, TrafficView } from '../daemon/diagnostics/traffic/views.ts'
export type {
  HealthCheck, PublishedPort, ServiceChanged, ServiceLogLine, ServiceTaskView, ServiceUpdateView, ServiceView,
  ShownSpec, ShownSpec as ServiceSpec, UpdatePolicy,
} from '../daemon/orchestrator/services/views.ts'
export type { FeatureLevelView }
export type {
  ContentCreate, NetworkConnect, NetworkCreate, NetworkPrune, NodeUpdate, PacketsWatch, TaskRun, VtepAdd,
} from './schema/schema.ts'
export type { ResourcesChange as TaskResourcesChange, Ulimit as TaskUlimit } from '../cluster/services/spec/resources.ts'
export type { TaskHealthCheck } from '../cluster/services/spec/task-template.ts'
export type { ServiceCreate, ServiceReplace, ServicesCheck, ServiceUpdate } from './schema/service.ts'
export type { Diagnosis, FaultAdd, FaultView, Finding, ImagesRemoved, ImageView, MountInput, PullView, VolumeView }
export type { ClusterVolumeView }
export type { TraceFollow, TraceWhatIf } from './schema/trace.ts'

export const DEFAULT_SOCKET_PATH = '/run/tapmesh/tapmesh.sock'
export const ANSWER_TIMEOUT_MS = 30_000
/** A join waits for another machine, and perhaps for a node of the same name to be gone. */
const JOIN_TIMEOUT_MS = 90_000

/** `since` and `until` are times in the form of RFC 3339. */
export type LogOptions = { follow?: boolean; tail?: number; since?: string; until?: string; signal?: AbortSignal }
export type TaskLogOptions = LogOptions & { timestamps?: boolean; hold?: boolean }
export type ClientOptions = { socketPath?: string; timeoutMs?: number }
export type Client = ReturnType<typeof makeClient>

/** A daemon from before an upgrade knows of no images, and refuses the word: there a program is meant. */
async function orProgram<B extends { orImage?: boolean | undefined }, T>(body: B, post: (body: B) => Promise<T>): Promise<T> {
  try {
    return await post(body)
  } catch (error) {
    if (body.orImage !== true || !(error instanceof UsageError) || !error.message.includes('orImage')) throw error
    return post({ ...body, orImage: undefined })
  }
}

const pullMs = ({ image, orImage }: { image?: string | undefined; orImage?: boolean | undefined }): number =>
  image !== undefined || orImage === true ? PULL_MS_MAX : 0

/**
 * A client of the daemon at `socketPath`; it holds no connection between two questions. Every
 * function throws ApiError when the daemon does not answer within `timeoutMs`, and otherwise the
 * error that the daemon gave (NotFoundError, ConflictError, …).
 */
export function makeClient(options: ClientOptions = {}) {
  const { socketPath = DEFAULT_SOCKET_PATH, timeoutMs = ANSWER_TIMEOUT_MS } = options
  const call = makeCall(socketPath, timeoutMs)
  const longer = (extraMs: number) => ({ timeoutMs: timeoutMs + extraMs })
  /** For calls that wait for a registry, or for an image to be unpacked. */
  const slowly = { timeoutMs: PULL_MS_MAX }
  const readLog = (which: string, { follow, hold, signal, since, tail, timestamps, until }: TaskLogOptions,
    frames?: true) => call('taskLog', which, { follow, tail, since, until, timestamps, frames, hold }, { signal })
  // Return types are written out so that the published declarations name them.
  return {
    socketPath,
    status: (): Promise<StatusView> => call('status'),
    /** @param node "self"; on managers also "all", or a node by name or id */
    traffic: (node?: string, signal?: AbortSignal): Promise<TrafficView> => call('traffic', { node }, { signal }),
    /** The resource usage of the running tasks on this node. */
    stats: (signal?: AbortSignal): Promise<TaskStatsView[]> => call('stats', { signal }),
    /** What the tasks that network policies select have connected to and accepted; on a manager, on all nodes. */
    connections: (query: ConnectionsQuery = {}, signal?: AbortSignal): Promise<ConnectionsView> =>
      call('connections', query, { signal }),
    clusterFlows: (query: ClusterFlowsQuery = {}, signal?: AbortSignal): Promise<ClusterFlowsView> =>
      call('clusterFlows', query, { signal }),
    /** Packets from now on, until the signal fires; with `past` those that flight recorders have. */
    packets: (body: PacketsWatch = {}, signal?: AbortSignal): AsyncGenerator<PacketsView> =>
      call('packets', body, { signal }),
    /** What is wrong on this node, and on a manager on all. Takes some 10 seconds. */
    doctor: (): Promise<Diagnosis> => call('doctor'),
    /** In Prometheus' text format. */
    metrics: () => textOf(call('metrics')),
    /** Answers what of tasks that are gone was left on this node, and is removed. */
    cleanUp: () => call('cleanUp'),
    /** An archive with what a report of a fault needs: tar and gzip. */
    report: () => call('report'),
    /** Packets as they pass, with notes, until there are enough, its time is over, or the signal fires. */
    trace: (body: TraceFollow, signal?: AbortSignal): AsyncGenerator<TraceLineView> => call('trace', body, { signal }),
    /** What would happen to "tcp a:5000 > web:80"; nothing is sent. */
    whatIf: (body: TraceWhatIf): Promise<TraceView> => call('whatIf', body),
    networks: (): Promise<NetworkView[]> => call('networks'),
    network: (which: string): Promise<NetworkView> => call('network', which),
    createNetwork: (body: NetworkCreate): Promise<NetworkView> => call('createNetwork', body),
    removeNetwork: (which: string) => call('removeNetwork', which),
    exposeNetwork: (which: string, body: { route?: boolean; pods?: boolean } = {}): Promise<NetworkView> =>
      call('exposeNetwork', which, body),
    hideNetwork: (which: string): Promise<NetworkView> => call('hideNetwork', which),
    networkServices: (which: string): Promise<NetworkServiceView[]> => call('networkServices', which),
    connectTask: (network: string, body: NetworkConnect): Promise<TaskView> => call('connectTask', network, body),
    disconnectTask: (network: string, task: string): Promise<TaskView> => call('disconnectTask', network, { task }),
    /** Answers the names of those that are gone. */
    pruneNetworks: (body: NetworkPrune) => call('pruneNetworks', body),
    hostPlan: (): Promise<HostPlanView> => call('hostPlan'),
    vteps: (): Promise<VtepView[]> => call('vteps'),
    addVtep: (body: VtepAdd): Promise<VtepView> => call('addVtep', body),
    removeVtep: ({ address, network }: VtepAdd) => call('removeVtep', address, { network }),
    learned: (): Promise<LearnedView[]> => call('learned'),
    fdbEntries: (): Promise<FdbEntryView[]> => call('fdbEntries'),
    vtepEntries: (): Promise<VtepEntryView[]> => call('vtepEntries'),
    tasks: (): Promise<TaskView[]> => call('tasks'),
    task: (which: string): Promise<TaskView> => call('task', which),
    /** New volumes take in files first. */
    runTask: (given: TaskRun): Promise<TaskView> => orProgram(given, body => call('runTask', body, longer(SETUP_MS_MAX
      + pullMs(body) + (body.mounts === undefined && pullMs(body) === 0 ? 0 : VOLUME_COPY_MS_MAX)))),
    /** @param volumes also those of its own, which nobody has named */
    removeTask: (which: string, force = false, volumes = false) =>
      call('removeTask', which, { force: force || undefined, volumes: volumes || undefined }),
    /** With what a command beside it begins. */
    execPlace: (which: string, user?: string): Promise<ExecPlaceView> => call('execPlace', which, { user }),
    /** Its terminal, or its stdin, stdout and stderr; `close` the connection to leave. */
    attachTask: (which: string) => call('attachTask', which),
    killTask: (which: string, signal = 'SIGKILL') => call('killTask', which, { signal }),
    /** TERM, then KILL after `graceMs`, or the task's own; answers when the processes are gone. */
    stopTask: (which: string, graceMs?: number): Promise<TaskView> =>
      call('stopTask', which, { graceMs }, longer(graceMs ?? GRACE_MS_MAX)),
    /** Answers when the process has ended, however long that takes. */
    waitTask: (which: string, signal?: AbortSignal): Promise<WaitView> =>
      call('waitTask', which, { timeoutMs: 0, signal }),
    /** The output of a task; with `follow` until its process has ended. */
    taskLog: (which: string, options: TaskLogOptions = {}) => readLog(which, options),
    /** The same with stdout and stderr kept apart. Notes on missing output are lines of stderr. */
    taskOutput: (which: string, options: TaskLogOptions = {}) =>
      loggedOutput(frames => readLog(which, { ...options, hold: frames && options.hold }, frames)),

    /** null: this node is in no cluster. */
    cluster: (): Promise<ClusterView | null> => call('cluster'),
    initCluster: (body: ClusterInit): Promise<{ cluster: ClusterView; worker: TokenView; notices?: string[] }> =>
      call('initCluster', body),
    updateCluster: (body: ClusterUpdate): Promise<ClusterView> => call('updateCluster', body),
    joinCluster: (body: ClusterJoin): Promise<JoinedView> => call('joinCluster', body, { timeoutMs: JOIN_TIMEOUT_MS }),
    leaveCluster: (force = false) => call('leaveCluster', { force }),
    joinToken: (role: NodeRole): Promise<TokenView> => call('joinToken', role),
    rotateJoinToken: (role: NodeRole): Promise<TokenView> => call('rotateJoinToken', role),
    featureLevel: (): Promise<FeatureLevelView> => call('featureLevel'),
    setFeatureLevel: (body: { max: HoldLevel | null }): Promise<FeatureLevelView> => call('setFeatureLevel', body),
    /** A compressed tar archive, which is complete only if the iteration ends without an error. */
    backup: () => call('backup'),
    rotateKeys: (): Promise<ClusterView> => call('rotateKeys'),
    nodes: (): Promise<NodeView[]> => call('nodes'),
    node: (which: string): Promise<NodeView> => call('node', which),
    updateNode: (which: string, body: NodeUpdate): Promise<UpdatedNodeView> => call('updateNode', which, body),
    /** @param all include every shared and disposable volume */
    clusterVolumes: (all = false): Promise<ClusterVolumeView[]> => call('clusterVolumes', { all: all || undefined }),
    nodeTasks: (which: string): Promise<ServiceTaskView[]> => call('nodeTasks', which),
    removeNode: (which: string, force = false) => call('removeNode', which, { force: force || undefined }),
    pingNode: (which: string, count: number): Promise<PingView> =>
      call('pingNode', which, { count }, longer(count * 1000)),
    /** Echoes through the overlay, from a task of this node. */
    ping: (to: string, { count, from, ipv6 }: { count?: number; from?: string | undefined; ipv6?: boolean } = {},
    ): Promise<EchoView> =>
      call('ping', { to, from, count, ipv6: ipv6 || undefined }, longer((count ?? PING_COUNT) * 1000)),
    /** @param look find out first whether the tunnels are open */
    peers: (look = false): Promise<PeerView[]> => call('peers', { look: look || undefined }),
    tables: (): Promise<TableView[]> => call('tables'),
    table: (name: string): Promise<TableRowView[]> => call('table', name),
    /** Changes from now on, until the signal fires or the daemon stops. */
    watchCluster: (signal?: AbortSignal): AsyncGenerator<ClusterChangeView> => call('watchCluster', { signal }),

    services: (): Promise<ServiceView[]> => call('services'),
    service: (which: string): Promise<ServiceView> => call('service', which),
    serviceTasks: (which: string): Promise<ServiceTaskView[]> => call('serviceTasks', which),
    createService: (given: ServiceCreate): Promise<ServiceChanged> =>
      orProgram(given, body => call('createService', body, longer(pullMs(body)))),
    /** All of them in one change, or none. */
    createServices: (services: (ServiceCreate & { name: string })[]): Promise<ServiceChanged[]> =>
      call('createServices', { services }, longer(Math.max(0, ...services.map(pullMs)))),
    /** A dry run: why these services could not be created or replaced. */
    checkServices: (body: ServicesCheck): Promise<{ problems: ServiceProblem[]; accepted: AcceptedService[] }> =>
      call('checkServices', body),
    updateService: (which: string, body: ServiceUpdate): Promise<ServiceChanged> =>
      call('updateService', which, body, longer(pullMs(body))),
    /** What `body` does not say is as in a new service. */
    replaceService: (which: string, body: ServiceReplace): Promise<ServiceChanged> =>
      call('replaceService', which, body, longer(pullMs(body))),
    rollBackService: (which: string, version?: number): Promise<ServiceChanged> =>
      call('rollBackService', which, { version }),
    rebalanceService: (which: string): Promise<ServiceRebalanced> => call('rebalanceService', which),
    removeService: (which: string, options: { version?: number } = {}) =>
      call('removeService', which, { version: options.version }),
    /** Output of a service's tasks on all nodes, or of one task by its id. */
    serviceLogs: (which: string, { follow, tail, since, until, signal }: LogOptions = {},
    ): AsyncGenerator<ServiceLogLine> => call('serviceLogs', which, { follow, tail, since, until }, { signal }),

    floatingAddresses: (): Promise<FloatingAddressView[]> => call('floatingAddresses'),
    floatingAddress: (address: string): Promise<FloatingAddressView> => call('floatingAddress', address),
    /** Like the next one, it returns once a node holds the address, or with a warning. */
    createFloatingAddress: (body: FloatingAddressCreate): Promise<FloatingAddressChanged> =>
      call('createFloatingAddress', body),
    updateFloatingAddress: (address: string, body: FloatingAddressUpdate): Promise<FloatingAddressChanged> =>
      call('updateFloatingAddress', address, body),
    removeFloatingAddress: (address: string, options: { force?: boolean } = {}) =>
      call('removeFloatingAddress', address, { force: options.force }),

    policies: (): Promise<PolicyView[]> => call('policies'),
    policy: (which: string): Promise<PolicyView> => call('policy', which),
    /** Like the next two, it returns once the reachable nodes enforce the change. */
    createPolicy: (body: PolicyCreate): Promise<PolicyChanged> => call('createPolicy', body),
    replacePolicy: (which: string, body: PolicyReplace): Promise<PolicyChanged> => call('replacePolicy', which, body),
    removePolicy: (which: string, options: { version?: number } = {}) =>
      call('removePolicy', which, { version: options.version }),
    updateKubernetes: (body: KubernetesUpdate, signal?: AbortSignal) => call('updateKubernetes', body, { signal }),

    secrets: (): Promise<SecretView[]> => call('secrets'),
    secret: (which: string): Promise<SecretView> => call('secret', which),
    createSecret: (body: ContentCreate): Promise<SecretView> => call('createSecret', body),
    /** What a service uses stays, and a ConflictError names the service. */
    removeSecret: (which: string) => call('removeSecret', which),
    configs: (): Promise<SecretView[]> => call('configs'),
    /** With its content, on managers. */
    config: (which: string): Promise<ConfigView> => call('config', which),
    createConfig: (body: ContentCreate): Promise<SecretView> => call('createConfig', body),
    removeConfig: (which: string) => call('removeConfig', which),
    volumes: (): Promise<VolumeView[]> => call('volumes'),
    volume: (name: string): Promise<VolumeView> => call('volume', name),
    createVolume: (body: VolumeCreate): Promise<VolumeView> => call('createVolume', body),
    removeVolume: (name: string) => call('removeVolume', name),
    /** A tar archive, which is complete only if the iteration ends without an error. */
    exportVolume: (name: string, { force, signal }: { force?: boolean; signal?: AbortSignal } = {}) =>
      call('exportVolume', name, { force: force || undefined }, { timeoutMs: 0, signal }),
    /** Creates the volume from a tar archive, or fills an empty one. */
    importVolume: (name: string, archive: AsyncIterable<Uint8Array>, signal?: AbortSignal): Promise<VolumeView> =>
      call('importVolume', name, archive, { timeoutMs: 0, signal }),
    /** Answers the names of those that are gone. */
    pruneVolumes: (body: VolumePrune) => call('pruneVolumes', body, slowly),

    images: (): Promise<ImageView[]> => call('images'),
    /** Those that are being pulled. */
    pulls: (): Promise<PullView[]> => call('pulls'),
    pullImage: (name: string): Promise<ImageView> => call('pullImage', { name }, slowly),
    /** Answers names. @param path of an archive on the node */
    loadImages: (path: string) => call('loadImages', { path }, slowly),
    removeImage: (name: string, force = false): Promise<ImagesRemoved> => call('removeImage', { name, force }, slowly),
    pruneImages: (all = false, filters: NetworkPrune = {}): Promise<ImagesRemoved> =>
      call('pruneImages', { all, ...filters }, slowly),
    saveImages: (names: readonly string[]) => call('saveImages', { names: names.join() }, { timeoutMs: 0 }),
    importImage: (archive: AsyncIterable<Uint8Array>, { changes, ...spec }: ImageImport): Promise<ImageView> =>
      call('importImage', { ...spec, changes: changes.join('\n') }, archive, { timeoutMs: 0 }),
    tagImage: (name: string, tag: string) => call('tagImage', { name, tag }, slowly),
    imageHistory: (name: string) => call('imageHistory', { name }, slowly),
    pruneSystem: (body: NetworkPrune & { all?: boolean; volumes?: boolean }) => call('pruneSystem', body, slowly),
    diskUsage: () => call('diskUsage', slowly),
    logIn: (body: RegistryLogin) => call('logIn', body, slowly),
    shareLogin: (image: string): Promise<SharedLoginView> => call('shareLogin', { image }, slowly),
    logOut: (registry: string) => call('logOut', { registry }, slowly),

    faults: (): Promise<FaultView[]> => call('faults'),
    addFault: (body: FaultAdd): Promise<FaultView> => call('addFault', body),
    removeFault: (id: string) => call('removeFault', id),
    /** Answers the ids of those that are gone. */
    removeFaults: () => call('removeFaults'),

    balanced: (): Promise<BalancedView[]> => call('balanced'),
    lbRules: (): Promise<LbRuleView[]> => call('lbRules'),
    flows: (options: { service?: string | undefined; limit?: number | undefined } = {}): Promise<FlowsView> =>
      call('flows', options),
    dnsNames: (task?: string): Promise<DnsNameView[]> => call('dnsNames', { task }),
    dnsWhy: ({ name, type, task }: DnsWhySpec): Promise<DnsWhyView> => call('dnsWhy', { name, type, task }),
  }
}
