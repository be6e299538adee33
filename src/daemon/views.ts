// What the daemon shows to people and programs, and what it can be asked to do. The API answers
// exactly these shapes, docs/openapi.json is made of them, and nothing here is a live object. The
// daemon itself needs only the types: it never loads this file, nor the views of its subjects.
import { z } from 'zod'
import type { ContentFiles, FilledFile } from '../cluster/secrets/rows.ts'
import type { TaskMount } from '../cluster/services/mounts.ts'
import { type ResourcesChange, taskResources } from '../cluster/services/resources.ts'
import type { HealthCheck } from '../cluster/services/rows.ts'
import type { WindowSize } from '../kernel/process/terminal.ts'
import type { DnsControl } from './dns/views.ts'
import type { DoctorControl } from './doctor/views.ts'
import { plugShape, wayOutShape } from './egress/views.ts'
import type { FaultControl } from './faults/views.ts'
import { obstacleShape } from './host/views.ts'
import type { ImageControl } from './images/views.ts'
import type { LbControl } from './lb/views.ts'
import { type ClusterControl, clusterShape, lastClusterShape } from './membership/views.ts'
import type { PacketControl } from './packets/views.ts'
import { sealingShape } from './sealing/views.ts'
import type { SecretControl } from './secrets/views.ts'
import type { EchoControl } from './ping/views.ts'
import { portShape, type ServiceControl } from './services/views.ts'
import type { Covering } from './tasks/rootfs.ts'
import { count, counters, labels, time } from './view-parts.ts'
import type { TraceControl } from './trace/views.ts'
import type { TrafficControl } from './traffic/views.ts'
import type { VolumeControl } from './volumes/views.ts'

export const endpointShape = z.strictObject({
  task: z.string().describe('Task name'),
  taskId: z.string(),
  network: z.string().describe('Network name'),
  interface: z.string().describe('Interface name inside the task, such as "eth0"'),
  address: z.string().describe('IPv4 address without the prefix length, such as "10.0.1.8"'),
  prefix: z.int(),
  mac: z.string(),
  ipv6: z.string().describe('Link-local address; empty if the MTU is below 1280'),
  mtu: z.int(),
  promiscuous: z.boolean().describe('The task may use any source address and receives unknown-unicast frames'),
}).meta({ id: 'Endpoint' })
/** The interface of a task in a network. */
export interface EndpointView extends z.output<typeof endpointShape> {}

export const networkShape = z.strictObject({
  id: z.string().describe('25 base-36 digits; 64 hex digits for a "bridge" network'),
  name: z.string(),
  driver: z.string().describe('"overlay", or "bridge" for the node\'s gateway network, which has no VNI'),
  scope: z.string().describe('"swarm": cluster-wide; "local": this node only'),
  createdAt: time,
  subnet: z.string().describe('"10.0.1.0/24"'),
  gateway: z.string(),
  vni: z.int(),
  mtu: z.int().describe('MTU of task interfaces, in bytes'),
  labels,
  attachable: z.boolean().describe('Standalone tasks (POST /v1/tasks) can attach, in addition to service tasks'),
  internal: z.boolean().describe('The network provides no egress'),
  encrypted: z.boolean().optional().describe('Traffic between nodes is encrypted; absent if it is not'),
  sealing: sealingShape.optional().describe('Encryption state of an encrypted cluster network'),
  ingress: z.boolean().describe('This is the ingress network, which carries the routing mesh'),
  skipped: z.array(z.strictObject({ subnet: z.string(), reason: z.string() }))
    .describe('Subnets skipped during automatic allocation'),
  endpoints: z.array(endpointShape).describe('Endpoints on this node'),
  peers: z.array(z.strictObject({
    node: z.string(), id: z.string(), address: z.string().describe('VTEP address'),
  })).describe('Cluster nodes with endpoints in the network'),
  vteps: z.array(z.string()),
  lacks: z.array(z.strictObject({
    holder: z.string().describe('"web.3", "a task of node2"'), reason: z.string(),
  })).optional().describe('Tasks and services still waiting for an address; omitted in lists'),
}).meta({ id: 'Network' })
export interface NetworkView extends z.output<typeof networkShape> {}

export const vtepShape = z.strictObject({
  address: z.string(),
  port: z.int(),
  network: z.string().nullable().describe('null: all networks'),
  remoteChecksum: z.boolean().describe('The VTEP completes inner checksums'),
}).meta({ id: 'Vtep' })
export interface VtepView extends z.output<typeof vtepShape> {}

export const taskState = z.enum(['created', 'running', 'stopping', 'exited', 'failed'])
export type TaskState = z.output<typeof taskState>

