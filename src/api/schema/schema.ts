// Shapes of requests, shared by routes, client and command line; what is answered has the shapes of
// daemon/views.ts. Every body and query is checked against these schemas before anything acts on
// it, and unknown keys are refused.
import { constants } from 'node:os'
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { logTime } from '../../base/log-time.ts'
import { parseCidr, parseHostPort, parseIpv4 } from '../../base/text.ts'
import { packetQuestion } from '../../cluster/packets/question.ts'
import { type Ulimit, ulimit } from '../../cluster/services/resources.ts'
import { CONTENTS_PER_TASK_MAX } from '../../cluster/secrets/limits.ts'
import { contentFile } from '../../cluster/secrets/rows.ts'
import {
  DNS_TYPES, DURATION_MS_MAX, FLOWS_LISTED, FLOWS_LISTED_MAX, GRACE_MS_MAX, PING_COUNT, PING_COUNT_MAX, TAIL_LINES_MAX,
} from '../limits.ts'
import { mounts } from './mount.ts'

const NAME_PATTERN = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$/
const VNI_MAX = 16_777_215
/** Every IPv4 host takes in as much: RFC 791 section 3.2. */
const MTU_MIN = 576
/** The largest IPv4 packet less 50 octets of headers: RFC 7348 section 5. */
const MTU_MAX = 65_485
const COMMAND_WORDS_MAX = 1024
/** MAX_ARG_STRLEN of the kernel: linux/binfmts.h. */
const WORD_OCTETS_MAX = 131_072
const ENV_ENTRIES_MAX = 1024
const LABELS_MAX = 64
const NODES_ASKED_MAX = 1000
const NETWORKS_PER_TASK_MAX = 8
/** What is somewhat longer than allowed is to be told by its length. */
const DATA_LETTERS_MAX = 3 << 20
const GRACE_MS = 10_000
/** The UDP port of VXLAN: RFC 7348 section 5. */
const VXLAN_PORT = 4789

export const name = z.string().regex(NAME_PATTERN, 'a name is 1 to 63 of letters, digits, "_", '
  + '"." and "-", and begins with a letter or digit')
export const text = z.string().max(4096)
/** HOST_NAME_MAX of linux/limits.h is 64; a label of DNS has 63: RFC 1035 section 2.3.4. */
const hostname = z.string().max(64)
  .regex(/^(?!-)[a-zA-Z0-9-]{1,63}(?<!-)(?:\.(?!-)[a-zA-Z0-9-]{1,63}(?<!-))*$/,
    'a host name is up to 64 of letters, digits, "-" and "."')
const path = text.startsWith('/', 'a path begins with "/"')
const word = z.string().max(WORD_OCTETS_MAX).refine(w => !w.includes('\0'), 'NUL is not allowed')
export const words = z.array(word).max(COMMAND_WORDS_MAX)
export const labels = z.record(text.min(1), text)
  .refine(l => Object.keys(l).length <= LABELS_MAX, `at most ${LABELS_MAX} labels`)
export const environment = z.array(word.regex(/^[^=\0]+=/, 'an environment entry is KEY=VALUE'))
  .max(ENV_ENTRIES_MAX)
const cidr = text.superRefine(refusedBy(parseCidr))
const ipv4 = text.superRefine(refusedBy(parseIpv4))
const hostPort = text.superRefine(refusedBy(value => parseHostPort(value, VXLAN_PORT)))
/** A yes or no in a query. */
export const flag = z.enum(['true', 'false', '1', '0'], { error: 'say true or false' })
  .transform(value => value === 'true' || value === '1')

export const networkCreate = z.strictObject({
  name,
  driver: z.literal('overlay', { error: 'the only driver is "overlay"' }).default('overlay'),
  subnet: cidr.optional().describe('"10.0.7.0/24"; absent: the next one that is free'),
  gateway: ipv4.optional().describe('Absent: the first address of the subnet'),
  vni: whole(1, VNI_MAX).optional().describe('Absent: the next one from 4097'),
  mtu: whole(MTU_MIN, MTU_MAX).optional().describe('Absent: what the paths between nodes take'),
  labels: labels.default({}),
  attachable: z.boolean().default(true).describe('Tasks of POST /v1/tasks may join'),
  internal: z.boolean().default(false).describe('Its tasks get no way out of the cluster'),
  encrypted: z.boolean().optional().describe('Seal frames between nodes; so also "ingress" may be made'),
})
export type NetworkCreate = z.input<typeof networkCreate>

