// What a service is to be, from what was asked: names become ids, what is left open is chosen, and
// everything is checked before anything is written.
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../base/errors.ts'
import { findNamed } from '../../base/ids.ts'
import { INGRESS_NETWORK } from '../../cluster/networks/subnets.ts'
import { TASK_PARTS, withAbilities } from '../../cluster/services/abilities.ts'
import { parseConstraint, storedConstraint } from '../../cluster/services/constraints.ts'
import { givenHealth, keptHealth, storedHealth } from '../../cluster/services/given-health.ts'
import { cleanPath, type TaskMount } from '../../cluster/services/mounts.ts'
import { checkPlaceholders } from '../../cluster/services/placeholders.ts'
import {
  canCoexist, type HostPort, PortClaims, type PortConflict, portLabel,
} from '../../cluster/services/port-claims.ts'
import { PUBLISHED_PORTS_MAX } from '../../cluster/services/port-ranges.ts'
import { changeResources } from '../../cluster/services/resources.ts'
import {
  HEALTH_DEFAULTS, type HealthCheck, isChecked, type PublishedPort, REPLICAS_MAX, SERVICE_NAME_MAX, type ServiceHealth,
  serviceIdOf, serviceSpec, type ServiceSpec, storedSpec, type TaskImage, type TaskTemplate, type UpdatePolicy,
} from '../../cluster/services/rows.ts'
import { VALUE_OCTETS_MAX } from '../../cluster/tables/rows.ts'
import { encodeRow, networkIdOf } from '../records/shapes.ts'
import { changedFiles, checkFiles, type KnownContents, plannedFiles } from '../secrets/plan.ts'
import type { AttachmentInput, ImageInput, PortInput, ServiceChange, ServiceInput } from './views.ts'

/** Of a task: the kernel's devices are eth0 to eth7. */
export const SERVICE_NETWORKS_MAX = 8
/** A label of a host name: RFC 1035 section 2.3.1, with "_" as Docker allows it. */
const SERVICE_NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9_-]*[a-zA-Z0-9])?$/

export type PlanFacts = Readonly<{
  networks: readonly Readonly<{ id: string; name: string; encrypted?: boolean | undefined }>[]
  services: readonly Readonly<{ id: string; spec: ServiceSpec }>[]
  contents: KnownContents
  /** Ports of every node that belong to the cluster itself: "7946/tcp". */
  reserved: readonly string[]
  portConflicts?: readonly PortConflict[]
}>

/** An image as all nodes are to have it. `name`: as people say it. */
export type ServiceImage = Readonly<{ name: string; reference: string }>
type WithImage<T> = Omit<T, 'image' | 'orImage'> & { image?: ServiceImage | undefined }

/** @throws TapmeshError that says what cannot be */
export function planService(name: string, input: WithImage<ServiceInput>, facts: PlanFacts): ServiceSpec {
  checkName(name)
  if (facts.services.some(({ spec }) => spec.name === name)) {
    throw new ConflictError(`service "${name}" already exists; choose another --name, or `
      + `run \`tapmesh service update ${name}\``, { name })
  }
  const { command, env, workdir, user, hostname, runtime, rootfs, stopGraceMs, restart,
    constraints, name: _, networks, ports, health, resources, secrets, configs, mounts, readOnly, tty,
    image, entrypoint, noHealthcheck, ...rest } = input
  return checked({
    ...rest,
    name,
    replicas: input.mode === 'global' ? input.replicas : input.replicas ?? 1,
    ports,
    health: health == null ? undefined : plannedHealth(name, health, image !== undefined),
    resources: changeResources(undefined, resources ?? {}),
    secrets: plannedFiles('secret', secrets, facts.contents),
    configs: plannedFiles('config', configs, facts.contents),
    mounts: someOf(mounts ?? []),
    readOnly: readOnly || undefined,
    ...terminalOf(tty),
    image: image === undefined ? undefined : imageOf(image, { entrypoint, noHealthcheck }),
    task: {
      command: image === undefined ? command : [image.name, ...command], env: uniqueEnv(env), workdir, user, hostname, runtime, rootfs, stopGraceMs, restart,
      constraints: [...new Set(constraints.map(storedConstraint))], force: 0,
      networks: networks.map(one => attachmentOf(one, facts)),
    },
  }, facts)
}

