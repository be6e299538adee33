// What the shared tables hold of services: what is wanted (a service, what a manager says of a
// node), what addresses are given for it, how far an update has come, and which tasks there are.
// The first four are signed by managers; of the others each node writes its own.
import { createHash } from 'node:crypto'
import { z } from 'zod'
import { isAddress, isIp, Prefix } from '../../base/ip.ts'
import { FEATURE_LEVEL } from '../features/level.ts'
import { contentFile, contentPin } from '../secrets/rows.ts'
import { NETWORKS_PER_TASK_MAX } from './spec/limits.ts'
import { MOUNTS_MAX, taskMount } from './spec/mounts.ts'
import { PORT_FAMILIES } from './spec/modes.ts'
import { portsOfRange, PUBLISHED_PORTS_MAX } from './spec/port-ranges.ts'
import { taskResources } from './spec/resources.ts'
import { permittedList, serviceOptions } from './spec/task-options.ts'

export const TABLE_SERVICE = 'service'
export const TABLE_ROLLOUT = 'rollout'
export const TABLE_NODE_SPEC = 'node-spec'
export const TABLE_LEASE = 'lease'
export const TABLE_TASK = 'task'
export const TABLE_REQUEST = 'request'

/** Tasks of one service that may be wanted. */
export const REPLICAS_MAX = 1024
export const SERVICE_NAME_MAX = 63
/** "web.1.<25 digits>", and of a global service "web.<id of the node>.<25 digits>". */
export const TASK_NAME_MAX = SERVICE_NAME_MAX + 1 + 25 + 1 + 25

const id = z.string().min(1).max(25)
/** The size of the row is its limit. */
const text = z.string()
const ms = z.number().min(0)
const ipv4 = z.string().refine(isAddress, 'not an IPv4 address')
const port = z.int().min(1).max(65_535)
const labels = z.record(z.string(), z.string())

export const publishedPort = z.object({
  protocol: z.enum(['tcp', 'udp']),
  /** On every node (ingress), or where a task runs (host). */
  mode: z.enum(['ingress', 'host']),
  published: port,
  target: port,
  /** Whether the task sees the client's own address, or that of the node that was asked. */
  source: z.enum(['node', 'preserve']).default('node'),
  /** The only address of the nodes at which it is published; absent: all. */
  hostIp: z.string().refine(isIp, 'not an IP address').optional(),
  family: z.enum(PORT_FAMILIES).optional()
    .describe('The clients that it accepts; absent: those of the family of `hostIp`, or IPv4 clients'),
  allow: z.array(z.string().refine(cidr => Prefix.tryParse(cidr) !== null, 'not a CIDR')).optional()
    .describe('The CIDRs of the clients that it accepts; absent: all'),
})

/** Decodes storedRanges(). */
export const storedPorts = z.array(publishedPort.extend({
  count: z.int().min(1).max(PUBLISHED_PORTS_MAX).default(1),
}).refine(({ count, published, target }) => Math.max(published, target) + count - 1 <= 65_535))
  .refine(ports => ports.reduce((sum, { count }) => sum + count, 0) <= PUBLISHED_PORTS_MAX,
    `more than ${PUBLISHED_PORTS_MAX} ports`)
  .transform(ports => ports.flatMap(({ count, ...first }) => portsOfRange(first, count)))

const updatePolicy = z.object({
  /** Tasks that are replaced at one time; 0: all. */
  parallelism: z.int().min(0).max(REPLICAS_MAX),
  delayMs: ms,
  order: z.enum(['stop-first', 'start-first']),
  failureAction: z.enum(['pause', 'continue', 'rollback']),
  /** A new task that fails within this time counts as a failed update. */
  monitorMs: ms,
  /** Of the slots of the service so many may have such a task; absent: none. */
  maxFailureRatio: z.number().min(0).max(1).optional(),
})

/** What makes a service a job: jobs.ts. */
export const jobSettings = z.object({
  /** When this iteration began. No two iterations have the same time, so each has its own template. */
  startedAt: ms.max(8.64e15),
  /** Of a replicated job; absent: all of its tasks run at once. */
  maxConcurrent: z.int().min(1).optional(),
})

/** How it is found out whether a task is well: by a command beside it, or by a port. */
export const healthCheck = z.object({
  /** The program and its arguments, in the place of the task; exit code 0: it is well. */
  command: z.array(text),
  /** Without a command: it is well while it listens on this TCP port. */
  tcpPort: port.nullable(),
  /** From the end of a check to the next one. */
  intervalMs: ms,
  timeoutMs: ms,
  /** Failures one after the other that make it unhealthy. */
  retries: z.int().min(1),
  /** Failures before that time do not count, until it was healthy once. */
  startPeriodMs: ms,
})

