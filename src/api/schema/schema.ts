// Shapes of requests, shared by routes, client and command line; what is answered has the shapes of
// each subject's views.ts. Every body and query is checked against these schemas before anything acts on
// it, and unknown keys are refused.
import { constants } from 'node:os'
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { parseAddress, parseAddressPort, parsePrefix } from '../../base/ip.ts'
import { logTime } from '../../base/log-time.ts'
import { absolutePath, labels, LABELS_MAX, name, oneOf, text, whole } from '../../base/schemas.ts'
import { parseAddress6 } from '../../cluster/networks/dual-stack.ts'
import { parseSubnet6 } from '../../cluster/networks/subnets6.ts'
import { packetRequest } from '../../cluster/packets/question.ts'
import { templateDriver } from '../../cluster/secrets/rows.ts'
import { GRACE_MS_MAX, NETWORKS_PER_TASK_MAX } from '../../cluster/services/spec/limits.ts'
import { requestedResources } from '../../cluster/services/spec/resources.ts'
import { optionsOf, taskOptions } from '../../cluster/services/spec/task-options.ts'
import { hasProcess, orImage, taskTemplate } from '../../cluster/services/spec/task-template.ts'
import { requestedVolumeOptions } from '../../cluster/services/spec/volume-options.ts'
import { DNS_TYPES, FLOWS_LISTED, FLOWS_LISTED_MAX, PING_COUNT, PING_COUNT_MAX, TAIL_LINES_MAX } from '../limits.ts'
import { HOLD_LEVELS } from '../../cluster/features/level.ts'

const VNI_MAX = 16_777_215
/** Every IPv4 host takes in as much: RFC 791 section 3.2. */
const MTU_MIN = 576
/** The largest IPv4 packet less 50 octets of headers: RFC 7348 section 5. */
const MTU_MAX = 65_485
const NODES_ASKED_MAX = 1000
/** What is somewhat longer than allowed is to be told by its length. */
const DATA_LETTERS_MAX = 3 << 20
/** The UDP port of VXLAN: RFC 7348 section 5. */
const VXLAN_PORT = 4789

/** HOST_NAME_MAX of linux/limits.h is 64; a label of DNS has 63: RFC 1035 section 2.3.4. */
const hostname = z.string().max(64)
  .regex(/^(?!-)[a-zA-Z0-9-]{1,63}(?<!-)(?:\.(?!-)[a-zA-Z0-9-]{1,63}(?<!-))*$/,
    'must be a valid hostname of up to 64 letters, digits, "-" or "."')
const cidr = text.superRefine(refusedBy(parsePrefix))
const ipv4 = text.superRefine(refusedBy(parseAddress))
const ipv6 = text.superRefine(refusedBy(parseAddress6))
const hostPort = text.superRefine(refusedBy(value => parseAddressPort(value, VXLAN_PORT)))
/** A yes or no in a query. */
export const flag = z.enum(['true', 'false', '1', '0'], { error: 'must be true or false' })
  .transform(value => value === 'true' || value === '1')

