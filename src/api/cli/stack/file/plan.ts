// What a stack file asks of the daemon: networks, secrets, configs and services, all with the name of the
// stack in front and as its label.
import { isDeepStrictEqual } from 'node:util'
import { splitDockerApiLabel } from '../../../../cluster/services/docker-socket.ts'
import { HOST_NETWORK } from '../../../../cluster/networks/host-network.ts'
import { CONTENT_OCTETS_MAX, type ContentKind } from '../../../../cluster/secrets/limits.ts'
import { isGlobalMode, isJobMode } from '../../../../cluster/services/modes.ts'
import { requestedVolumeOptions } from '../../../../cluster/services/volume-options.ts'
import type { ContentCreate, MountInput, NetworkCreate, ServiceCreate, TaskUlimit } from '../../../client.ts'
import { contentCreate, networkCreate } from '../../../schema/schema.ts'
import { serviceCreate } from '../../../schema/service.ts'
import { readInput } from '../../input-file.ts'
import { tmpfsOf } from '../../mounts.ts'
import { encryptedOf } from '../../network/options.ts'
import { nanoCpusOf } from '../../resource-words.ts'
import { ignoredKeys } from './ignored.ts'
import { loggingIn } from './logging.ts'
import { at, type Locate, mistake, type Path } from './mistake.ts'
import type { ReadStack } from './read.ts'
import { checkRequest } from './requests.ts'
import { isHostGateway, type Stack, type StackService } from './shape.ts'
import { durationMsOf, flag, type StackMount } from './words.ts'

/** Docker's: tools look for it. */
export const STACK_LABEL = 'com.docker.stack.namespace'
const DEFAULT_NETWORK = 'default'

export type NamedService = ServiceCreate & { name: string }
/** `place`: file, line and key of its definition. */
export type Planned<T> = Readonly<{ body: T; place: string }>
export type PlannedContent = Planned<ContentCreate> & Readonly<{
  kind: ContentKind
  /** The file gives its name, so other stacks may refer to it. */
  isNamed: boolean
}>
export type StackPlan = Readonly<{
  networks: Planned<NetworkCreate>[]
  contents: PlannedContent[]
  /** `replicas` is null where the file has none. */
  services: Planned<NamedService>[]
  /** What has to exist already. */
  external: Readonly<{ kind: 'network' | ContentKind; name: string; place: string }>[]
  warnings: string[]
}>

/** @throws UsageError with file and line */
export function planStack(name: string, { locate, stack }: Pick<ReadStack, 'locate' | 'stack'>): StackPlan {
  const services = Object.entries(stack.services ?? {})
  const names = new Names(name, stack, locate)
  if (services.length === 0) throw names.wrong([], 'the stack has no services')
  const planned = services.map(([key, service]) => {
    const body = planService(key, service, names)
    checkRequest(serviceCreate, body, ['services', key], locate)
    return { body, place: locate(['services', key]) }
  })
  const used = { networks: new Set(services.flatMap(([, service]) => networksOf(service))),
    volumes: new Set(services.flatMap(([, { volumes = [] }]) =>
      volumes.flatMap(({ source, type }) => type === 'volume' && source !== undefined ? [source] : []))) }
  const keysOf = (kind: 'network' | ContentKind, isExternal: boolean): string[] =>
    (kind === 'network' ? [...used.networks] : Object.keys(stack[`${kind}s`] ?? {}))
      .filter(key => (stack[`${kind}s`]?.[key]?.external === true
        || kind === 'network' && namesHostNetwork(stack.networks?.[key])) === isExternal)
  const networks = keysOf('network', false).map(key => planNetwork(key, stack, names))
  const contents = (['secret', 'config'] as const)
    .flatMap(kind => keysOf(kind, false).map(key => planContent(kind, key, stack, names)))
  checkDistinct(planned, () => true)
  checkDistinct(networks, () => true)
  for (const kind of ['secret', 'config']) checkDistinct(contents, one => one.kind === kind)
  return {
    networks, contents, services: planned,
    external: (['network', 'secret', 'config'] as const).flatMap(kind => keysOf(kind, true)
      .map(key => ({ kind, name: names.of(`${kind}s`, key), place: locate([`${kind}s`, key]) }))),
    warnings: [...ignoredKeys(stack, used), ...services.filter(([key]) => key.includes('.')).map(([key]) =>
      `service ${key} is named ${names.ofService(key)}, because a service name must be a single DNS label`)],
  }
}