export const taskShape = z.strictObject({
  id: z.string().describe('64 hex digits'),
  name: z.string(),
  state: taskState,
  error: z.string().nullable().describe('Why the task failed, or that its process daemonized'),
  pid: z.int().nullable(),
  exitCode: z.int().nullable(),
  hostname: z.string().describe('12 hex digits unless specified'),
  netns: z.string().describe('Network namespace name, as listed by `ip netns`'),
  givenNetns: z.string().nullable()
    .describe('Path of an externally created network namespace; null if the daemon created it'),
  directory: z.string()
    .describe("Host directory that holds the task's log, its /etc files and other state"),
  command: z.array(z.string()).describe('Empty for a network namespace without a process'),
  user: z.string().nullable().describe('null: root'),
  runtime: z.enum(['process', 'crun']),
  rootfs: z.string().nullable(),
  image: z.string().nullable().describe('Image name; null if the task uses no image'),
  mounts: z.array(z.strictObject({
    type: z.enum(['bind', 'volume', 'tmpfs']),
    name: z.string().nullable().describe('Volume name'),
    source: z.string().describe('Path on this node; empty for a tmpfs'),
    target: z.string(),
    readOnly: z.boolean(),
  })),
  readOnly: z.boolean().describe('The file system is read-only except for mounts'),
  stopGraceMs: z.int().describe('Grace period between SIGTERM and SIGKILL'),
  health: z.strictObject({
    status: z.enum(['starting', 'healthy', 'unhealthy']),
    failures: count.describe('Consecutive failed checks'),
    output: z.string().describe('Output of the last check'),
  }).nullable().describe('null if the task has no health check or no process'),
  resources: taskResources.nullable().describe('Resource limits; null if unlimited'),
  oomKilled: z.boolean().describe('The task was killed for running out of memory'),
  cgroups: z.array(z.string()).describe('Cgroup directories, while the task is running'),
  tty: z.boolean().describe('The task has a pseudo-TTY'),
  stdin: z.enum(['none', 'open', 'once'])
    .describe('"none": stdin is empty; "once": the first client to send EOF closes stdin'),
  labels,
  service: z.strictObject({ service: z.string(), slot: z.string(), taskId: z.string() })
    .nullable().describe('The service that owns the task; null for a standalone task'),
  ports: z.array(portShape).describe('Ports published by its service, while the task is running'),
  createdAt: time,
  startedAt: time.nullable(),
  finishedAt: time.nullable(),
  promiscuous: z.boolean(),
  remove: z.boolean().describe('The task is removed when its process exits'),
  endpoints: z.array(endpointShape),
  wayOut: plugShape.nullable().describe('Egress interface; null if the task has none'),
}).meta({ id: 'Task' })
export interface TaskView extends z.output<typeof taskShape> {}

export const statusShape = z.strictObject({
  node: z.string(),
  version: z.string(),
  pid: z.int(),
  startedAt: time,
  underlay: z.strictObject({
    device: z.string(),
    address: z.string(),
    port: z.int(),
    mtu: z.int(),
    fault: z.string().nullable(),
    udpChecksum: z.boolean(),
    sourcePorts: z.array(z.int()),
  }),
  plane: z.strictObject({
    generation: count.describe('Generation of the forwarding tables in use by the packet workers'),
    networks: count,
    ports: count,
    workers: count.describe('Packet workers'),
    multiQueuePorts: count.describe('Ports with a separate queue for each packet worker'),
    learned: count,
    flows: count.describe('Flows to VIPs'),
    features: z.strictObject({
      tcpSegmentation: z.boolean(),
      udpSegmentation: z.boolean(),
      udpSegment: z.boolean(),
      udpGro: z.boolean(),
      multiQueue: z.boolean(),
      uringReads: z.boolean().optional(),
      uringWrites: z.boolean().optional(),
    }).describe('Features that the kernel supports and the configuration enables'),
  }),
  cluster: clusterShape.nullable().describe('null if this node is not part of a cluster'),
  lastCluster: lastClusterShape.nullable()
    .describe('The previous cluster, if it removed this node or has not learned that the node left'),
  networks: z.array(networkShape),
  endpoints: z.array(endpointShape),
  vteps: z.array(vtepShape),
  dns: z.strictObject({
    servers: count.describe('Tasks served by the embedded DNS server'),
    upstreams: z.array(z.string()).describe('Name servers of the host'),
  }),
  wayOut: wayOutShape.describe('Egress from tasks to destinations outside the cluster'),
  obstacles: z.array(obstacleShape)
    .describe('Host settings that prevent a feature from working'),
  faults: count.optional().describe('Number of injected faults; see GET /v1/faults'),
  unsaved: z.array(z.strictObject({ path: z.string(), error: z.string(), since: time }))
    .describe('State files that could not be written; retried every second'),
  metrics: z.strictObject({ listen: z.string(), fault: z.string().nullable() }).nullable().optional()
    .describe('TCP address of the metrics endpoint and any error listening on it; null if disabled'),
  counters: counters.describe('Counters by name; see docs/reference/counters.md'),
  drops: counters.describe('Dropped frames by reason; see docs/reference/drop-reasons.md'),
}).meta({ id: 'Status' })
/** `underlay.fault`: why it has no address, or lost the one that it had; null: all is well. */
export interface StatusView extends z.output<typeof statusShape> {}