export const networkCreate = z.strictObject({
  name,
  driver: z.literal('overlay', { error: 'only the "overlay" driver is supported' }).default('overlay'),
  subnet: cidr.optional().describe('Subnet in CIDR format, such as "10.0.7.0/24"; default: the next free subnet'),
  ipRange: cidr.optional().describe('Allocate addresses only from this part of `subnet`; the rest stays free for chosen ones'),
  gateway: ipv4.optional().describe('Default: the first address of the subnet'),
  ipv6: z.boolean().optional().describe('Give tasks and VIPs an IPv6 address as well'),
  subnet6: text.superRefine(refusedBy(parseSubnet6)).optional().describe('IPv6 subnet, such as "fd00:7::/64"; requires '
    + "`ipv6`. Default: a /64 of the cluster's unique local prefix"),
  gateway6: ipv6.optional().describe('Must have the same host number as `gateway`'),
  vni: whole(1, VNI_MAX).optional().describe('Default: the next free VNI from 4097'),
  mtu: whole(MTU_MIN, MTU_MAX).optional()
    .describe("Also limits the tasks' egress interfaces. Default: derived from the path MTU between nodes"),
  lowerMtu: z.boolean().optional().describe('Lower an `mtu` that the underlay cannot carry, instead of refusing it'),
  labels: labels.default({}),
  attachable: z.boolean().default(true).describe('Allow standalone tasks (POST /v1/tasks) to attach'),
  internal: z.boolean().default(false).describe('Provide no egress to tasks on this network'),
  encrypted: z.boolean().optional()
    .describe('Encrypt traffic between nodes; also allows creating an encrypted "ingress" network'),
  ingress: z.boolean().optional().describe('Create the network of published ports. It is always named "ingress"; '
    + 'another `name` becomes an alias'),
  replace: z.boolean().optional().describe('With `ingress`: if that network exists, give it `subnet` and `gateway` '
    + 'while ports stay published'),
  dryRun: z.boolean().optional().describe('Only check the request, and return the network that it would create'),
  expose: z.boolean().optional().describe('Expose the network on every node, including nodes that join later'),
  defaultDeny: z.boolean().optional()
    .describe('Tasks on this network accept only the connections that a policy allows; requires a cluster'),
})
export type NetworkCreate = z.input<typeof networkCreate>

const task = text.min(1).max(128)
const device = z.string().regex(/^(?!(?:lo|tm-out|\.{1,2})$)[a-zA-Z0-9_.-]{1,15}$/,
  'interface name must be 1 to 15 letters, digits, "_", "." or "-", and cannot be "lo" or "tm-out"')
  .optional().describe('Interface name inside the task; default: the next of eth0, eth1, …')
const address6 = ipv6.optional()
  .describe('Address in a dual-stack network; it also selects the IPv4 address with the same host number')
/** POST /v1/networks/:network/connect */
export const networkConnect = z.strictObject({
  task, address: ipv4.optional().describe('Default: the next free address'), address6, interface: device,
})
export type NetworkConnect = z.input<typeof networkConnect>

/** POST /v1/networks/:network/expose */
export const networkExpose = z.strictObject({
  route: z.boolean().optional().describe('Forward traffic from other hosts into the network; default: unchanged'),
  pods: z.boolean().optional().describe('Until the network is hidden, report firewall rules that block routed pods '
    + 'even before one exists, and act as with the setting egress.onDemand'),
})

/** POST /v1/networks/:network/disconnect */
export const networkDisconnect = z.strictObject({ task })

/** POST /v1/networks/prune */
export const networkPrune = z.strictObject({
  untilMs: z.number().min(0).optional()
    .describe('Only objects created before this time, in milliseconds since the Unix epoch'),
  labels: z.array(text).max(LABELS_MAX).default([])
    .describe('Only objects with all of these labels ("KEY" or "KEY=VALUE")'),
  labelsNot: z.array(text).max(LABELS_MAX).default([]).describe('Only objects with none of these labels'),
})
export type NetworkPrune = z.input<typeof networkPrune>

export const vtepAdd = z.strictObject({
  address: hostPort.describe('"192.168.56.12" or "192.168.56.12:4789"'),
  network: name.optional().describe('Restrict to this network; default: all networks'),
  remoteChecksum: z.boolean().optional()
    .describe('Leave inner checksums for the VTEP to complete; only for a tapmesh VTEP configured to do so'),
})
export type VtepAdd = z.input<typeof vtepAdd>

/** DELETE /v1/vteps/:address: its query, and the whole of it */
export const vtepOfNetwork = vtepAdd.pick({ network: true })
export const vtepRemove = vtepAdd.omit({ remoteChecksum: true })

/** What a name of an image may be, the daemon says. */
const imageName = text.min(1)
const side = whole(0, 65_535)
const windowSize = z.strictObject({ columns: side, rows: side })

const user = text.regex(/^[^:\0]+(?::[^:\0]+)?$/, 'must have the form NAME[:GROUP] or UID[:GID]')