/** @throws UsageError if two definitions have one name and differ */
function checkDistinct<T extends Planned<{ name: string }>>(all: T[], isOfKind: (one: T) => boolean): void {
  for (const [name, [first, ...others]] of Map.groupBy(all.filter(isOfKind), ({ body }) => body.name)) {
    const other = others.find(({ body }) => !isDeepStrictEqual(body, first!.body))
    if (other !== undefined) throw mistake(other.place, `the name "${name}" is already used by ${first!.place}`)
  }
}

type Kind = 'networks' | 'volumes' | 'secrets' | 'configs'

/** How things of a stack are called outside of its file, and where they are in it. */
class Names {
  readonly stack: string
  readonly locate: Locate
  readonly #file: Stack

  constructor(stack: string, file: Stack, locate: Locate) {
    this.stack = stack
    this.locate = locate
    this.#file = file
  }

  wrong(path: Path, why: string): Error {
    return mistake(this.locate(path), why)
  }

  of(kind: Kind, key: string): string {
    return this.#file[kind]?.[key]?.name ?? `${this.stack}_${key}`
  }

  ofService(key: string): string {
    return `${this.stack}_${key.replaceAll('.', '-')}`
  }

  /** @throws UsageError when the file does not define it */
  known(kind: Kind, key: string, where: Path): string {
    const isDefault = kind === 'networks' && key === DEFAULT_NETWORK
    if (isDefault || Object.hasOwn(this.#file[kind] ?? {}, key)) return this.of(kind, key)
    throw this.wrong([...where, kind],
      `undefined ${kind.slice(0, -1)} "${key}"; declare it under the top-level "${kind}" key`)
  }

  labelsOfVolume(key: string): Record<string, string> {
    return { ...this.#file.volumes?.[key]?.labels, [STACK_LABEL]: this.stack }
  }

  /** @throws UsageError */
  driverOptionsOf(key: string): MountInput['driverOptions'] {
    const { driver, driver_opts: given = {}, external } = this.#file.volumes?.[key] ?? {}
    if (external === true) return undefined
    if (driver && driver !== 'local') {
      throw this.wrong(['volumes', key, 'driver'], `volume driver "${driver}" is not supported; use the "local" driver, `
        + 'whose driver_opts can mount NFS, SMB or a directory of each node')
    }
    if (Object.keys(given).length === 0) return undefined
    const options = Object.fromEntries(Object.entries(given).map(([name, value]) => [name, value ?? '']))
    checkRequest(requestedVolumeOptions, options, ['volumes', key, 'driver_opts'], this.locate)
    return options as MountInput['driverOptions']
  }
}

/** A definition with the settings of an overlay network must not become the host network. */
function namesHostNetwork(network: NonNullable<Stack['networks']>[string] = {}): boolean {
  const { driver = 'host', name, ...others } = network
  return name === HOST_NETWORK && driver === 'host' && Object.keys(others).length === 0
}

function networksOf({ networks = { [DEFAULT_NETWORK]: null } }: StackService): string[] {
  const keys = Object.keys(networks)
  return keys.length === 0 ? [DEFAULT_NETWORK] : keys
}

function planNetwork(key: string, stack: Stack, names: Names): Planned<NetworkCreate> {
  const where = ['networks', key]
  const { attachable = false, driver = 'overlay', driver_opts: options = {}, internal = false, ipam, labels = {} }
    = stack.networks?.[key] ?? {}
  if (driver !== 'overlay') {
    throw names.wrong([...where, 'driver'], `network driver "${driver}" is not supported; use ${driver === 'host'
      ? '"external: true" and "name: host" for the host network' : '"overlay"'}`)
  }
  const [first, second] = ipam?.config ?? []
  if (second !== undefined) throw names.wrong([...where, 'ipam', 'config'], 'only one subnet is supported')
  const word = options['encrypted'] ?? ''
  const encrypted = 'encrypted' in options && (encryptedOf(word) ?? flag.safeParse(word).data)
  if (encrypted === undefined) {
    throw names.wrong([...where, 'driver_opts', 'encrypted'], 'must be "", "true" or "false"')
  }
  const body: NetworkCreate = { name: names.of('networks', key), driver, attachable, internal, subnet: first?.subnet,
    gateway: first?.gateway, labels: { ...labels, [STACK_LABEL]: names.stack }, ...encrypted && { encrypted } }
  checkRequest(networkCreate, body, where, names.locate)
  return { body, place: names.locate(where) }
}

function planContent(kind: ContentKind, key: string, stack: Stack, names: Names): PlannedContent {
  const where = [`${kind}s`, key]
  const content = stack[`${kind}s`]![key]!
  const { file, labels = {}, name } = content
  const driver = (['driver', 'template_driver'] as const).find(one => content[one] !== undefined)
  if (driver !== undefined) throw names.wrong([...where, driver], 'drivers are not supported; use "file"')
  if (file === undefined) throw names.wrong(where, 'specify "file" or "external: true"')
  const data = at(names.locate([...where, 'file']), () => readInput(file, CONTENT_OCTETS_MAX[kind]))
  if (data.length === 0) throw names.wrong([...where, 'file'], `${file} is empty`)
  const body = { name: names.of(`${kind}s`, key), labels: { ...labels, [STACK_LABEL]: names.stack },
    data: data.toString('base64') }
  checkRequest(contentCreate, body, where, names.locate)
  return { body, kind, isNamed: name !== undefined, place: names.locate(where) }
}

function planService(key: string, service: StackService, names: Names): NamedService {
  const where = ['services', key]
  const { deploy = {}, entrypoint, image } = service
  if (image === undefined && service.command === undefined) {
    throw names.wrong(where, 'no image specified; set "image", or set "command" to run a host executable')
  }
  const { mode = 'replicated', placement, restart_policy: restart } = deploy
  if (isJobMode(mode) && deploy.update_config !== undefined) {
    throw names.wrong([...where, 'deploy', 'update_config'], 'jobs may not have an update config; remove it')
  }
  const { dockerApi, labels } = at(names.locate([...where, 'deploy', 'labels']),
    () => splitDockerApiLabel(deploy.labels ?? {}))
  const { limits, reservations } = deploy.resources ?? {}
  const cpus = (text: string | undefined): number | undefined => text === undefined ? undefined
    : at(names.locate([...where, 'deploy', 'resources']), () => nanoCpusOf('cpus')(text))
  const octets = (text: string | undefined): number | undefined => text === undefined ? undefined : Number(text)
  return {
    name: names.ofService(key), image, entrypoint, command: service.command ?? [],
    dockerApi,
    labels: { ...labels, [STACK_LABEL]: names.stack, ...image === undefined ? {} : { 'com.docker.stack.image': image } },
    mode, replicas: isGlobalMode(mode) ? null : deploy.replicas ?? null, endpointMode: deploy.endpoint_mode,
    env: Object.entries(service.environment ?? {}).flatMap(([name, value]) => value === null ? [] : [`${name}=${value}`]),
    // An unset variable leaves an empty text, which means the default.
    workdir: service.working_dir || undefined, user: service.user || undefined, hostname: service.hostname || undefined,
    stopGraceMs: msOf(service.stop_grace_period), readOnly: service.read_only, tty: service.tty,
    networks: networksOf(service).map(network => ({ network: names.known('networks', network, where),
      aliases: [...new Set([key, ...service.networks?.[network]?.aliases ?? []])] })),
    ports: (service.ports ?? []).map(({ host_ip: hostIp, mode: how, protocol, published, source, target }) =>
      ({ mode: (how ?? 'ingress') as 'ingress', protocol: (protocol ?? 'tcp') as 'tcp', published, target,
        ...hostIp === undefined ? {} : { hostIp }, ...source === undefined ? {} : { source } })),
    init: service.init, stopSignal: service.stop_signal || undefined, capAdd: service.cap_add,
    capDrop: service.cap_drop, dns: service.dns, dnsSearch: service.dns_search,
    hosts: service.extra_hosts?.filter(entry => !isHostGateway(entry)),
    sysctls: service.sysctls, groups: service.group_add, containerLabels: service.labels,
    ...loggingIn(service).fields,
    constraints: placement?.constraints, restartWindowMs: msOf(restart?.window),
    ...!isGlobalMode(mode) && { maxReplicasPerNode: placement?.max_replicas_per_node,
      placementPrefs: placement?.preferences?.map(({ spread }) => `spread=${spread}`) },
    restart: restart && { condition: restart.condition, delayMs: msOf(restart.delay), maxAttempts: restart.max_attempts },
    update: policyOf(deploy.update_config),
    rollback: policyOf(isJobMode(mode) ? undefined : deploy.rollback_config) as ServiceCreate['rollback'],
    ...healthOf(service, where, names),
    resources: { limitMemoryOctets: octets(limits?.memory), limitNanoCpus: cpus(limits?.cpus), limitPids: limits?.pids,
      reserveMemoryOctets: octets(reservations?.memory), reserveNanoCpus: cpus(reservations?.cpus),
      ulimits: Object.entries(service.ulimits ?? {}).map(([name, limit]) => ({ name: name as TaskUlimit['name'],
        ...typeof limit === 'number' ? { soft: limit, hard: limit } : limit })) },
    secrets: filesOf('secrets', service, where, names), configs: filesOf('configs', service, where, names),
    mounts: [...(service.volumes ?? []).map(mount => mountOf(mount, where, names)),
      ...(service.tmpfs ?? []).map(words => at(names.locate([...where, 'tmpfs']), () => tmpfsOf(words)))],
  }
}

const msOf = (time: string | undefined): number | undefined => time === undefined ? undefined : durationMsOf(time)

function policyOf(policy: NonNullable<StackService['deploy']>['update_config']): ServiceCreate['update'] {
  return policy && { parallelism: policy.parallelism, delayMs: msOf(policy.delay), failureAction: policy.failure_action,
    monitorMs: msOf(policy.monitor), maxFailureRatio: policy.max_failure_ratio, order: policy.order }
}

function healthOf({ healthcheck = {}, image }: StackService, where: Path, names: Names,
): Pick<ServiceCreate, 'health' | 'noHealthcheck'> {
  const [how, ...words] = healthcheck.test ?? []
  if (healthcheck.disable === true || how === 'NONE') return { noHealthcheck: true }
  // As in Docker, zero means that the value is not set.
  const times = {
    intervalMs: msOf(healthcheck.interval) || undefined, timeoutMs: msOf(healthcheck.timeout) || undefined,
    retries: healthcheck.retries || undefined, startPeriodMs: msOf(healthcheck.start_period) || undefined,
  }
  if (how === undefined) return image !== undefined && Object.values(times).some(Boolean) ? { health: times } : {}
  if (how === 'CMD' && words.length > 0) return { health: { command: words, ...times } }
  if (how === 'CMD-SHELL') return { health: { command: ['/bin/sh', '-c', words.join(' ')], ...times } }
  throw names.wrong([...where, 'healthcheck', 'test'],
    'must be a string, [NONE], or a list of CMD or CMD-SHELL followed by the command')
}

function filesOf(kind: 'secrets' | 'configs', service: StackService, where: Path,
  names: Names): ServiceCreate['secrets'] {
  return (service[kind] ?? []).map(file => {
    const { gid, mode, source, target, uid } = { gid: undefined, mode: undefined, target: undefined, uid: undefined, ...file }
    return { name: names.known(kind, source, where), target: target ?? source, mode,
      uid: uid === undefined ? undefined : Number(uid), gid: gid === undefined ? undefined : Number(gid) }
  })
}

function mountOf(mount: StackMount, where: Path, names: Names): NonNullable<ServiceCreate['mounts']>[number] {
  const { bind, read_only: readOnly, source, target, tmpfs, type, volume } = mount
  if (type === 'tmpfs') return { type, target, readOnly, sizeOctets: tmpfs?.size }
  if (type === 'bind') {
    return { type, source, target, readOnly, propagation: bind?.propagation as 'rslave' | undefined,
      createSource: bind?.create_host_path || undefined }
  }
  if (volume?.subpath) {
    throw names.wrong([...where, 'volumes'], '"subpath" is not supported; use a separate volume or a bind mount')
  }
  if (source === undefined) return { type, target, readOnly, noCopy: volume?.nocopy }
  const name = names.known('volumes', source, where)
  return { type, source: name, target, readOnly, noCopy: volume?.nocopy, labels: names.labelsOfVolume(source),
    driverOptions: names.driverOptionsOf(source) }
}
