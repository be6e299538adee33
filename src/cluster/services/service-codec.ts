// Converts service specs to and from the layout of their rows, which nodes of all releases share and the API shows.
//
// Every node identifies tasks by a hash of the row's `task`, and ignores fields that it does not know. So that all
// nodes decide alike, `task` keeps the fields of the first release, and anything newer must show in those:
// - The parts beside `task` are not hashed. Changing one increments `force`.
// - A service that needs a capability has a constraint for it, which the API does not show.
// - The options of task-options.ts are stored as constraints that every node meets. So they are hashed, and an older
//   manager keeps them when it updates or rolls back the service. The driver options of volumes are copied there too.
import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import { present } from '../../base/present.ts'
import { contentFile } from '../secrets/rows.ts'
import { LARGE_VALUE_OCTETS_MAX, VALUE_OCTETS_MAX } from '../tables/rows.ts'
import { type Capability, requiredBy, requirementOf } from '../legacy/capabilities.ts'
import { shownConstraint } from './spec/constraints.ts'
import { SERVICE_MODES } from './spec/modes.ts'
import { MOUNTS_MAX, type TaskMount, taskMount } from './spec/mounts.ts'
import { requiresPolicy, withPolicyRequirement } from './policy-requirement.ts'
import { portRanges, PORTS_WRITTEN_SINGLY_MAX, portsOfRange, PUBLISHED_PORTS_MAX } from './spec/port-ranges.ts'
import { taskResources } from './spec/resources.ts'
import {
  jobSettings, publishedPort, type PublishedPort, serviceHealth, serviceHistory, type ServiceRow, serviceSettings,
  type ServiceSpec, type ServiceTemplate, taskScheduling,
} from './rows.ts'
import { optionsOf, serviceOptions } from './spec/task-options.ts'
import { volumeOptions } from './spec/volume-options.ts'

const PORT_MAX = 65_535
/** The name of an option, and the number and text of one piece of its JSON. */
const OPTION = /^node\.labels\.tapmesh\.value\.(\w+)\.(\d+)!=(.+)$/
/** Older nodes accept constraints of up to 4,096 characters. */
const OPTION_PIECE = /.{1,4000}/g
/** In place of an option's name. */
const VOLUME_OPTIONS = 'volumeOptions'
const keptVolumeOptions = z.array(z.tuple([z.string().nullable(), z.string(), volumeOptions]))
/** The size of the row is its limit. */
const text = z.string()

const hashedTask = z.object({
  /** With an image, the first word is its name. */
  command: z.array(text).min(1),
  env: z.array(text),
  workdir: text.nullable().default(null),
  user: text.nullable().default(null),
  hostname: text.nullable().default(null),
  runtime: z.enum(['process', 'crun']).default('process'),
  rootfs: text.nullable().default(null),
  stopGraceMs: z.number().min(0),
  ...taskScheduling.shape,
})

const parts = z.object({
  health: serviceHealth,
  resources: taskResources,
  secrets: z.array(contentFile),
  configs: z.array(contentFile),
  mounts: z.array(taskMount).max(MOUNTS_MAX),
  readOnly: z.boolean(),
  tty: z.literal(true),
  image: z.object({
    reference: text.min(1), entrypoint: z.array(text).optional(), noHealthcheck: z.literal(true).optional(),
  }),
}).partial()

/** Everything that is stored as constraints. */
const storedOptions = serviceOptions.extend({ job: jobSettings.optional() })

/** A spec as the API shows it. */
export const shownShape = z.object({ ...serviceSettings.shape, mode: z.enum(SERVICE_MODES),
  maxConcurrent: jobSettings.shape.maxConcurrent, task: hashedTask.extend(serviceOptions.shape), ...parts.shape })
export type ShownSpec = z.output<typeof shownShape>

/** Each entry stands for `count` consecutive ports. */
const storedPorts = z.array(publishedPort.extend({
  count: z.int().min(1).max(PUBLISHED_PORTS_MAX).default(1),
}).refine(({ count, published, target }) => Math.max(published, target) + count - 1 <= PORT_MAX))
  .refine(ports => ports.reduce((sum, { count }) => sum + count, 0) <= PUBLISHED_PORTS_MAX,
    `more than ${PUBLISHED_PORTS_MAX} ports`)
  .transform(ports => ports.flatMap(({ count, ...first }) => portsOfRange(first, count)))

const storedTask = hashedTask.transform((task): unknown => ({ ...task, ...optionsIn(task.constraints) }))
  .pipe(hashedTask.extend(storedOptions.shape))

