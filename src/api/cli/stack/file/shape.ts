// What a stack file may say, in the words of the Compose file format 3, and its normal form.
import { z } from 'zod'
import { policies, POLICY_KEY } from './policy-shape.ts'
import { ports } from './ports.ts'
import {
  command, duration, flag, int, labels, list, mapping, memory, mount, number, object, pathIn, text, textOrList,
} from './words.ts'

const policy = object({
  parallelism: int.optional(), delay: duration.optional(),
  failure_action: z.enum(['pause', 'continue', 'rollback'], 'must be pause, continue or rollback').optional(),
  monitor: duration.optional(), max_failure_ratio: number.optional(),
  order: z.enum(['stop-first', 'start-first'], 'must be stop-first or start-first').optional(),
})

const deploy = object({
  mode: z.enum(['replicated', 'global', 'replicated-job', 'global-job'],
    'must be replicated, global, replicated-job or global-job').optional(),
  replicas: int.optional(), labels: labels.optional(), update_config: policy.optional(), rollback_config: policy.optional(),
  resources: object({
    limits: object({ cpus: text.optional(), memory: memory.optional(), pids: int.optional() }).optional(),
    reservations: object({ cpus: text.optional(), memory: memory.optional(), generic_resources: z.array(z.unknown()).optional(),
      devices: z.array(z.unknown()).optional() }).optional(),
  }).optional(),
  restart_policy: object({
    condition: z.enum(['none', 'on-failure', 'any'], 'must be none, on-failure or any').optional(),
    delay: duration.optional(), max_attempts: int.optional(), window: duration.optional(),
  }).optional(),
  placement: object({ constraints: list.optional(), preferences: z.array(object({ spread: text })).optional(),
    max_replicas_per_node: int.optional() }).optional(),
  endpoint_mode: z.enum(['vip', 'dnsrr'], 'must be vip or dnsrr').optional(),
})

const healthcheck = object({
  disable: flag.optional(),
  test: z.union([text.transform(line => ['CMD-SHELL', line]), list], 'must be a string or a list').optional(),
  interval: duration.optional(), timeout: duration.optional(), retries: int.optional(), start_period: duration.optional(),
  start_interval: duration.optional(),
})

const logging = object({
  driver: text.optional(),
  options: z.record(z.string(), z.union([text, z.boolean().transform(String), z.null()], 'must be a string or a number'),
    'must be a mapping').optional(),
})

const fileReference = z.union([text.transform(source => ({ source })), object({
  source: text, target: text.optional(), uid: text.optional(), gid: text.optional(), mode: int.optional(),
})])

const envFiles = z.union([
  text.transform(path => [path]), z.array(z.union([text, object({ path: text, required: flag.optional() })])),
], 'must be a path, or a list of paths or of mappings with "path" and "required"')

const ulimit = z.union([int, object({ soft: int, hard: int })],
  'must be an integer or a mapping with "soft" and "hard"')

const attachment = object({ aliases: list.optional(), ipv4_address: text.optional(), ipv6_address: text.optional(),
  driver_opts: mapping().optional() }).nullable()

/** Keys of services that have no effect here, with the reason. */
export const IGNORED = {
  build: 'tapmesh does not build images',
  cgroup_parent: 'each task has its own cgroup',
  cgroupns_mode: 'the cgroup namespace is not configurable',
  container_name: 'tasks are named after their service and slot',
  credential_spec: 'applies only to Windows',
  depends_on: 'services start together, and failed tasks are restarted',
  devices: 'host devices cannot be added to tasks',
  domainname: 'include the domain in hostname',
  expose: 'all ports are reachable within a network',
  external_links: 'services on the same network resolve each other by name',
  ipc: 'each task has its own IPC namespace',
  isolation: 'applies only to Windows',
  links: 'services on the same network resolve each other by name',
  mac_address: 'the MAC address is derived from the IP address',
  network_mode: 'tasks use the networks of their service; for the host network, use an external network named "host"',
  oom_score_adj: 'tasks start with an OOM score adjustment of 0',
  pid: 'each task has its own PID namespace',
  platform: 'each node pulls the image for its own platform',
  privileged: "tasks have Docker's default capabilities",
  restart: 'use deploy.restart_policy',
  security_opt: "tasks use Docker's default seccomp profile",
  shm_size: '/dev/shm is always 64 MiB',
  stdin_open: 'service tasks have no stdin',
  userns_mode: 'tasks do not use user namespaces',
} as const

