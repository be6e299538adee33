// Options that `service create` and `service update` share, and how they become requests.
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { tryIpv4 } from '../../../base/text.ts'
import type { ServiceCreate, ServiceUpdate } from '../../client.ts'
import { DURATION_MS_MAX, GRACE_MS_MAX } from '../../limits.ts'
import { REGISTRY_AUTH_HELP } from '../image/registry-auth.ts'
import { addImageOptions, type ImageOptions, type imageWords } from '../image-words.ts'
import { environmentIn } from '../env-file.ts'
import { mountOf, type MountOptions, mountsOf } from '../mounts.ts'
import { addServiceResourceOptions, resourcesOf, type ServiceResourceOptions } from '../resource-words.ts'
import {
  addHealthOptions, collect, commandOf, contentOf, duration, environmentOf, healthOf, type HealthOptions, labelsOf,
  wholeNumber,
} from '../words.ts'

type Policy = NonNullable<ServiceCreate['update']>

/** As commander names them: `--stop-grace-period` is stopGracePeriod. */
type SharedOptions = HealthOptions & ImageOptions & ServiceResourceOptions & {
  replicas?: number
  withRegistryAuth?: boolean
  workdir?: string
  user?: string
  tty?: boolean
  /** Commander's name of the option --tty=false. */
  'tty=false'?: boolean
  hostname?: string
  endpointMode?: Exclude<ServiceCreate['endpointMode'], undefined>
  restartCondition?: 'any' | 'on-failure' | 'none'
  restartDelay?: number
  restartMaxAttempts?: number
  stopGracePeriod?: number
  runtime?: 'process' | 'crun'
  updateParallelism?: number
  updateDelay?: number
  updateOrder?: Policy['order']
  updateFailureAction?: Policy['failureAction']
  updateMonitor?: number
  updateMaxFailureRatio?: number
  rollbackParallelism?: number
  rollbackDelay?: number
  rollbackOrder?: Policy['order']
  rollbackFailureAction?: 'pause' | 'continue'
  rollbackMonitor?: number
  rollbackMaxFailureRatio?: number
  lbScheduler?: Exclude<ServiceCreate['scheduler'], undefined>
  lbWeight?: string[]
  detach?: boolean
  quiet?: boolean
}

export type CreateOptions = SharedOptions & MountOptions & {
  name?: string
  network?: string[]
  mode?: 'replicated' | 'global'
  publish?: string[]
  secret?: string[]
  config?: string[]
  env?: string[]
  envFile?: string[]
  constraint?: string[]
  label?: string[]
}

export type UpdateOptions = SharedOptions & {
  args?: string
  envAdd?: string[]
  envRm?: string[]
  publishAdd?: string[]
  publishRm?: string[]
  secretAdd?: string[]
  secretRm?: string[]
  configAdd?: string[]
  configRm?: string[]
  networkAdd?: string[]
  networkRm?: string[]
  constraintAdd?: string[]
  constraintRm?: string[]
  labelAdd?: string[]
  labelRm?: string[]
  mountAdd?: string[]
  mountRm?: string[]
  readOnly?: boolean
  /** Commander's name of the option --read-only=false. */
  'readOnly=false'?: boolean
  force?: boolean
  rollback?: boolean
}

const NUMBER_MAX = 2 ** 31 - 1