/** Decodes what storedSpec() returns. */
export const serviceSpec = serviceSettings
  .extend({ ...parts.shape, task: storedTask, ports: storedPorts, boundPorts: storedPorts.default([]),
    restrictedPorts: storedPorts.default([]) })
  .transform(({ boundPorts, restrictedPorts, task, health, resources, secrets, configs, mounts, readOnly, tty = false, image,
    ...settings }): ServiceSpec => {
    const [imageName, ...args] = task.command
    const { reference, ...imageOptions } = image ?? {}
    return { ...settings, ports: [...settings.ports, ...boundPorts, ...restrictedPorts], task: present({
      ...task, health, resources, secrets, configs, mounts: mounts && withVolumeOptions(mounts, task.constraints),
      readOnly, tty,
      ...image && { image: reference, imageName, command: args, ...imageOptions },
    }) }
  })

/** Key: the service's id; the spec from before the last update is at "ID/previous". */
export const serviceRow = z.object({ spec: serviceSpec, ...serviceHistory.shape })

/** The value of a service's row. The lineage is left out if it would take the row over a size limit. */
export function encodeService(row: ServiceRow): Uint8Array {
  const { spec, version, generation, spreads, createdAt, updatedAt, lineage, awaitedPolicies } = row
  const stored = { spec: storedSpec(spec), version, generation, spreads, createdAt, updatedAt, awaitedPolicies }
  const value = new TextEncoder().encode(JSON.stringify({ ...stored, lineage }))
  if (value.length <= VALUE_OCTETS_MAX) return value
  const bare = new TextEncoder().encode(JSON.stringify(stored))
  return bare.length <= VALUE_OCTETS_MAX || value.length > LARGE_VALUE_OCTETS_MAX ? bare : value
}

/**
 * Which list of the row holds a port: `ports`, `boundPorts` or `restrictedPorts`. An older node ignores the address,
 * the family and `allow`, and would publish such a port to all IPv4 clients.
 */
export function portListOf({ allow, family, hostIp }: Pick<PublishedPort, 'allow' | 'family' | 'hostIp'>): 0 | 1 | 2 {
  return allow !== undefined ? 2 : hostIp !== undefined || family === 'ipv6' ? 1 : 0
}

export function storedSpec(spec: ServiceSpec): Readonly<Record<string, unknown>> {
  const { 0: open = [], 1: bound, 2: restricted } = Object.groupBy(spec.ports, portListOf)
  const ranges = (ports: readonly PublishedPort[]) =>
    portRanges(ports).map(({ first, count }) => count === 1 ? first : { ...first, count })
  const stored = (ports: readonly PublishedPort[]) => ports.length <= PORTS_WRITTEN_SINGLY_MAX ? ports : ranges(ports)
  return { ...spec, task: hashedTaskOf(spec.task), ...partsOf(spec.task), ports: stored(open),
    ...bound && { boundPorts: stored(bound) }, ...restricted && { restrictedPorts: ranges(restricted) } }
}

export function shownSpec({ task, ...settings }: ServiceSpec): ShownSpec {
  const constraints = ownConstraints(task).map(shownConstraint)
  return { ...settings, ...task.job && present({ mode: `${settings.mode}-job` as const,
    maxConcurrent: task.job.maxConcurrent }),
  task: { ...hashedTaskOf(task), constraints, ...optionsOf(serviceOptions, task) }, ...partsOf(task) }
}

/** The order of the keys is part of the hash. */
export function hashedTaskOf(task: ServiceTemplate): z.output<typeof hashedTask> {
  const { env, workdir = null, user = null, hostname = null, runtime, rootfs = null, networks, stopGraceMs, restart,
    constraints, force } = task
  const command = task.imageName === undefined ? task.command : [task.imageName, ...task.command]
  return { command, env, workdir, user, hostname, runtime, rootfs, networks, stopGraceMs, restart, constraints, force }
}

/** A part that has its default is left out, so that nodes without it can run the service. */
function partsOf(task: ServiceTemplate): z.output<typeof parts> {
  const { health, resources, secrets, configs, mounts, readOnly, tty, image, entrypoint, noHealthcheck } = task
  return present({
    health, resources, secrets, configs, mounts: mounts?.length ? mounts : undefined,
    readOnly: readOnly || undefined, tty: tty || undefined,
    image: image === undefined ? undefined
      : present({ reference: image, entrypoint, noHealthcheck: noHealthcheck || undefined }),
  })
}

/** The constraints that the user gave. */
export function ownConstraints({ constraints }: Pick<ServiceTemplate, 'constraints'>): string[] {
  return constraints.filter(constraint => requiredBy(constraint) === undefined && optionOf(constraint) === null)
}

