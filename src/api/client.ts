// The library export "./client": everything that can be asked of a daemon over its socket, typed,
// bounded in time, with the errors that the daemon itself threw.
import type { DnsNameView, DnsWhySpec, DnsWhyView } from '../daemon/dns/views.ts'
import type { Diagnosis, Finding } from '../daemon/doctor/views.ts'
import type { FaultView } from '../daemon/faults/views.ts'
import type { ImagesRemoved, ImageView, PullView, SharedLoginView } from '../daemon/images/views.ts'
import type { BalancedView, FlowsView, LbRuleView } from '../daemon/lb/views.ts'
import type {
  ClusterChangeView, ClusterView, JoinedView, NodeRole, NodeView, PeerView, PingView, TableRowView,
  TableView, TokenView,
} from '../daemon/membership/views.ts'
import type { EchoView } from '../daemon/ping/views.ts'
import type { PacketsView } from '../daemon/packets/views.ts'
import type { ConfigView, SecretView } from '../daemon/secrets/views.ts'
import type {
  ServiceChanged, ServiceLogLine, ServiceProblem, ServiceRebalanced, ServiceTaskView, ServiceView,
} from '../daemon/services/views.ts'
import type {
  ExecPlaceView, LearnedView, NetworkServiceView, NetworkView, StatusView, TaskView, VtepView, WaitView,
} from '../daemon/views.ts'
import type { TraceLineView, TraceView } from '../daemon/trace/views.ts'
import type { TrafficView } from '../daemon/traffic/views.ts'
import type { VolumeView } from '../daemon/volumes/views.ts'
import { UsageError } from '../base/errors.ts'
import { type Ask, askJson, linesOf, part, query, streamOf, textOf, upgradeOf } from './http-client.ts'
import { GRACE_MS_MAX, PING_COUNT, PULL_MS_MAX, VOLUME_COPY_MS_MAX } from './limits.ts'
import { loggedOutput } from './log-frames.ts'
import type { FaultAdd } from './schema/fault.ts'
import type { MountInput } from './schema/mount.ts'
import type {
  ClusterInit, ClusterJoin, ContentCreate, NetworkConnect, NetworkCreate, NetworkPrune, NodeUpdate, PacketsWatch, RegistryLogin, TaskRun,
  VolumeCreate, VolumePrune,
  VtepAdd,
} from './schema/schema.ts'
import type { ServiceCreate, ServiceReplace, ServicesCheck, ServiceUpdate } from './schema/service.ts'
import type { TraceFollow, TraceWhatIf } from './schema/trace.ts'


export {
  AbsentError, ApiError, ConflictError, LimitError, NotFoundError, TapmeshError, UsageError,
} from '../base/errors.ts'
export type { TaskConnection, TaskOutput } from './attach-client.ts'
export type { LoggedOutput } from './log-frames.ts'
export type { Facts } from '../base/errors.ts'

export type {
  ClusterChangeView, ClusterView, JoinedView, LastClusterView, NodeView, PeerView, PingView,
  TableRowView, TableView, TokenView,
} from '../daemon/membership/views.ts'
export type {
  EndpointView, ExecPlaceView, LearnedView, NetworkServiceView, NetworkView, StatusView, TaskState, TaskView,
  VtepView, WaitView,
} from '../daemon/views.ts'
export type {
  BackendView, BalancedView, FlowsView, FlowView, LbRuleView,
} from '../daemon/lb/views.ts'
export type { ContentFile } from '../cluster/secrets/rows.ts'
export type { EchoView } from '../daemon/ping/views.ts'
export type { ConfigView, SecretView } from '../daemon/secrets/views.ts'
export type { DnsNameView, DnsWhyView } from '../daemon/dns/views.ts'
export type { PacketRecordView, PacketsView } from '../daemon/packets/views.ts'
export type { TraceLineView, TraceStepView, TraceView } from '../daemon/trace/views.ts'
export type { LinkView, NodeTrafficView, TaskTrafficView, TrafficView } from '../daemon/traffic/views.ts'
export type {
  HealthCheck, PublishedPort, ServiceChanged, ServiceLogLine, ServiceSpec, ServiceTaskView, ServiceUpdateView,
  ServiceView, UpdatePolicy,
} from '../daemon/services/views.ts'
export type {
  ContentCreate, NetworkConnect, NetworkCreate, NetworkPrune, NodeUpdate, PacketsWatch, TaskHealthCheck, TaskResourcesChange,
  TaskRun, TaskUlimit, VtepAdd,
} from './schema/schema.ts'
export type { ServiceCreate, ServiceReplace, ServicesCheck, ServiceUpdate } from './schema/service.ts'
export type { Diagnosis, FaultAdd, FaultView, Finding, ImagesRemoved, ImageView, MountInput, PullView, VolumeView }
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

