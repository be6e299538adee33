// Decides what happens to every named volume on every node. Swarm leaves a volume on each node that a task has visited, so
// a name may stand for several with different data. All that a moving service can mount are copied, each on its own node,
// and a label ties the current ones to their slots.
import { withoutPasswords } from '../../../../base/redact.ts'
import { octetsText, shellWord } from '../../../../base/text.ts'
import { REPLICAS_MAX } from '../../../../cluster/services/rows.ts'
import type { TaskMount } from '../../../../cluster/services/spec/mounts.ts'
import type { ClusterVolumeView } from '../../../client.ts'
import { namedVolumesOf } from '../engine.ts'
import type { VolumeReport } from '../node/survey.ts'
import type { VolumeCopy } from '../node/volumes.ts'
import type { Swarm } from '../swarm.ts'
import type { Findings } from './findings.ts'
import type { PairedHost } from './hosts.ts'
import type { PlannedService } from './services.ts'
import { mountsOn, slotsOn } from './slot-mounts.ts'

/** Starts the mark of a copy that is made before the stop. */
const UNUSED = 'unused-'

/** A slot that mounts a volume, or would if it ran on that node. `mount` is as in tapmesh. */
type Use = Readonly<{ service: PlannedService; slot: number; mount: TaskMount; isCurrent: boolean }>
type Source = Readonly<{ host: PairedHost; volume: VolumeReport; uses: readonly Use[] }>

export type PlannedCopy = VolumeCopy & Readonly<{
  /** The service for whose stop it waits; null: nothing uses it, so it is copied while the services run. */
  after: PlannedService | null
  /** The services that can mount it. */
  users: readonly PlannedService[]
  /** It mounts a file system, and so has no files to copy. */
  isMounted: boolean
  /** Its line in the plan. */
  step: string
  isDone: boolean
}>

export type VolumeScope = Readonly<{
  swarm: Swarm
  services: readonly PlannedService[]
  hosts: readonly PairedHost[]
  /** Names of further volumes to copy, in which "*" stands for any text. */
  requested: readonly string[]
  /** Those of tapmesh. */
  existing: readonly ClusterVolumeView[]
}>

/** It adds no step to the findings. */
export function planVolumes(scope: VolumeScope, findings: Findings): PlannedCopy[] {
  const { hosts, requested, services } = scope
  const sources = hosts.flatMap(host => {
    const uses = Map.groupBy(services.flatMap(service => usesOn(service, host)), ({ from }) => from)
    return (host.report?.volumes ?? []).map(volume => ({ host, volume, uses: uses.get(volume.name) ?? [] }))
  })
  for (const pattern of requested.filter(one => !sources.some(({ volume }) => matches(one, volume.name)))) {
    findings.problems.push(
      `volume ${pattern}: no node that can be inspected has one; see \`docker volume ls\` on each node`,
    )
  }
  const slots = slotsOf(sources)
  const copies = sources.flatMap(source => planCopy(source, slots.get(source) ?? [], scope, findings) ?? [])
  checkExisting(copies, sources, scope, findings)
  return copies
}

/** Any number in the name of a volume may be that of a slot that the service had once. */
function usesOn(service: PlannedService, host: PairedHost): (Use & { from: string; index: number })[] {
  const sources = namedVolumesOf(service.spec)
  if (sources.length === 0 || host.report === null) return []
  const current = slotsOn(service, host)
  const numbers = sources.some(source => source.includes('Slot'))
    ? host.report.volumes.flatMap(({ name }) => name.match(/\d+/g) ?? []).map(Number) : []
  const unplaced = service.record.nodes.flatMap((id, n) => (id === null ? n + 1 : []))
  return [...new Set([...current, 1, ...unplaced, ...numbers])].filter(slot => slot >= 1 && slot <= REPLICAS_MAX)
    .flatMap(slot => {
      const mounts = mountsOn(service, slot, host, 'tapmesh')
      return mountsOn(service, slot, host, 'swarm').flatMap(({ source: from, type }, n) =>
        type === 'volume' && from !== undefined
          ? { service, slot, from, index: n, mount: mounts[n]!, isCurrent: current.includes(slot) } : []
      )
    })
}

