// API shapes of tasks, and the request that starts one.
import { z } from 'zod'
import type { FilledFile } from '../../../cluster/secrets/rows.ts'
import type { TaskMount } from '../../../cluster/services/spec/mounts.ts'
import { taskResources } from '../../../cluster/services/spec/resources.ts'
import type { TaskTemplate } from '../../../cluster/services/spec/task-template.ts'
import { count, labels, portShape, time } from '../../common/view-parts.ts'
import { endpointShape, plugShape } from '../../network/endpoints/views.ts'
import { type Attachment } from '../../network/networks/views.ts'
import { routedShape } from '../../network/routed/views.ts'
import { TASK_PHASES } from '../../store/task-phase.ts'
import { recordedOptions, type TaskRecord, taskService, taskState, taskStdin } from '../../store/task-record.ts'
import type { Covering } from './rootfs.ts'
import type { WindowSize } from '../../../kernel/process/terminal.ts'

export type TaskState = z.output<typeof taskState>

export const taskShape = z.strictObject({
  id: z.string().describe('64 hex digits'),
  name: z.string(),
  state: taskState.describe('As stored. A container that does not run is "exited", even before its first start'),
  phase: z.enum(TASK_PHASES).optional().describe('Where it is in its lifecycle. Daemons of earlier releases omit it'),
  paused: z.boolean().optional().describe('Its processes are frozen by `docker pause`'),
  restarting: z.boolean().optional().describe('It has exited, and its Docker restart policy will start it again'),
  error: z.string().nullable().describe('Why the task failed, or that its process daemonized'),
  pid: z.int().nullable(),
  exitCode: z.int().nullable(),
  hostname: z.string().describe('12 hex digits unless specified'),
  netns: z.string().describe('Network namespace name, as listed by `ip netns`; empty on the host network'),
  givenNetns: z.string().nullable()
    .describe('Path of an externally created network namespace; null if the daemon created it'),
  networkContainer: z.string().optional()
    .describe('With the network "container:NAME": the ID of that task, or NAME if it did not exist at creation'),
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
  ...recordedOptions.shape,
  stopSignal: z.int().optional().describe('Number of the signal that stops the task, unless it is SIGTERM'),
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
  stdin: taskStdin.describe('"none": stdin is empty; "once": the first client to send EOF closes stdin'),
  labels,
  service: taskService.strict().nullable().describe('The service that owns the task; null for a standalone task'),
  ports: z.array(portShape).describe('Ports published by the task or its service, while the task is running'),
  createdAt: time,
  startedAt: time.nullable(),
  finishedAt: time.nullable(),
  promiscuous: z.boolean(),
  remove: z.boolean().describe('The task is removed when its process exits'),
  endpoints: z.array(endpointShape),
  wayOut: plugShape.nullable().describe('Egress interface; null if the task has none'),
  routed: routedShape.optional().describe('Present if all traffic of the task is routed through its host'),
  warnings: z.array(z.string()).optional().describe('Only in the response that starts the task, if there are any'),
}).meta({ id: 'Task' })
export interface TaskView extends z.output<typeof taskShape> {}

export const waitShape = taskShape.pick({ exitCode: true, state: true, error: true }).meta({ id: 'Ended' })
/** GET /v1/tasks/:task/wait */
export interface WaitView extends z.output<typeof waitShape> {}

export const execPlaceShape = z.strictObject({
  env: z.array(z.string()).describe('The complete environment, as "KEY=VALUE" entries'),
  workdir: z.string(),
  user: z.strictObject({ uid: z.int(), gid: z.int(), groups: z.array(z.int()) }),
  capabilities: z.array(z.string()).optional().describe('Bounding set of a host process that drops capabilities'),
}).meta({ id: 'ExecPlace' })
/** GET /v1/tasks/:task/exec: what a command beside a task begins with. */
export interface ExecPlaceView extends z.output<typeof execPlaceShape> {}

export type TaskSpec = Omit<TaskTemplate, 'secrets' | 'configs' | 'mounts'> & {
  name?: string | undefined
  networks: Attachment[]
  /** Path of a network namespace that somebody else has made: the task lives there, and has no command. */
  netns?: string | undefined
  /** With `netns`: all of its traffic is routed through the host. */
  routed?: boolean | undefined
  /** A container engine will make one, and put the device there. */
  isHandedOver?: boolean | undefined
  /** The task whose network namespace it shares. */
  networkContainer?: string | undefined
  /** It gets no egress. */
  isIsolated?: boolean | undefined
  labels: Record<string, string>
  service?: TaskView['service'] | undefined
  claim?: TaskRecord['claim']
  /** As the user gave it; absent: `image`. */
  imageName?: string | undefined
  /** The tag is pulled even if the node has it, once for each deployment of this service. */
  pullsFor?: Readonly<{ service: string; deployment: string }> | undefined
  /** The first word of `command` is an image where this node has no such program. */
  orImage?: boolean | undefined
  /** Names of the image's variables that it does not get. */
  envUnset?: readonly string[] | undefined
  /** By inImage(): the image is mounted at `rootfs`. */
  unpacked?: Readonly<Omit<NonNullable<TaskRecord['image']>, 'name'> & { stopSignal: number }>
  /** Secrets and configs that it sees as files. */
  contents?: readonly FilledFile[] | undefined
  mounts?: (TaskMount & { isOwn?: boolean | undefined })[] | undefined
  /** By withFiles(): folders of volumes that have no name yet, and what the task will see. */
  prepared?: Readonly<{ volumes: ReadonlyMap<string, string>; mounts: readonly Covering[] }>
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
