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
  task: z.string().describe('Name of its task'),
  taskId: z.string(),
  network: z.string().describe('Name of its network'),
  interface: z.string().describe('As the task sees it: "eth0"'),
  address: z.string().describe('IPv4, without the prefix: "10.0.1.8"'),
  prefix: z.int(),
  mac: z.string(),
  ipv6: z.string().describe('The link-local one; empty where the MTU is below 1280'),
  mtu: z.int(),
  promiscuous: z.boolean().describe('It may send from any address, and hears what nobody takes'),
}).meta({ id: 'Endpoint' })
/** The interface of a task in a network. */
export interface EndpointView extends z.output<typeof endpointShape> {}

export const networkShape = z.strictObject({
  id: z.string().describe('25 digits of base 36; of a "bridge" 64 hex digits'),
  name: z.string(),
  driver: z.string().describe('"overlay"; or "bridge": the gateway network of the node, no VNI'),
  scope: z.string().describe('"swarm": of the cluster; "local": of this node alone'),
  createdAt: time,
  subnet: z.string().describe('"10.0.1.0/24"'),
  gateway: z.string(),
  vni: z.int(),
  mtu: z.int().describe('Of its tasks, octets'),
  labels,
  attachable: z.boolean().describe('Tasks of POST /v1/tasks may join, not only those of services'),
  internal: z.boolean().describe('Its tasks get no way out of the cluster'),
  encrypted: z.boolean().optional().describe('Frames between nodes are sealed; absent: they are not'),
  sealing: sealingShape.optional().describe('Of an encrypted network of the cluster'),
  ingress: z.boolean().describe('It is the one of published ports, which nobody made'),
  skipped: z.array(z.strictObject({ subnet: z.string(), reason: z.string() }))
    .describe('Subnets that were passed over when this one was chosen'),
  endpoints: z.array(endpointShape).describe('Those of this node'),
  peers: z.array(z.strictObject({
    node: z.string(), id: z.string(), address: z.string().describe('Of its VTEP'),
  })).describe('Nodes of the cluster that have endpoints in it'),
  vteps: z.array(z.string()),
  lacks: z.array(z.strictObject({
    holder: z.string().describe('"web.3", "a task of node2"'), reason: z.string(),
  })).optional().describe('Who is to have an address in it and has none; not in lists'),
}).meta({ id: 'Network' })
export interface NetworkView extends z.output<typeof networkShape> {}

export const vtepShape = z.strictObject({
  address: z.string(),
  port: z.int(),
  network: z.string().nullable().describe('null: for every network'),
  remoteChecksum: z.boolean().describe('It agreed to finish inner checksums'),
}).meta({ id: 'Vtep' })
export interface VtepView extends z.output<typeof vtepShape> {}

export const taskState = z.enum(['created', 'running', 'stopping', 'exited', 'failed'])
export type TaskState = z.output<typeof taskState>

