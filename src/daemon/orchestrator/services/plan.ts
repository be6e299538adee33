// What a service is to be, from what was asked: names become ids, what is left open is chosen, and
// everything is checked before anything is written.
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { ConflictError, LimitError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { present } from '../../../base/present.ts'
import { checkNameCase } from '../../../cluster/dns/name-case.ts'
import { clusterLevel, FEATURES, requireLevel } from '../../../cluster/features/level.ts'
import { keptHealth } from '../../../cluster/legacy/health.ts'
import { portListOf } from '../../../cluster/legacy/ports.ts'
import { isHiddenConstraint } from '../../../cluster/legacy/template.ts'
import { withoutBridge } from '../../../cluster/networks/bridge-network.ts'
import { checkHostNetwork, splitHostNetwork } from '../../../cluster/networks/host-network.ts'
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { parseConstraint, storedConstraint } from '../../../cluster/services/spec/constraints.ts'
import type { NodeFact } from '../../../cluster/services/facts.ts'
import { addedFeatures, type OuterNeeds, withIdentity } from '../../../cluster/services/identity.ts'
import { givenHealth, storedHealth } from '../../../cluster/services/spec/given-health.ts'
import { shownMode } from '../../../cluster/services/jobs.ts'
import { NETWORKS_PER_TASK_MAX } from '../../../cluster/services/spec/limits.ts'
import { checkLogging } from '../../../cluster/services/spec/log-options.ts'
import { isGlobalMode, JOB_POLICY_REFUSAL } from '../../../cluster/services/spec/modes.ts'
import { cleanPath, type TaskMount } from '../../../cluster/services/spec/mounts.ts'
import { checkNearest } from '../../../cluster/services/spec/nearest.ts'
import { checkNodeLoss } from '../../../cluster/services/spec/node-loss.ts'
import { checkPlaceholders } from '../../../cluster/services/spec/placeholders.ts'
import {
  canCoexist, type HostPort, numberKey, numberOf, PortClaims, type PortConflict, portLabel,
} from '../../../cluster/services/spec/port-claims.ts'
import { PUBLISHED_PORTS_MAX } from '../../../cluster/services/spec/port-ranges.ts'
import {
  onLabelAddresses, PUBLISHED_ADDRESSES_LABEL, withoutLabelAddresses,
} from '../../../cluster/services/spec/published-addresses.ts'
import { changeResources } from '../../../cluster/services/spec/resources.ts'
import {
  HEALTH_DEFAULTS, type HealthCheck, isChecked, type PublishedPort, REPLICAS_MAX, SERVICE_NAME_MAX, type ServiceHealth,
  serviceIdOf, type ServiceRow, type ServiceSpec, type ServiceTemplate, storedTemplate, type UpdatePolicy,
} from '../../../cluster/services/rows.ts'
import { checkLength, decodedSpec } from '../../../cluster/services/service-codec.ts'
import type { IndexedService, ServiceLookup } from '../../../cluster/services/service-index.ts'
import { dockerApiOf, refuseDockerApiLabel, withSocketLevel } from '../../../cluster/services/spec/docker-socket.ts'
import { serviceOptions } from '../../../cluster/services/spec/task-options.ts'
import { hasProcess, taskTemplate } from '../../../cluster/services/spec/task-template.ts'
import { sampleContext } from '../../../cluster/services/spec/template-context.ts'
import { encodeRow, networkIdOf } from '../../store/records/shapes.ts'
import {
  changedFiles, checkFiles, hasTemplatedFiles, type KnownContents, plannedFiles,
} from '../../runtime/secrets/plan.ts'
import { changedOptions } from './changed-options.ts'
import { checkVip, chosenVip, type VipFacts } from './chosen-vips.ts'
import {
  type PortInput, SERVICE_LABELS_MAX, type ServiceChange, type ServiceInput,
} from '../../../cluster/services/spec/requests.ts'
import { refusePermittedLabel } from '../../../cluster/networks/permitted.ts'
import { checkJob, plannedJob, restartOf } from './job-plan.ts'
import { hostNetworkEdits, hostNetworkPorts } from './host-network.ts'
import { afterRemoval, withAddedPorts, withFamilies } from './port-families.ts'

/** A label of a host name: RFC 1035 section 2.3.1, with "_" as Docker allows it. */
const SERVICE_NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9_-]*[a-zA-Z0-9])?$/

