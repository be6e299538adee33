// The schema of a stack file, which follows the Compose file format 3, and its normal form.
import { z } from 'zod'
import type { ServiceMode } from '../../../../cluster/services/spec/modes.ts'
import { BUILD_GUIDE } from '../../../values/build-hint.ts'
import { type JsonObject, setAt } from '../../../values/paths.ts'
import type { StackNetworks } from '../../../options/service.ts'
import { OPTIONS } from '../../../options/table.ts'
import * as compose from '../../../values/compose.ts'
import { policies, POLICY_KEY } from './policy-shape.ts'
import { ports, type StackPort } from '../../../values/compose-ports.ts'
import { flag, labels, mapping, object, pathIn, type StackMount, text } from '../../../values/compose.ts'

/** The normal form of a service, as far as code besides the option table reads it. */
export type StackService = Readonly<{
  image?: string
  command?: string[]
  environment?: Record<string, string | null>
  env_file?: (string | { path: string; required?: boolean })[]
  extra_hosts?: string[]
  networks?: StackNetworks
  ports?: StackPort[]
  volumes?: StackMount[]
  healthcheck?: { disable?: boolean; test?: string[] }
  logging?: { driver?: string; options?: Record<string, string | null> }
  deploy?: { mode?: ServiceMode; labels?: Record<string, string>; placement?: { preferences?: { spread: string }[] } }
}>

/** Keys of services that have no effect here, with the reason. */
export const IGNORED: Readonly<Record<string, string>> = {
  build: `tapmesh does not build images; see ${BUILD_GUIDE}`,
  cgroup_parent: 'each task has its own cgroup',
  cgroupns_mode: 'the cgroup namespace is not configurable',
  container_name: 'tasks are named after their service and slot',
  credential_spec: 'applies only to Windows',
  depends_on: 'services start together, and failed tasks are restarted',
  'deploy.resources.reservations.devices': 'only CPU and memory can be reserved',
  'deploy.resources.reservations.generic_resources': 'only CPU and memory can be reserved',
  domainname: 'include the domain in hostname',
  expose: 'all ports are reachable within a network',
  external_links: 'services on the same network resolve each other by name',
  'healthcheck.start_interval': '"interval" also applies during the start period',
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
  security_opt: "tasks use podman's default seccomp profile",
  shm_size: '/dev/shm is always 64 MiB',
  userns_mode: 'tasks do not use user namespaces',
}

/** @param folder the base directory of relative paths */
function service(folder: string) {
  const shapes: JsonObject = {}
  for (const key of Object.keys(IGNORED)) setAt(shapes, key, z.unknown())
  for (const { codec: { shape }, composeKey } of OPTIONS) {
    if (composeKey !== undefined) setAt(shapes, composeKey, shape!({ ...compose, ports, z }, folder))
  }
  return section(shapes, '') as z.ZodType<StackService>
}

/** @param shapes by key: a schema, or the shapes of a nested section */
function section(shapes: JsonObject, prefix: string): z.ZodType {
  const shape = Object.fromEntries(Object.entries(shapes).map(([key, inner]) =>
    [key, (inner instanceof z.ZodType ? inner : section(inner as JsonObject, `${prefix}${key}.`)).optional()]))
  return object(shape, Object.keys(shape).filter(key => !(prefix + key in IGNORED)).sort())
}

const external = z.union([flag, object({ name: text.optional() })])

/** Normalizes {external: {name: x}} to {external: true, name: x}. An external object's name defaults to its key. */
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
const network = object({ ...common, driver: text.optional(), driver_opts: mapping.optional(), attachable: flag.optional(),
  internal: flag.optional(), enable_ipv6: flag.optional(),
  ipam: object({ driver: text.optional(), options: mapping.optional(),
    config: z.array(object({ subnet: text.optional(), gateway: text.optional(), ip_range: text.optional() })).optional() }).optional() })
const volume = object({ ...common, driver: text.optional(), driver_opts: mapping.optional() })

/** @param folder the base directory of relative paths */
export function stackFile(folder: string) {
  const content = object({ ...common, file: text.transform(path => pathIn(folder, path)).optional(), driver: text.optional(),
    driver_opts: mapping.optional(), template_driver: text.optional() })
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

export type Stack = z.output<ReturnType<typeof stackFile>>
