// Translates a Swarm service into a request for tapmesh, with the conversion of tapmesh's own Docker API.
import { messageOf, TapmeshError } from '../../../../base/errors.ts'
import { fullName } from '../../../../cluster/secrets/registry-logins.ts'
import { meetsAll, storedConstraint } from '../../../../cluster/services/spec/constraints.ts'
import { DOCKER_API_LABEL, isDockerSocketMount } from '../../../../cluster/services/spec/docker-socket.ts'
import { digestOf, repositoryOf, withTag } from '../../../../cluster/services/spec/image-names.ts'
import type { Pinned, ServiceInput } from '../../../../cluster/services/spec/requests.ts'
import type { NodeView } from '../../../client.ts'
import { parseServiceSpec } from '../../../docker/service-spec.ts'
import { completedNotes, isRenumbered, withoutCompleted } from '../completed.ts'
import { hasLocalData, hasWritableBind, networksOf, type SwarmService, type SwarmSpec } from '../engine.ts'
import type { Port } from '../node/host.ts'
import { outdatedTasks } from '../outdated.ts'
import { currentTasks, type MigrationRecord, originalSpec, recordOf, wasRestarted } from '../record.ts'
import { networkNamed, type Swarm } from '../swarm.ts'
import type { Findings } from './findings.ts'
import type { PairedHost } from './hosts.ts'

export type Member = Readonly<{
  swarm: SwarmService
  /** The one that it has, or will get. */
  record: MigrationRecord
  /** As it ran in Swarm. */
  spec: SwarmSpec
}>

export type PlannedService = Member & Readonly<{
  request: ServiceInput & { name: string; pinned: Pinned }
  /** Constraints that keep it with the files of its bind mounts. They are removed once it runs. */
  steering: string[]
  /** Replaces that part of the request, so that completed slots do not run. */
  unfinished: Pick<ServiceInput, 'constraints' | 'replicas'>
}>

export const portsOf = ({ ports }: MigrationRecord): Port[] =>
  ports.flatMap(({ Protocol: protocol, PublishedPort: published }) => (published ? [{ protocol, published }] : []))

export const ingressPortsOf = (record: MigrationRecord): Port[] =>
  portsOf({ ...record, ports: record.ports.filter(({ PublishMode }) => PublishMode !== 'host') })

export const memberOf = (swarm: SwarmService, record: MigrationRecord): Member => ({ swarm, record,
  spec: originalSpec(swarm.Spec, record) })

/** The name by which nodes find the image: with its digest if Swarm has one. */
export function pinnedImage(image: string): Pinned {
  const [tagged = ''] = image.split('@')
  const name = tagged === repositoryOf(image) ? withTag(image) : tagged
  return { name, reference: digestOf(image) === '' ? name : `${fullName(repositoryOf(image))}@${digestOf(image)}`,
    fault: null }
}

export function mayRunOn({ request }: Pick<PlannedService, 'request'>, node: NodeView): boolean {
  const platform = { 'tapmesh.platform.os': node.platform?.os ?? '',
    'tapmesh.platform.arch': node.platform?.arch ?? '' }
  const fact = { ...node, labels: { ...platform, ...node.labels }, isAlive: true, availability: 'active' } as const
  return node.availability === 'Active'
    && meetsAll(request.constraints.map(storedConstraint), { ...fact, resources: undefined })
}