/** GET /v1/tasks/:task/exec */
export const taskExec = z.strictObject({ user: user.optional().describe('Default: the user of the task') })

const processOptions = taskOptions.pick({ init: true, stopSignal: true, capAdd: true, capDrop: true, groups: true })

const taskNetwork = z.string().regex(/^(?:[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}|container:[a-zA-Z0-9][a-zA-Z0-9_.@-]{0,254})$/,
  'must be 1 to 63 letters, digits, "_", "." or "-", starting with a letter or digit, or container:NAME')
  .describe('A network, "host", or "container:NAME" for the network namespace of another task of this node')

export const taskRun = taskTemplate.omit({ hostNetwork: true }).extend({
  name: name.optional(),
  networks: z.array(z.strictObject({ network: taskNetwork, address: ipv4.optional(), address6, interface: device }))
    .min(1, 'at least one network is required; specify --network')
    .max(NETWORKS_PER_TASK_MAX, `at most ${NETWORKS_PER_TASK_MAX} networks are allowed`),
  netns: absolutePath.optional().describe('Path of an existing network namespace, such as "/run/netns/one" or '
    + '"/proc/7/ns/net". The task connects it to its networks and ends when it is removed. Cannot be combined with a '
    + 'command'),
  routed: z.boolean().optional().describe('Route all traffic of `netns` through the host, as kube-proxy requires. '
    + 'Requires a single network, which is exposed on this node'),
  orImage,
  user: user.optional().describe(taskTemplate.shape.user.description!),
  hostname: hostname.optional().describe(taskTemplate.shape.hostname.description!),
  resources: requestedResources.omit({ reserveMemoryOctets: true, reserveNanoCpus: true }).optional(),
  labels: labels.default({}),
  stdin: oneOf('none', 'open', 'once').default('none')
    .describe('"once": the first client to send EOF closes stdin'),
  window: windowSize.optional().describe('Initial terminal size, in characters'),
  awaitsClient: z.boolean().default(false)
    .describe('Hold output until a client attaches, for up to 10 seconds'),
  promiscuous: z.boolean().default(false).describe('Allow any source address'),
  remove: z.boolean().default(false).describe('Remove the task when its process exits'),
}).refine(task => task.image === undefined || task.rootfs === undefined,
  'conflicting options: specify either an image or --rootfs, not both')
  .refine(task => (task.runtime === 'crun') === (task.rootfs !== undefined),
  '--runtime crun and --rootfs DIRECTORY must be specified together')
  .refine(task => task.runtime === 'process' || task.command.length > 0,
    'no command specified; --rootfs requires one')
  .refine(task => task.netns === undefined || !hasProcess(task),
    'conflicting options: specify either `netns` or a command, not both')
  .refine(task => task.routed !== true || (task.netns !== undefined && task.networks.length === 1 && !task.promiscuous),
    '`routed` requires `netns` and exactly one network, and cannot be combined with `promiscuous`')
  .refine(task => task.routed !== true || !task.permittedAddresses?.length,
    '`routed` cannot be combined with `permittedAddresses`')
  .refine(task => (!task.tty && task.stdin === 'none') || hasProcess(task),
    'a terminal or stdin requires a command or an image')
  .refine(task => task.health === undefined || hasProcess(task),
    'a health check requires a command or an image')
  .refine(task => task.resources === undefined || hasProcess(task),
    'resource limits require a command or an image')
  .refine(task => !task.secrets?.length && !task.configs?.length || hasProcess(task),
    'secrets and configs require a command or an image')
  .refine(task => task.mounts === undefined && task.readOnly === undefined || hasProcess(task),
    'mounts and --read-only require a command or an image')
  .refine(task => Object.keys(optionsOf(processOptions, task)).length === 0 || hasProcess(task),
    '--init, --stop-signal, --cap-add, --cap-drop and --group require a command or an image')
  .refine(task => (task.logDriver ?? task.logOptions) === undefined || hasProcess(task),
    '--log-driver and --log-opt require a command or an image')
