// A field added here is part of requests, service specs, task records and inspection, and needs feature level 4 unless
// cluster/legacy or levels.ts lists it. An absent field means the default. Its other forms are in api/options/table.ts.
import { posix } from 'node:path'
import { z } from 'zod'
import { messageOf } from '../../../base/errors.ts'
import { isIp } from '../../../base/ip.ts'
import { LINUX_CAPABILITIES } from '../../../base/linux-capabilities.ts'
import { oneOf, text, whole } from '../../../base/schemas.ts'
import { parseSignal } from '../../../base/signals.ts'
import { fitsInRow, PERMITTED_TOO_LONG, permittedProblem, storedPermitted } from '../../networks/permitted.ts'
import { DEVICES_MAX, parseDevice } from './devices.ts'
import { DURATION_MS_MAX, OPTION_ENTRIES_MAX, VARIABLE_NAME } from './limits.ts'
import { LOG_DRIVERS, logOptionsProblem } from './log-options.ts'
import { DOCKER_API_LEVELS, NEAREST_PATTERN, NEAREST_VALUES, NODE_LOSS_ACTIONS } from './modes.ts'

export const PLACEMENT_PREFS_MAX = 8

/** Kernel parameters that belong to a network or IPC namespace. Any other would change the host. */
const SYSCTL =
  /^(?:(?:net|fs\.mqueue)(?:\.[\w-]+)+|kernel\.(?:msg(?:max|mnb|mni)|sem|shm(?:all|max|mni|_rmid_forced)))$/
const NO_ZONE = 'an IPv6 address cannot have a zone here; remove it'
const TOO_MANY = `at most ${OPTION_ENTRIES_MAX} entries are allowed`

export const permittedList = z
  .array(z.string().overwrite(storedPermitted)
    .refine(entry => permittedProblem(entry) === null, { error: ({ input }) => permittedProblem(String(input))! }))
  .overwrite(all => [...new Set(all)])
  .refine(fitsInRow, PERMITTED_TOO_LONG)

/** The entries are stored as they were given. */
const deviceList = z.array(text).max(DEVICES_MAX, `at most ${DEVICES_MAX} devices are allowed`)
  .superRefine((entries, context) => {
    try {
      const targets = entries.map(entry => posix.resolve(parseDevice(entry).target))
      const repeated = targets.find((target, index) => targets.indexOf(target) !== index)
      if (repeated !== undefined) context.addIssue(`two devices have the target ${repeated}; remove one of them`)
    } catch (error) {
      context.addIssue(messageOf(error))
    }
  })

const listOf = (entry: z.ZodString) => z.array(entry).max(OPTION_ENTRIES_MAX, TOO_MANY)
const mappingOf = (value: z.ZodString) => z.record(text.min(1), value)
  .refine(all => Object.keys(all).length <= OPTION_ENTRIES_MAX, TOO_MANY)

/** @param words that are allowed besides the names of capabilities */
export const linuxCapabilities = (...words: string[]) => listOf(text
  .overwrite(name => words.includes(name.toUpperCase()) ? name.toUpperCase()
    : name.toUpperCase().replace(/^(?:CAP_)?/, 'CAP_'))
  .refine(name => words.includes(name) || LINUX_CAPABILITIES.includes(name),
    { error: ({ input }) => `unknown capability "${String(input)}"; specify a name such as NET_ADMIN, or ALL` }))

/** Docker also accepts "NAME=ADDRESS", and brackets around the address. */
export const storedHost = (entry: string): string => entry.replace(/^([^:=]*)[:=]\[?(.*?)\]?$/, '$1:$2')

export const isHostGateway = (entry: string): boolean => /^[\w.-]{1,253}[:=]host-gateway$/.test(entry)

const host = text.overwrite(storedHost)
  .refine(entry => isHostGateway(entry) || isIp(/^[\w.-]{1,253}:(.*)$/.exec(entry)?.[1] ?? ''), { error: ({ input }) =>
    String(input).includes('%') ? NO_ZONE : 'must have the form NAME:ADDRESS, such as db:10.0.0.5' })

/** A task always asks 127.0.0.11 first. As a server to forward to, it would send each query back to itself. */
const nameServers = listOf(text.refine(isIp,
  { error: ({ input }) => String(input).includes('%') ? NO_ZONE : 'must be an IP address' }))
  .overwrite(all => all.filter(address => address !== '127.0.0.11'))

const sysctls = mappingOf(text.regex(/^\P{Cc}+$/u, 'must be one line that is not empty'))
  .superRefine((all, context) => {
    const key = Object.keys(all).find(one => !SYSCTL.test(one))
    if (key === undefined) return
    context.addIssue({ code: 'custom', message: `sysctl "${key}" ` + (key.includes('/')
      ? 'contains "/"; separate its parts with dots, as in net.ipv4.ip_forward'
      : 'is not namespaced; use net.*, fs.mqueue.*, kernel.msg*, kernel.sem or kernel.shm*, or set it on the host') })
  })