const mayPull = ({ image, orImage }: { image?: string | undefined; orImage?: boolean | undefined }): boolean =>
  image !== undefined || orImage === true

/**
 * A client of the daemon at `socketPath`; it holds no connection between two questions. Every
 * function throws ApiError when the daemon does not answer within `timeoutMs`, and otherwise the
 * error that the daemon gave (NotFoundError, ConflictError, …).
 */
export function makeClient(options: ClientOptions = {}) {
  const { socketPath = DEFAULT_SOCKET_PATH, timeoutMs = ANSWER_TIMEOUT_MS } = options
  const ask = <T>(question: Ask) => askJson(socketPath, { timeoutMs, ...question }) as Promise<T>
  const get = <T>(path: string) => ask<T>({ method: 'GET', path })
  const post = <T>(path: string, body: unknown) => ask<T>({ method: 'POST', path, body })
  /** What waits for a registry, or for much to be unpacked. */
  const slowly = <T>(path: string, body: unknown) => ask<T>({ method: 'POST', path, body, timeoutMs: PULL_MS_MAX })
  const remove = (path: string) => ask<void>({ method: 'DELETE', path })
  const stream = (path: string, signal?: AbortSignal) =>
    streamOf(socketPath, { method: 'GET', path, timeoutMs, signal })
  const readLog = (which: string, { signal, ...options }: TaskLogOptions, frames?: true) => {
    const { follow, hold, since, tail, timestamps, until } = options
    const asked = query({ follow, tail, since, until, timestamps, frames, hold })
    return stream(`/v1/tasks/${part(which)}/logs${asked}`, signal)
  }
  return {
    socketPath,
    status: () => get<StatusView>('/v1/status'),
    /** @param node "self"; on managers also "all", or a node by name or id */
    traffic: (node?: string, signal?: AbortSignal) =>
      ask<TrafficView>({ method: 'GET', path: `/v1/traffic${query({ node })}`, signal }),
    /** Packets from now on, until the signal fires; with `past` those that flight recorders have. */
    packets: (body: PacketsWatch = {}, signal?: AbortSignal) => linesOf<PacketsView>(
      streamOf(socketPath, { method: 'POST', path: '/v1/packets', body, timeoutMs, signal })),
    /** What is wrong on this node, and on a manager on all. Takes some 10 seconds. */
    doctor: () => get<Diagnosis>('/v1/doctor'),
    /** In Prometheus' text format. */
    metrics: () => textOf(stream('/v1/metrics')),
    /** Answers what of tasks that are gone was left on this node, and is removed. */
    cleanUp: () => post<string[]>('/v1/doctor/clean', {}),
    /** An archive with what a report of a fault needs: tar and gzip. */
    report: () => stream('/v1/report'),
    /** Packets as they pass, with notes, until there are enough, its time is over, or the signal fires. */
    trace: (body: TraceFollow, signal?: AbortSignal) => linesOf<TraceLineView>(streamOf(socketPath,
      { method: 'POST', path: '/v1/trace', body, timeoutMs, signal })),
    /** What would happen to "tcp a:5000 > web:80"; nothing is sent. */
    whatIf: (body: TraceWhatIf) => post<TraceView>('/v1/trace/what-if', body),
    networks: () => get<NetworkView[]>('/v1/networks'),
    network: (which: string) => get<NetworkView>(`/v1/networks/${part(which)}`),
    createNetwork: (body: NetworkCreate) => post<NetworkView>('/v1/networks', body),
    removeNetwork: (which: string) => remove(`/v1/networks/${part(which)}`),
    networkServices: (which: string) =>
      get<NetworkServiceView[]>(`/v1/networks/${part(which)}/services`),
    connectTask: (network: string, body: NetworkConnect) =>
      post<TaskView>(`/v1/networks/${part(network)}/connect`, body),
    disconnectTask: (network: string, task: string) =>
      post<TaskView>(`/v1/networks/${part(network)}/disconnect`, { task }),
    /** Answers the names of those that are gone. */
    pruneNetworks: (body: NetworkPrune) => post<string[]>('/v1/networks/prune', body),
    vteps: () => get<VtepView[]>('/v1/vteps'),
    addVtep: (body: VtepAdd) => post<VtepView>('/v1/vteps', body),
    removeVtep: ({ address, network }: VtepAdd) =>
      remove(`/v1/vteps/${part(address)}${query({ network })}`),
    learned: () => get<LearnedView[]>('/v1/fdb'),
    tasks: () => get<TaskView[]>('/v1/tasks'),
    task: (which: string) => get<TaskView>(`/v1/tasks/${part(which)}`),
    /** New volumes take in files first. */
    runTask: (given: TaskRun) => orProgram(given, body => ask<TaskView>({ method: 'POST', path: '/v1/tasks', body,
      timeoutMs: timeoutMs + (body.mounts === undefined && !mayPull(body) ? 0 : VOLUME_COPY_MS_MAX)
        + (mayPull(body) ? PULL_MS_MAX : 0) })),
    /** @param volumes also those of its own, which nobody has named */
    removeTask: (which: string, force = false, volumes = false) => remove(
      `/v1/tasks/${part(which)}${query({ force: force || undefined, volumes: volumes || undefined })}`),
    /** With what a command beside it begins. */
    execPlace: (which: string, user?: string) =>
      get<ExecPlaceView>(`/v1/tasks/${part(which)}/exec${query({ user })}`),
    /** Its terminal, or its stdin, stdout and stderr; `close` the connection to leave. */
    attachTask: (which: string) =>
      upgradeOf(socketPath, { method: 'POST', path: `/v1/tasks/${part(which)}/attach`, timeoutMs }),
    killTask: (which: string, signal = 'SIGKILL') =>
      post<void>(`/v1/tasks/${part(which)}/kill`, { signal }),
    /** TERM, then KILL after `graceMs`, or the task's own; answers when the processes are gone. */
    stopTask: (which: string, graceMs?: number) => ask<TaskView>({
      method: 'POST', path: `/v1/tasks/${part(which)}/stop`, body: { graceMs },
      timeoutMs: timeoutMs + (graceMs ?? GRACE_MS_MAX),
    }),
    /** Answers when the process has ended, however long that takes. */
    waitTask: (which: string, signal?: AbortSignal) => ask<WaitView>({
      method: 'GET', path: `/v1/tasks/${part(which)}/wait`, timeoutMs: 0, signal,
    }),
    /** The output of a task; with `follow` until its process has ended. */
    taskLog: (which: string, options: TaskLogOptions = {}) => readLog(which, options),
    /** The same with stdout and stderr kept apart. Notes on missing output are lines of stderr. */
    taskOutput: (which: string, options: TaskLogOptions = {}) =>
      loggedOutput(frames => readLog(which, { ...options, hold: frames && options.hold }, frames)),

    /** null: this node is in no cluster. */
    cluster: () => get<ClusterView | null>('/v1/cluster'),
    initCluster: (body: ClusterInit) =>
      post<{ cluster: ClusterView; worker: TokenView }>('/v1/cluster/init', body),
    joinCluster: (body: ClusterJoin) => ask<JoinedView>({
      method: 'POST', path: '/v1/cluster/join', body, timeoutMs: JOIN_TIMEOUT_MS,
    }),
    leaveCluster: (force = false) => post<void>('/v1/cluster/leave', { force }),
    joinToken: (role: NodeRole) => get<TokenView>(`/v1/cluster/tokens/${part(role)}`),
    rotateJoinToken: (role: NodeRole) =>
      post<TokenView>(`/v1/cluster/tokens/${part(role)}/rotate`, {}),
    rotateKeys: () => post<ClusterView>('/v1/cluster/keys/rotate', {}),
    nodes: () => get<NodeView[]>('/v1/nodes'),
    node: (which: string) => get<NodeView>(`/v1/nodes/${part(which)}`),
    updateNode: (which: string, body: NodeUpdate) =>
      post<NodeView>(`/v1/nodes/${part(which)}/update`, body),
    nodeTasks: (which: string) => get<ServiceTaskView[]>(`/v1/nodes/${part(which)}/tasks`),
    removeNode: (which: string, force = false) =>
      remove(`/v1/nodes/${part(which)}${query({ force: force || undefined })}`),
    pingNode: (which: string, count: number) => ask<PingView>({
      method: 'GET', path: `/v1/nodes/${part(which)}/ping${query({ count })}`,
      timeoutMs: timeoutMs + count * 1000,
    }),
    /** Echoes through the overlay, from a task of this node. */
    ping: (to: string, { count, from }: { count?: number; from?: string | undefined } = {}) => ask<EchoView>({
      method: 'GET', path: `/v1/ping${query({ to, from, count })}`, timeoutMs: timeoutMs + (count ?? PING_COUNT) * 1000,
    }),
    /** @param look find out first whether the tunnels are open */
    peers: (look = false) => get<PeerView[]>(`/v1/peers${query({ look: look || undefined })}`),
    tables: () => get<TableView[]>('/v1/cluster/tables'),
    table: (name: string) => get<TableRowView[]>(`/v1/cluster/tables/${part(name)}`),
    /** Changes from now on, until the signal fires or the daemon stops. */
    watchCluster: (signal?: AbortSignal) =>
      linesOf<ClusterChangeView>(stream('/v1/cluster/watch', signal)),

    services: () => get<ServiceView[]>('/v1/services'),
    service: (which: string) => get<ServiceView>(`/v1/services/${part(which)}`),
    serviceTasks: (which: string) =>
      get<ServiceTaskView[]>(`/v1/services/${part(which)}/tasks`),
    createService: (given: ServiceCreate) => orProgram(given, body => ask<ServiceChanged>({ method: 'POST',
      path: '/v1/services', body, timeoutMs: timeoutMs + (mayPull(body) ? PULL_MS_MAX : 0) })),
    /** A dry run: why these services could not be created or replaced. */
    checkServices: (body: ServicesCheck) => post<{ problems: ServiceProblem[] }>('/v1/services/check', body),
    updateService: (which: string, body: ServiceUpdate) =>
      ask<ServiceChanged>({ method: 'POST', path: `/v1/services/${part(which)}/update`, body,
        timeoutMs: timeoutMs + (mayPull(body) ? PULL_MS_MAX : 0) }),
    /** What `body` does not say is as in a new service. */
    replaceService: (which: string, body: ServiceReplace) =>
      ask<ServiceChanged>({ method: 'POST', path: `/v1/services/${part(which)}/replace`, body,
        timeoutMs: timeoutMs + (mayPull(body) ? PULL_MS_MAX : 0) }),
    rollBackService: (which: string, version?: number) =>
      post<ServiceChanged>(`/v1/services/${part(which)}/rollback`, { version }),
    rebalanceService: (which: string) => post<ServiceRebalanced>(`/v1/services/${part(which)}/rebalance`, {}),
    removeService: (which: string, options: { version?: number } = {}) => ask<{ pending: string[] }>(
      { method: 'DELETE', path: `/v1/services/${part(which)}${query({ version: options.version })}` }),
    /** Output of a service's tasks on all nodes, or of one task by its id. */
    serviceLogs: (which: string, { follow, tail, since, until, signal }: LogOptions = {}) =>
      linesOf<ServiceLogLine>(stream(
        `/v1/services/${part(which)}/logs${query({ follow, tail, since, until })}`, signal)),

    secrets: () => get<SecretView[]>('/v1/secrets'),
    secret: (which: string) => get<SecretView>(`/v1/secrets/${part(which)}`),
    createSecret: (body: ContentCreate) => post<SecretView>('/v1/secrets', body),
    /** What a service uses stays, and a ConflictError names the service. */
    removeSecret: (which: string) => remove(`/v1/secrets/${part(which)}`),
    configs: () => get<SecretView[]>('/v1/configs'),
    /** With its content, on managers. */
    config: (which: string) => get<ConfigView>(`/v1/configs/${part(which)}`),
    createConfig: (body: ContentCreate) => post<SecretView>('/v1/configs', body),
    removeConfig: (which: string) => remove(`/v1/configs/${part(which)}`),
    volumes: () => get<VolumeView[]>('/v1/volumes'),
    volume: (name: string) => get<VolumeView>(`/v1/volumes/${part(name)}`),
    createVolume: (body: VolumeCreate) => post<VolumeView>('/v1/volumes', body),
    removeVolume: (name: string) => remove(`/v1/volumes/${part(name)}`),
    /** Answers the names of those that are gone. */
    pruneVolumes: (body: VolumePrune) => post<string[]>('/v1/volumes/prune', body),

    images: () => get<ImageView[]>('/v1/images'),
    /** Those that are being pulled. */
    pulls: () => get<PullView[]>('/v1/images/pulls'),
    pullImage: (name: string) => slowly<ImageView>('/v1/images/pull', { name }),
    /** Answers names. @param path of an archive on the node */
    loadImages: (path: string) => slowly<string[]>('/v1/images/load', { path }),
    removeImage: (name: string, force = false) => slowly<ImagesRemoved>('/v1/images/remove', { name, force }),
    pruneImages: (all = false) => slowly<ImagesRemoved>('/v1/images/prune', { all }),
    logIn: (body: RegistryLogin) => slowly<void>('/v1/registries/login', body),
    shareLogin: (image: string) => slowly<SharedLoginView>('/v1/registries/share', { image }),
    logOut: (registry: string) => slowly<void>('/v1/registries/logout', { registry }),

    faults: () => get<FaultView[]>('/v1/faults'),
    addFault: (body: FaultAdd) => post<FaultView>('/v1/faults', body),
    removeFault: (id: string) => remove(`/v1/faults/${part(id)}`),
    /** Answers the ids of those that are gone. */
    removeFaults: () => ask<string[]>({ method: 'DELETE', path: '/v1/faults' }),

    balanced: () => get<BalancedView[]>('/v1/lb/services'),
    lbRules: () => get<LbRuleView[]>('/v1/lb/rules'),
    flows: (options: { service?: string | undefined; limit?: number | undefined } = {}) =>
      get<FlowsView>(`/v1/lb/flows${query(options)}`),
    dnsNames: (task?: string) => get<DnsNameView[]>(`/v1/dns/names${query({ task })}`),
    dnsWhy: ({ name, type, task }: DnsWhySpec) =>
      get<DnsWhyView>(`/v1/dns/why${query({ name, type, task })}`),
  }
}
