// Translates a Swarm service into a request for tapmesh, with the conversion of tapmesh's own Docker API.
import { messageOf, TapmeshError } from '../../../../base/errors.ts'
import { meetsAll, storedConstraint } from '../../../../cluster/services/spec/constraints.ts'
import { DOCKER_API_LABEL, DOCKER_VOLUMES,
  isDockerSocketMount } from '../../../../cluster/services/spec/docker-socket.ts'
import { digestOf, fullName, repositoryOf, withTag } from '../../../../cluster/services/spec/image-names.ts'
import type { Pinned, ServiceInput } from '../../../../cluster/services/spec/requests.ts'
import type { NodeView, ServiceCreate } from '../../../client.ts'
import { parseServiceSpec } from '../../../docker/service-spec.ts'
import { completedNotes, withoutCompleted } from '../completed.ts'
import { hasLocalData, networksOf, type SwarmSpec } from '../engine.ts'
import type { Member } from '../member.ts'
import type { Port } from '../node/host.ts'
import { type MigrationRecord, runningSlotsOf } from '../record.ts'
import { networkNamed, type Swarm } from '../swarm.ts'
import type { Findings } from './findings.ts'
import type { PairedHost } from './hosts.ts'
import { stateProblem } from './state.ts'

export type PlannedService = Member & Readonly<{
  request: ServiceInput & { name: string; pinned: Pinned }
  /** The cluster can hold a slot that has completed. */
  keepsCompleted: boolean
}>

export type Cluster = Pick<PlannedService, 'keepsCompleted'> & Readonly<{
  swarm: Swarm
  hosts: readonly PairedHost[]
  /** All tapmesh nodes, as they will be. */
  nodes: readonly NodeView[]
}>

export const portsOf = ({ ports }: MigrationRecord): Port[] =>
  ports.flatMap(({ Protocol: protocol, PublishedPort: published }) => (published ? [{ protocol, published }] : []))

export const ingressPortsOf = (record: MigrationRecord): Port[] =>
  portsOf({ ...record, ports: record.ports.filter(({ PublishMode }) => PublishMode !== 'host') })

/** The IDs of the Swarm nodes on which it ran when it stopped. */
export const runningNodesOf = (member: Member): string[] => [...new Set(runningSlotsOf(member)
  .map(slot => (member.spec.Mode.Global ? slot : member.record.nodes[Number(slot) - 1]!)))]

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

/** @returns null after a problem that leaves no request */
export function planService(member: Member, { hosts, keepsCompleted, nodes, swarm }: Cluster,
  findings: Findings): PlannedService | null {
  const { record, spec } = member
  const note = (text: string): number => findings.notes.push(`service ${spec.Name}: ${text}`)
  const refuse = (text: string): number => findings.problems.push(`service ${spec.Name}: ${text}`)
  let parsed: ReturnType<typeof parseServiceSpec>
  try {
    parsed = parseServiceSpec(
      translated({ ...spec, EndpointSpec: { ...spec.EndpointSpec, Ports: record.ports } }, swarm, hosts),
    )
  } catch (error) {
    if (!(error instanceof TapmeshError)) throw error
    refuse(messageOf(error))
    return null
  }
  const { input, warnings } = parsed
  const pinned = pinnedImage(input.image!)
  const request = { ...input, name: spec.Name, image: pinned.name, pinned }
  const running = runningNodesOf(member)
  const used = hosts.filter(host => running.includes(host.swarm.ID))
  const eligible = nodes.filter(node => mayRunOn({ request }, node))
  const problem = stateProblem(member, swarm, eligible.length > 1)
  if (problem !== undefined) refuse(problem)
  for (const warning of warnings) note(warning)
  if (input.dockerApi === undefined && input.mounts?.some(isDockerSocketMount) === true) {
    note(`its Docker socket will be that of tapmesh, and read-only without the service label ${DOCKER_API_LABEL}=full`)
  }
  if (input.mounts?.some(({ source = '', type }) => type === 'bind' && `${source}/`.startsWith(`${DOCKER_VOLUMES}/`))) {
    note(`it mounts Docker's volumes, which stop changing; mount the directory of \`tapmesh volume inspect\` instead`)
  }
  if (!keepsCompleted) findings.notes.push(...completedNotes(spec, record, 'tapmesh'))
  if (record.idle !== undefined) {
    note(
      `it has slots that are pending or have failed, and tapmesh tries to start them${
        hasLocalData(spec) ? '; one that has never run STARTS WITHOUT DATA' : ''
      }`,
    )
  }
  if (input.ports.some(({ published }) => published === undefined))
    note('a host-mode port without a number gets a new one')
  const excluded = used.filter(({ node }) => !eligible.includes(node)).map(({ node }) => node.name)
  if (excluded.length > 0 && (hasLocalData(spec) || eligible.length === 0)) {
    refuse(`it has run on ${excluded.join(', ')}, where tapmesh could not start it; check the availability, name, role `
      + `and labels of the node against its constraints (${record.constraints.join(', ') || 'none'})`)
  } else if (excluded.length > 0)
    note(`tapmesh cannot start it on ${excluded.join(', ')}, so those slots change their node`)
  return { ...member, request, keepsCompleted }
}

/** The request that creates it, with each slot on the node that ran it. */
export function creationOf({ keepsCompleted, record, request, spec }: PlannedService,
  hosts: readonly PairedHost[]): ServiceCreate & { name: string } {
  const idOf = (id: string | null): string | undefined => hosts.find(({ swarm }) => swarm.ID === id)?.node.id
  const completed = record.completed ?? []
  if (spec.Mode.Global) {
    const ids = completed.flatMap(id => idOf(id) ?? [])
    if (keepsCompleted)
      return { ...request, origins: Object.fromEntries(ids.map(id => [id, { node: id, isComplete: true }])) }
    return { ...request, constraints: [...new Set([...request.constraints, ...ids.map(id => `node.id!=${id}`)])] }
  }
  const { nodes } = keepsCompleted ? record : withoutCompleted(spec, record)
  return { ...request, replicas: nodes.length, origins: Object.fromEntries(nodes.map((id, n) => [n + 1,
    { node: idOf(id), ...keepsCompleted && completed.includes(String(n + 1)) && { isComplete: true } }]
  )) }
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