function optionConstraints(task: z.output<typeof storedOptions>): string[] {
  return Object.entries(optionsOf(storedOptions, task)).flatMap(([name, value]) => {
    const keys = typeof value === 'object' && !Array.isArray(value) ? Object.keys(value).sort() : null
    return [requirementOf(`option.${name as keyof typeof storedOptions.shape}`),
      ...valueConstraints(name, JSON.stringify(value, keys))]
  })
}

function valueConstraints(name: string, json: string): string[] {
  // Older nodes reject a constraint whose value is blank or has a line break.
  return json.replaceAll(/\s/g, space => `\\u${space.charCodeAt(0).toString(16).padStart(4, '0')}`)
    .match(OPTION_PIECE)!.map((piece, n) => `node.labels.tapmesh.value.${name}.${n}!=${piece}`)
}

function volumeConstraints({ mounts = [] }: ServiceTemplate): string[] {
  const kept = mounts.flatMap(({ driverOptions: options, source = null, target }) =>
    options === undefined ? [] : [[source, target, { type: options.type, device: options.device, o: options.o }]])
  return kept.length === 0 ? []
    : [requirementOf('volume-options'), ...valueConstraints(VOLUME_OPTIONS, JSON.stringify(kept))]
}

/** An older manager writes the mounts back without their driver options. */
function withVolumeOptions(mounts: TaskMount[], constraints: readonly string[]): TaskMount[] {
  if (!constraints.includes(requirementOf('volume-options'))) return mounts
  const kept = keptVolumeOptions.safeParse(optionsIn(constraints)[VOLUME_OPTIONS]).data ?? []
  return mounts.map(mount => {
    const found = kept.find(([source, target]) => source === (mount.source ?? null) && target === mount.target)
    return found === undefined ? mount : { ...mount, driverOptions: found[2] }
  })
}

/** An option of a later release stays an ordinary constraint, so that it is kept. */
function optionOf(constraint: string): { name: string; index: number; piece: string } | null {
  const [, name = '', index, piece = ''] = OPTION.exec(constraint) ?? []
  return Object.hasOwn(storedOptions.shape, name) || name === VOLUME_OPTIONS ? { name, index: Number(index), piece }
    : null
}

/** JSON that is damaged becomes null, which no option accepts. */
function optionsIn(constraints: readonly string[]): Record<string, unknown> {
  const pieces = constraints.flatMap(constraint => optionOf(constraint) ?? []).sort((a, b) => a.index - b.index)
  return Object.fromEntries([...Map.groupBy(pieces, ({ name }) => name)].map(([name, own]) => {
    try {
      return [name, JSON.parse(own.map(({ piece }) => piece).join(''))]
    } catch {
      return [name, null]
    }
  }))
}

/** Starts an iteration if the spec is a job's. @param before the spec that it replaces */
export function withNextIteration(spec: ServiceSpec, before: ServiceSpec | undefined, wallMs: number): ServiceSpec {
  const { task } = spec
  if (task.job === undefined) return spec
  const job = { ...task.job, startedAt: Math.max(Math.floor(wallMs), (before?.task.job?.startedAt ?? 0) + 1) }
  const [stored] = optionConstraints({ job }).slice(1)
  const constraints = task.constraints.map(constraint => optionOf(constraint)?.name === 'job' ? stored! : constraint)
  return { ...spec, task: { ...task, job, constraints } }
}

/**
 * Sets `force` and the hidden constraints of a template, so that its hash differs from that of `before` exactly when
 * its tasks do.
 * @param needs capabilities that do not follow from the template
 */
export function withIdentity(task: ServiceTemplate, before: ServiceTemplate | undefined,
  needs: readonly Capability[] = []): ServiceTemplate {
  const ownParts = partsOf(task)
  const hasParts = Object.keys(ownParts).length > 0
  const own = ownConstraints(task)
  const hasPlatform = own.some(constraint => shownConstraint(constraint) !== constraint)
  const constraints = [...own, ...hasPlatform ? [requirementOf('platform')] : [], ...optionConstraints(task),
    ...volumeConstraints(task), ...needs.map(requirementOf), ...hasParts ? [requirementOf('task-parts')] : []]
  if (before === undefined) return { ...task, constraints }
  const wanted = withPolicyRequirement({ ...task, constraints }, requiresPolicy(before)).constraints
  // An older manager appends new constraints after the hidden ones that it does not know.
  const isSame = isDeepStrictEqual(wanted.toSorted(), before.constraints.toSorted())
  return { ...task, constraints: isSame ? before.constraints : wanted,
    force: task.force + (isDeepStrictEqual(ownParts, partsOf(before)) ? 0 : 1) }
}
