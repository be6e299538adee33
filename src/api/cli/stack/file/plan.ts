// What a stack file asks of the daemon: networks, secrets, configs, policies and services, all with the name of
// the stack in front and as its label.
import { isDeepStrictEqual } from 'node:util'
import { DOCKER_API_LABEL, isDockerSocketMount, splitDockerApiLabel } from '../../../../cluster/services/spec/docker-socket.ts'
import { HOST_NETWORK } from '../../../../cluster/networks/host-network.ts'
import { requestedPolicy } from '../../../../cluster/policy/requests.ts'
import type { PolicySpec } from '../../../../cluster/policy/spec.ts'
import { CONTENT_NAME_MAX, CONTENT_OCTETS_MAX, type ContentKind } from '../../../../cluster/secrets/limits.ts'
import { CONTENT_NAME } from '../../../../cluster/secrets/rows.ts'
import { checkContentTemplate } from '../../../../cluster/secrets/templating.ts'
import { isGlobalMode, isJobMode } from '../../../../cluster/services/spec/modes.ts'
import { STACK_LABEL } from '../../../../cluster/services/spec/stack-label.ts'
import { requestedVolumeOptions } from '../../../../cluster/services/spec/volume-options.ts'
import type { ContentCreate, MountInput, NetworkCreate, ServiceCreate, TaskUlimit } from '../../../client.ts'
import { contentCreate, networkCreate } from '../../../schema/schema.ts'
import { serviceCreate } from '../../../schema/service.ts'
import { readInput } from '../../input-file.ts'
import { tmpfsOf } from '../../mounts.ts'
import { DEFAULT_DENY, encryptedOf, ONE_POOL, poolsOf } from '../../network/options.ts'
import { nanoCpusOf } from '../../resource-words.ts'
import { withValidEntries } from './entry-checks.ts'
import { type Ignored, ignoredKeys, spreadsOverLabel } from './ignored.ts'
import { loggingIn } from './logging.ts'
import { at, attempt, type Locate, mistake, type Path, type Refuse, stop } from './mistake.ts'
import { withDualStackWildcards } from './ports.ts'
import { policySpecOf, type Scope } from './policy-plan.ts'
import { POLICY_KEY } from './policy-shape.ts'
import type { ReadStack } from './read.ts'
import { checkRequest } from './requests.ts'
import { isHostGateway, type Stack, type StackService } from './shape.ts'
import { durationMsOf, flag, type StackMount } from './words.ts'

export { STACK_LABEL }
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
  policies: Planned<PolicySpec>[]
  /** `replicas` is null where the file has none. */
  services: Planned<NamedService>[]
  /** What has to exist already. */
  external: Readonly<{ kind: 'network' | ContentKind; name: string; place: string }>[]
  ignored: Ignored[]
  warnings: string[]
  /** In a dry run, the names of the definitions that are too wrong to be checked any further. */
  refused: Readonly<Record<'service' | 'network' | 'policy' | ContentKind, string[]>>
}>

/** @param refuse gets a UsageError with file and line */
export function planStack(name: string, { locate, stack }: Pick<ReadStack, 'locate' | 'stack'>, refuse = stop,
): StackPlan {
  const services = Object.entries(stack.services ?? {})
  const names = new Names(name, stack, locate, refuse)
  if (services.length === 0) names.reject([], 'the stack has no services')
  const planned = services.flatMap(([key, service]) => {
    const body = planService(key, service, names)
    if (body !== null && checkRequest(serviceCreate, body, ['services', key], names)) {
      const valid = refuse === stop ? body
        : withValidEntries(body, (path, check) => names.read(['services', key, ...path], check))
      return [{ body: valid, place: locate(['services', key]) }]
    }
    names.refused.service.push(names.ofService(key))
    return []
  })
  const used = { networks: new Set(services.flatMap(([, service]) => networksOf(service))
    .filter(key => names.isDefined('networks', key))),
    volumes: new Set(services.flatMap(([, { volumes = [] }]) =>
      volumes.flatMap(({ source, type }) => type === 'volume' && source !== undefined ? [source] : []))) }
  const keysOf = (kind: 'network' | ContentKind, isExternal: boolean): string[] =>
    (kind === 'network' ? [...used.networks] : Object.keys(stack[`${kind}s`] ?? {}))
      .filter(key => (stack[`${kind}s`]?.[key]?.external === true
        || kind === 'network' && namesHostNetwork(stack.networks?.[key])) === isExternal)
  const networks = keysOf('network', false).flatMap(key => planNetwork(key, stack, names))
  const contents = (['secret', 'config'] as const)
    .flatMap(kind => keysOf(kind, false).flatMap(key => planContent(kind, key, stack, names)))
  checkDistinct(planned, refuse)
  checkDistinct(networks, refuse)
  for (const kind of ['secret', 'config']) checkDistinct(contents.filter(one => one.kind === kind), refuse)
  return {
    networks, contents, policies: planPolicies(stack, used.networks, names), services: planned,
    external: (['network', 'secret', 'config'] as const).flatMap(kind => keysOf(kind, true)
      .map(key => ({ kind, name: names.of(`${kind}s`, key), place: locate([`${kind}s`, key]) }))),
    ignored: ignoredKeys(stack, used), refused: names.refused,
    warnings: [...services.filter(([key]) => key.includes('.')).map(([key]) =>
      `service ${key} is named ${names.ofService(key)}, because a service name must be a single DNS label`),
    ...socketNotice(services, locate)],
  }
}