const task = text.min(1).max(128)
const device = z.string().regex(/^(?!(?:lo|tm-out|\.{1,2})$)[a-zA-Z0-9_.-]{1,15}$/,
  'an interface has a name of 1 to 15 of letters, digits, "_", "." and "-", and neither "lo" nor "tm-out"')
  .optional().describe('What the task calls its device; absent: the next of eth0, eth1, …')
/** POST /v1/networks/:network/connect */
export const networkConnect = z.strictObject({
  task, address: ipv4.optional().describe('Absent: the next one that is free'), interface: device,
})
export type NetworkConnect = z.input<typeof networkConnect>

/** POST /v1/networks/:network/disconnect */
export const networkDisconnect = z.strictObject({ task })

/** POST /v1/networks/prune */
export const networkPrune = z.strictObject({
  untilMs: z.number().min(0).optional()
    .describe('Only those that were made before, milliseconds since 1970'),
  labels: z.array(text).max(LABELS_MAX).default([])
    .describe('"KEY" or "KEY=VALUE": only those with all of these'),
  labelsNot: z.array(text).max(LABELS_MAX).default([]).describe('Only those with none of these'),
})
export type NetworkPrune = z.input<typeof networkPrune>

export const vtepAdd = z.strictObject({
  address: hostPort.describe('"192.168.56.12" or "192.168.56.12:4789"'),
  network: name.optional().describe('Only for this network; absent: for every network'),
  remoteChecksum: z.boolean().optional()
    .describe('The VTEP finishes inner checksums for us; only one of our own that agreed'),
})
export type VtepAdd = z.input<typeof vtepAdd>

/** DELETE /v1/vteps/:address: its query, and the whole of it */
export const vtepOfNetwork = vtepAdd.pick({ network: true })
export const vtepRemove = vtepAdd.omit({ remoteChecksum: true })

/** A check is not to keep a host busy. */
const HEALTH_INTERVAL_MIN_MS = 100
const HEALTH_RETRIES_MAX = 1000

/** What is absent comes from the image's check, or else is the default. */
export const health = z.strictObject({
  command: words.optional()
    .describe('The program and its arguments, run beside the task; exit code 0: it is well'),
  tcpPort: whole(1, 65_535).nullable().optional()
    .describe('Without a command: it is well while it listens on this TCP port'),
  intervalMs: whole(HEALTH_INTERVAL_MIN_MS, DURATION_MS_MAX).optional().describe("Absent: the image's, or 30000"),
  timeoutMs: whole(1, DURATION_MS_MAX).optional().describe("Absent: the image's, or 30000"),
  retries: whole(1, HEALTH_RETRIES_MAX).optional()
    .describe("Consecutive failures that make it unhealthy; absent: the image's, or 3"),
  startPeriodMs: whole(0, DURATION_MS_MAX).optional()
    .describe("Failures before that time do not count, until it was healthy once; absent: the image's, or 0"),
}).refine(({ command = [], tcpPort = null }) => command.length === 0 || tcpPort === null,
  'a health check has a command or a TCP port')
export type TaskHealthCheck = z.input<typeof health>

const ULIMITS_MAX = 16
const amount = (what: string) => whole(0, Number.MAX_SAFE_INTEGER).optional().describe(what)

/** What is absent is not limited, and in an update stays as it is. */
export const resources = z.strictObject({
  limitMemoryOctets: amount('What its processes may use together; 0: no limit'),
  limitNanoCpus: amount('Processor time; 1000000000: one processor, 0: no limit'),
  limitPids: amount('Processes and threads; 0: no limit'),
  reserveMemoryOctets: amount('Only nodes that have so much left get a task; 0: any node'),
  reserveNanoCpus: amount('Only nodes that have so much left get a task; 0: any node'),
  ulimits: z.array(ulimit).max(ULIMITS_MAX).optional().describe('Of each process; -1: no limit'),
})
export const resourcesChange = resources.extend({
  ulimitsRemove: z.array(text).max(ULIMITS_MAX).optional().describe('Names of ulimits'),
})
export type TaskResourcesChange = z.input<typeof resourcesChange>
export type TaskUlimit = Ulimit

/** Secrets or configs, each as a file that a task sees. */
export const contentFiles = z.array(z.strictObject({ ...contentFile.shape, name: text.min(1).describe('Or its id') }))
  .max(CONTENTS_PER_TASK_MAX)
/** What a name of an image may be, the daemon says. */
export const imageName = text.min(1)
const side = whole(0, 65_535)
const windowSize = z.strictObject({ columns: side, rows: side })

const user = text.regex(/^[^:\0]+(?::[^:\0]+)?$/, 'a user is NAME[:GROUP] or UID[:GID]')