export function addSharedOptions(command: Command): void {
  command
    .option('--replicas <n>', 'number of tasks (default: 1)', numberOf)
    .option('-w, --workdir <directory>', 'working directory of the tasks')
    .option('-u, --user <name|uid[:group|gid]>', 'user and group, by name or ID')
    .option('-t, --tty', 'allocate a pseudo-TTY')
    .option('--tty=false', 'do not allocate a pseudo-TTY (default)')
    .option('--hostname <template>', 'task hostname, such as web-{{.Task.Slot}} (default: the first 12 characters of '
      + 'the task ID)')
    .option('--endpoint-mode <mode>', 'vip for a virtual IP, or dnsrr for DNS round robin (default: vip)')
    .option('--restart-condition <condition>', 'when to restart a task: any, on-failure or none (default: any)')
    .option('--restart-delay <duration>', 'delay between restart attempts (default: 5s)',
      duration('--restart-delay', DURATION_MS_MAX))
    .option('--restart-max-attempts <n>', 'maximum number of restarts per slot (default: 0, '
      + 'unlimited)', wholeNumber('--restart-max-attempts', 0, NUMBER_MAX))
    .option('--stop-grace-period <duration>', 'time between SIGTERM and SIGKILL (default: 10s)',
      duration('--stop-grace-period', GRACE_MS_MAX))
    .option('--runtime <runtime>', 'process for a host process, or crun to run inside --rootfs (default: process)')
    .option('--rootfs <directory>', 'root filesystem for --runtime crun, at the same path on every node')
  addImageOptions(command)
  command.option('--with-registry-auth', REGISTRY_AUTH_HELP)
  addServiceResourceOptions(command)
  addHealthOptions(command)
  addPolicyOptions(command, 'update')
  addPolicyOptions(command, 'rollback')
  command
    .option('--lb-scheduler <name>', 'load balancing scheduler: rr, wrr, lc, sh or maglev (default: rr)')
    .option('--lb-weight <slot=weight>', 'weight of a slot for wrr and lc (default: 1; repeatable)', collect)
    .option('-d, --detach', 'exit immediately instead of waiting for the service to converge')
    .option('-q, --quiet', 'suppress progress output')
}

function addPolicyOptions(command: Command, kind: 'update' | 'rollback'): void {
  const option = (name: string): string => `--${kind}-${name}`
  command
    .option(`${option('parallelism')} <n>`, 'maximum number of tasks replaced at once, or 0 for all (default: 1)',
      wholeNumber(option('parallelism'), 0, NUMBER_MAX))
    .option(`${option('delay')} <duration>`, 'delay between batches of tasks (default: 0s)',
      duration(option('delay'), DURATION_MS_MAX))
    .option(`${option('order')} <order>`, `${kind} order: stop-first or start-first (default: stop-first)`)
    .option(`${option('failure-action')} <action>`, kind === 'update'
      ? 'action on failure: pause, continue or rollback (default: pause)'
      : 'action on failure: pause or continue (default: pause)')
    .option(`${option('monitor')} <duration>`, 'time to monitor each new task for failure (default: 5s)',
      duration(option('monitor'), DURATION_MS_MAX))
    .option(`${option('max-failure-ratio')} <ratio>`, 'fraction of tasks that may fail, 0 to 1 (default: '
      + '0)', ratio(option('max-failure-ratio')))
}

/** "0.25", ".5", "1" */
function ratio(option: string): (text: string) => number {
  return text => {
    if (/^(?:0?\.\d{1,9}|0|1(?:\.0{1,9})?)$/.test(text)) return Number(text)
    throw new UsageError(`${option} "${text}" is not a number from 0 to 1, such as 0.25`)
  }
}

/** @param asked of imageWords() */
export function createOf(asked: ReturnType<typeof imageWords>, options: CreateOptions): ServiceCreate {
  const { name, mode, network = [], publish = [], env = [], constraint, label = [], secret, config } = options
  return {
    ...sharedOf(options), ...asked, name, mode,
    health: healthOf(options) ?? undefined,
    mounts: mountsOf(options),
    readOnly: options.readOnly,
    env: [...(options.envFile ?? []).flatMap(path => environmentIn(path)), ...environmentOf(env)],
    networks: network.map(attachmentOf),
    ports: publish.flatMap(portsOf),
    secrets: secret?.map(words => contentOf('--secret', words)),
    configs: config?.map(words => contentOf('--config', words)),
    constraints: constraint,
    labels: labelsOf(label),
  }
}