export const learnedShape = z.strictObject({
  network: z.string(),
  mac: z.string(),
  via: z.string().describe('Address of the VTEP'),
  ageMs: z.number(),
}).meta({ id: 'Learned' })
export interface LearnedView extends z.output<typeof learnedShape> {}

export const waitShape = z.strictObject({
  exitCode: z.int().nullable(),
  state: taskState,
  error: z.string().nullable().describe('Why the task failed, or that its process daemonized'),
}).meta({ id: 'Ended' })
/** GET /v1/tasks/:task/wait */
export interface WaitView extends z.output<typeof waitShape> {}

export const execPlaceShape = z.strictObject({
  env: z.array(z.string()).describe('The complete environment, as "KEY=VALUE" entries'),
  workdir: z.string(),
  user: z.strictObject({ uid: z.int(), gid: z.int(), groups: z.array(z.int()) }),
}).meta({ id: 'ExecPlace' })
/** GET /v1/tasks/:task/exec: what a command beside a task begins with. */
export interface ExecPlaceView extends z.output<typeof execPlaceShape> {}

export type NetworkSpec = {
  name: string
  subnet?: string | undefined
  gateway?: string | undefined
  vni?: number | undefined
  mtu?: number | undefined
  labels: Record<string, string>
  attachable: boolean
  internal: boolean
  encrypted?: boolean | undefined
}

export const networkServiceShape = z.strictObject({
  name: z.string().describe('Service name; empty for standalone tasks'),
  vip: z.string().nullable(),
  ports: z.array(z.strictObject({
    published: z.int(), target: z.int(), protocol: z.string(),
  })),
  tasks: z.array(z.strictObject({
    name: z.string(),
    endpoint: z.string().describe("NODE/PORT, the key of the endpoint's table row"),
    address: z.string(),
    host: z.string().describe('Underlay address of its node'),
  })).describe('Tasks on all nodes'),
}).meta({ id: 'NetworkService' })
/** What a network knows of a service; name "": tasks that belong to none. */
export interface NetworkServiceView extends z.output<typeof networkServiceShape> {}

type ConnectSpec = { task: string; address?: string | undefined; interface?: string | undefined }
export type PruneSpec = {
  /** Only those created before, milliseconds since 1970. */
  untilMs?: number | undefined
  /** "KEY" or "KEY=VALUE": only those with all of these, and none of the others. */
  labels: string[]
  labelsNot: string[]
}

export type VtepSpec = {
  address: string
  network?: string | undefined
  remoteChecksum?: boolean | undefined
}

/** One network of a task that is to be started; with address and lease once they are given. */
export type Attachment = Readonly<{
  network: string
  address?: string | undefined
  lease?: string | undefined
  /** What the task calls its device; absent: the next of eth0, eth1, … */
  interface?: string | undefined
}>