/** GET /v1/tasks/:task/exec */
export const taskExec = z.strictObject({ user: user.optional().describe('Absent: that of the task') })

const hasProcess = ({ command, image }: { command: string[]; image?: string | undefined }): boolean =>
  command.length > 0 || image !== undefined

/** Of tasks and services alike. */
export const imageParts = {
  image: imageName.optional()
    .describe('In which it runs; `command` is then what its entrypoint is given'),
  orImage: z.boolean().optional()
    .describe('The first word of `command` is an image where the host has no such program'),
  entrypoint: words.optional().describe("In place of the image's own"),
  noHealthcheck: z.boolean().optional().describe('The health check of the image does not count'),
}

export const taskRun = z.strictObject({
  name: name.optional(),
  networks: z.array(z.strictObject({ network: name, address: ipv4.optional(), interface: device }))
    .min(1, 'a task needs at least one --network').max(NETWORKS_PER_TASK_MAX),
  netns: path.optional().describe('Of a network namespace that somebody else has made, such as "/run/netns/one" or '
    + '"/proc/7/ns/net": the task gives it its networks, and ends with it. Goes without a command'),
  command: words.refine(all => all[0] !== '', 'the command has no name').default([])
    .describe('The program and its arguments; empty: a bare namespace'),
  env: environment.default([]).describe('"KEY=VALUE" each'),
  workdir: text.startsWith('/', 'the working directory is an absolute path').optional(),
  user: user.optional()
    .describe('"NAME", "NAME:GROUP" or numbers; absent: root'),
  hostname: hostname.optional().describe('Absent: the first 12 digits of its id'),
  stopGraceMs: whole(0, GRACE_MS_MAX).default(GRACE_MS).describe('From SIGTERM to SIGKILL'),
  labels: labels.default({}),
  runtime: z.enum(['process', 'crun'], { error: 'a runtime is "process" or "crun"' })
    .default('process'),
  rootfs: path.optional().describe('Folder of an unpacked root file system; goes with "crun"'),
  ...imageParts,
  health: health.optional(),
  resources: resources.omit({ reserveMemoryOctets: true, reserveNanoCpus: true }).optional(),
  secrets: contentFiles.default([]).describe('On managers only'),
  configs: contentFiles.default([]).describe('On managers only'),
  mounts: mounts.optional(),
  readOnly: z.boolean().optional().describe('It can write to nothing but its mounts'),
  tty: z.boolean().default(false).describe('It gets a terminal'),
  stdin: z.enum(['none', 'open', 'once'], { error: 'stdin is "none", "open" or "once"' }).default('none')
    .describe('"once": it ends with the first who is attached and ends his'),
  window: windowSize.optional().describe('Of its terminal, in characters'),
  awaitsClient: z.boolean().default(false)
    .describe('Its output waits for the first who is attached, 10 seconds at most'),
  promiscuous: z.boolean().default(false).describe('It may send from any address'),
  remove: z.boolean().default(false).describe('Remove the task when its process ends'),
}).refine(task => task.image === undefined || task.rootfs === undefined,
  'a task has the files of an image, or those of --rootfs: choose one')
  .refine(task => (task.runtime === 'crun') === (task.rootfs !== undefined),
  'the runtime "crun" goes with a root file system: --runtime crun --rootfs FOLDER')
  .refine(task => task.runtime === 'process' || task.command.length > 0,
    'in a root file system there is a command to run: name it')
  .refine(task => task.netns === undefined || !hasProcess(task),
    'a command has a network namespace of its own: leave out `netns`, or the command')
  .refine(task => (!task.tty && task.stdin === 'none') || hasProcess(task),
    'a bare namespace has no process that could have a terminal or stdin: name a command')
  .refine(task => task.health === undefined || hasProcess(task),
    'a bare namespace has no process that could be healthy: name a command')
  .refine(task => task.resources === undefined || hasProcess(task),
    'a bare namespace has no process that could be limited: name a command')
  .refine(task => task.secrets.length + task.configs.length === 0 || hasProcess(task),
    'a bare namespace sees no secrets and configs: name a command')
  .refine(task => task.mounts === undefined && task.readOnly === undefined || hasProcess(task),
    'a bare namespace has no process that could see mounts: name a command')
export type TaskRun = z.input<typeof taskRun>

export const taskStop = z.strictObject({
  graceMs: whole(0, GRACE_MS_MAX).optional()
    .describe("From SIGTERM to SIGKILL; absent: the task's own"),
})

export const taskKill = z.strictObject({
  signal: text.transform(signalOf).default('SIGKILL').describe('"SIGINT", "int" or "2"'),
})