export type TaskRun = z.input<typeof taskRun>

export const taskStop = z.strictObject({
  graceMs: whole(0, GRACE_MS_MAX).optional()
    .describe("Grace period between SIGTERM and SIGKILL; default: the task's `stopGraceMs`"),
})

export const taskKill = z.strictObject({
  signal: text.transform(signalOf).default('SIGKILL').describe('"SIGINT", "int" or "2"'),
})

/** DELETE /v1/tasks/:task */
export const taskRemove = z.strictObject({
  force: flag.default(false).describe('Remove the task even if it is running'),
  volumes: flag.default(false).describe('Also remove its anonymous volumes'),
})

/** POST /v1/volumes */
export const volumeCreate = z.strictObject({
  name: z.string().optional().describe('Default: a generated name'), labels: labels.default({}),
  options: requestedVolumeOptions.optional().describe('Options of the "local" driver: a file system to mount'),
})
export type VolumeCreate = z.input<typeof volumeCreate>

/** GET /v1/volumes/:volume/export */
export const volumeExport = z.strictObject({
  force: flag.default(false).describe('Export even if a running task can write to the volume'),
})

/** POST /v1/volumes/prune */
export const volumePrune = z.strictObject({
  all: z.boolean().default(false).describe('Remove all unused volumes, not just anonymous ones'),
  ...networkPrune.pick({ labels: true, labelsNot: true }).shape,
})
export type VolumePrune = z.input<typeof volumePrune>

const logMoment = z.iso.datetime({ offset: true, error: 'must be an RFC 3339 timestamp, such as 2026-01-02T03:04:05Z' })
  .transform(time => logTime(time)).optional()
export const logRange = {
  since: logMoment.describe('Only output since this time; applied after `tail`'),
  until: logMoment.describe('Only output until this time; also ends `follow`'),
}

/** GET /v1/tasks/:task/logs */
export const taskLogs = z.strictObject({
  follow: flag.default(false).describe('Stream output until the process exits'),
  tail: z.string().regex(/^\d{1,7}$/, 'must be a number of lines').transform(Number)
    .pipe(z.int().max(TAIL_LINES_MAX)).optional()
    .describe('Number of lines to return from the end of the log; default: all'),
  ...logRange,
  timestamps: flag.optional().describe('Prefix each line with its timestamp and a space'),
  hold: flag.optional().describe('Block the task instead of rotating out output that the client has not read'),
  frames: flag.optional().describe('Multiplex stdout and stderr using the frame format of `attach`'),
})

/** As the daemon finds out. */
const place = text.min(1).max(255)
const addresses = {
  advertise: place.optional()
    .describe('Address or interface advertised to other nodes, or a 1:1 NAT address; default: the underlay address'),
  listen: place.optional().describe('Local address or interface for gossip'),
  dataPath: place.optional().describe('Address or interface for VXLAN; default: that of gossip'),
}
const onPartition = oneOf('majority', 'continue')
/** POST /v1/cluster/init */
export const clusterInit = z.strictObject({
  ...addresses,
  name: name.optional().describe('Cluster name'),
  addressPool: z.array(text).optional().describe('Ranges from which networks get their subnets; default: 10.0.0.0/8'),
  subnetSize: z.int().optional().describe('Prefix length of those subnets; default: 24'),
  insecure: z.boolean().default(false).describe('Leave gossip unencrypted, for debugging'),
  forceNewCluster: z.boolean().optional().describe('On a manager whose cluster has lost a majority of its managers: keep '
    + 'all objects and tasks, and demote the other managers. It takes no other option than the current addresses'),
  onPartition: onPartition.optional().describe('Default: majority'),
})
export type ClusterInit = z.input<typeof clusterInit>