/** The check of a service: given-health.ts. */
export const serviceHealth = healthCheck.extend({
  /** The times and counts that the user gave; the others come from the image's check. */
  given: z.array(z.string().max(32)).max(16).optional(),
})

/** Whether a task is looked at; else there is a start period alone, for one that listens late. */
export function isChecked({ command, tcpPort }: z.output<typeof healthCheck>): boolean {
  return command.length > 0 || tcpPort !== null
}

/** What of a check is not said, as Docker has it. */
export const HEALTH_DEFAULTS: z.output<typeof healthCheck> = {
  command: [], tcpPort: null, intervalMs: 30_000, timeoutMs: 30_000, retries: 3, startPeriodMs: 0,
}

/** What each task of a service is started with. A change of its effect replaces the tasks: spec/effect.ts. */
export const storedTemplate = z.object({
  command: z.array(text),
  /** With the registry and, where one knows it, the digest. */
  image: text.min(1).optional(),
  /** As the user gave it. */
  imageName: text.optional(),
  /** No manager has resolved the tag, so each node pulls it for its first task of a generation. */
  pullsTag: z.literal(true).optional(),
  entrypoint: z.array(text).optional(),
  noHealthcheck: z.boolean().optional(),
  env: z.array(text),
  workdir: text.optional(),
  user: text.optional(),
  hostname: text.optional(),
  runtime: z.enum(['process', 'crun']).default('process'),
  rootfs: text.optional(),
  stopGraceMs: ms,
  health: serviceHealth.optional(),
  resources: taskResources.optional(),
  secrets: z.array(contentFile).optional(),
  configs: z.array(contentFile).optional(),
  mounts: z.array(taskMount).max(MOUNTS_MAX).optional(),
  readOnly: z.boolean().optional(),
  tty: z.boolean().default(false),
  /** With the ingress network. */
  networks: z.array(z.object({
    id, aliases: z.array(z.string().max(63)), vip: ipv4.optional().describe('The VIP that was chosen, if any'),
  })).max(NETWORKS_PER_TASK_MAX + 1),
  restart: z.object({
    condition: z.enum(['any', 'on-failure', 'none']),
    delayMs: ms,
    /** null: as often as it takes */
    maxAttempts: z.int().min(0).nullable(),
  }),
  /** What a node must meet: "node.labels.zone!=b" and the like. */
  constraints: z.array(text),
  /** Raised by `service update --force`. */
  force: z.int().min(0),
  job: jobSettings.optional(),
  ...serviceOptions.shape,
})

export const FORMER_IDS_MAX = 8
const templateId = z.string().length(16)

/** What a manager records when it plans a template: identity.ts. */
export const templateIdentity = z.object({
  id: templateId,
  /** Tasks with one of these are up to date too. Their nodes give them the present ID. */
  formerIds: z.array(templateId).max(FORMER_IDS_MAX).optional(),
  /** The feature level that a node needs to run it. */
  level: z.int().min(1).max(FEATURE_LEVEL),
  /** It is attached to an encrypted network. */
  needsCipher: z.literal(true).optional(),
})

/** Changing these replaces no task. */
export const serviceSettings = z.object({
  name: z.string().min(1).max(SERVICE_NAME_MAX),
  labels,
  mode: z.enum(['replicated', 'global']),
  /** null for a global service */
  replicas: z.int().min(0).max(REPLICAS_MAX).nullable(),
  endpointMode: z.enum(['vip', 'dnsrr']),
  ports: z.array(publishedPort),
  update: updatePolicy,
  rollback: updatePolicy,
  scheduler: z.enum(['rr', 'wrr', 'lc', 'sh', 'maglev']).default('rr'),
  /** Weights of slots that are not 1, for wrr and lc. */
  weights: z.record(z.string(), z.int().min(0).max(65_535)).default({}),
})

export const storedSettings = serviceSettings.extend({
  ports: storedPorts,
  /** How a client of the Docker API wrote the specification. Only that API reads it, and it has no effect. */
  submitted: z.record(z.string(), z.unknown()).optional(),
})

/** What a slot starts from: placement/origins.ts. */
export const slotOrigin = z.object({
  node: id.optional().describe('The ID of the node on which its first task starts, if that node can take it'),
  isComplete: z.literal(true).optional().describe('It has completed there, and gets no task until its task changes'),
  /** The failed task after which its attempts count from zero. */
  retries: id.optional(),
})