/** @throws TapmeshError that says what cannot be changed so */
export function changeService(
  before: ServiceSpec, change: WithImage<ServiceChange>, facts: PlanFacts,
): ServiceSpec {
  if (change.replicas !== undefined && before.mode === 'global') {
    throw new UsageError(`service "${before.name}" is global and runs one task on each node; `
      + 'replicas can only be used with replicated mode', { name: before.name })
  }
  const task = changedTemplate(before, change, facts)
  const parts: Pick<ServiceSpec, typeof TASK_PARTS[number]> = {
    health: changedHealth(before, change),
    resources: changeResources(before.resources, change.resources ?? {}),
    secrets: changedFiles(before.name, 'secret',
      { before: before.secrets, add: change.secretsAdd, remove: change.secretsRemove }, facts.contents),
    configs: changedFiles(before.name, 'config',
      { before: before.configs, add: change.configsAdd, remove: change.configsRemove }, facts.contents),
    mounts: changedMounts(before, change),
    readOnly: (change.readOnly ?? before.readOnly) || undefined,
    tty: terminalOf(change.tty ?? before.tty).tty,
    image: changedImage(before, change),
  }
  const isSame = TASK_PARTS.every(part => isDeepStrictEqual(parts[part], before[part]))
  return checked({
    ...before,
    ...given(change, 'replicas', 'endpointMode', 'scheduler'),
    labels: { ...without(before.labels, change.labelsRemove), ...change.labelsAdd },
    ports: changedPorts(before, change),
    update: { ...before.update, ...change.update },
    rollback: { ...before.rollback, ...change.rollback },
    weights: { ...before.weights, ...change.weights },
    ...parts,
    // Tasks are known by their template, and one with another check is another task.
    task: isSame ? task : { ...task, force: task.force + 1 },
  }, facts)
}

/**
 * A service that takes the place of `before`, as planService() has it.
 * @throws ConflictError its tasks would be of another kind
 */
export function inPlaceOf(before: ServiceSpec, planned: ServiceSpec): ServiceSpec {
  const health = keptHealth(before.health, planned.health)
  const next = health === undefined ? planned : { ...planned, health }
  if (next.mode !== before.mode) {
    throw new ConflictError(`service "${before.name}" cannot change mode from ${before.mode} to ${next.mode}; `
      + 'remove it first', { name: before.name })
  }
  const isSame = TASK_PARTS.every(part => isDeepStrictEqual(next[part], before[part]))
  return { ...next, task: { ...next.task, force: before.task.force + (isSame ? 0 : 1) } }
}

function imageOf({ reference }: Pick<TaskImage, 'reference'>, { entrypoint, noHealthcheck }: ImageInput): TaskImage {
  return { reference, ...entrypoint === undefined ? {} : { entrypoint }, ...noHealthcheck === true ? { noHealthcheck } : {} }
}

/** @throws UsageError when something is said of an image that there is not */
function changedImage({ image: before, name }: ServiceSpec,
  { entrypoint, health, image, noHealthcheck }: WithImage<ServiceChange>): TaskImage | undefined {
  const reference = (image ?? before)?.reference
  if (reference !== undefined) {
    const isUnchecked = noHealthcheck ?? (health == null && before?.noHealthcheck)
    return imageOf({ reference }, { entrypoint: entrypoint ?? before?.entrypoint, noHealthcheck: isUnchecked })
  }
  if (entrypoint === undefined) return undefined
  throw new UsageError(`service "${name}" has no image, so it cannot have an entrypoint; also specify --image`, { name })
}

