// What the daemon stores about a task. The schema also reads the records of earlier releases.
import { constants } from 'node:os'
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { endpointNames } from '../../cluster/dns/endpoint-names.ts'
import { placedFile } from '../../cluster/secrets/rows.ts'
import { taskMount } from '../../cluster/services/spec/mounts.ts'
import { taskResources } from '../../cluster/services/spec/resources.ts'
import { healthCheck } from '../../cluster/services/rows.ts'
import { taskOptions } from '../../cluster/services/spec/task-options.ts'
import { boundPort, containerRecord } from './container-record.ts'

export const taskState = z.enum(['created', 'running', 'stopping', 'exited', 'failed'])
export const taskStdin = z.enum(['none', 'open', 'once'])

const endpoint = z.object({
  /** Never used twice: tells a new port from an old one in the same slot. */
  portId: z.int(),
  slot: z.int(),
  network: z.string(),
  interface: z.string(),
  address: z.string(),
  mac: z.string(),
  /** Key of the lease that its address comes from; null in a network of this node alone. */
  lease: z.string().nullable().default(null),
  /** By which a container engine asks for it; absent: no engine does. */
  engineId: z.string().optional(),
  /** Why it has no IPv6 address although its network is dual-stack. */
  noIpv6: z.string().optional(),
  ...endpointNames.shape,
})

/** The egress interface of a task. */
const plug = z.object({
  interface: z.string(),
  address: z.string(),
  mac: z.string(),
  /** The host's end of it. */
  device: z.string(),
  /** It is also the task's interface in the bridge network with this ID, and has that address. */
  bridge: z.string().optional(),
  /** It also carries the task's endpoint in the ingress network, which has this ID. */
  ingress: z.string().optional(),
})

export const taskService = z.object({
  /** 25 digits each */
  service: z.string(),
  slot: z.string(),
  taskId: z.string(),
})

/** A process that holds our ends of a task's terminal or pipes, so that they outlive the daemon. */
const keeper = z.object({
  holds: z.enum(['terminal', 'input', 'output']),
  pid: z.int(),
  start: z.string(),
})

/** What a container engine is to put into a namespace that it has not made yet. */
const handedOver = z.object({
  /** Its name in the host's namespace; null: it is not asked for yet. */
  device: z.string().nullable(),
  /** Where the engine will show the namespace. */
  sandbox: z.string().nullable(),
  /** An address that nobody is to have, for as long as the engine has the network. */
  isReserved: z.boolean(),
})

/** Wider than the check of a service: an image may have a longer command, and older releases saved any number. */
const taskHealth = healthCheck.extend({
  command: z.array(z.string()), timeoutMs: z.number(), retries: z.number(), startPeriodMs: z.number(),
})

/** The other two become part of `labels` and `stopSignal`. */
export const recordedOptions = taskOptions.omit({ containerLabels: true, stopSignal: true })