/** DELETE /v1/tasks/:task */
export const taskRemove = z.strictObject({
  force: flag.default(false).describe('Also one that runs'),
  volumes: flag.default(false).describe('Also its volumes that nobody has named'),
})

/** POST /v1/volumes */
export const volumeCreate = z.strictObject({
  name: z.string().optional().describe('Absent: one is made up'), labels: labels.default({}),
})
export type VolumeCreate = z.input<typeof volumeCreate>

/** POST /v1/volumes/prune */
export const volumePrune = z.strictObject({
  all: z.boolean().default(false).describe('Also those with a name'),
  ...networkPrune.pick({ labels: true, labelsNot: true }).shape,
})
export type VolumePrune = z.input<typeof volumePrune>

const logMoment = z.iso.datetime({ offset: true, error: 'a time is written as 2026-01-02T03:04:05Z' })
  .transform(time => logTime(time)).optional()
export const logRange = {
  since: logMoment.describe('Only output from this time on; applied after `tail`'),
  until: logMoment.describe('Only output up to this time; `follow` ends then'),
}

/** GET /v1/tasks/:task/logs */
export const taskLogs = z.strictObject({
  follow: flag.default(false).describe('Go on until its process has ended'),
  tail: z.string().regex(/^\d{1,7}$/, 'tail is a number of lines').transform(Number)
    .pipe(z.int().max(TAIL_LINES_MAX)).optional().describe('Only the last lines; absent: all'),
  ...logRange,
  timestamps: flag.optional().describe('Put its time and a space before each line'),
  hold: flag.optional().describe('Make the task wait rather than rotate out what you have not read'),
  frames: flag.optional().describe('Keep stdout and stderr apart, in the frames of `attach`'),
})

/** As the daemon finds out. */
const place = text.min(1).max(255)
const advertise = place.optional()
  .describe('Address or device at which the others reach this node; absent: the underlay')
/** POST /v1/cluster/init */
export const clusterInit = z.strictObject({
  advertise,
  name: name.optional().describe('Of the cluster'),
  insecure: z.boolean().default(false).describe('Gossip in the clear, to look at it'),
})
export type ClusterInit = z.input<typeof clusterInit>

/** POST /v1/cluster/join */
export const clusterJoin = z.strictObject({
  token: text.min(1),
  seeds: z.array(place).min(1, 'name at least one node of the cluster').max(16)
    .describe('Nodes to call, "192.168.56.11" or "192.168.56.11:7946" each'),
  advertise,
})
export type ClusterJoin = z.input<typeof clusterJoin>

/** POST /v1/secrets and POST /v1/configs; how long and how named it may be the daemon says. */
export const contentCreate = z.strictObject({
  name: text.min(1),
  labels: labels.default({}),
  data: z.base64('the data is no base64').max(DATA_LETTERS_MAX, 'the data is too long')
    .describe('The content, in base 64'),
  keep: z.boolean().default(false).describe('One of this name that holds the same already is answered, and not refused'),
})
export type ContentCreate = z.input<typeof contentCreate>

/** POST /v1/cluster/leave */
export const clusterLeave = z.strictObject({
  force: z.boolean().default(false).describe('Also as the last manager'),
})

/** POST /v1/nodes/:node/update */
export const nodeUpdate = z.strictObject({
  specVersion: z.int().min(0).optional().describe('Compare-and-set: 409 unless the node has this `specVersion`'),
  availability: z.enum(['active', 'pause', 'drain'],
    { error: 'an availability is "active", "pause" or "drain"' }).optional(),
  labelsAdd: labels.optional(),
  labelsRemove: z.array(text).max(LABELS_MAX).optional(),
  role: z.enum(['worker', 'manager'], { error: 'a role is "worker" or "manager"' }).optional(),
})
export type NodeUpdate = z.input<typeof nodeUpdate>

/** DELETE /v1/nodes/:node */
export const nodeRemove = z.strictObject({
  force: flag.default(false).describe('Also one that is alive'),
})

export const peersAsked = z.strictObject({
  look: flag.default(false).describe('Find out first whether the tunnels are open; 3 seconds at most'),
})

/** A role in a path. */
export const roleName = z.strictObject({
  role: z.enum(['worker', 'manager'], { error: 'a role is "worker" or "manager"' }),
})

/** GET /v1/nodes/:node/ping */
export const nodePing = z.strictObject({
  count: z.string().regex(/^\d{1,3}$/, 'count is a number').transform(Number)
    .pipe(whole(1, PING_COUNT_MAX)).default(PING_COUNT)
    .describe(`Echoes, 1 to ${PING_COUNT_MAX}; ${PING_COUNT} by default`),
})