/** A slot without a node gets the copy that has changed last, unless another slot has a volume of that name. */
function slotsOf(sources: readonly Source[]): Map<Source, string[]> {
  const uses = sources.flatMap(source => source.uses.map(use => ({ ...use, source })))
    .filter(({ service }) => service.spec.Mode.Replicated !== undefined)
  const chosen = [...Map.groupBy(uses, ({ service, source }) => `${service.spec.Name} ${source.volume.name}`).values()]
    .flatMap(same =>
      same.some(({ isCurrent }) => isCurrent) ? same.filter(({ isCurrent }) => isCurrent)
        : same.filter(({ service, slot }) => (service.record.nodes[slot - 1] ?? null) === null)
          .sort((a, b) => b.source.volume.changedAt - a.source.volume.changedAt || a.slot - b.slot).slice(0, 1)
    )
  return new Map([...Map.groupBy(chosen, ({ source }) => source)]
    .map(([source, own]) => [source, [...new Set(own.map(({ service, slot }) => `${service.spec.Name}.${slot}`))]]))
}

function planCopy(source: Source, slots: readonly string[], scope: VolumeScope,
  { notes, problems }: Findings): PlannedCopy | null {
  const { host: { drains, node, report }, uses, volume: { bytes, changedAt, name, options } } = source
  const size = bytes === null ? '' : ` (${octetsText(bytes)})`
  const what = `volume ${name} on ${node.name}`
  const users = report!.containers.filter(({ volumes }) => volumes.includes(name))
  const active = uses.find(({ isCurrent, service }) =>
    isCurrent || users.some(user => user.isRunning && user.service === service.swarm.ID)
  )
  const to = (active ?? uses[0])?.mount.source ?? name
  const own = report!.ownVolumes.find(one => one.name === to)
  const patterns = scope.requested.filter(pattern => matches(pattern, name))
  if (uses.length === 0 && (patterns.length === 0 || own !== undefined)) {
    notes.push(
      `${what}${size}: ${
        own?.migration !== undefined
          ? `an earlier migration has copied it${
            own.migration.startsWith(UNUSED) && own.migration !== UNUSED + changedAt ? ', and IT HAS CHANGED SINCE' : ''
          }`
          : own !== undefined ? 'IT IS NOT COPIED, because tapmesh has another of that name' : whyItStays(name, scope)
      }`,
    )
    return null
  }
  const obstacle = obstacleOf(source, scope)
  if (obstacle !== null && active === undefined && !patterns.includes(name)) {
    notes.push(`${what}${size}: IT IS NOT COPIED, and no task of the moving services uses it: ${obstacle}`)
    return null
  }
  if (obstacle !== null) problems.push(`${what}${size}: ${obstacle}`)
  for (const user of users.filter(({ isRunning, service }) => service === undefined && !isRunning)) {
    notes.push(`${what}: the stopped container ${user.name} keeps the original; do not start it again`)
  }
  const after = drains ? null : active?.service ?? null
  const step = own !== undefined ? `keep the copy of ${what}${size}`
    : options === undefined ? `copy ${what}${size}` : `create ${what}, for ${options.device}`
  // An unused volume may be used again before the next run, so its mark is its last change.
  return { node: node.id, from: name, to, slots, bytes: bytes ?? 0, mark: after?.record.id ?? UNUSED + changedAt, after,
    step, isDone: own !== undefined, isMounted: options !== undefined, users: uses.map(use => use.service) }
}

function whyItStays(name: string, { swarm }: VolumeScope): string {
  const user = swarm.services.find(({ Spec }) => namedVolumesOf(Spec).some(source => mayMatch(source, name)))
  return `IT IS NOT COPIED, because ${
    user === undefined ? 'no service mounts it' : `${user.Spec.Name} does not move`
  }; `
    + `to copy it, specify --copy-volume ${shellWord(name)}`
}