/** POST /v1/cluster/update */
export const clusterUpdate = z.strictObject({
  onPartition: onPartition.optional(),
  pool: z.strictObject({ ranges: z.array(text), subnetSize: z.int() }).optional()
    .describe('The ranges from which later networks get their subnets, and the prefix length of those'),
}).refine(change => Object.keys(change).length > 0, 'specify onPartition or pool')
export type ClusterUpdate = z.input<typeof clusterUpdate>

/** POST /v1/cluster/join */
export const clusterJoin = z.strictObject({
  token: text.min(1).optional().describe('Required unless the node is already a member'),
  seeds: z.array(place).min(1, 'specify the address of at least one cluster node').max(16)
    .describe('Nodes to contact, such as "192.168.56.11" or "192.168.56.11:7946"'),
  ...addresses,
})
export type ClusterJoin = z.input<typeof clusterJoin>

/** POST /v1/secrets and POST /v1/configs; how long and how named it may be the daemon says. */
export const contentCreate = z.strictObject({
  name: text.min(1),
  labels: labels.default({}),
  data: z.base64('must be valid base64').max(DATA_LETTERS_MAX, 'exceeds the maximum size')
    .describe('Base64-encoded content'),
  templateDriver: templateDriver.optional(),
  keep: z.boolean().default(false)
    .describe('If an object with the same name and content exists, return it instead of failing'),
  dryRun: z.boolean().optional().describe('Only check the request, and return the object that it would create'),
})
export type ContentCreate = z.input<typeof contentCreate>

/** POST /v1/cluster/leave */
export const clusterLeave = z.strictObject({
  force: z.boolean().default(false).describe('Leave even if this node is the last manager'),
})

/** POST /v1/nodes/:node/update */
export const nodeUpdate = z.strictObject({
  specVersion: z.int().min(0).optional().describe('Compare-and-set: 409 unless the node has this `specVersion`'),
  availability: oneOf('active', 'pause', 'drain').optional(),
  labelsAdd: labels.optional(),
  labelsRemove: z.array(text).max(LABELS_MAX).optional(),
  role: oneOf('worker', 'manager').optional(),
})
export type NodeUpdate = z.input<typeof nodeUpdate>

/** POST /v1/cluster/feature-level */
export const featureLevelSet = z.strictObject({
  max: z.literal(HOLD_LEVELS).nullable().describe('The level at which to hold the cluster; null: none'),
})

/** DELETE /v1/nodes/:node */
export const nodeRemove = z.strictObject({
  force: flag.default(false).describe('Remove the node even if it is alive'),
})

export const peersAsked = z.strictObject({
  look: flag.default(false).describe('Probe the tunnels first, for up to 3 seconds'),
})

/** A role in a path. */
export const roleName = z.strictObject({
  role: oneOf('worker', 'manager'),
})

/** GET /v1/nodes/:node/ping */
export const clusterVolumesQuery = z.strictObject({
  all: flag.default(false).describe('Include every shared and disposable volume'),
})

export const nodePing = z.strictObject({
  count: z.string().regex(/^\d{1,3}$/, 'must be a number').transform(Number)
    .pipe(whole(1, PING_COUNT_MAX)).default(PING_COUNT)
    .describe(`Number of echo requests, 1 to ${PING_COUNT_MAX}; default: ${PING_COUNT}`),
})

/** GET /v1/ping */
export const echoTo = nodePing.extend({
  to: z.string().min(1).max(253).describe('Service name, task name or IP address'),
  ipv6: flag.optional().describe('Ping the IPv6 address of the service or task'),
  from: z.string().min(1).max(128).optional()
    .describe('Name or ID of the local task to send from; default: any task on the network'),
})

/** GET /v1/traffic */
export const trafficOf = z.strictObject({
  node: z.string().min(1).max(128).default('self')
    .describe('"self" (the default); managers also accept "all", or a node name or ID'),
})