/** GET /v1/ping */
export const echoTo = nodePing.extend({
  to: z.string().min(1).max(253).describe('A service or task by its name in a network, or an IPv4 address'),
  from: z.string().min(1).max(128).optional()
    .describe('A task of this node, by name or id; absent: one that is in the network'),
})

/** GET /v1/traffic */
export const trafficOf = z.strictObject({
  node: z.string().min(1).max(128).default('self')
    .describe('"self", which is the default; on managers also "all", or a node by name or id'),
})

/** POST /v1/packets */
export const packetsWatch = z.strictObject({
  ...packetQuestion,
  filters: packetQuestion.filters.min(1).default([{ kind: 'capture' }])
    .describe('A packet has to fit one of them, and that whole; absent: every frame'),
  network: z.string().min(1).max(128).optional().describe('Name or id; absent: all'),
  nodes: z.union([z.literal('all'), z.array(z.string().min(1).max(128)).min(1).max(NODES_ASKED_MAX)]).default(['self'])
    .describe('On managers "all", or names and ids; absent: only the asked node'),
})
export type PacketsWatch = z.input<typeof packetsWatch>

/** GET /v1/lb/flows */
export const lbFlows = z.strictObject({
  service: z.string().min(1).max(63).optional().describe('Only those to this service'),
  limit: z.string().regex(/^\d{1,6}$/, 'limit is a number of flows').transform(Number)
    .pipe(z.int().min(1).max(FLOWS_LISTED_MAX)).default(FLOWS_LISTED)
    .describe(`Flows at most, up to ${FLOWS_LISTED_MAX}; ${FLOWS_LISTED} by default`),
})

const listener = z.string().min(1).max(128).optional()
  .describe('As this task hears it; absent: as one on all networks would')
const DNS_NAME = 'a name has parts of 1 to 63 characters, with dots between them, and at most 253'

/** GET /v1/dns/why */
export const dnsWhy = z.strictObject({
  name: z.string(DNS_NAME).max(254, DNS_NAME)
    .regex(/^[^\s.]{1,63}(\.[^\s.]{1,63})*\.?$/, DNS_NAME)
    .describe('A name, or an IPv4 address to ask whose it is'),
  type: z.enum(DNS_TYPES, `the types are ${DNS_TYPES.join(', ')}`).optional()
    .describe('Absent: A, or PTR for an address'),
  task: listener,
})

/** GET /v1/dns/names */
export const dnsNames = z.strictObject({ task: listener })

/** Routes that take no query. */
export const nothing = z.strictObject({})

export function whole(min: number, max: number) {
  const error = `must be a whole number from ${min} to ${max}`
  return z.int({ error }).min(min, error).max(max, error)
}

/** Let one of the parsers of base/text.ts refuse a value in its own words. */
function refusedBy(parse: (value: string) => unknown) {
  return (value: string, context: z.RefinementCtx) => {
    try {
      parse(value)
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      context.addIssue({ code: 'custom', message: error.message })
    }
  }
}

/** "int", "SIGINT" and "2" are all SIGINT. */
function signalOf(value: string, context: z.RefinementCtx): NodeJS.Signals {
  const wanted = value.toUpperCase()
  const known = Object.entries(constants.signals) as [NodeJS.Signals, number][]
  for (const [signal, number] of known) {
    if (wanted === signal || `SIG${wanted}` === signal || wanted === String(number)) return signal
  }
  context.addIssue({ code: 'custom', message: `"${value}" is not a signal such as TERM or SIGINT` })
  return z.NEVER
}

/** POST /v1/images/pull */
export const imagePull = z.strictObject({ name: imageName })

/** POST /v1/images/load */
export const imageLoad = z.strictObject({ path: path.describe('Of an archive on this node, as `docker save` writes it') })

/** POST /v1/images/remove: its name would not fit a path */
export const imageRemove = z.strictObject({
  name: imageName, force: z.boolean().default(false).describe('Also by its id when it has several names'),
})

/** POST /v1/images/prune */
export const imagePrune = z.strictObject({ all: z.boolean().default(false).describe('Also those with a name') })

/** POST /v1/registries/login */
export const registryLogin = z.strictObject({
  registry: text.min(1), username: text.min(1), password: text.min(1),
  local: z.boolean().optional().describe('A manager does not share it with the cluster'),
})
export type RegistryLogin = z.input<typeof registryLogin>

/** POST /v1/registries/share */
export const registryShare = z.strictObject({ image: imageName })

/** POST /v1/registries/logout */
export const registryLogout = registryLogin.pick({ registry: true })