export type PlanFacts = Pick<VipFacts, 'userOf' | 'warn'> & Readonly<{
  networks: readonly Readonly<{
    id: string; name: string; encrypted?: boolean | undefined; subnet6?: string | undefined
    subnet?: string | undefined; gateway?: string | undefined; internal?: boolean | undefined
  }>[]
  /** Networks that `network ls` shows, but that only this node has. */
  localNetworks?: readonly Readonly<{ id: string; name: string }>[]
  services: ServiceLookup
  contents: KnownContents
  /** Ports of every node that belong to the cluster itself: "7946/tcp". */
  reserved: readonly string[]
  portConflicts?: readonly PortConflict[]
  nodes?: readonly NodeFact[]
  maxLevel?: number | undefined
}>

/** An image as all nodes are to have it. `name`: as people say it. */
export type ServiceImage = Readonly<{ name: string; reference: string; pullsTag?: true | undefined }>
/** A request with what only the Docker API adds. */
export type ForcibleInput = ServiceInput & Pick<ServiceRow, 'origins'> & {
  /** A value above the service's counter replaces the tasks. */
  force?: number | undefined
  /** Gives the `submitted` field of the planned specification. */
  describe?: ((planned: ServiceSpec) => ServiceSpec['submitted']) | undefined
}
type WithImage<T> = Omit<T, 'image' | 'orImage'> & { image?: ServiceImage | undefined }

/**
 * @param before the service that the new one replaces
 * @throws TapmeshError that says what cannot be
 */
export function planService(name: string, input: WithImage<ForcibleInput>, facts: PlanFacts, before?: ServiceSpec,
): ServiceSpec {
  checkName(name)
  const similar = before === undefined ? facts.services.named(name).map(({ spec }) => spec.name) : []
  if (similar.includes(name)) {
    throw new ConflictError(`service "${name}" already exists; choose another --name, or `
      + `run \`tapmesh service update ${name}\``, { name })
  }
  checkNameCase('service', name, similar)
  const { labels, mode, replicas, endpointMode, ports, update, rollback, scheduler, weights, image, health,
    maxConcurrent, describe, origins: _, ...task } = input
  if (before !== undefined && mode !== shownMode(before)) {
    throw new ConflictError(`service "${name}" cannot change mode from ${shownMode(before)} to ${mode}; `
      + 'remove it first', { name })
  }
  const { hasHost, others: networks } = splitHostNetwork(withoutBridge(task.networks, facts.networks), facts.networks)
  const spec = checked({
    name, labels, endpointMode, update, rollback, scheduler, weights,
    ports: withChosenNumbers(ports, before?.ports ?? []),
    mode: isGlobalMode(mode) ? 'global' : 'replicated',
    replicas: isGlobalMode(mode) ? replicas : replicas ?? (maxConcurrent || 1),
    task: {
      ...present(task), image: image?.reference, imageName: image?.name, ...image?.pullsTag && { pullsTag: true },
      health: health == null ? undefined
        : keptHealth(before?.task.health, plannedHealth(name, health, image !== undefined)),
      resources: changeResources(undefined, task.resources ?? {}),
      secrets: plannedFiles('secret', task.secrets ?? [], facts.contents),
      configs: plannedFiles('config', task.configs ?? [], facts.contents),
      networks: networks.map(one => attachmentOf({ name, endpointMode }, one, facts)),
      hostNetwork: hasHost || task.hostNetwork,
      force: Math.max(task.force ?? 0, before?.task.force ?? 0),
      ...plannedJob(mode, maxConcurrent, before),
    },
  }, before, facts)
  return { ...spec, ...present({ submitted: describe?.(spec) }) }
}

