// What a daemon must remember: networks, VTEPs and tasks, in one JSON file that is replaced whole.
// Everything in the kernel is made from it, so it is written before the kernel is touched.
import { readFileSync } from 'node:fs'
import { constants } from 'node:os'
import { z } from 'zod'
import { replaceFile } from '../../base/atomic-files.ts'
import { ConfigError, LimitError, UsageError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { errnoName, storageText, unwritable } from '../../base/storage-error.ts'
import { taskResources } from '../../cluster/services/resources.ts'
import { placedFile } from '../../cluster/secrets/rows.ts'
import { taskMount } from '../../cluster/services/mounts.ts'
import { healthCheck } from '../../cluster/services/rows.ts'
import { makeDirectory } from '../../kernel/directory.ts'
import { keepDamagedState } from './damaged-states.ts'

const FILE = 'state.json'
const FORMAT = 1
export const STATE_OCTETS_MAX = 64 << 20

const network = z.object({
  id: z.string(),
  name: z.string(),
  /** "swarm": it follows the cluster's tables; "local": it is this node's own. */
  scope: z.enum(['local', 'swarm']).default('local'),
  createdAt: z.string(),
  subnet: z.string(),
  gateway: z.string(),
  vni: z.int(),
  mtu: z.int(),
  labels: z.record(z.string(), z.string()),
  /** Tasks of `tapmesh run` may join, not only those of services. */
  attachable: z.boolean().default(true),
  /** Its tasks get no way out of the cluster. */
  internal: z.boolean().default(false),
  /** Frames between nodes are sealed; absent: they are not. */
  encrypted: z.boolean().optional(),
  skipped: z.array(z.object({ subnet: z.string(), reason: z.string() })),
  /** Address that was given last, for serial allocation; null before the first. */
  lastGiven: z.number().nullable(),
})

const vtep = z.object({
  address: z.string(),
  port: z.int(),
  /** Id of the only network that it serves, or null for every one. */
  network: z.string().nullable(),
  /** It finishes inner checksums for us. */
  remoteChecksum: z.boolean().default(false),
})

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
})

/** The end of a task in the gateway network. */
const plug = z.object({
  interface: z.string(),
  address: z.string(),
  mac: z.string(),
  /** The host's end of it. */
  device: z.string(),
})

const wayOut = z.object({
  /** 64 hex digits */
  id: z.string(),
  createdAt: z.string(),
  subnet: z.string(),
  lastGiven: z.number().nullable(),
  /** Something of it may be in the kernel. */
  isStanding: z.boolean(),
  /** Devices that pass on packets because we told them to, which is to end with the way out. */
  opened: z.array(z.string()),
})