/** Of a service with an image the first word is its name. */
function changedCommand({ image: before, task }: ServiceSpec, { command, image }: WithImage<ServiceChange>): string[] {
  const [first = '', ...args] = task.command
  if (image === undefined && before === undefined) return command ?? task.command
  return [image?.name ?? first, ...command ?? (before === undefined ? [] : args)]
}

/** A service without terminals says nothing of them, so that also nodes of older releases take it. */
function terminalOf(tty: boolean | undefined): Pick<ServiceSpec, 'tty'> {
  return tty === true ? { tty } : {}
}

/** @throws UsageError when times are given, and neither the user nor an image has a check */
function checkedHealth(name: string, health: ServiceHealth, isStartAlone: boolean): ServiceHealth {
  // A start period alone is the time that tasks have to listen on their ports.
  if (health.given !== undefined || isChecked(health) || isStartAlone) return health
  throw new UsageError(`service "${name}" has no health check for these options to apply to; `
    + 'specify --health-cmd or --health-tcp', { name })
}

function plannedHealth(name: string, parts: Partial<HealthCheck>, hasImage: boolean): ServiceHealth {
  const health = storedHealth(parts, hasImage)
  return checkedHealth(name, health, isDeepStrictEqual({ ...health, startPeriodMs: 0 }, HEALTH_DEFAULTS))
}

function changedHealth({ health: before, image, name }: ServiceSpec, change: WithImage<ServiceChange>,
): ServiceHealth | undefined {
  const { health } = change
  if (health === undefined) return before
  if (health === null) return undefined
  const { command, tcpPort } = health
  const parts = { ...before === undefined ? {} : givenHealth(before), ...health,
    ...command !== undefined && command.length > 0 ? { tcpPort: null } : {},
    ...tcpPort !== undefined && tcpPort !== null ? { command: [] } : {} }
  const isStartAlone = Object.keys(health).every(key => key === 'startPeriodMs')
  const next = storedHealth(parts, (change.image ?? image) !== undefined)
  return keptHealth(before, checkedHealth(name, next, isStartAlone))
}

/** One that is added takes the place of another with its target. */
function changedMounts({ mounts = [], name }: ServiceSpec, { mountsAdd = [], mountsRemove = [] }: Pick<ServiceChange, 'mountsAdd' | 'mountsRemove'>,
): TaskMount[] | undefined {
  const gone = mountsRemove.map(cleanPath)
  const missing = gone.find(target => !mounts.some(one => one.target === target))
  if (missing !== undefined) {
    throw new ConflictError(`service "${name}" has no mount at ${missing}`, { target: missing })
  }
  const added = new Set(mountsAdd.map(({ target }) => target))
  return someOf([...mounts.filter(({ target }) => !gone.includes(target) && !added.has(target)), ...mountsAdd])
}

/** What is absent says nothing, and so does an empty list. */
function someOf<T>(all: readonly T[]): T[] | undefined {
  return all.length === 0 ? undefined : [...all]
}

/** @throws TapmeshError when what stood there once is not possible any more */
export function restoreService(spec: ServiceSpec, facts: PlanFacts): ServiceSpec {
  for (const { id } of spec.task.networks) findNamed('network', facts.networks, id)
  plannedFiles('secret', spec.secrets ?? [], facts.contents)
  plannedFiles('config', spec.configs ?? [], facts.contents)
  return checked(spec, facts)
}