export const taskShape = z.strictObject({
  id: z.string().describe('64 hex digits'),
  name: z.string(),
  state: taskState,
  error: z.string().nullable().describe('Why it failed, or was of no use: it went to the background'),
  pid: z.int().nullable(),
  exitCode: z.int().nullable(),
  hostname: z.string().describe('12 hex digits, unless it was given another one'),
  netns: z.string().describe('As `ip netns` shows it'),
  givenNetns: z.string().nullable()
    .describe('Path of that namespace where somebody else has made it; null: the daemon has'),
  directory: z.string()
    .describe('Folder of the host that holds its log, the files of its own in /etc, and so on'),
  command: z.array(z.string()).describe('Empty: a bare namespace'),
  user: z.string().nullable().describe('null: root'),
  runtime: z.enum(['process', 'crun']),
  rootfs: z.string().nullable(),
  image: z.string().nullable().describe('Its name; null: it runs in none'),
  mounts: z.array(z.strictObject({
    type: z.enum(['bind', 'volume', 'tmpfs']),
    name: z.string().nullable().describe('Of a volume'),
    source: z.string().describe('Where its files are on this node; empty: in memory'),
    target: z.string(),
    readOnly: z.boolean(),
  })),
  readOnly: z.boolean().describe('It can write to nothing but its mounts'),
  stopGraceMs: z.int().describe('From SIGTERM to SIGKILL'),
  health: z.strictObject({
    status: z.enum(['starting', 'healthy', 'unhealthy']),
    failures: count.describe('Checks that failed one after the other'),
    output: z.string().describe('Of the last check'),
  }).nullable().describe('null: it has no check, or no process'),
  resources: taskResources.nullable().describe('Its limits; null: it may use what the host has'),
  oomKilled: z.boolean().describe('It has ended because its memory was full'),
  cgroups: z.array(z.string()).describe('Folders of its control groups, while it runs'),
  tty: z.boolean().describe('It has a terminal'),
  stdin: z.enum(['none', 'open', 'once'])
    .describe('"none": it is empty; "once": it ends with the first who is attached and ends his'),
  labels,
  service: z.strictObject({ service: z.string(), slot: z.string(), taskId: z.string() })
    .nullable().describe('The service whose task it is; null: it was started by hand'),
  ports: z.array(portShape).describe('That its service publishes, while it lives'),
  createdAt: time,
  startedAt: time.nullable(),
  finishedAt: time.nullable(),
  promiscuous: z.boolean(),
  remove: z.boolean().describe('It is removed when its process ends'),
  endpoints: z.array(endpointShape),
  wayOut: plugShape.nullable().describe('Its way out of the cluster; null: it has none'),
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
    generation: count.describe('Of the tables that the packet workers have'),
    networks: count,
    ports: count,
    workers: count.describe('Packet workers'),
    multiQueuePorts: count.describe('Ports of which each worker reads a queue of its own'),
    learned: count,
    flows: count.describe('Flows to virtual addresses'),
    features: z.strictObject({
      tcpSegmentation: z.boolean(),
      udpSegmentation: z.boolean(),
      udpSegment: z.boolean(),
      udpGro: z.boolean(),
      multiQueue: z.boolean(),
      uringReads: z.boolean().optional(),
      uringWrites: z.boolean().optional(),
    }).describe('What this kernel has and the configuration leaves on'),
  }),
  cluster: clusterShape.nullable().describe('null: this node is in no cluster'),
  lastCluster: lastClusterShape.nullable()
    .describe('The one that removed this node, or that has not heard that it left'),
  networks: z.array(networkShape),
  endpoints: z.array(endpointShape),
  vteps: z.array(vtepShape),
  dns: z.strictObject({
    servers: count.describe('Tasks whose names are served'),
    upstreams: z.array(z.string()).describe('Name servers of the host'),
  }),
  wayOut: wayOutShape.describe('How tasks reach what is outside of the cluster'),
  obstacles: z.array(obstacleShape)
    .describe('Settings of this host that keep something from working'),
  faults: count.optional().describe('Faults that somebody has made on purpose: GET /v1/faults'),
  unsaved: z.array(z.strictObject({ path: z.string(), error: z.string(), since: time }))
    .describe('What the disk does not take of what is to outlive the daemon; tried each second'),
  metrics: z.strictObject({ listen: z.string(), fault: z.string().nullable() }).nullable().optional()
    .describe('Where Prometheus can read this node over TCP, and what keeps it from that; null: nowhere'),
  counters: counters.describe('Frames, octets and questions by name; docs/CLI.md explains each'),
  drops: counters.describe('Dropped frames by reason'),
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
  error: z.string().nullable().describe('Why it failed, or was of no use'),
}).meta({ id: 'Ended' })
/** GET /v1/tasks/:task/wait */
export interface WaitView extends z.output<typeof waitShape> {}

export const execPlaceShape = z.strictObject({
  env: z.array(z.string()).describe('"KEY=VALUE" each, all of its environment'),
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
  name: z.string().describe('Empty: tasks that belong to no service'),
  vip: z.string().nullable(),
  ports: z.array(z.strictObject({
    published: z.int(), target: z.int(), protocol: z.string(),
  })),
  tasks: z.array(z.strictObject({
    name: z.string(),
    endpoint: z.string().describe('NODE/PORT, the key of its row'),
    address: z.string(),
    host: z.string().describe('Underlay address of its node'),
  })).describe('Of all nodes'),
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
