// What a stack file asks of the daemon: networks, secrets, configs and services, all with the name of the
// stack in front and as its label.
import { readFileSync } from 'node:fs'
import { UsageError } from '../../../../base/errors.ts'
import { errnoName, storageText } from '../../../../base/storage-error.ts'
import type { ContentCreate, NetworkCreate, ServiceCreate, TaskHealthCheck, TaskUlimit } from '../../../client.ts'
import { nanoCpusOf } from '../../resource-words.ts'
import { encryptedOf } from '../../network/options.ts'
import { IGNORED, type Stack, type StackService } from './shape.ts'
import { durationMsOf, type StackMount } from './words.ts'

/** Docker's: tools look for it. */
export const STACK_LABEL = 'com.docker.stack.namespace'
const DEFAULT_NETWORK = 'default'

export type NamedService = ServiceCreate & { name: string }
export type StackPlan = Readonly<{
  networks: NetworkCreate[]
  secrets: ContentCreate[]
  configs: ContentCreate[]
  services: NamedService[]
  /** Names of what has to be there already. */
  external: Readonly<{ networks: string[]; secrets: string[]; configs: string[] }>
  warnings: string[]
}>

/** @throws UsageError that names what is wrong, and where */
export function planStack(name: string, stack: Stack): StackPlan {
  const { services = {} } = stack
  if (Object.keys(services).length === 0) throw new UsageError('the stack has no services')
  const names = new Names(name, stack)
  const planned = Object.entries(services).map(([key, service]) => planService(key, service, names))
  const networks = [...new Set(Object.values(services).flatMap(networksOf))]
  const own = networks.filter(key => stack.networks?.[key]?.external !== true)
  const contents = (kind: 'secrets' | 'configs'): ContentCreate[] => Object.entries(stack[kind] ?? {})
    .filter(([, one]) => one.external !== true).map(([key, { driver, file, labels = {}, template_driver: templates }]) => {
      const strange = driver === undefined ? templates === undefined ? null : 'template_driver' : 'driver'
      if (strange !== null) throw wrong(`${kind}.${key}`, `${strange}: there is none; the content comes from "file"`)
      if (file === undefined) throw wrong(`${kind}.${key}`, 'name its "file", or say "external: true"')
      return { name: names.of(kind, key), labels: { ...labels, [STACK_LABEL]: name }, data: contentIn(file).toString('base64') }
    })
  const outside = (kind: 'networks' | 'secrets' | 'configs', keys: readonly string[]): string[] =>
    keys.filter(key => stack[kind]?.[key]?.external === true).map(key => names.of(kind, key))
  return {
    networks: own.map(key => planNetwork(key, stack, names)), secrets: contents('secrets'), configs: contents('configs'),
    services: planned,
    external: { networks: outside('networks', networks), secrets: outside('secrets', Object.keys(stack.secrets ?? {})),
      configs: outside('configs', Object.keys(stack.configs ?? {})) },
    warnings: warningsOf(stack),
  }
}

type Kind = 'networks' | 'volumes' | 'secrets' | 'configs'

/** How things of a stack are called outside of its file. */
class Names {
  readonly stack: string
  readonly #file: Stack

  constructor(stack: string, file: Stack) {
    this.stack = stack
    this.#file = file
  }

  of(kind: Kind, key: string): string {
    return this.#file[kind]?.[key]?.name ?? `${this.stack}_${key}`
  }