/** POST /v1/packets */
export const packetsWatch = z.strictObject({
  ...packetRequest,
  filters: packetRequest.filters.min(1).default([{ kind: 'capture' }])
    .describe('A packet must match every field of at least one filter; default: all frames'),
  network: z.string().min(1).max(128).optional().describe('Network name or ID; default: all networks'),
  nodes: z.union([z.literal('all'), z.array(z.string().min(1).max(128)).min(1).max(NODES_ASKED_MAX)]).default(['self'])
    .describe('"all", or node names and IDs (managers only); default: this node'),
})
export type PacketsWatch = z.input<typeof packetsWatch>

/** GET /v1/lb/flows */
export const lbFlows = z.strictObject({
  service: z.string().min(1).max(63).optional().describe('Only flows to this service'),
  limit: z.string().regex(/^\d{1,6}$/, 'must be a number of flows').transform(Number)
    .pipe(z.int().min(1).max(FLOWS_LISTED_MAX)).default(FLOWS_LISTED)
    .describe(`Maximum number of flows, up to ${FLOWS_LISTED_MAX}; default: ${FLOWS_LISTED}`),
})

const listener = z.string().min(1).max(128).optional()
  .describe('Resolve as this task; default: as a task attached to all networks')
const DNS_NAME = 'must be a DNS name of up to 253 characters, with labels of 1 to 63 characters'

/** GET /v1/dns/why */
export const dnsWhy = z.strictObject({
  name: z.string(DNS_NAME).max(254, DNS_NAME)
    .regex(/^[^\s.]{1,63}(\.[^\s.]{1,63})*\.?$/, DNS_NAME)
    .describe('DNS name, or an IP address for a reverse lookup'),
  type: z.enum(DNS_TYPES, `must be one of ${DNS_TYPES.join(', ')}`).optional()
    .describe('Default: A, or PTR for an address'),
  task: listener,
})

/** GET /v1/dns/names */
export const dnsNames = z.strictObject({ task: listener })

/** Routes that take no query. */
export const nothing = z.strictObject({})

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
  context.addIssue({ code: 'custom',
    message: `invalid signal "${value}"; specify a name or number, such as TERM, SIGINT or 9` })
  return z.NEVER
}

/** POST /v1/images/pull */
export const imagePull = z.strictObject({ name: imageName })

/** POST /v1/images/load */
export const imageLoad = z.strictObject({ path: absolutePath
  .describe('Path on this node of an archive written by `docker save`') })

/** POST /v1/images/remove: its name would not fit a path */
export const imageRemove = z.strictObject({
  name: imageName, force: z.boolean().default(false).describe('Remove by ID even if the image has several tags'),
})

/** POST /v1/images/prune */
export const imagePrune = z.strictObject({
  all: z.boolean().default(false).describe('Remove all unused images, not just dangling ones'),
  ...networkPrune.shape,
})

/** POST /v1/disk/prune */
export const systemPrune = imagePrune.extend({
  volumes: z.boolean().default(false).describe('Also remove unused anonymous volumes'),
}).refine(({ untilMs, volumes }) => !volumes || untilMs === undefined,
  'volumes cannot be pruned by age; omit either --volumes or the filter "until"')

/** GET /v1/images/save */
export const imageSave = z.strictObject({ names: imageName.describe('Image names or IDs, separated by commas') })

/** POST /v1/images/import */
export const imageImport = z.strictObject({
  name: imageName.optional(),
  changes: text.optional().describe('Dockerfile instructions, one on each line'),
  message: text.optional().describe('Comment for the history of the image'),
})

/** POST /v1/images/tag */
export const imageTag = z.strictObject({ name: imageName, tag: imageName.describe('New name, as NAME[:TAG]') })

/** GET /v1/images/history */
export const imageHistory = z.strictObject({ name: imageName })

/** POST /v1/registries/login */
export const registryLogin = z.strictObject({
  registry: text.min(1), username: text.min(1), password: text.min(1),
  local: z.boolean().optional().describe('On a manager, do not share the login with the cluster'),
})
export type RegistryLogin = z.input<typeof registryLogin>

/** POST /v1/registries/share */
export const registryShare = z.strictObject({ image: imageName })

/** POST /v1/registries/logout */
export const registryLogout = registryLogin.pick({ registry: true })