/** @param nodes all tapmesh nodes, as they will be @returns null after a problem that leaves no request */
export function planService(member: Member, swarm: Swarm, hosts: readonly PairedHost[], nodes: readonly NodeView[],
  findings: Findings): PlannedService | null {
  const { record, spec } = member
  const note = (text: string): number => findings.notes.push(`service ${spec.Name}: ${text}`)
  const refuse = (text: string): number => findings.problems.push(`service ${spec.Name}: ${text}`)
  checkState(member, swarm, refuse)
  let parsed: ReturnType<typeof parseServiceSpec>
  try {
    parsed = parseServiceSpec(translated(spec, swarm, hosts))
  } catch (error) {
    if (!(error instanceof TapmeshError)) throw error
    refuse(messageOf(error))
    return null
  }
  const { input, warnings } = parsed
  const pinned = pinnedImage(input.image!)
  const request = { ...input, name: spec.Name, image: pinned.name, pinned }
  const used = hosts.filter(host => record.nodes.includes(host.swarm.ID))
  const eligible = nodes.filter(node => mayRunOn({ request }, node))
  for (const warning of warnings) note(warning)
  if (input.dockerApi === undefined && input.mounts?.some(isDockerSocketMount) === true) {
    note(`its Docker socket will be that of tapmesh, and read-only without the service label ${DOCKER_API_LABEL}=full`)
  }
  const left = withoutCompleted(spec, record)
  findings.notes.push(...completedNotes(spec, record, 'tapmesh'))
  if (input.restart.condition !== 'any' && left.running < left.nodes.length)
    note('its tasks that have failed run again')
  const excluded = used.filter(({ node }) => !eligible.includes(node)).map(({ node }) => node.name)
  if (excluded.length > 0 && (hasLocalData(spec) || eligible.length === 0)) {
    refuse(`it has run on ${excluded.join(', ')}, where tapmesh could not start it; check the availability, name, role `
      + `and labels of the node against its constraints (${record.constraints.join(', ') || 'none'})`)
  }
  const homes = used.filter(host => left.nodes.includes(host.swarm.ID))
  const isSteered = spec.Mode.Replicated !== undefined && hasWritableBind(spec) && homes.length > 0
  const others = isSteered ? eligible.filter(node => !homes.some(host => host.node === node)) : []
  const finished = hosts.filter(host => record.completed?.includes(host.swarm.ID)).map(({ node }) =>
    `node.id!=${node.id}`
  )
  const unfinished = {
    replicas: spec.Mode.Replicated ? left.nodes.length : request.replicas,
    constraints: [...request.constraints, ...finished.filter(text => !request.constraints.includes(text))],
  }
  return { ...member, request, unfinished, steering: others.map(({ id }) => `node.id!=${id}`) }
}

function checkState({ record, spec, swarm: service }: Member, swarm: Swarm, refuse: (text: string) => void): void {
  if (record.phase === 'returning' || record.phase === 'restoring') {
    refuse(`its rollback was interrupted; finish it with \`tapmesh migrate --rollback ${spec.Name}\``)
  } else if (recordOf(service.Spec) !== null) {
    if (!wasRestarted(service)) return
    refuse('it was started again in Swarm after the migration had stopped it, so its copies are outdated; run '
      + `\`tapmesh migrate --rollback ${spec.Name}\` first`)
  } else if (['updating', 'rollback_started'].includes(service.UpdateStatus?.State ?? '')) {
    refuse('Swarm is updating it; wait until that has finished')
  } else if (outdatedTasks(service, swarm.tasks).length > 0) {
    const cause = service.UpdateStatus?.State?.endsWith('paused') === true ? ', because Swarm has paused an update' : ''
    refuse(`running tasks differ from its specification${cause}, and neither system could start them again; run `
      + `\`docker service rollback ${spec.Name}\`, or update it to a version that works`)
  } else if (isRenumbered(spec, record) && (hasLocalData(spec) || usesSlot(spec, swarm))) {
    refuse('some of its slots have completed, and later ones would get their numbers and data; wait until all have '
      + `completed, or run them again with \`docker service update --force ${spec.Name}\``)
  } else if (usesSlot(spec, swarm)) {
    const slots = currentTasks(service, swarm.tasks).flatMap(({ Slot }) => Slot ?? [])
    if (slots.every((slot, n) => slot === n + 1)) return
    refuse(`it uses {{.Task.Slot}} and has the slots ${slots.join(', ')}, but would get 1 to ${slots.length}; scale it `
      + `to ${slots.at(-1)} in Swarm first`)
  }
}

export function usesSlot(spec: SwarmSpec, { configs }: Swarm): boolean {
  const templates = configs.filter(({ Spec }) =>
    Spec.Templating?.Name && spec.TaskTemplate.ContainerSpec?.Configs?.some(one => one.ConfigName === Spec.Name)
  )
  return [JSON.stringify(spec), ...templates.map(({ Spec }) => atob(Spec.Data ?? ''))].some(text =>
    text.includes('.Task.Slot')
  )
}

/** With names and tapmesh's IDs in the place of Swarm's. */
function translated(original: SwarmSpec, swarm: Swarm, hosts: readonly PairedHost[]): SwarmSpec {
  const spec = structuredClone(original)
  const { ContainerSpec, Placement = {} } = spec.TaskTemplate
  for (const network of networksOf(spec)) network.Target = networkNamed(swarm, network.Target)
  for (const secret of ContainerSpec?.Secrets ?? []) delete secret.SecretID
  for (const config of ContainerSpec?.Configs ?? []) delete config.ConfigID
  // The docker CLI adds those of the image.
  delete Placement.Platforms
  Placement.Constraints = (Placement.Constraints ?? [])
    .map(text => hosts.reduce((changed, { node, swarm: { ID } }) => changed.replace(ID, node.id), text))
  return spec
}