/** @throws TapmeshError that says what cannot be changed so */
export function changeService(before: ServiceSpec, change: WithImage<ServiceChange>, facts: PlanFacts): ServiceSpec {
  if (change.replicas !== undefined && before.mode === 'global') {
    throw new UsageError(`service "${before.name}" is global and runs one task on each node; `
      + 'replicas can only be used with replicated mode', { name: before.name })
  }
  if (before.task.job && (change.update ?? change.rollback)) throw new UsageError(JOB_POLICY_REFUSAL)
  const { replicas = before.replicas, endpointMode = before.endpointMode, scheduler = before.scheduler } = change
  const labels = { ...without(before.labels, change.labelsRemove), ...change.labelsAdd }
  const ports = changedPorts(before, change)
  const isMoved = labels[PUBLISHED_ADDRESSES_LABEL] !== before.labels[PUBLISHED_ADDRESSES_LABEL]
  return checked({
    ...before, replicas, endpointMode, scheduler, labels,
    ports: isMoved ? withoutLabelAddresses(ports, before.labels) : ports,
    update: { ...before.update, ...change.update },
    rollback: { ...before.rollback, ...change.rollback },
    weights: { ...before.weights, ...change.weights },
    task: changedTemplate(before, { ...change, ...hostNetworkEdits(before, change, facts.networks) }, facts),
  }, before, facts)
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

function changedHealth({ name, task: { health: before, image } }: ServiceSpec, change: WithImage<ServiceChange>,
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
function changedMounts({ name, task: { mounts = [] } }: ServiceSpec,
  { mountsAdd = [], mountsRemove = [] }: WithImage<ServiceChange>): TaskMount[] {
  const gone = mountsRemove.map(cleanPath)
  const missing = gone.find(target => !mounts.some(one => one.target === target))
  if (missing !== undefined) {
    throw new ConflictError(`service "${name}" has no mount at ${missing}`, { target: missing })
  }
  const added = new Set(mountsAdd.map(({ target }) => target))
  return [...mounts.filter(({ target }) => !gone.includes(target) && !added.has(target)), ...mountsAdd]
}

/** @throws TapmeshError when what stood there once is not possible any more */
export function restoreService(spec: ServiceSpec, facts: PlanFacts): ServiceSpec {
  try {
    for (const { id } of spec.task.networks) findNamed('network', facts.networks, id)
    plannedFiles('secret', spec.task.secrets ?? [], facts.contents)
    plannedFiles('config', spec.task.configs ?? [], facts.contents)
  } catch (error) {
    if (!(error instanceof NotFoundError)) throw error
    throw new NotFoundError(`${error.message}, but the previous version of service "${spec.name}" needs it; create it `
      + 'again, or update the service instead', { which: error.facts['which'] })
  }
  return checked(spec, spec, facts)
}

function changedTemplate(before: ServiceSpec, change: WithImage<ServiceChange>, facts: PlanFacts,
): ServiceTemplate {
  const { name, task } = before
  const { image, health, noHealthcheck } = change
  if (change.entrypoint !== undefined && (image ?? task.image) === undefined) {
    throw new UsageError(`service "${name}" has no image, so it cannot have an entrypoint; also specify --image`,
      { name })
  }
  const gone = new Set((change.networksRemove ?? []).map(which => {
    const { id } = findNamed('network', facts.networks, which)
    if (task.networks.some(one => one.id === id)) return id
    throw new ConflictError(`service "${name}" is not attached to network "${which}"`, { network: which })
  }))
  const kept = task.networks.filter(({ id }) => !gone.has(id))
  const removed = new Set(change.envRemove)
  const env = task.env.filter(entry => !removed.has(nameOf(entry)))
  const dropped = new Set(change.constraintsRemove?.map(storedConstraint))
  const constraints = task.constraints.filter(one => !dropped.has(one))
  const replaced = Object.entries(change)
    .filter(([key, value]) => (key in taskTemplate.shape || key in serviceOptions.shape) && value !== undefined)
  const files = (kind: 'secret' | 'config') => changedFiles(name, kind,
    { before: task[`${kind}s`], add: change[`${kind}sAdd`], remove: change[`${kind}sRemove`] }, facts.contents)
  return {
    ...task,
    // A program of the hosts is not an argument for an image.
    ...image !== undefined && task.image === undefined && { command: [] },
    ...Object.fromEntries(replaced.map(([key, value]) => [key, value ?? undefined])),
    ...image && { image: image.reference, imageName: image.name, pullsTag: image.pullsTag },
    ...changedOptions(task, change),
    noHealthcheck: noHealthcheck ?? (health == null && task.noHealthcheck),
    health: changedHealth(before, change),
    resources: changeResources(task.resources, change.resources ?? {}),
    secrets: files('secret'),
    configs: files('config'),
    mounts: changedMounts(before, change),
    env: [...env, ...change.envAdd ?? []],
    networks: withAttachments(kept, withoutBridge(change.networksAdd ?? [], facts.networks, kept)
      .map(one => attachmentOf({ name, endpointMode: change.endpointMode ?? before.endpointMode }, one, facts))),
    restart: { ...task.restart, ...change.restart },
    constraints: [...constraints, ...change.constraintsAdd ?? []],
    force: task.force + (change.force === true ? 1 : 0),
    ...plannedJob(shownMode(before), change.maxConcurrent ?? task.job?.maxConcurrent, before),
  }
}

/** An attachment with a VIP changes the one that the service has to its network, and adds to its aliases. */
function withAttachments(kept: ServiceTemplate['networks'], added: ServiceTemplate['networks'],
): ServiceTemplate['networks'] {
  const changes = kept.map(({ id }) => added.find(one => one.id === id && one.vip !== undefined))
  return [
    ...kept.map((one, n) => changes[n] === undefined ? one
      : { ...changes[n], aliases: [...new Set([...one.aliases, ...changes[n].aliases])] }),
    ...added.filter(one => !changes.includes(one)),
  ]
}

function changedPorts({ name, ports }: ServiceSpec, change: WithImage<ServiceChange>): PortInput[] {
  let kept = ports
  for (const { hostIp, protocol, target } of change.portsRemove ?? []) {
    const remainder = (port: PublishedPort) =>
      port.target === target && port.protocol === protocol ? afterRemoval(port, hostIp) : undefined
    kept = kept.flatMap(port => remainder(port) ?? port)
    if (ports.some(remainder)) continue
    const meant = ports.find(one => one.published === target && one.protocol === protocol && one.target !== target)
    throw new ConflictError(`service "${name}" has no published port with target ${target}/${protocol}`
      + (hostIp === undefined ? '' : ` on ${hostIp}`)
      + (meant === undefined ? '' : `; to remove ${target}:${meant.target}, specify its target port, ${meant.target}`),
    { target, protocol })
  }
  return withAddedPorts(kept, change.portsAdd ?? [])
}

type Draft = Omit<ServiceSpec, 'ports'> & { ports: PortInput[] }

function checked(draft: Draft, before: ServiceSpec | undefined, facts: PlanFacts): ServiceSpec {
  const { name, mode, replicas, endpointMode, task } = draft
  if (mode === 'global' && replicas !== null) {
    throw new UsageError('--replicas requires --mode replicated: a global service runs one task on each node')
  }
  if (mode === 'global' && (task.maxReplicasPerNode || task.placementPrefs?.length)) {
    throw new UsageError('--replicas-max-per-node and --placement-pref require --mode replicated: a global service '
      + 'runs one task on each node')
  }
  if (replicas !== null && (replicas < 0 || replicas > REPLICAS_MAX)) {
    throw new LimitError(`replicas must be between 0 and ${REPLICAS_MAX}, got ${replicas}`,
      { replicas })
  }
  const labels = Object.keys(draft.labels).length
  if (labels > SERVICE_LABELS_MAX) {
    throw new LimitError(`service "${name}" would have ${labels} labels, limit ${SERVICE_LABELS_MAX}; `
      + 'remove some with --label-rm', { name })
  }
  const constraints = [...new Set(task.constraints.map(storedConstraint))].filter(one => !isHiddenConstraint(one))
  for (const constraint of constraints) checkConstraint(constraint)
  if (!hasProcess(task)) throw new UsageError('a service needs a command or an image')
  if (task.image !== undefined && task.rootfs !== undefined) {
    throw new UsageError('an image and --rootfs cannot be used together; specify only one')
  }
  checkJob(draft)
  checkNodeLoss(draft)
  checkNearest(draft)
  refuseDockerApiLabel(draft.labels, task.containerLabels)
  refusePermittedLabel(draft.labels, task.containerLabels)
  checkFiles(task)
  checkLogging(task)
  const isOnHost = task.hostNetwork === true
  const ports = withFamilies(isOnHost ? hostNetworkPorts(draft.ports) : onLabelAddresses(draft.ports, draft.labels),
    before?.ports)
  const networks = withIngress(task, isOnHost ? [] : ports)
  if (isOnHost) checkHostNetwork({ ...task, networks })
  checkNetworks(name, withIngress(task, []))
  for (const { id, vip } of networks) {
    if (vip !== undefined) checkVip(draft, findNamed('network', facts.networks, id), vip, facts)
  }
  if (endpointMode === 'dnsrr' && draft.ports.some(port => port.mode === 'ingress')) {
    throw new ConflictError('a port published in ingress mode requires a VIP and cannot be used with '
      + '--endpoint-mode dnsrr; publish it as host,PORT:TARGET', { name })
  }
  if (task.runtime === 'crun' && task.rootfs === undefined) {
    throw new UsageError('--runtime crun requires --rootfs, the root directory of the container')
  }
  if (task.runtime === 'process' && task.rootfs !== undefined) {
    throw new UsageError('--rootfs requires --runtime crun: a plain process uses the host filesystem')
  }
  const needs = outerNeeds({ ...draft, task: { ...task, networks } }, facts)
  // The default access to the Docker API is removed together with the mount.
  const isDefault = task.dockerApi === 'read-only' && before?.task.dockerApi !== undefined
  const leveled = withSocketLevel(task)
  const template = { ...leveled, constraints, networks, env: uniqueEnv(task.env), restart: restartOf(task),
    dockerApi: dockerApiOf(isDefault ? { mounts: leveled.mounts } : leveled),
    onNodeLoss: task.onNodeLoss === 'wait' ? task.onNodeLoss : undefined,
    nearest: task.nearest === 'none' ? undefined : task.nearest,
    openStdin: task.openStdin || undefined,
    envUnset: task.envUnset?.length ? [...new Set(task.envUnset)].sort() : undefined,
    // Without an image they have no effect, and neither a row of level 3 nor the API has a place for them.
    ...task.image === undefined && { entrypoint: undefined, noHealthcheck: undefined } }
  const planned = planPorts(serviceIdOf(name), name, ports, facts)
  if (hasPortOptions(planned) && !hasPortOptions(before?.ports ?? [])) {
    requireLevel({ nodes: [], ...facts }, FEATURES.portOptions,
      `a port of service "${name}" with a host address, family=ipv6 or allow=`)
  }
  return specOf({ ...draft, task: identified(name, template, before?.task, needs, facts),
    update: policyOf(draft.update), rollback: policyOf(draft.rollback), ports: planned })
}

/** @throws UsageError for an invalid placeholder */
export function outerNeeds({ labels, name, task }: Omit<ServiceSpec, 'ports'>, facts: PlanFacts): OuterNeeds {
  const attached = facts.networks.filter(({ id }) => task.networks.some(one => one.id === id))
  const hasTemplates = !checkPlaceholders(task, sampleContext(name, labels)) || hasTemplatedFiles(task, facts.contents)
  return [...attached.some(({ encrypted }) => encrypted === true) ? ['sealing'] as const : [],
    ...hasTemplates ? ['templates'] as const : [],
    ...attached.some(({ subnet6 }) => subnet6 !== undefined) ? ['ipv6'] as const : []]
}

const hasPortOptions = (ports: readonly PublishedPort[]): boolean => ports.some(port => portListOf(port) !== 'open')

/** A service stays updatable while it needs nothing new. @throws ConflictError that names the nodes to upgrade */
function identified(name: string, draft: ServiceTemplate, before: ServiceTemplate | undefined, needs: OuterNeeds,
  { maxLevel, nodes = [] }: PlanFacts): ServiceTemplate {
  // A request has more fields, which must not count as changes.
  const task = Object.fromEntries(Object.entries(draft).filter(([key]) => key in storedTemplate.shape)) as ServiceTemplate
  for (const [feature, needed] of addedFeatures(task, before, needs)) {
    requireLevel({ maxLevel, nodes }, needed, `"${feature}" in service "${name}"`)
  }
  return withIdentity(task, before, needs, clusterLevel({ maxLevel, nodes }))
}

/** As it is written: a ratio that says nothing is absent, as it is in rows of older releases. */
function policyOf({ maxFailureRatio = 0, ...policy }: UpdatePolicy): UpdatePolicy {
  return maxFailureRatio === 0 ? policy : { ...policy, maxFailureRatio }
}

/**
 * The spec as every node will decode it.
 * @throws LimitError that names what is longer, or more, than all nodes can take in
 */
function specOf(draft: ServiceSpec): ServiceSpec {
  const result = decodedSpec(draft)
  if (result.success) return result.data
  checkLength(draft.name, encodeRow(draft))
  const { message, path } = result.error.issues[0]!
  const [part, at] = path[0] === 'task' ? path.slice(1) : path
  const what = typeof at === 'number' ? `${String(part)}, entry ${at + 1}` : path.join('.')
  throw new LimitError(`service "${draft.name}" cannot be stored: ${what}: ${message}`,
    { service: draft.name })
}

/** Who publishes a port is reached over the network of published ports, after its own. */
function withIngress({ networks }: ServiceTemplate, ports: readonly PortInput[],
): ServiceTemplate['networks'] {
  const id = networkIdOf(INGRESS_NETWORK)
  const own = networks.filter(one => one.id !== id)
  return ports.length === 0 ? own : [...own, { id, aliases: [] }]
}

function checkNetworks(name: string, networks: ServiceTemplate['networks']): void {
  if (networks.length > NETWORKS_PER_TASK_MAX) {
    throw new LimitError(`service "${name}" is attached to ${networks.length} networks; `
      + `the limit is ${NETWORKS_PER_TASK_MAX}`, { name })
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

function checkName(name: string): void {
  if (name.length <= SERVICE_NAME_MAX && SERVICE_NAME.test(name)) return
  throw new UsageError(`invalid service name "${name}": must be a DNS label of 1 to ${SERVICE_NAME_MAX} letters, `
    + 'digits, "-" and "_" that starts and ends with a letter or digit',
  { name })
}

function clusterNetwork({ localNetworks = [], networks }: PlanFacts, which: string): PlanFacts['networks'][number] {
  try {
    return findNamed('network', networks, which)
  } catch (error) {
    if (!(error instanceof NotFoundError)) throw error
    const { name } = findNamed('network', [...networks, ...localNetworks], which)
    throw new NotFoundError(`network "${name}" is local to this node, so services cannot use it; to make it a network `
      + `of the cluster, run \`tapmesh network rm ${name}\` and create it again`, { which })
  }
}

function attachmentOf(service: Pick<ServiceSpec, 'endpointMode' | 'name'>, wanted: ServiceInput['networks'][number],
  facts: PlanFacts): ServiceTemplate['networks'][number] {
  const { aliases, network } = wanted
  const found = clusterNetwork(facts, network)
  const { id } = found
  if (id === networkIdOf(INGRESS_NETWORK)) {
    throw new UsageError(`network "${network}" is reserved for the routing mesh; `
      + 'use --publish to attach a service to it', { network })
  }
  return { id, aliases, ...present({ vip: chosenVip(service, found, wanted, facts) }) }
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

// ---- published ports: on each address a port belongs to one service, and one that nobody named is chosen ----

/** Ports that are chosen, first and last: the range of Swarm. */
export const PORT_CHOSEN_MIN = 30_000
export const PORT_CHOSEN_MAX = 32_767

const SPAN = PORT_CHOSEN_MAX - PORT_CHOSEN_MIN + 1
const PORT_MODES = ['ingress', 'host'] as const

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
  const isOther = ({ id }: IndexedService): boolean => id !== self
  const rivals = new Set(wanted.filter(hasNumber).flatMap(port =>
    PORT_MODES.flatMap(mode => canCoexist({ mode }, port) ? [] : services.publishing(port, mode))).filter(isOther))
  const taken = new PortClaims([...rivals].flatMap(({ spec }) =>
    spec.ports.filter(port => !won.has(port)).map(port => ({ ...port, owner: spec.name }))))
  const numbers = new Set<number>()
  const isFree = (port: HostPort): boolean => !numbers.has(numberOf(port)) && !services.isPublished(port, isOther)
  const own = new PortClaims()
  for (const port of wanted.filter(hasNumber)) {
    const key = numberKey(port)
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
    numbers.add(numberOf(port))
  }
  const tried: Partial<Record<PortInput['protocol'], Uint8Array>> = {}
  return wanted.map(port => {
    const published = port.published ?? choose(name, port, tried[port.protocol] ??= new Uint8Array(SPAN), isFree)
    const { allow, family, hostIp, protocol, mode, target, source = 'node' } = port
    return { protocol, mode, published, target, source, ...present({ hostIp, family, allow }) }
  })
}

/** As in Swarm, a port that names no number keeps the one that it has from this range, whoever has chosen it. */
function withChosenNumbers(ports: readonly PortInput[], before: readonly PublishedPort[]): PortInput[] {
  const keyOf = ({ mode, protocol, target }: PortInput): string => `${mode} ${target}/${protocol}`
  const taken = new Set(ports.filter(hasNumber).map(numberOf))
  const spare = Map.groupBy(before.filter(port => port.published >= PORT_CHOSEN_MIN && port.published <= PORT_CHOSEN_MAX
    && !taken.has(numberOf(port)) && taken.add(numberOf(port))), keyOf)
  return ports.map(port => ({ ...port, published: port.published ?? spare.get(keyOf(port))?.shift()?.published }))
}

function hasNumber(port: PortInput): port is PortInput & HostPort {
  return port.published !== undefined
}

function portTaken(port: HostPort, { hostIp, owner }: HostPort & { owner: string }): ConflictError {
  const where = hostIp === port.hostIp ? '' : ` on ${hostIp ?? 'all addresses'}`
  return new ConflictError(`port ${portLabel(port)} is already published by service "${owner}"${where}; `
    + `choose another port${hostIp === undefined ? '' : ' or address'}`, { port: numberKey(port), service: owner })
}

/**
 * The search begins where the name says, so that managers who choose at once seldom meet.
 * @param tried 1 for each number of the range that was taken or chosen before; the search adds to it
 */
function choose(name: string, { protocol, target }: PortInput, tried: Uint8Array, isFree: (port: HostPort) => boolean,
): number {
  const digest = createHash('sha256').update(`port ${name} ${target} ${protocol}`).digest()
  for (const first of [digest.readUInt32BE(0) % SPAN, 0]) {
    for (let n = tried.indexOf(0, first); n >= 0; n = tried.indexOf(0, n)) {
      tried[n] = 1
      if (isFree({ protocol, published: PORT_CHOSEN_MIN + n })) return PORT_CHOSEN_MIN + n
    }
  }
  throw new LimitError(`no free ${protocol} port in the range ${PORT_CHOSEN_MIN}-${PORT_CHOSEN_MAX}; `
    + 'specify a published port')
}