export const taskRecord = z.object({
  ...recordedOptions.shape,
  id: z.string(),
  name: z.string(),
  /** With `complete`, `paused` and the container's `isStopped`, it encodes the phase: see task-phase.ts. */
  state: taskState,
  /** False while its kernel objects or its files are being created or removed. */
  complete: z.boolean(),
  error: z.string().nullable(),
  /** Process of the shim, leader of the task's process group, and its start time in clock ticks. */
  pid: z.int().nullable(),
  pidStart: z.string().nullable(),
  exitCode: z.int().nullable(),
  command: z.array(z.string()),
  env: z.array(z.string()),
  workdir: z.string().nullable().default(null),
  /** "name[:group]" or "uid[:gid]"; null: root */
  user: z.string().nullable().default(null),
  /** null: the first digits of the id */
  hostname: z.string().nullable().default(null),
  /** From SIGTERM to SIGKILL, when `stop` names no other time. */
  stopGraceMs: z.int().default(10_000),
  labels: z.record(z.string(), z.string()).default({}),
  /** The service whose task it is; null: it was started by hand. */
  service: taskService.nullable().default(null),
  /** Of a task of a job or with a named volume: enough of its row to rebuild it after a restore. */
  claim: z.object({ generation: z.int(), side: z.int(), template: z.string(), term: z.int(),
    attempt: z.int().optional(), isJob: z.literal(true).optional() }).optional(),
  /** "process": of the host; "crun": inside `rootfs`. */
  runtime: z.enum(['process', 'crun']).default('process'),
  rootfs: z.string().nullable().default(null),
  /** null: it runs in none. Then `rootfs` is where the image is mounted to be read. */
  image: z.object({
    /** As people say it. */
    name: z.string(),
    /** 64 hex digits */
    id: z.string(),
    /** These three are only shown to Docker's clients. Earlier releases did not store them. */
    labels: z.record(z.string(), z.string()).optional(),
    exposedPorts: z.array(z.string()).optional(),
    /** How many words of `command` are the entrypoint. */
    entrypointWords: z.int().optional(),
  }).nullable().default(null),
  /** By which it is asked to end; its number. */
  stopSignal: z.int().default(constants.signals.SIGTERM),
  /** null: it is well while its process lives. */
  health: taskHealth.nullable().default(null),
  /** null: it may use what the host has. */
  resources: taskResources.nullable().default(null),
  /** The kernel has ended it, or one of its processes, for it had used up its memory. */
  oomKilled: z.boolean().default(false),
  /** Secrets and configs that it sees as files, without what is in them. */
  contents: z.array(placedFile).default([]),
  /** What was made on the host for these, to mount upon. */
  places: z.array(z.string()).default([]),
  /** Each volume has a name; one that is the task's own has one that nobody gave it. */
  mounts: z.array(taskMount.extend({ isOwn: z.boolean().optional(), mountPoint: z.string().optional() }))
    .default([]),
  /** Only what is mounted can be written to. */
  readOnly: z.boolean().default(false),
  /** It has a terminal. */
  tty: z.boolean().default(false),
  /** The network namespace that somebody else has made for it, and what tells it from others; null: it has its own. */
  givenNetns: z.object({ path: z.string(), inode: z.int() }).nullable().default(null),
  /** Its only interface is a veth pair to the host, which has its TAP: see network/routed/. */
  routed: z.boolean().optional(),
  /** Its only endpoint is on its way, and the task has no namespace; absent: it has one. */
  handedOver: handedOver.readonly().optional(),
  /** "once": the first who has nothing more to say closes it; "none": it is empty. */
  stdin: taskStdin.default('none'),
  keepers: z.array(keeper).readonly().default([]),
  promiscuous: z.boolean(),
  remove: z.boolean(),
  createdAt: z.string(),
  startedAt: z.string().nullable(),
  finishedAt: z.string().nullable(),
  endpoints: z.array(endpoint.readonly()).readonly(),
  /** null: it has no way out of the cluster */
  wayOut: plug.nullable().default(null),
  /** From `--network container:NAME`: the ID of that task, or NAME if it did not exist yet. See runtime/tasks/guests.ts. */
  networkContainer: z.string().optional(),
  /** The ID of the task whose interfaces this guest uses, for as long as that task has them. */
  netnsOwner: z.string().optional(),
  /** Guests have joined its namespace. "configuring": one of them may have changed its settings, which outlast the guest. */
  guests: z.enum(['plain', 'configuring']).optional(),
  /** What has been set in its namespace, if it may configure that itself: see network/endpoints/applied.ts. */
  appliedSettings: z.record(z.string(), z.string()).readonly().optional(),
  /** Present if it can be started again. */
  container: containerRecord.readonly().optional(),
  /** The host ports of a container's current run. */
  boundPorts: z.array(boundPort).readonly().optional(),
  /** Its processes are frozen. */
  paused: z.boolean().optional(),
})

export type EndpointRecord = Readonly<z.output<typeof endpoint>>
export type KeeperRecord = z.output<typeof keeper>
export type PlugRecord = z.output<typeof plug>
export type TaskRecord = Readonly<z.output<typeof taskRecord>>

/** The ID of the network whose endpoint shares the task's egress interface: see network/attachment/shared-interface.ts. */
export function sharedNetworkOf({ wayOut }: Partial<Pick<TaskRecord, 'wayOut'>>): string | undefined {
  return wayOut?.bridge ?? wayOut?.ingress
}

export function hasTapOnHost(task: Partial<Pick<TaskRecord, 'routed' | 'wayOut'>>,
  { network }: Partial<Pick<EndpointRecord, 'network'>>): boolean {
  return task.routed === true || (network !== undefined && network === sharedNetworkOf(task))
}

export function issuesOf({ issues }: z.ZodError): string {
  return issues.slice(0, 3).map(({ message, path }) => `${path.join('.')}: ${message}`).join('; ')
}

/**
 * Fills in defaults, and drops what a record does not have, such as the content of secrets.
 * @throws UsageError the record could not be loaded again
 */
export function newTaskRecord(record: z.input<typeof taskRecord>): TaskRecord {
  const { data, error } = taskRecord.safeParse(record)
  if (error === undefined) return data
  throw new UsageError(`task "${record.name}" cannot be saved: ${issuesOf(error)}; correct that value in its `
    + 'options or its image', { task: record.name })
}

/** The change that removes a task's endpoints. A container remembers their addresses for its next run. */
export function withoutEndpoints({ container, endpoints }: TaskRecord,
): Partial<Pick<TaskRecord, 'container' | 'endpoints'>> {
  if (container === undefined || endpoints.length === 0) return { endpoints: [] }
  const networks = container.networks.map(one => {
    const endpoint = endpoints.find(({ network }) => network === one.network)
    return endpoint === undefined ? one : { ...one, last: { address: endpoint.address, lease: endpoint.lease } }
  })
  return { endpoints: [], container: { ...container, networks } }
}