export type TaskSpec = {
  name?: string | undefined
  networks: Attachment[]
  /** Path of a network namespace that somebody else has made: the task lives there, and has no command. */
  netns?: string | undefined
  /** A container engine will make one, and put the device there. */
  isHandedOver?: boolean | undefined
  command: string[]
  env: string[]
  workdir?: string | undefined
  /** "name[:group]" or "uid[:gid]", of the root file system that the command sees */
  user?: string | undefined
  /** Absent: the first 12 digits of the id. */
  hostname?: string | undefined
  /** From SIGTERM to SIGKILL. */
  stopGraceMs: number
  labels: Record<string, string>
  service?: TaskView['service'] | undefined
  /** "process": of the host; "crun": inside `rootfs`, by an OCI runtime. */
  runtime: TaskView['runtime']
  /** Absolute path of an unpacked root file system. */
  rootfs?: string | undefined
  /** Name of an image in which it runs. `command` is then what the image's entrypoint is given. */
  image?: string | undefined
  /** As people say it; absent: the same. */
  imageName?: string | undefined
  /** The first word of `command` is an image where this node has no such program. */
  orImage?: boolean | undefined
  /** In place of the image's own. */
  entrypoint?: string[] | undefined
  /** The health check of the image does not count. */
  noHealthcheck?: boolean | undefined
  /** By inImage(): the image is mounted at `rootfs`. */
  unpacked?: Readonly<{ id: string; stopSignal: number }>
  /** What is absent comes from the image's check, or else is the default. */
  health?: Partial<HealthCheck> | undefined
  resources?: ResourcesChange | undefined
  /** Secrets and configs that it sees as files. */
  contents?: readonly FilledFile[] | undefined
  mounts?: (TaskMount & { isOwn?: boolean | undefined })[] | undefined
  /** It can write to nothing but its mounts. */
  readOnly?: boolean | undefined
  /** By withFiles(): folders of volumes that have no name yet, and what the task will see. */
  prepared?: Readonly<{ volumes: ReadonlyMap<string, string>; mounts: readonly Covering[] }>
  tty: boolean
  stdin: TaskView['stdin']
  /** Of its terminal from the beginning. */
  window?: WindowSize | undefined
  /** Its output waits for the first who is attached, but not for ever. */
  awaitsClient: boolean
  promiscuous: boolean
  remove: boolean
}

export type OutputName = 'stdout' | 'stderr'

/** Somebody at the terminal or the pipes of a task. What a terminal shows is all stdout. */
export type AttachedClient = Readonly<{
  /** Settles when there is room for more; the task waits so long. */
  output(from: OutputName, octets: Uint8Array): Promise<void>
  /** The task has ended, and that was all. */
  ended(how: WaitView): void
}>

/** What somebody who is attached can do. */
export type TaskStdio = Readonly<{
  /** Settles when the task has taken it, or its stdin is closed. */
  input(octets: Uint8Array): Promise<void>
  endInput(): void
  resize(window: WindowSize): void
  leave(): void
}>

/** Everything that can be asked of a daemon. Things go by name, id, or unambiguous id prefix. */
export interface Control {
  status(): Promise<StatusView>
  networks(): NetworkView[]
  network(which: string): NetworkView
  createNetwork(spec: NetworkSpec): Promise<NetworkView>
  /** @throws ConflictError that names who uses it */
  removeNetwork(which: string): Promise<void>
  networkServices(which: string): NetworkServiceView[]
  /** Give a task that lives an interface in one more network, or take it away. */
  connectTask(which: string, spec: ConnectSpec): Promise<TaskView>
  disconnectTask(which: string, task: string): Promise<TaskView>
  /** Removes networks that nobody uses, and answers their names. */
  pruneNetworks(spec: PruneSpec): Promise<string[]>
  vteps(): VtepView[]
  addVtep(spec: VtepSpec): Promise<VtepView>
  removeVtep(spec: VtepSpec): Promise<void>
  learned(): Promise<LearnedView[]>
  tasks(): TaskView[]
  task(which: string): TaskView
  /** @param files secrets and configs, on managers alone */
  runTask(spec: TaskSpec, files?: ContentFiles): Promise<TaskView>
  /** @param user absent: that of the task */
  execPlace(which: string, user: string | undefined): ExecPlaceView
  /**
   * Be at the terminal or the pipes of a task, until it ends or one leaves.
   * @throws ConflictError when it has none; LimitError when too many are
   */
  attachTask(which: string, client: AttachedClient): TaskStdio
  /** Send `signal` (for example "SIGINT") to the task's processes. */
  killTask(which: string, signal: NodeJS.Signals): Promise<void>
  /** TERM, then KILL after `graceMs`, or the task's own; answers when the processes are gone. */
  stopTask(which: string, graceMs: number | undefined): Promise<TaskView>
  /**
   * @param volumes also those that nobody has named
   * @throws ConflictError when it runs and `force` is false
   */
  removeTask(which: string, force: boolean, volumes: boolean): Promise<void>
  /** Answers when the process has ended; rejects with the signal's reason when it aborts first. */
  waitTask(which: string, signal: AbortSignal): Promise<WaitView>
  /** The path that names the files of the task's log: see tasks/log-files.ts. */
  taskLogPath(which: string): string
  readonly cluster: ClusterControl
  readonly services: ServiceControl
  readonly secrets: SecretControl
  readonly lb: LbControl
  readonly faults: FaultControl
  readonly dns: DnsControl
  readonly traffic: TrafficControl
  readonly ping: EchoControl
  readonly packets: PacketControl
  readonly doctor: DoctorControl
  readonly trace: TraceControl
  readonly volumes: VolumeControl
  readonly images: ImageControl
}