/** One line, for all services that would have full access in Docker and do not specify a level. */
function socketNotice(services: readonly [string, StackService][], locate: Locate): string[] {
  const keys = services.filter(([, { deploy, volumes = [] }]) => deploy?.labels?.[DOCKER_API_LABEL] === undefined
    && volumes.some(isDockerSocketMount)).map(([key]) => key)
  return keys.length === 0 ? [] : [`${locate(['services', keys[0]!, 'volumes'])}: the Docker socket of ${keys.join(', ')} `
    + `is read-only; for full access, add ${DOCKER_API_LABEL}=full to deploy.labels`]
}

/** Refuses two definitions that have one name and differ. */
function checkDistinct(all: readonly Planned<{ name: string }>[], refuse: Refuse): void {
  for (const [name, [first, ...others]] of Map.groupBy(all, ({ body }) => body.name)) {
    const other = others.find(({ body }) => !isDeepStrictEqual(body, first!.body))
    if (other !== undefined) refuse(mistake(other.place, `the name "${name}" is already used by ${first!.place}`))
  }
}

type Kind = 'networks' | 'volumes' | 'secrets' | 'configs'

/** How things of a stack are called outside of its file, and where they are in it. */
class Names {
  readonly stack: string
  readonly locate: Locate
  readonly refuse: Refuse
  readonly refused: StackPlan['refused'] = { service: [], network: [], policy: [], secret: [], config: [] }
  readonly #file: Stack

  constructor(stack: string, file: Stack, locate: Locate, refuse: Refuse) {
    this.refuse = refuse
    this.stack = stack
    this.locate = locate
    this.#file = file
  }

  /** It returns in a dry run. */
  reject(path: Path, why: string): void {
    this.refuse(mistake(this.locate(path), why))
  }

  /** @returns undefined if `read` is refused in a dry run */
  read<T>(path: Path, read: () => T): T | undefined {
    return attempt(this.refuse, () => at(this.locate(path), read))
  }

  of(kind: Kind, key: string): string {
    return this.#file[kind]?.[key]?.name ?? `${this.stack}_${key}`
  }

  ofService(key: string): string {
    return `${this.stack}_${key.replaceAll('.', '-')}`
  }