/** @param folder from which relative paths go */
function service(folder: string) {
  const ignored = Object.fromEntries(Object.keys(IGNORED).map(key => [key, z.unknown().optional()])) as
    Record<keyof typeof IGNORED, z.ZodOptional<z.ZodUnknown>>
  const references = z.array(fileReference, 'must be a list').optional()
  const shape = {
    ...ignored,
    image: text.optional(), command: command.optional(), entrypoint: command.optional(), deploy: deploy.optional(),
    environment: mapping().optional(), env_file: envFiles.optional(), user: text.optional(), working_dir: text.optional(),
    hostname: text.optional(), stop_grace_period: duration.optional(), healthcheck: healthcheck.optional(),
    networks: z.union([list.transform(names => Object.fromEntries(names.map(name => [name, null]))),
      z.record(z.string(), attachment)], 'must be a list or a mapping').optional(),
    ports: z.array(ports, 'must be a list').transform(all => all.flat()).optional(),
    volumes: z.array(mount(folder), 'must be a list').optional(), tmpfs: textOrList.optional(),
    configs: references, secrets: references, ulimits: z.record(z.string(), ulimit).optional(),
    read_only: flag.optional(), tty: flag.optional(), labels: labels.optional(),
    init: flag.optional(), stop_signal: text.optional(), cap_add: list.optional(), cap_drop: list.optional(),
    group_add: list.optional(), dns_opt: list.optional(), logging: logging.optional(),
    dns: textOrList.optional(), dns_search: textOrList.optional(), sysctls: labels.optional(),
    extra_hosts: z.union([list, z.record(z.string(), text).transform(hosts =>
      Object.entries(hosts).map(([name, address]) => `${name}:${address}`))]).optional(),
  }
  return object(shape, Object.keys(shape).filter(key => !(key in IGNORED)))
}

const external = z.union([flag, object({ name: text.optional() })])

/** {external: {name: x}} is {external: true, name: x}; of one that is external the name is its own. */
function named<T extends { name?: string | undefined; external?: boolean | { name?: string | undefined } | undefined }>(
  all: Record<string, T | null>) {
  return Object.fromEntries(Object.entries(all).map(([key, value]) => {
    const { external: outside, ...rest } = value ?? {} as T
    if (outside === undefined || outside === false) return [key, rest]
    const name = rest.name ?? (typeof outside === 'object' ? outside.name : undefined) ?? key
    return [key, { ...rest, name, external: true }]
  })) as Record<string, Omit<T, 'external' | 'name'> & { name?: string; external?: true }>
}

const common = { name: text.optional(), external: external.optional(), labels: labels.optional() }
const network = object({ ...common, driver: text.optional(), driver_opts: mapping().optional(), attachable: flag.optional(),
  internal: flag.optional(), enable_ipv6: flag.optional(),
  ipam: object({ driver: text.optional(), options: mapping().optional(),
    config: z.array(object({ subnet: text.optional(), gateway: text.optional(), ip_range: text.optional() })).optional() }).optional() })
const volume = object({ ...common, driver: text.optional(), driver_opts: mapping().optional() })

/** @param folder from which relative paths go */
export function stackFile(folder: string) {
  const content = object({ ...common, file: text.transform(path => pathIn(folder, path)).optional(), driver: text.optional(),
    driver_opts: mapping().optional(), template_driver: text.optional() })
  return object({
    version: text.optional(), name: text.optional(),
    services: z.record(z.string(), service(folder), 'must be a mapping').optional(),
    networks: z.record(z.string(), network.nullable()).transform(named).optional(),
    volumes: z.record(z.string(), volume.nullable()).transform(named).optional(),
    secrets: z.record(z.string(), content.nullable()).transform(named).optional(),
    configs: z.record(z.string(), content.nullable()).transform(named).optional(),
    [POLICY_KEY]: policies.optional(),
  })
}

/** Docker's name for the address of the host. */
export const isHostGateway = (entry: string): boolean => /[:=]host-gateway$/.test(entry)

export type Stack = z.output<ReturnType<typeof stackFile>>
export type StackService = NonNullable<Stack['services']>[string]
