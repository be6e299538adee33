// Turns a stack file into requests to the daemon: networks, secrets, configs, policies and services, each prefixed and
// labeled with the stack's name.
import { isDeepStrictEqual } from 'node:util'
import { MTU_OPTION, mtuOptionOf } from '../../../../cluster/networks/mtu-option.ts'
import { DOCKER_API_LABEL, isDockerSocketMount } from '../../../../cluster/services/spec/docker-socket.ts'
import { STORAGE_LABEL } from '../../../../cluster/services/spec/volume-storage.ts'
import { HOST_NETWORK } from '../../../../cluster/networks/host-network.ts'
import { requestedPolicy } from '../../../../cluster/policy/requests.ts'
import type { PolicySpec } from '../../../../cluster/policy/spec.ts'
import { CONTENT_NAME_MAX, CONTENT_OCTETS_MAX, type ContentKind } from '../../../../cluster/secrets/limits.ts'
import { CONTENT_NAME } from '../../../../cluster/secrets/rows.ts'
import { checkContentTemplate } from '../../../../cluster/secrets/templating.ts'
import { isJobMode } from '../../../../cluster/services/spec/modes.ts'
import { STACK_LABEL } from '../../../../cluster/services/spec/stack-label.ts'
import { requestedVolumeOptions } from '../../../../cluster/services/spec/volume-options.ts'
import type { ContentCreate, MountInput, NetworkCreate, ServiceCreate } from '../../../client.ts'
import type { Definition, StackScope } from '../../../options/option.ts'
import { BUILD_GUIDE } from '../../../values/build-hint.ts'
import { addAt, valueAt } from '../../../values/paths.ts'
import { withoutIgnored } from '../../../options/request.ts'
import { DEFAULT_NETWORK, networkKeysOf } from '../../../options/service.ts'
import { OPTIONS } from '../../../options/table.ts'
import { contentCreate, networkCreate } from '../../../schema/schema.ts'
import { serviceCreate } from '../../../schema/service.ts'
import { readInput } from '../../../values/input-file.ts'
import { DEFAULT_DENY, encryptedOf, ONE_POOL, poolsOf, rangeIn } from '../../../values/network-options.ts'
import { withValidEntries } from './entry-checks.ts'
import { type Ignored, ignoredKeys } from './ignored.ts'
import { attempt, type Locate, mistake, type Path, type Refuse, stop } from './mistake.ts'
import { policySpecOf, type Scope } from './policy-plan.ts'
import { POLICY_KEY } from './policy-shape.ts'
import type { ReadStack } from './read.ts'
import { checkRequest } from './requests.ts'
import type { Stack, StackService } from './shape.ts'
import { flag } from '../../../values/compose.ts'

export { STACK_LABEL }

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
  /** Resources that must already exist. */
  external: Readonly<{ kind: 'network' | ContentKind; name: string; place: string }>[]
  /** A task creates such a volume if its node lacks it, as in Swarm. */
  externalVolumes: Readonly<{ name: string; place: string }>[]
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
  const used = { networks: new Set(services.flatMap(([, service]) => networkKeysOf(service.networks))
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
    externalVolumes: [...used.volumes].filter(key => stack.volumes?.[key]?.external === true)
      .map(key => ({ name: names.of('volumes', key), place: locate(['volumes', key]) })),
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

/** Refuses two different definitions with the same name. */
function checkDistinct(all: readonly Planned<{ name: string }>[], refuse: Refuse): void {
  for (const [name, [first, ...others]] of Map.groupBy(all, ({ body }) => body.name)) {
    const other = others.find(({ body }) => !isDeepStrictEqual(body, first!.body))
    if (other !== undefined) refuse(mistake(other.place, `the name "${name}" is already used by ${first!.place}`))
  }
}

/** The full names of a stack's objects, and their locations in its file. */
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

  /** Throws, except in a dry run. */
  reject(path: Path, why: string): void {
    this.refuse(mistake(this.locate(path), why))
  }

  /** @returns undefined if `read` is refused in a dry run */
  read<T>(path: Path, read: () => T): T | undefined {
    return attempt(error => this.reject(path, error.message), read)
  }

  of(kind: Definition, key: string): string {
    return this.#file[kind]?.[key]?.name ?? `${this.stack}_${key}`
  }

  ofService(key: string): string {
    return `${this.stack}_${key.replaceAll('.', '-')}`
  }

  isDefined(kind: Definition, key: string): boolean {
    return (kind === 'networks' && key === DEFAULT_NETWORK) || Object.hasOwn(this.#file[kind] ?? {}, key)
  }

  /** For the codecs of the table, while they convert the key at `path` of this service. */
  scopeOf(key: string, service: StackService, path: Path): StackScope {
    return {
      service: key, valueOf: other => valueAt(service, other), reject: why => this.reject(path, why),
      nameOf: (kind, name) => {
        if (this.isDefined(kind, name)) return this.of(kind, name)
        this.reject(path, `undefined ${kind.slice(0, -1)} "${name}"; declare it under the top-level "${kind}" key`)
        return undefined
      },
      volumeOf: name => ({ labels: { ...this.#file.volumes?.[name]?.labels, [STACK_LABEL]: this.stack },
        driverOptions: this.#driverOptionsOf(name) }),
    }
  }

  #driverOptionsOf(key: string): MountInput['driverOptions'] {
    const { driver, driver_opts: { size: _, ...given } = {}, external, labels = {} } = this.#file.volumes?.[key] ?? {}
    if (external === true && STORAGE_LABEL in labels) {
      this.reject(['volumes', key, 'labels'], `an external volume has its own label ${STORAGE_LABEL}; remove it here, and `
        + 'give it to `tapmesh volume create` on each node')
    }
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
  const mtu = mtuOptionOf(options[MTU_OPTION] ?? '0')
  if (mtu === null) names.reject([...where, 'driver_opts', MTU_OPTION], 'must be a whole number')
  const ipRange = rangeIn(ipam?.config ?? [])
  const body: NetworkCreate = { name: names.of('networks', key), driver: 'overlay', attachable, internal,
    ...pools, ...ipRange && { ipRange }, ...ipv6 === true && { ipv6 }, labels: { ...labels, [STACK_LABEL]: names.stack },
    ...mtu, ...encrypted && { encrypted }, ...defaultDeny && { defaultDeny } }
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
  const { image } = service
  if (image === undefined && service.command === undefined) {
    names.reject(where, 'build' in service
      ? 'no image specified, and tapmesh does not build images; build it with podman, push it to a registry or load it '
        + `on each node, and set "image" (${BUILD_GUIDE})`
      : 'no image specified; set "image", or set "command" to run a host executable')
    return null
  }
  const request: ServiceCreate = { mode: 'replicated', replicas: null, command: [] }
  for (const { codec, composeKey, field } of OPTIONS) {
    if (composeKey === undefined) continue
    const path = [...where, ...composeKey.split('.')]
    const scope = names.scopeOf(key, service, path)
    const normal = valueAt(service, composeKey)
    addAt(request, field, codec.fromStack ? names.read(path, () => codec.fromStack!(normal, scope)) : normal)
  }
  if (isJobMode(request.mode) && valueAt(service, 'deploy.update_config') !== undefined) {
    names.reject([...where, 'deploy', 'update_config'], 'jobs may not have an update config; remove it')
  }
  // Without an image, there is no check to inherit.
  if (image === undefined && request.health?.command === undefined) request.health = undefined
  return { ...withoutIgnored(request), name: names.ofService(key),
    labels: { ...request.labels, [STACK_LABEL]: names.stack, ...image && { 'com.docker.stack.image': image } } }
}