  isDefined(kind: Kind, key: string): boolean {
    return (kind === 'networks' && key === DEFAULT_NETWORK) || Object.hasOwn(this.#file[kind] ?? {}, key)
  }

  /** Refuses a reference to something that the file does not define. */
  isKnown(kind: Kind, key: string, where: Path): boolean {
    if (this.isDefined(kind, key)) return true
    this.reject([...where, kind], `undefined ${kind.slice(0, -1)} "${key}"; declare it under the top-level "${kind}" key`)
    return false
  }

  labelsOfVolume(key: string): Record<string, string> {
    return { ...this.#file.volumes?.[key]?.labels, [STACK_LABEL]: this.stack }
  }

  driverOptionsOf(key: string): MountInput['driverOptions'] {
    const { driver, driver_opts: { size: _, ...given } = {}, external } = this.#file.volumes?.[key] ?? {}
    if (external === true) return undefined
    if (driver && driver !== 'local') {
      this.reject(['volumes', key, 'driver'], `volume driver "${driver}" is not supported; use the "local" driver, `
        + 'whose driver_opts can mount NFS, SMB or a directory of each node')
      return undefined
    }
    if (Object.keys(given).length === 0) return undefined
    const options = Object.fromEntries(Object.entries(given).map(([name, value]) => [name, value ?? '']))
    return checkRequest(requestedVolumeOptions, options, ['volumes', key, 'driver_opts'], this)
      ? options as MountInput['driverOptions'] : undefined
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

function planNetwork(key: string, stack: Stack, names: Names): Planned<NetworkCreate>[] {
  const where = ['networks', key]
  const { attachable = false, driver = 'overlay', driver_opts: options = {}, enable_ipv6: ipv6, internal = false, ipam,
    labels = {} } = stack.networks?.[key] ?? {}
  if (driver !== 'overlay') {
    names.reject([...where, 'driver'], `network driver "${driver}" is not supported; use ${driver === 'host'
      ? '"external: true" and "name: host" for the host network' : '"overlay"'}`)
  }
  const pools = poolsOf(ipam?.config ?? [])
  if (pools === null) names.reject([...where, 'ipam', 'config'], ONE_POOL)
  const needsIpv6 = ipv6 !== true && (pools?.subnet6 ?? pools?.gateway6) !== undefined
  if (needsIpv6) names.reject([...where, 'ipam', 'config'], 'an IPv6 subnet requires "enable_ipv6: true"')
  const [encrypted, defaultDeny] = ['encrypted', DEFAULT_DENY].map(option => {
    const word = options[option] ?? ''
    const isSet = option in options && (encryptedOf(word) ?? flag.safeParse(word).data)
    if (isSet === undefined) names.reject([...where, 'driver_opts', option], 'must be "", "true" or "false"')
    return isSet
  })
  const body: NetworkCreate = { name: names.of('networks', key), driver: 'overlay', attachable, internal,
    ...pools, ...ipv6 === true && { ipv6 }, labels: { ...labels, [STACK_LABEL]: names.stack },
    ...encrypted && { encrypted }, ...defaultDeny && { defaultDeny } }
  if (checkRequest(networkCreate, body, where, names)) return [{ body, place: names.locate(where) }]
  names.refused.network.push(body.name)
  return []
}

function planPolicies(stack: Stack, usedNetworks: ReadonlySet<string>, names: Names): Planned<PolicySpec>[] {
  const defined = { service: new Set(Object.keys(stack.services ?? {}).map(key => names.ofService(key))),
    network: new Set([...usedNetworks].map(key => names.of('networks', key))) }
  const scope: Scope = { stack: names.stack, nameOf: (kind, key) => {
    if (kind === 'network' && Object.hasOwn(stack.networks ?? {}, key)) return names.of('networks', key)
    const name = kind === 'service' ? names.ofService(key) : `${names.stack}_${key}`
    return defined[kind].has(name) ? name : undefined
  } }
  return Object.entries(stack[POLICY_KEY] ?? {}).flatMap(([key, policy]) => {
    const where = [POLICY_KEY, key]
    const body = names.read(where, () => policySpecOf(key, policy, scope))
    if (body !== undefined && checkRequest(requestedPolicy, body, where, names)) {
      return [{ body, place: names.locate(where) }]
    }
    names.refused.policy.push(`${names.stack}_${key}`)
    return []
  })
}

function planContent(kind: ContentKind, key: string, stack: Stack, names: Names): PlannedContent[] {
  const where = [`${kind}s`, key]
  const content = stack[`${kind}s`]![key]!
  const { file, labels = {}, name } = content
  const refused = (path: readonly string[], why: string): [] => {
    names.reject([...where, ...path], why)
    names.refused[kind].push(names.of(`${kind}s`, key))
    return []
  }
  const templateDriver = (content.template_driver || undefined) as ContentCreate['templateDriver']
  if (content.driver !== undefined) return refused(['driver'], 'drivers are not supported; use "file"')
  if (file === undefined) return refused([], 'specify "file" or "external: true"')
  const data = names.read([...where, 'file'], () => readInput(file, CONTENT_OCTETS_MAX[kind]))
  if (data?.length === 0) return refused(['file'], `${file} is empty`)
  const body = { name: names.of(`${kind}s`, key), labels: { ...labels, [STACK_LABEL]: names.stack },
    data: data?.toString('base64') ?? '', ...templateDriver && { templateDriver } }
  if (!CONTENT_NAME.test(body.name)) {
    return refused([], `invalid ${kind} name "${body.name}": use 1 to ${CONTENT_NAME_MAX} letters, digits, "-", "_" `
      + 'and ".", starting and ending with a letter or digit')
  }
  if (!checkRequest(contentCreate, body, where, names) || data === undefined) {
    names.refused[kind].push(body.name)
    return []
  }
  if (templateDriver) names.read([...where, 'file'], () => checkContentTemplate({ kind, name: body.name, content: data }))
  return [{ body, kind, isNamed: name !== undefined, place: names.locate(where) }]
}

function planService(key: string, service: StackService, names: Names): NamedService | null {
  const where = ['services', key]
  const { deploy = {}, entrypoint, image } = service
  if (image === undefined && service.command === undefined) {
    names.reject(where, 'no image specified; set "image", or set "command" to run a host executable')
    return null
  }
  const { mode = 'replicated', placement, restart_policy: restart } = deploy
  if (isJobMode(mode) && deploy.update_config !== undefined) {
    names.reject([...where, 'deploy', 'update_config'], 'jobs may not have an update config; remove it')
  }
  const { dockerApi, labels } = names.read([...where, 'deploy', 'labels'],
    () => splitDockerApiLabel(deploy.labels ?? {})) ?? {}
  const { limits, reservations } = deploy.resources ?? {}
  const cpus = (text: string | undefined): number | undefined => text === undefined ? undefined
    : names.read([...where, 'deploy', 'resources'], () => nanoCpusOf('cpus')(text))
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
    networks: networksOf(service).filter(network => names.isKnown('networks', network, where)).map(network => ({
      network: names.of('networks', network),
      aliases: [...new Set([key, ...service.networks?.[network]?.aliases ?? []])] })),
    ports: withDualStackWildcards(service.ports ?? []).map((
      { allow, family, host_ip: hostIp, mode: how, protocol, published, source, target }) =>
      ({ mode: (how ?? 'ingress') as 'ingress', protocol: (protocol ?? 'tcp') as 'tcp', published, target,
        ...hostIp === undefined ? {} : { hostIp }, ...source && { source }, ...family && { family },
        ...allow && { allow } })),
    init: service.init, stopSignal: service.stop_signal || undefined, capAdd: service.cap_add,
    capDrop: service.cap_drop, dns: service.dns, dnsSearch: service.dns_search, dnsOptions: service.dns_opt,
    hosts: service.extra_hosts?.filter(entry => !isHostGateway(entry)),
    sysctls: service.sysctls, groups: service.group_add, containerLabels: service.labels,
    ...loggingIn(service).fields,
    constraints: placement?.constraints, restartWindowMs: msOf(restart?.window),
    ...!isGlobalMode(mode) && { maxReplicasPerNode: placement?.max_replicas_per_node,
      placementPrefs: placement?.preferences?.filter(spreadsOverLabel).map(({ spread }) => `spread=${spread}`) },
    restart: restart && { condition: restart.condition, delayMs: msOf(restart.delay), maxAttempts: restart.max_attempts },
    update: policyOf(isJobMode(mode) ? undefined : deploy.update_config),
    rollback: policyOf(isJobMode(mode) ? undefined : deploy.rollback_config) as ServiceCreate['rollback'],
    ...healthOf(service, where, names),
    resources: { limitMemoryOctets: octets(limits?.memory), limitNanoCpus: cpus(limits?.cpus), limitPids: limits?.pids,
      reserveMemoryOctets: octets(reservations?.memory), reserveNanoCpus: cpus(reservations?.cpus),
      ulimits: Object.entries(service.ulimits ?? {}).map(([name, limit]) => ({ name: name as TaskUlimit['name'],
        ...typeof limit === 'number' ? { soft: limit, hard: limit } : limit })) },
    secrets: filesOf('secrets', service, where, names), configs: filesOf('configs', service, where, names),
    mounts: [...(service.volumes ?? []).flatMap(mount => mountOf(mount, where, names) ?? []),
      ...(service.tmpfs ?? []).flatMap(words => names.read([...where, 'tmpfs'], () => tmpfsOf(words)) ?? [])],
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
  names.reject([...where, 'healthcheck', 'test'],
    'must be a string, [NONE], or a list of CMD or CMD-SHELL followed by the command')
  return {}
}

function filesOf(kind: 'secrets' | 'configs', service: StackService, where: Path,
  names: Names): ServiceCreate['secrets'] {
  return (service[kind] ?? []).filter(({ source }) => names.isKnown(kind, source, where)).map(file => {
    const { gid, mode, source, target, uid } = { gid: undefined, mode: undefined, target: undefined, uid: undefined, ...file }
    return { name: names.of(kind, source), target: target ?? source, mode,
      uid: uid === undefined ? undefined : Number(uid), gid: gid === undefined ? undefined : Number(gid) }
  })
}

function mountOf(mount: StackMount, where: Path, names: Names): MountInput | null {
  const { bind, read_only: readOnly, source, target, tmpfs, type, volume } = mount
  if (type === 'tmpfs') return { type, target, readOnly, sizeOctets: tmpfs?.size }
  if (type === 'bind') {
    return { type, source, target, readOnly, propagation: bind?.propagation as 'rslave' | undefined,
      createSource: bind?.create_host_path || undefined }
  }
  if (volume?.subpath) {
    names.reject([...where, 'volumes'], '"subpath" is not supported; use a separate volume or a bind mount')
  }
  if (source === undefined) return { type, target, readOnly, noCopy: volume?.nocopy }
  if (!names.isKnown('volumes', source, where)) return null
  const name = names.of('volumes', source)
  return { type, source: name, target, readOnly, noCopy: volume?.nocopy, labels: names.labelsOfVolume(source),
    driverOptions: names.driverOptionsOf(source) }
}