  /** @throws UsageError when the file does not say what it is */
  known(kind: Kind, key: string, where: string): string {
    if (this.#file[kind]?.[key] !== undefined || (kind === 'networks' && key === DEFAULT_NETWORK)) return this.of(kind, key)
    throw wrong(where, `there is no "${key}" among the ${kind} of the file`)
  }

  labelsOfVolume(key: string): Record<string, string> {
    return { ...this.#file.volumes?.[key]?.labels, [STACK_LABEL]: this.stack }
  }

  checkVolume(key: string): void {
    const { driver = 'local', driver_opts: options = {}, external } = this.#file.volumes?.[key] ?? {}
    if (external === true || (driver === 'local' && Object.keys(options).length === 0)) return
    throw wrong(`volumes.${key}`, 'volumes are folders of their nodes, without drivers; mount a share on the nodes, and bind it')
  }
}

function wrong(where: string, why: string): UsageError {
  return new UsageError(`${where}: ${why}`, { where })
}

function networksOf({ networks = { [DEFAULT_NETWORK]: null } }: StackService): string[] {
  const keys = Object.keys(networks)
  return keys.length === 0 ? [DEFAULT_NETWORK] : keys
}

function planNetwork(key: string, stack: Stack, names: Names): NetworkCreate {
  const { attachable = false, driver = 'overlay', driver_opts: options = {}, internal = false, ipam, labels = {} } = stack.networks?.[key] ?? {}
  if (driver !== 'overlay') throw wrong(`networks.${key}.driver`, `"${driver}" is not there; the only driver is "overlay"`)
  const [first, second] = ipam?.config ?? []
  if (second !== undefined) throw wrong(`networks.${key}.ipam.config`, 'a network has one subnet')
  const encrypted = 'encrypted' in options && encryptedOf(options['encrypted'] ?? '')
  if (encrypted === null) throw wrong(`networks.${key}.driver_opts.encrypted`, 'allowed are "", "true" and "false"')
  return { name: names.of('networks', key), driver, attachable, internal, subnet: first?.subnet, gateway: first?.gateway,
    labels: { ...labels, [STACK_LABEL]: names.stack }, ...encrypted && { encrypted } }
}

function planService(key: string, service: StackService, names: Names): NamedService {
  const where = `services.${key}`
  const { deploy = {}, entrypoint, image } = service
  if (image === undefined && service.command === undefined) {
    throw wrong(where, 'it has no image; without one "command" is a program of the nodes')
  }
  const { mode = 'replicated', placement, restart_policy: restart } = deploy
  if (mode !== 'replicated' && mode !== 'global') {
    throw wrong(`${where}.deploy.mode`, `"${mode}" is not there; say restart_policy: {condition: none} for tasks that run once`)
  }
  const { limits, reservations } = deploy.resources ?? {}
  const cpus = (text: string | undefined): number | undefined => text === undefined ? undefined : nanoCpusOf(where)(text)
  const octets = (text: string | undefined): number | undefined => text === undefined ? undefined : Number(text)
  return {
    name: `${names.stack}_${key}`, image, entrypoint, command: service.command ?? [],
    labels: { ...deploy.labels, [STACK_LABEL]: names.stack, ...image === undefined ? {} : { 'com.docker.stack.image': image } },
    mode, replicas: mode === 'global' ? null : deploy.replicas ?? 1, endpointMode: deploy.endpoint_mode,
    env: Object.entries(service.environment ?? {}).flatMap(([name, value]) => value === null ? [] : [`${name}=${value}`]),
    workdir: service.working_dir, user: service.user, hostname: service.hostname,
    stopGraceMs: msOf(service.stop_grace_period), readOnly: service.read_only, tty: service.tty,
    networks: networksOf(service).map(network => ({ network: names.known('networks', network, `${where}.networks`),
      aliases: [...new Set([key, ...service.networks?.[network]?.aliases ?? []])] })),
    ports: (service.ports ?? []).map(({ mode: how = 'ingress', protocol = 'tcp', published, target }) =>
      ({ mode: how as 'ingress', protocol: protocol as 'tcp', published, target })),
    constraints: placement?.constraints,
    restart: restart && { condition: restart.condition, delayMs: msOf(restart.delay), maxAttempts: restart.max_attempts },
    update: policyOf(deploy.update_config), rollback: policyOf(deploy.rollback_config) as ServiceCreate['rollback'],
    ...healthOf(service, where),
    resources: { limitMemoryOctets: octets(limits?.memory), limitNanoCpus: cpus(limits?.cpus), limitPids: limits?.pids,
      reserveMemoryOctets: octets(reservations?.memory), reserveNanoCpus: cpus(reservations?.cpus),
      ulimits: Object.entries(service.ulimits ?? {}).map(([name, limit]) => ({ name: name as TaskUlimit['name'],
        ...typeof limit === 'number' ? { soft: limit, hard: limit } : limit })) },
    secrets: filesOf('secrets', service, where, names), configs: filesOf('configs', service, where, names),
    mounts: [...(service.volumes ?? []).map(mount => mountOf(mount, where, names)),
      ...(service.tmpfs ?? []).map(target => ({ type: 'tmpfs' as const, target }))],
  }
}

const msOf = (time: string | undefined): number | undefined => time === undefined ? undefined : durationMsOf(time)

function policyOf(policy: NonNullable<StackService['deploy']>['update_config']): ServiceCreate['update'] {
  return policy && { parallelism: policy.parallelism, delayMs: msOf(policy.delay), failureAction: policy.failure_action,
    monitorMs: msOf(policy.monitor), maxFailureRatio: policy.max_failure_ratio, order: policy.order }
}

function healthOf({ healthcheck }: StackService, where: string): Pick<ServiceCreate, 'health' | 'noHealthcheck'> {
  if (healthcheck === undefined) return {}
  const { disable, test } = healthcheck
  if (disable !== true && test === undefined) return {}
  const [how = '', ...words] = test ?? []
  if (disable === true || how === 'NONE') return { noHealthcheck: true }
  const times = { intervalMs: msOf(healthcheck.interval), timeoutMs: msOf(healthcheck.timeout), retries: healthcheck.retries,
    startPeriodMs: msOf(healthcheck.start_period) }
  if (how === 'CMD') return { health: { command: words, ...times } as TaskHealthCheck }
  if (how === 'CMD-SHELL') return { health: { command: ['/bin/sh', '-c', words.join(' ')], ...times } as TaskHealthCheck }
  throw wrong(`${where}.healthcheck.test`, 'it is a text, or a list that begins with CMD, CMD-SHELL or NONE')
}

function filesOf(kind: 'secrets' | 'configs', service: StackService, where: string, names: Names): ServiceCreate['secrets'] {
  return (service[kind] ?? []).map(file => {
    const { gid, mode, source, target, uid } = { gid: undefined, mode: undefined, target: undefined, uid: undefined, ...file }
    return { name: names.known(kind, source, `${where}.${kind}`), target: target ?? source, mode,
      uid: uid === undefined ? undefined : Number(uid), gid: gid === undefined ? undefined : Number(gid) }
  })
}

function mountOf(mount: StackMount, where: string, names: Names): NonNullable<ServiceCreate['mounts']>[number] {
  const { bind, read_only: readOnly, source, target, tmpfs, type, volume } = mount
  if (type === 'tmpfs') return { type, target, readOnly, sizeOctets: tmpfs?.size }
  if (type === 'bind') {
    return { type, source, target, readOnly, propagation: bind?.propagation as 'rslave' | undefined }
  }
  if (source === undefined) return { type, target, readOnly, noCopy: volume?.nocopy }
  const name = names.known('volumes', source, `${where}.volumes`)
  names.checkVolume(source)
  return { type, source: name, target, readOnly, noCopy: volume?.nocopy, labels: names.labelsOfVolume(source) }
}

function contentIn(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    const errno = errnoName(error)
    if (errno === null) throw error
    throw new UsageError(errno === 'ENOENT' ? `there is no file ${path}` : storageText('cannot read', path, errno), { file: path })
  }
}

/** One for each key that has no effect here, as Docker names them. */
function warningsOf({ networks = {}, services = {} }: Stack): string[] {
  const found = Map.groupBy(Object.entries(services).flatMap(([name, service]) => [
    ...Object.entries(IGNORED).filter(([key]) => service[key as keyof typeof IGNORED] !== undefined)
      .map(([key, why]) => ({ key, why, name })),
    ...service.healthcheck === undefined || service.healthcheck.test !== undefined || service.healthcheck.disable === true ? []
      : [{ key: 'healthcheck', why: 'without "test" the check of the image counts, with its times', name }],
    ...service.labels === undefined ? [] : [{ key: 'labels', why: 'tasks have none of their own; say them in deploy.labels', name }],
    ...service.deploy?.placement?.preferences === undefined ? []
      : [{ key: 'deploy.placement.preferences', why: 'tasks are spread over all nodes', name }],
    ...service.deploy?.placement?.max_replicas_per_node === undefined ? []
      : [{ key: 'deploy.placement.max_replicas_per_node', why: 'tasks are spread over all nodes', name }],
    ...service.deploy?.restart_policy?.window === undefined ? []
      : [{ key: 'deploy.restart_policy.window', why: 'all attempts count', name }],
  ]), ({ key }) => key)
  return [
    ...[...found].map(([key, all]) => `ignored: ${key} of ${all.map(({ name }) => name).join(', ')}: ${all[0]!.why}`),
    ...Object.entries(networks).flatMap(([key, { driver_opts: options = {} }]) => Object.keys(options)
      .filter(option => option !== 'encrypted').map(option => `ignored: networks.${key}.driver_opts.${option}: the only one is "encrypted"`)),
  ]
}