const taskService = z.object({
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

const task = z.object({
  id: z.string(),
  name: z.string(),
  state: z.enum(['created', 'running', 'stopping', 'exited', 'failed']),
  /** False while its kernel objects are being made: a start then finds them half-made. */
  complete: z.boolean(),
  error: z.string().nullable(),
  /** Process of the shim, leader of the task's process group, and its start time in clock ticks. */
  pid: z.int().nullable(),
  pidStart: z.string().nullable(),
  exitCode: z.int().nullable(),
  command: z.array(z.string()),
  env: z.array(z.string()),
  workdir: z.string().nullable(),
  /** "name[:group]" or "uid[:gid]"; null: root */
  user: z.string().nullable().default(null),
  /** null: the first digits of the id */
  hostname: z.string().nullable().default(null),
  /** From SIGTERM to SIGKILL, when `stop` names no other time. */
  stopGraceMs: z.int().default(10_000),
  labels: z.record(z.string(), z.string()).default({}),
  /** The service whose task it is; null: it was started by hand. */
  service: taskService.nullable().default(null),
  /** "process": of the host; "crun": inside `rootfs`. */
  runtime: z.enum(['process', 'crun']).default('process'),
  rootfs: z.string().nullable().default(null),
  /** null: it runs in none. Then `rootfs` is where the image is mounted to be read. */
  image: z.object({
    /** As people say it. */
    name: z.string(),
    /** 64 hex digits */
    id: z.string(),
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
  mounts: z.array(taskMount.extend({ isOwn: z.boolean().optional() })).default([]),
  /** Only what is mounted can be written to. */
  readOnly: z.boolean().default(false),
  /** It has a terminal. */
  tty: z.boolean().default(false),
  /** The network namespace that somebody else has made for it, and what tells it from others; null: it has its own. */
  givenNetns: z.object({ path: z.string(), inode: z.int() }).nullable().default(null),
  /** Its only endpoint is on its way, and the task has no namespace; absent: it has one. */
  handedOver: handedOver.optional(),
  /** "once": the first who has nothing more to say closes it; "none": it is empty. */
  stdin: z.enum(['none', 'open', 'once']).default('none'),
  keepers: z.array(keeper).default([]),
  promiscuous: z.boolean(),
  remove: z.boolean(),
  createdAt: z.string(),
  startedAt: z.string().nullable(),
  finishedAt: z.string().nullable(),
  endpoints: z.array(endpoint),
  /** null: it has no way out of the cluster */
  wayOut: plug.nullable().default(null),
})

/** Why this node is in no cluster any more, when that is not what somebody here wanted. */
const lastCluster = z.object({
  name: z.string(),
  nodeId: z.string(),
  role: z.enum(['manager', 'worker']),
  /** "left": it went, and no manager has said that its certificate counts no more. */
  end: z.enum(['removed', 'left']),
  /** Name or id of the manager that removed it. */
  by: z.string().nullable(),
  at: z.string(),
  /** The command by which it joins again, with TOKEN in it. */
  again: z.string(),
  certificateUntil: z.string(),
})

const file = z.object({
  format: z.literal(FORMAT),
  nextPortId: z.int(),
  /** Smallest path MTU of all members, octets, as it was measured last; null: not known. */
  pathMtu: z.int().nullable().default(null),
  /** Underlay address that `init` or `join` was told; null: as the configuration says. */
  advertise: z.string().nullable().default(null),
  /** The device that had it: when it gets another address, that one is advertised. */
  advertiseDevice: z.string().nullable().default(null),
  networks: z.array(network),
  vteps: z.array(vtep),
  tasks: z.array(task),
  /** The gateway network; null: no task had one yet. */
  wayOut: wayOut.nullable().default(null),
  lastCluster: lastCluster.nullable().default(null),
})

/** The lists of records. Each record is checked by itself. */
const LISTS = { networks: network, vteps: vtep, tasks: task } as const
const anyList = z.array(z.unknown())
const outline = file.extend({ networks: anyList, vteps: anyList, tasks: anyList })

export type NetworkRecord = z.output<typeof network>
export type VtepRecord = z.output<typeof vtep>
export type EndpointRecord = z.output<typeof endpoint>
export type KeeperRecord = z.output<typeof keeper>
export type PlugRecord = z.output<typeof plug>
export type WayOutRecord = z.output<typeof wayOut>
export type TaskRecord = z.output<typeof task>
export type LastCluster = z.output<typeof lastCluster>
export type State = z.output<typeof file>

export function emptyState(): State {
  return {
    format: FORMAT, nextPortId: 1, pathMtu: null, advertise: null, advertiseDevice: null,
    networks: [], vteps: [], tasks: [], wayOut: null, lastCluster: null,
  }
}

export const statePath = (directory: string): string => `${directory}/${FILE}`

/**
 * The state in `directory`, empty when there is none yet. A record that cannot be read is left out and logged, and
 * the file that has it is kept: damaged-states.ts.
 * @throws ConfigError when the file as a whole cannot be understood: it is left as it is, for a person to see
 */
export function loadState(directory: string, log?: Pick<Log, 'error'>): State {
  const path = statePath(directory)
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (error) {
    const errno = errnoName(error)
    if (errno === 'ENOENT') return emptyState()
    throw new ConfigError(storageText('cannot read', path, errno), { path, errno }, error)
  }
  const hint = 'move it aside to start with an empty state'
  if (text.length > STATE_OCTETS_MAX) {
    throw new ConfigError(`${path} is too large; ${hint}`, { path })
  }
  try {
    const { skipped, state } = readRecords(JSON.parse(text))
    const keptIn = skipped.length === 0 ? null : keepDamagedState(directory, path, text)
    for (const one of skipped) log?.error({ ...one, keptIn }, 'skipped invalid record in state file')
    return state
  } catch (error) {
    const what = error instanceof z.ZodError ? issuesOf(error) : String(error)
    throw new ConfigError(`${path} is corrupt (${what}); ${hint}`, { path }, error)
  }
}

type Skipped = Readonly<{ record: string; reason: string }>

function readRecords(json: unknown): { state: State; skipped: Skipped[] } {
  const skipped: Skipped[] = []
  const valid = <T>(key: string, shape: z.ZodType<T>, record: unknown): T[] => {
    const result = shape.safeParse(record)
    if (result.success) return [result.data]
    skipped.push({ record: labelOf(key, record), reason: issuesOf(result.error) })
    return []
  }
  const single = z.unknown().optional()
  const found = outline.extend({ wayOut: single, lastCluster: single }).parse(json)
  return { skipped, state: {
    ...found,
    networks: found.networks.flatMap(record => valid('networks', network, record)),
    vteps: found.vteps.flatMap(record => valid('vteps', vtep, record)),
    tasks: found.tasks.flatMap(record => valid('tasks', task, record)),
    wayOut: valid('wayOut', file.shape.wayOut, found.wayOut)[0] ?? null,
    lastCluster: valid('lastCluster', file.shape.lastCluster, found.lastCluster)[0] ?? null,
  } }
}

/** 'tasks "web"' */
function labelOf(key: string, record: unknown): string {
  const name = z.object({ name: z.string() }).safeParse(record).data?.name
  return name === undefined ? key : `${key} "${name}"`
}

function issuesOf({ issues }: z.ZodError): string {
  return issues.slice(0, 3).map(({ message, path }) => `${path.join('.')}: ${message}`).join('; ')
}

/** @throws UsageError the record of a new task could not be loaded again */
export function checkTaskRecord(record: TaskRecord): void {
  const { error } = task.safeParse(record)
  if (error === undefined) return
  throw new UsageError(`task "${record.name}" cannot be saved: ${issuesOf(error)}; correct that value in its `
    + 'options or its image', { task: record.name })
}

/** The text with which a record was last found valid. Most saves change one record of many. */
const validTexts = new WeakMap<object, string>()

/** @throws ConfigError or LimitError when loadState() would not read all of it */
function textOf(state: State): string {
  const check = (key: string, shape: z.ZodType, record: object): void => {
    const text = JSON.stringify(record)
    if (validTexts.get(record) === text) return
    const { error } = shape.safeParse(JSON.parse(text))
    if (error !== undefined) {
      throw new ConfigError(`cannot save state: ${labelOf(key, record)} is invalid `
        + `(${issuesOf(error)}); remove it`)
    }
    validTexts.set(record, text)
  }
  for (const [key, shape] of Object.entries(LISTS)) {
    for (const record of state[key as keyof typeof LISTS]) check(key, shape, record)
  }
  check('a setting', outline, { ...state, networks: [], vteps: [], tasks: [] })
  const text = JSON.stringify(state)
  if (text.length <= STATE_OCTETS_MAX) return text
  throw new LimitError(`the state of this node would exceed ${STATE_OCTETS_MAX} bytes; `
    + 'run `tapmesh rm` to remove tasks')
}

/**
 * Replace the state file: whole and on disk when this returns, or the old one is still there.
 * @throws StorageError the disk refuses; ConfigError or LimitError it could not be loaded again
 */
export function saveState(directory: string, state: State): void {
  const text = textOf(state)
  try {
    makeDirectory(directory, 0o700)
    replaceFile(directory, { name: FILE, text, mode: 0o600 })
  } catch (error) {
    throw unwritable(statePath(directory), error)
  }
}