function obstacleOf({ host, uses, volume: { fault, name } }: Source, { services }: VolumeScope): string | null {
  const stranger = host.report!.containers.find(({ isRunning, service, volumes }) =>
    isRunning && volumes.includes(name) && !uses.some(use => use.service.swarm.ID === service)
  )
  if (stranger === undefined) return fault
  return services.some(({ swarm }) => swarm.ID === stranger.service)
    ? 'its name belongs to a single task; give it another'
    : `container ${stranger.name} uses it too; stop that container`
}

/**
 * Docker ignores the driver options of a mount if the volume exists, and tapmesh would mount other storage or refuse the
 * task. @returns the service without such options, so that each node mounts what it did
 */
export function withRealOptions(service: PlannedService, hosts: readonly PairedHost[],
  { notes }: Findings): PlannedService {
  const ignored = hosts.flatMap(host => usesOn(service, host).flatMap(({ from, index, isCurrent, mount }) => {
    const volume = host.report!.volumes.find(({ name }) => name === from)
    const [wanted, options] = [mount.driverOptions, volume?.options]
    const isOther = wanted !== undefined && volume !== undefined && (options === undefined || (isCurrent
      && (wanted.type !== options.type || wanted.device !== options.device
        || withoutPasswords(wanted.o ?? '') !== options.o)))
    return isOther ? { index, place: `${from} on ${host.node.name}` } : []
  }))
  if (ignored.length === 0) return service
  notes.push(`service ${service.spec.Name}: it loses the driver options that Docker ignores for `
    + `${
      [...new Set(ignored.map(({ place }) => place))].join(', ')
    }, which has others; REMOVE THEM FROM ITS STACK FILE, `
    + 'because tapmesh applies them')
  const mounts = service.request.mounts!.map((mount, n) =>
    ignored.some(({ index }) => index === n) ? { ...mount, driverOptions: undefined } : mount
  )
  return { ...service, request: { ...service.request, mounts } }
}

/** A volume of tapmesh on any node would attract a slot, also if Swarm has none of that name. */
function checkExisting(copies: readonly PlannedCopy[], sources: readonly Source[],
  { existing, hosts, services }: VolumeScope, { problems }: Findings): void {
  for (const { isUsed, name, node } of existing) {
    const copy = copies.find(one => one.node === node.id && one.to === name)
    const users = services.filter(({ spec }) =>
      namedVolumesOf(spec).includes(name)
      || sources.some(({ uses }) => uses.some(use => use.service.spec === spec && use.mount.source === name))
    )
    if (copy === undefined && users.length === 0) continue
    const report = hosts.find(host => host.node.id === node.id)?.report
    const own = report?.ownVolumes.find(one => one.name === name)
    const isCopy = users.some(({ isFresh, record }) => !isFresh && record.id === own?.migration)
      || (own?.migration === copy?.mark && copy !== undefined
        && (copy.after !== null || users.length === 0 || isUsed !== true))
    const isSameStorage = own?.device !== undefined
      && sources.some(({ volume }) => volume.name === name && volume.options?.device === own.device)
    // Once tapmesh runs the services, their tasks use the copies, and create further volumes.
    const isOfTasks = users.some(({ record }) => record.phase === 'starting')
    // An earlier run has copied it, and then drained its node.
    const isDrainedCopy = report === null && isUsed !== true
    if (isCopy || isSameStorage || isOfTasks || isDrainedCopy) continue
    problems.push(
      `volume ${name} on ${node.name}: tapmesh already has one${
        own?.migration === undefined ? '' : ', from an earlier migration'
      }; save what you need of it with \`tapmesh volume export\`, and run \`tapmesh volume rm ${name}\` on that node`,
    )
  }
}

const matchesParts = (parts: readonly string[], gap: string, name: string): boolean =>
  new RegExp(`^${parts.map(part => part.replaceAll(/\W/g, '\\$&')).join(gap)}$`).test(name)

const matches = (pattern: string, name: string): boolean => matchesParts(pattern.split(/\*+/), '.*', name)

/** Whether the source of a mount can have this value, whatever fills its placeholders. */
export const mayMatch = (source: string, name: string): boolean => matchesParts(source.split(/\{\{.*?\}\}/), '.+', name)