function changedTemplate(before: ServiceSpec, change: WithImage<ServiceChange>, facts: PlanFacts,
): TaskTemplate {
  const { name, task } = before
  const gone = new Set((change.networksRemove ?? []).map(which => {
    const { id } = findNamed('network', facts.networks, which)
    if (task.networks.some(one => one.id === id)) return id
    throw new ConflictError(`service "${name}" is not attached to network "${which}"`, { network: which })
  }))
  const removed = new Set(change.envRemove)
  const env = task.env.filter(entry => !removed.has(nameOf(entry)))
  const constraints = task.constraints
    .filter(one => change.constraintsRemove?.map(storedConstraint).includes(one) !== true)
  return {
    ...task,
    command: changedCommand(before, change),
    ...given(change, 'workdir', 'user', 'hostname', 'runtime', 'rootfs', 'stopGraceMs'),
    env: uniqueEnv([...env, ...change.envAdd ?? []]),
    networks: [...task.networks.filter(({ id }) => !gone.has(id)),
      ...(change.networksAdd ?? []).map(one => attachmentOf(one, facts))],
    restart: { ...task.restart, ...change.restart },
    constraints: [...new Set([...constraints, ...change.constraintsAdd?.map(storedConstraint) ?? []])],
    force: task.force + (change.force === true ? 1 : 0),
  }
}

/** One that is added takes the place of another of the same target. */
function changedPorts({ name, ports }: ServiceSpec, change: Pick<ServiceChange, 'portsAdd' | 'portsRemove'>): PortInput[] {
  const removed = (change.portsRemove ?? []).flatMap(({ hostIp, protocol, target }) => {
    const found = ports.filter(one => one.target === target && one.protocol === protocol
      && (hostIp === undefined || (one.hostIp ?? '0.0.0.0') === hostIp))
    if (found.length > 0) return found
    const meant = ports.find(one => one.published === target && one.protocol === protocol && one.target !== target)
    throw new ConflictError(`service "${name}" has no published port with target ${target}/${protocol}`
      + (hostIp === undefined ? '' : ` on ${hostIp}`)
      + (meant === undefined ? '' : `; to remove ${target}:${meant.target}, specify its target port, ${meant.target}`),
    { target, protocol })
  })
  const kept = ports.filter(port => !removed.includes(port))
  const added = (change.portsAdd ?? []).filter(port => !kept.some(one =>
    one.published === port.published && one.protocol === port.protocol
      && one.target === port.target && one.mode === port.mode && one.hostIp === port.hostIp))
  return [...kept, ...added]
}

type Draft = Omit<ServiceSpec, 'ports'> & { ports: PortInput[] }

function checked(draft: Draft, facts: PlanFacts): ServiceSpec {
  const { name, mode, replicas, endpointMode, task } = draft
  if (mode === 'global' && replicas !== null) {
    throw new UsageError('--replicas requires --mode replicated: a global service runs one task on each node')
  }
  if (replicas !== null && (replicas < 0 || replicas > REPLICAS_MAX)) {
    throw new LimitError(`replicas must be between 0 and ${REPLICAS_MAX}, got ${replicas}`,
      { replicas })
  }
  for (const constraint of task.constraints) checkConstraint(constraint)
  if (task.command.length === 0) throw new UsageError('a service needs a command or an image')
  if (draft.image !== undefined && task.rootfs !== null) {
    throw new UsageError('an image and --rootfs cannot be used together; specify only one')
  }
  checkFiles(draft)
  checkPlaceholders(draft)
  const networks = withIngress(task, draft.ports)
  checkNetworks(name, networks)
  if (endpointMode === 'dnsrr' && draft.ports.some(port => port.mode === 'ingress')) {
    throw new ConflictError('a port published in ingress mode requires a VIP and cannot be used with '
      + '--endpoint-mode dnsrr; publish it as host,PORT:TARGET', { name })
  }
  if (task.runtime === 'crun' && task.rootfs === null) {
    throw new UsageError('--runtime crun requires --rootfs, the root directory of the container')
  }
  if (task.runtime === 'process' && task.rootfs !== null) {
    throw new UsageError('--rootfs requires --runtime crun: a plain process uses the host filesystem')
  }
  const isSealed = facts.networks.some(({ encrypted, id }) => encrypted === true && networks.some(one => one.id === id))
  return specOf({ ...draft, task: { ...task, networks, constraints: withAbilities(draft, task.constraints, isSealed) },
    update: policyOf(draft.update), rollback: policyOf(draft.rollback),
    ports: planPorts(serviceIdOf(name), name, draft.ports, facts) })
}