/** What the row of a service has besides its spec. */
export const serviceHistory = z.object({
  /** Counts every change of the spec. */
  version: z.int().min(1),
  /** Counts changes of the task template: a task of another generation is to be replaced. */
  generation: z.int().min(1),
  /** A forced update made this generation: its tasks are spread over the nodes again. */
  spreads: z.literal(true).optional(),
  /** This version has the same effect as the one before it. */
  isRenewal: z.literal(true).optional(),
  createdAt: ms,
  updatedAt: ms,
  /** markOf() of the versions before this one, the latest first. Older releases omit it. */
  lineage: z.array(z.int()).optional(),
  /** Stamps by policy id. A node starts no task before it has these rows: policy/service-marks.ts. */
  awaitedPolicies: z.record(id, z.string().regex(/^\d{1,20}$/)).optional(),
  /** The contents of its secrets and configs, by their ids: secrets/pins.ts. */
  pins: z.record(id, contentPin).optional(),
  /** By node ID: when the owner excluded a node that has data of the service. See placement/volume-rule.ts. */
  givenUp: z.record(id, ms).optional(),
  /** The slots of a replicated service, or at 0 replicas those that it had; absent: 1 to N. See placement/scaling.ts. */
  slots: z.array(z.int().min(1).max(REPLICAS_MAX)).max(REPLICAS_MAX).optional(),
  /** Tasks of these templates are up to date too, except in the misplaced slots. See rollout/kept-tasks.ts. */
  kept: z.object({ templates: z.array(templateId).max(FORMER_IDS_MAX), misplaced: z.array(id) }).optional(),
  /** By slot. */
  origins: z.record(id, slotOrigin).optional(),
})

/** In hex, with slot 1 as the lowest bit. */
const slotBitmap = z.string().regex(/^[0-9a-f]+$/).max(REPLICAS_MAX / 4)

/** Key: the service's id. How far an update has come; the tasks of `slots` may be replaced. */
export const rolloutRow = z.object({
  generation: z.int().min(1),
  state: z.enum(['updating', 'paused', 'completed', 'rollback_started', 'rollback_paused',
    'rollback_completed']),
  slots: z.array(z.string().max(25)),
  startedAt: ms,
  finishedAt: ms.nullable(),
  message: text,
  /** Why a generation that has run before is rolled out again. A straggler is an old task on a node that was away. */
  cause: z.enum(['rebalance', 'straggler']).optional(),
  /** Tasks in `slots` that a rebalance replaces although they are up to date. */
  moving: z.array(id).optional(),
  /** The policy let it complete, but tasks failed and none lasted for the monitor period. */
  hasFailed: z.literal(true).optional(),
  /** A job has no rollouts. Its row holds the finished slots of the iteration with this template: job-recorder.ts. */
  job: z.object({ template: z.string().max(16), complete: slotBitmap, failed: slotBitmap }).optional(),
})

/** Key: the node's id. What managers say about a node. */
export const nodeSpecRow = z.object({
  availability: z.enum(['active', 'pause', 'drain']),
  labels,
  /** Counts its changes. Older releases omit it. */
  version: z.int().min(1).optional(),
})

/** Key: leaseKey(). The address stays with its holder until it is freed: see leases/. */
export const leaseRow = z.object({
  address: ipv4,
  /** Counts what the network has given in order; 0: it was named, and the order did not move. */
  turn: z.int().min(0).default(0),
  /** Given while a manager was missing, and so from this half's share of the subnet. */
  apart: z.boolean().default(false),
  /** Nobody holds it any more. It rests from the row's stamp on, and then the row goes. */
  freed: z.boolean().default(false),
})

/** Key "NODE/REQUEST": a node wants an address for a task of its own. */
export const requestRow = z.object({ network: id, wanted: ipv4.nullable(), permitted: permittedList.optional() })

export const TASK_STATES = ['assigned', 'preparing', 'starting', 'running', 'draining', 'complete',
  'shutdown', 'failed', 'rejected'] as const
export type ServiceTaskState = typeof TASK_STATES[number]
/** A task in one of these has ended and does not begin again. */
export const ENDED_STATES: readonly ServiceTaskState[] =
  ['complete', 'shutdown', 'failed', 'rejected']