export function updateOf(options: UpdateOptions): ServiceUpdate {
  const { args, envAdd, envRm, publishAdd, publishRm, networkAdd, networkRm, force } = options
  return {
    ...sharedOf(options),
    command: args === undefined ? undefined : commandOf(args),
    image: options.image,
    entrypoint: options.entrypoint === undefined ? undefined : commandOf(options.entrypoint),
    noHealthcheck: options.healthcheck === false || undefined,
    envAdd: envAdd === undefined ? undefined : environmentOf(envAdd),
    envRemove: envRm,
    portsAdd: publishAdd?.flatMap(portsOf),
    portsRemove: publishRm?.map(targetOf),
    networksAdd: networkAdd?.map(attachmentOf),
    networksRemove: networkRm,
    secretsAdd: options.secretAdd?.map(words => contentOf('--secret-add', words)),
    secretsRemove: options.secretRm,
    configsAdd: options.configAdd?.map(words => contentOf('--config-add', words)),
    configsRemove: options.configRm,
    constraintsAdd: options.constraintAdd,
    constraintsRemove: options.constraintRm,
    labelsAdd: options.labelAdd === undefined ? undefined : labelsOf(options.labelAdd),
    labelsRemove: options.labelRm,
    health: healthOf(options),
    mountsAdd: options.mountAdd?.map(mountOf),
    mountsRemove: options.mountRm,
    readOnly: options['readOnly=false'] === true ? false : options.readOnly,
    force,
  }
}

/** Both requests have these alike. What was not said is left out, so that it stays as it is. */
function sharedOf(options: SharedOptions) {
  const { replicas, workdir, user, hostname, endpointMode, stopGracePeriod, runtime, rootfs,
    lbScheduler, lbWeight, restartCondition, restartDelay, restartMaxAttempts } = options
  return {
    replicas, user, hostname, tty: options['tty=false'] === true ? false : options.tty, endpointMode, runtime,
    workdir: workdir === undefined ? undefined : resolve(workdir),
    rootfs: rootfs === undefined ? undefined : resolve(rootfs),
    stopGraceMs: stopGracePeriod,
    resources: resourcesOf(options),
    scheduler: lbScheduler,
    weights: lbWeight === undefined ? undefined : weightsOf(lbWeight),
    restart: said({ condition: restartCondition, delayMs: restartDelay,
      maxAttempts: restartMaxAttempts === 0 ? null : restartMaxAttempts }),
    update: said({ parallelism: options.updateParallelism, delayMs: options.updateDelay,
      order: options.updateOrder, failureAction: options.updateFailureAction,
      monitorMs: options.updateMonitor, maxFailureRatio: options.updateMaxFailureRatio }),
    rollback: said({ parallelism: options.rollbackParallelism, delayMs: options.rollbackDelay,
      order: options.rollbackOrder, failureAction: options.rollbackFailureAction,
      monitorMs: options.rollbackMonitor, maxFailureRatio: options.rollbackMaxFailureRatio }),
  }
}

/** Undefined when nothing of it was said. */
function said<T extends Record<string, unknown>>(values: T): T | undefined {
  return Object.values(values).some(value => value !== undefined) ? values : undefined
}

/** Of any sign: how many replicas there may be the daemon says. */
function numberOf(text: string): number {
  return /^-?\d{1,9}$/.test(text) ? Number(text)
    : wholeNumber('--replicas', 0, 1024)(text)
}

type Publish = NonNullable<ServiceCreate['ports']>[number]
type Attachment = NonNullable<ServiceCreate['networks']>[number]

const PORT_MAX = 65_535
/** Ports of one range. */
const RANGE_MAX = 1024
const SHORT = /^(?:(\w+),)?(?:(\[.*\]|[^:]*):(?=[^:]*:))?(?:([\d-]*):)?([\d-]*)(?:\/(\w+))?$/

/**
 * "8080:80", "127.0.0.1:8080:80", "host,8080:80/udp", "80", "8000-8002:80-82", or Docker's long form
 * "published=8080,target=80,protocol=udp,mode=host".
 */
export function portsOf(words: string): Publish[] {
  if (words.includes('=')) return [longPort(words)]
  const [, mode = 'ingress', address, published = '', target = '', protocol = 'tcp'] = SHORT.exec(words)
    ?? []
  if (target === '') {
    throw new UsageError(`--publish "${words}" has no target port; expected PUBLISHED:TARGET, such as 8080:80 or `
      + 'host,8080:80/udp')
  }
  const targets = rangeOf(words, target)
  const publisheds = published === '' ? [] : rangeOf(words, published)
  if (publisheds.length > 0 && publisheds.length !== targets.length) {
    throw new UsageError(`--publish "${words}": the two ranges have different lengths`)
  }
  return targets.map((port, n) => ({ mode: modeOf(words, mode), published: publisheds[n],
    target: port, protocol: protocolOf(words, protocol), ...hostIpOf(words, address) }))
}