/** As it is written: a ratio that says nothing is absent, as it is in rows of older releases. */
function policyOf({ maxFailureRatio = 0, ...policy }: UpdatePolicy): UpdatePolicy {
  return maxFailureRatio === 0 ? policy : { ...policy, maxFailureRatio }
}

/** @throws LimitError that names what is longer, or more, than all nodes can take in */
function specOf(draft: ServiceSpec): ServiceSpec {
  // Two are the same that say the same, and what is absent says nothing.
  const result = serviceSpec.safeParse(Object.fromEntries(Object.entries(draft).filter(([, part]) => part !== undefined)))
  if (result.success) return result.data
  checkLength(draft.name, encodeRow(storedSpec(draft)))
  const { message, path } = result.error.issues[0]!
  const [part, at] = path[0] === 'task' ? path.slice(1) : path
  const what = typeof at === 'number' ? `${String(part)}, entry ${at + 1}` : path.join('.')
  throw new LimitError(`service "${draft.name}" cannot be stored: ${what}: ${message}`,
    { service: draft.name })
}

/** Who publishes a port is reached over the network of published ports, after its own. */
function withIngress({ networks }: TaskTemplate, ports: readonly PortInput[],
): TaskTemplate['networks'] {
  const id = networkIdOf(INGRESS_NETWORK)
  const own = networks.filter(one => one.id !== id)
  return ports.length === 0 ? own : [...own, { id, aliases: [] }]
}

function checkNetworks(name: string, networks: TaskTemplate['networks']): void {
  if (networks.length > SERVICE_NETWORKS_MAX) {
    throw new LimitError(`service "${name}" is attached to ${networks.length} networks; `
      + `the limit is ${SERVICE_NETWORKS_MAX}`, { name })
  }
  if (new Set(networks.map(({ id }) => id)).size < networks.length) {
    throw new UsageError(`a network is specified more than once for service "${name}"`, { name })
  }
}

/** The words are right; it is the thing to constrain by that nodes do not have. */
function checkConstraint(text: string): void {
  try {
    parseConstraint(text)
  } catch (error) {
    throw error instanceof UsageError ? new NotFoundError(error.message, error.facts) : error
  }
}

/** @throws LimitError when the row of a service would be longer than a row can be */
export function checkLength(name: string, value: Uint8Array): void {
  if (value.length <= VALUE_OCTETS_MAX) return
  throw new LimitError(`service "${name}" is too large (${value.length} bytes, limit ${VALUE_OCTETS_MAX}); `
    + 'shorten its command, environment or labels', { service: name })
}

function checkName(name: string): void {
  if (name.length <= SERVICE_NAME_MAX && SERVICE_NAME.test(name)) return
  throw new UsageError(`invalid service name "${name}": must be a DNS label of 1 to ${SERVICE_NAME_MAX} letters, `
    + 'digits, "-" and "_" that starts and ends with a letter or digit',
  { name })
}

function attachmentOf({ network, aliases }: AttachmentInput, { networks }: PlanFacts) {
  const { id } = findNamed('network', networks, network)
  if (id === networkIdOf(INGRESS_NETWORK)) {
    throw new UsageError(`network "${network}" is reserved for the routing mesh; `
      + 'use --publish to attach a service to it', { network })
  }
  return { id, aliases }
}

/** Of two entries for a variable the later one counts. */
function uniqueEnv(entries: readonly string[]): string[] {
  return [...new Map(entries.map(entry => [nameOf(entry), entry])).values()]
}

function nameOf(entry: string): string {
  return entry.slice(0, entry.indexOf('='))
}

function without<T>(record: Readonly<Record<string, T>>, keys: readonly string[] = []) {
  return Object.fromEntries(Object.entries(record).filter(([key]) => !keys.includes(key)))
}

/** Those of `keys` that `change` has. */
function given<K extends keyof WithImage<ServiceChange>>(change: WithImage<ServiceChange>, ...keys: K[]) {
  return Object.fromEntries(keys.filter(key => change[key] !== undefined)
    .map(key => [key, change[key]])) as { [P in K]?: NonNullable<WithImage<ServiceChange>[P]> }
}