/** Key "NODE/TASK", TASK being 25 digits. Of two tasks for a slot see claims.ts. */
export const taskRow = z.object({
  service: id,
  /** "1", "2", …; of a global service the node's id */
  slot: z.string().min(1).max(25),
  generation: z.int().min(1),
  desired: z.enum(['running', 'shutdown']),
  state: z.enum(TASK_STATES),
  /** Why it failed or was refused; empty when there is nothing to say. */
  error: text,
  exitCode: z.int().nullable(),
  /** Id of the local task that runs it, 64 hex digits; null before there is one. */
  container: z.string().max(64).nullable(),
  /** Of that task, once it is in service. It is only shown, so older nodes may drop it. */
  pid: z.int().min(1).optional(),
  createdAt: ms,
  /** When its node claimed the slot for it last: when it was created, or taken up again. */
  claimedAt: ms.default(0),
  /** When it came into `state`. */
  stateAt: ms,
  /** How often a majority has given the slot away because its node was gone: the higher has it. */
  term: z.int().min(0).default(0),
  /** Tasks of this slot and generation that had ended by themselves before this one. */
  attempt: z.int().min(0).default(0),
  /** With a restart window, the recent ones of those attempts: see recentRestarts(). */
  restarts: z.array(z.tuple([ms, z.int().min(1)])).optional(),
  /** templateOf() of what it was started with. */
  template: z.string().max(16).default(''),
  /** Its `template` before the service gave that another ID, for nodes that get this row before that of the service. */
  formerTemplate: z.string().max(16).optional(),
  /** Which of the two addresses of its slot it has: see leaseSlot(). */
  side: z.int().min(0).max(1).default(0),
  /** On so many ports it listens; absent: that is not known, or was never asked. */
  listens: z.int().min(0).optional(),
  /** Its process was started without a health check, and it is in service once it listens. */
  awaitsPorts: z.literal(true).optional(),
  /** The task that held the slot when this one was created to take over from it. */
  replaces: id.optional(),
  /** It starts only after that task has ended. "ready": its image is pulled and its checks have passed. */
  standby: z.enum(['preparing', 'ready']).optional(),
  /** It belongs to a job. */
  isJob: z.literal(true).optional(),
  /** Its node may start tasks in this slot without asking the others: tasks/permits.ts. */
  ownsSlot: z.literal(true).optional(),
  /** It has ended, and a user has since removed the volumes of its slot from its node. */
  isVolumeRemoved: z.literal(true).optional(),
})

export type HealthCheck = z.output<typeof healthCheck>
export type ServiceHealth = z.output<typeof serviceHealth>
export type PublishedPort = z.output<typeof publishedPort>
export type UpdatePolicy = z.output<typeof updatePolicy>
/** A template in the layout of an older release has no `id`: cluster/legacy/template.ts. */
export type TemplateIdentity = Omit<z.output<typeof templateIdentity>, 'id'>
  & { id?: string | undefined; legacyConstraints?: string[] | undefined }
export type ServiceTemplate = z.output<typeof storedTemplate> & { identity?: TemplateIdentity | undefined }
export type ServiceSpec = z.output<typeof storedSettings> & { task: ServiceTemplate }
export type ServiceRow = z.output<typeof serviceHistory> & { spec: ServiceSpec }
export type RolloutRow = z.output<typeof rolloutRow>
export type NodeSpecRow = z.output<typeof nodeSpecRow>
export type LeaseRow = z.output<typeof leaseRow>
export type RequestRow = z.output<typeof requestRow>
export type ServiceTaskRow = z.output<typeof taskRow>

/** Who may hold an address of a network: a service, one of its slots, a node's own request. */
export type Holder =
  | Readonly<{ kind: 'vip'; service: string }>
  | Readonly<{ kind: 'slot'; service: string; slot: string }>
  | Readonly<{ kind: 'ask'; node: string; request: string }>
  /** A node's address on the ingress network. */
  | Readonly<{ kind: 'node'; node: string }>

export function leaseKey(network: string, holder: Holder): string {
  switch (holder.kind) {
    case 'vip': return `${network}/vip/${holder.service}`
    case 'slot': return `${network}/slot/${holder.service}/${holder.slot}`
    case 'ask': return `${network}/ask/${holder.node}/${holder.request}`
    case 'node': return `${network}/node/${holder.node}`
  }
}

/** The network and the holder of a lease, or null when the key is not one of leaseKey(). */
export function parseLeaseKey(key: string): { network: string; holder: Holder } | null {
  const [network = '', kind, first = '', second = '', ...rest] = key.split('/')
  if (network === '' || first === '' || rest.length > 0) return null
  if (kind === 'vip' && second === '') return { network, holder: { kind, service: first } }
  if (kind === 'node' && second === '') return { network, holder: { kind, node: first } }
  if (second === '') return null
  if (kind === 'slot') return { network, holder: { kind, service: first, slot: second } }
  if (kind === 'ask') return { network, holder: { kind, node: first, request: second } }
  return null
}

/** Two managers on both sides of a split that create "the same" service get the same id. */
export function serviceIdOf(name: string): string {
  const digest = createHash('sha256').update(`service ${name}`).digest('hex')
  return BigInt(`0x${digest}`).toString(36).padStart(50, '0').slice(-25)
}

export const previousKey = (serviceId: string): string => `${serviceId}/previous`
export const taskKey = (nodeId: string, taskId: string): string => `${nodeId}/${taskId}`

/** "web.1.<25 digits>": how a task of a service is called everywhere. */
export function taskName(service: string, slot: string, taskId: string): string {
  return `${service}.${slot}.${taskId}`
}