/** "80" or "80/udp", as --publish-rm has it; also "8080:80", whose target counts, and a host address. */
export function targetOf(words: string): NonNullable<ServiceUpdate['portsRemove']>[number] {
  const [{ hostIp, target, protocol = 'tcp' }] = portsOf(words) as [Publish]
  return { target, protocol, ...hostIp === undefined ? {} : { hostIp } }
}

/** "mynet" or "name=mynet,alias=www" */
export function attachmentOf(words: string): Attachment {
  if (!words.includes('=')) return { network: words }
  const pairs = pairsOf('--network', words, ['name', 'alias'])
  const network = pairs.find(([key]) => key === 'name')?.[1]
  if (network === undefined) {
    throw new UsageError(`--network "${words}": expected NETWORK or name=NETWORK,alias=NAME`)
  }
  return { network, aliases: pairs.filter(([key]) => key === 'alias').map(([, name]) => name) }
}

/** ["1=5", "2=0"] -> { 1: 5, 2: 0 } */
export function weightsOf(words: string[]): Record<string, number> {
  return Object.fromEntries(words.map(word => {
    const [, slot, weight] = /^([1-9]\d{0,3})=(\d{1,5})$/.exec(word) ?? []
    if (slot === undefined || Number(weight) > PORT_MAX) {
      throw new UsageError(`--lb-weight "${word}": expected SLOT=WEIGHT, with a weight from 0 to 65535`)
    }
    return [slot, Number(weight)]
  }))
}

function longPort(words: string): Publish {
  const keys = ['published', 'target', 'protocol', 'mode', 'source', 'host_ip']
  const { target, published, protocol = 'tcp', mode = 'ingress', source, host_ip: address }
    = Object.fromEntries(pairsOf('--publish', words, keys)) as Record<string, string | undefined>
  if (target === undefined) {
    throw new UsageError(`--publish "${words}" has no target port; add target=PORT`)
  }
  if (source !== undefined && source !== 'node' && source !== 'preserve') {
    throw new UsageError(`--publish "${words}": source must be "node" or "preserve"`)
  }
  return { target: portOf(words, target), mode: modeOf(words, mode), source,
    published: published === undefined ? undefined : portOf(words, published),
    protocol: protocolOf(words, protocol), ...hostIpOf(words, address) }
}

function hostIpOf(words: string, address: string | undefined): Pick<Publish, 'hostIp'> {
  if (address === undefined) return {}
  if (tryIpv4(address) >= 0) return { hostIp: address }
  throw new UsageError(`--publish "${words}": "${address}" is not an IPv4 address; expected IP:PUBLISHED:TARGET, such `
    + 'as 127.0.0.1:8080:80')
}

function pairsOf(option: string, words: string, keys: string[]): [string, string][] {
  return words.split(',').map(word => {
    const at = word.indexOf('=')
    const key = word.slice(0, Math.max(0, at))
    if (!keys.includes(key)) {
      throw new UsageError(`${option} "${words}": invalid field "${word}"; expected ${keys.join('=, ')}=`)
    }
    return [key, word.slice(at + 1)]
  })
}

/** "80" -> [80], "80-82" -> [80, 81, 82] */
function rangeOf(words: string, text: string): number[] {
  const [first = '', last = first, ...rest] = text.split('-')
  const from = portOf(words, first)
  const length = portOf(words, last) - from + 1
  if (rest.length > 0 || length < 1 || length > RANGE_MAX) {
    throw new UsageError(`--publish "${words}": "${text}" is not a range of 1 to ${RANGE_MAX} ports`)
  }
  return Array.from({ length }, (_, n) => from + n)
}

function portOf(words: string, text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : 0
  if (port >= 1 && port <= PORT_MAX) return port
  throw new UsageError(`--publish "${words}": "${text}" is not a port from 1 to ${PORT_MAX}`)
}

function modeOf(words: string, text: string): 'ingress' | 'host' {
  if (text === 'ingress' || text === 'host') return text
  throw new UsageError(`--publish "${words}": invalid mode "${text}"; expected "ingress" or "host"`)
}

function protocolOf(words: string, text: string): 'tcp' | 'udp' {
  if (text === 'tcp' || text === 'udp') return text
  throw new UsageError(`--publish "${words}": invalid protocol "${text}"; expected "tcp" or "udp"`)
}