// ---- published ports: on each address a port belongs to one service, and one that nobody named is chosen ----

/** Ports that are chosen, first and last: the range of Swarm. */
export const PORT_CHOSEN_MIN = 30_000
export const PORT_CHOSEN_MAX = 32_767

const SPAN = PORT_CHOSEN_MAX - PORT_CHOSEN_MIN + 1

/**
 * The ports of a service, none of which overlaps that of another service.
 * @param self id of the service
 * @throws ConflictError that names the service that has the port
 */
function planPorts(self: string, name: string, wanted: readonly PortInput[],
  { portConflicts = [], reserved, services }: PlanFacts): PublishedPort[] {
  if (wanted.length > PUBLISHED_PORTS_MAX) {
    throw new LimitError(`service "${name}" publishes ${wanted.length} ports; `
      + `the limit is ${PUBLISHED_PORTS_MAX}`)
  }
  // A port that another service has lost to this one must not block updates of this one.
  const won = new Set(portConflicts.filter(({ holder }) => holder === name).map(({ port }) => port))
  const others = services.filter(({ id }) => id !== self)
    .flatMap(({ spec }) => spec.ports.filter(port => !won.has(port)).map(port => ({ ...port, owner: spec.name })))
  const taken = new PortClaims(others)
  const numbers = new Set(others.map(keyOf))
  const own = new PortClaims()
  for (const port of wanted.filter(hasNumber)) {
    const key = keyOf(port)
    if (reserved.includes(key)) {
      throw new ConflictError(`port ${key} is reserved for cluster traffic; choose another port`, { port: key })
    }
    if (own.overlapping(port).length > 0) {
      throw new ConflictError(`port ${portLabel(port)} is published twice; remove one entry, or give each its own `
        + 'host address', { port: key })
    }
    const other = taken.overlapping(port).find(claim => !canCoexist(claim, port))
    if (other !== undefined) throw portTaken(port, other)
    own.add(port)
    numbers.add(key)
  }
  // The order in which the row stores them.
  return wanted.toSorted((a, b) => Number(a.hostIp !== undefined) - Number(b.hostIp !== undefined)).map(port => {
    const published = port.published ?? choose(name, port, numbers)
    numbers.add(keyOf({ ...port, published }))
    const { hostIp, protocol, mode, target, source = 'node' } = port
    return { protocol, mode, published, target, source, ...hostIp === undefined ? {} : { hostIp } }
  })
}

function hasNumber(port: PortInput): port is PortInput & HostPort {
  return port.published !== undefined
}

function portTaken(port: HostPort, { hostIp, owner }: HostPort & { owner: string }): ConflictError {
  const where = hostIp === port.hostIp ? '' : ` on ${hostIp ?? 'all addresses'}`
  return new ConflictError(`port ${portLabel(port)} is already published by service "${owner}"${where}; `
    + `choose another port${hostIp === undefined ? '' : ' or address'}`, { port: keyOf(port), service: owner })
}

/** The search begins where the name says, so that managers who choose at once seldom meet. */
function choose(name: string, { protocol, target }: PortInput, numbers: ReadonlySet<string>): number {
  const digest = createHash('sha256').update(`port ${name} ${target} ${protocol}`).digest()
  const first = digest.readUInt32BE(0) % SPAN
  for (let n = 0; n < SPAN; n++) {
    const published = PORT_CHOSEN_MIN + (first + n) % SPAN
    if (!numbers.has(keyOf({ protocol, published }))) return published
  }
  throw new LimitError(`no free ${protocol} port in the range ${PORT_CHOSEN_MIN}-${PORT_CHOSEN_MAX}; `
    + 'specify a published port')
}

/** "8080/tcp" */
function keyOf({ published, protocol }: HostPort): string {
  return `${published}/${protocol}`
}