const logOptions = mappingOf(text).superRefine((all, context) => {
  const message = logOptionsProblem(all)
  if (message !== null) context.addIssue({ code: 'custom', message })
})

export const taskOptions = z.object({
  init: z.boolean().describe('Run an init process that forwards signals and reaps processes'),
  stopSignal: text.refine(name => parseSignal(name) !== null, 'must be a signal name or number, such as SIGINT or 2')
    .describe("Signal that stops the task; default: the image's, or SIGTERM"),
  capAdd: linuxCapabilities('ALL').describe('Linux capabilities to add, such as "CAP_NET_ADMIN" or "ALL"'),
  capDrop: linuxCapabilities('ALL').describe('Linux capabilities to drop'),
  hosts: listOf(host).describe('Entries for /etc/hosts, as "NAME:ADDRESS"; "host-gateway" is the node of the task'),
  devices: deviceList.describe('Devices of the node, as "SOURCE[:TARGET][:PERMISSIONS]"'),
  dns: nameServers.describe('DNS servers for names outside the cluster'),
  dnsSearch: listOf(text.regex(/^[\w.-]{1,253}$/, 'must be a domain name')).describe('DNS search domains; ".": none'),
  dnsOptions: listOf(text.regex(/^[a-z][a-z0-9-]{0,31}(?::\d{1,9})?$/, 'must be a resolver option, such as ndots:2'))
    .describe('Options for /etc/resolv.conf, such as "ndots:2"'),
  sysctls: sysctls.describe('Namespaced kernel parameters'),
  groups: listOf(text.regex(/^\w[\w.$-]{0,63}$/, 'must be a group name or ID')).describe('Supplementary groups'),
  containerLabels: mappingOf(text).describe('Labels of each task'),
  dockerApi: oneOf(...DOCKER_API_LEVELS).describe('What a bind mount of /var/run/docker.sock provides: the Docker API '
    + 'of tapmesh with "read-only" (default) or "full" access, or the socket of the Docker engine on the "host"'),
  hostNetwork: z.boolean().describe('Share the network namespace of the node; set by attaching the network "host"'),
  permittedAddresses: permittedList.describe('Addresses and prefixes that the task may use besides its own, such as a '
    + 'floating address or the subnets behind a gateway'),
  logDriver: oneOf(...LOG_DRIVERS)
    .describe('"local" changes the defaults of `logOptions` to 5 files of 20m; "none" discards the output'),
  logOptions: logOptions.describe('"max-size", the size at which a log file is rotated, such as "10m"; and "max-file", '
    + 'the number of files to keep'),
}).partial()
export type TaskOptions = z.output<typeof taskOptions>

export const serviceOptions = taskOptions.extend(z.object({
  restartWindowMs: whole(0, DURATION_MS_MAX)
    .describe('Only restarts within this time count toward `restart.maxAttempts`; 0: all of them'),
  maxReplicasPerNode: whole(0, Number.MAX_SAFE_INTEGER).describe('0: unlimited'),
  placementPrefs: z.array(text.regex(/^spread=(?:node|engine)\.labels\.[\w./-]+$/,
    'must have the form spread=node.labels.KEY')).max(PLACEMENT_PREFS_MAX)
    .describe('Spread tasks evenly over the values of node labels, such as "spread=node.labels.zone"'),
  openStdin: z.boolean().describe('Keep stdin open. A change replaces no task'),
  envUnset: listOf(text.regex(VARIABLE_NAME, 'must be the name of a variable'))
    .describe('Variables of the image that tasks do not get. A change replaces no task'),
  onNodeLoss: oneOf(...NODE_LOSS_ACTIONS).describe('"wait": a task is not replaced until its node confirms that it has '
    + 'stopped, or is removed; default: "replace"'),
  nearest: text.regex(NEAREST_PATTERN, `must be ${NEAREST_VALUES}`).describe('"node": each node sends new connections to '
    + 'its own ready tasks, if it has any; "node.labels.KEY": otherwise to those on nodes with its value of that label, '
    + 'if there are any; default: "none"'),
}).partial().shape)
export type ServiceOptions = z.output<typeof serviceOptions>

/** The options of `schema` that do not have their default: false, 0 and empty collections are left out. */
export function optionsOf<S extends z.ZodObject>(schema: S, fields: Partial<z.output<S>>): z.output<S> {
  return Object.fromEntries(Object.keys(schema.shape).map(name => [name, fields[name]]).filter(([, value]) =>
    value && (typeof value !== 'object' || Object.keys(value).length > 0)))
}
