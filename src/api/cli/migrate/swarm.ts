// Reads the Swarm, and divides its services into the groups that move together.
import { ConflictError, NotFoundError } from '../../../base/errors.ts'
import { compareText } from '../../../base/text.ts'
import { DEFAULT_POOL, type SubnetPool } from '../../../cluster/networks/subnet-pool.ts'
import type { Client } from '../../client.ts'
import { type Engine, namedVolumesOf, networksOf, type SwarmContent, type SwarmNetwork, type SwarmNode,
  type SwarmService, type SwarmSpec, type SwarmTask } from './engine.ts'
import type { Nodes } from './jobs.ts'
import type { Journal } from './journal.ts'

export const STACK_LABEL = 'com.docker.stack.namespace'

/** The two systems, and the user. */
export type Systems = Readonly<{
  client: Client
  engine: Engine
  nodes: Nodes
  report: (line: string) => void
  /** For how long a task must run until a failure no longer counts as one of its start. */
  lastingMs: number
}>
export type Session = Systems & Readonly<{ journal: Journal }>

export type Swarm = Readonly<{
  tunnelPort: number
  pool: SubnetPool
  nodes: readonly SwarmNode[]
  services: readonly SwarmService[]
  tasks: readonly SwarmTask[]
  networks: readonly SwarmNetwork[]
  secrets: readonly SwarmContent[]
  configs: readonly SwarmContent[]
}>

type Info = {
  Swarm?: { ControlAvailable?: boolean;
    Cluster?: { DataPathPort?: number; DefaultAddrPool?: string[] | null; SubnetSize?: number } }
}

export async function readSwarm({ client, engine }: Pick<Session, 'client' | 'engine'>): Promise<Swarm> {
  const { Swarm: info } = await engine.json<Info>('/info')
  if (info?.ControlAvailable !== true) {
    throw new ConflictError(
      'the Docker engine of this host is not a Swarm manager; run the command on a host that is a '
        + 'manager of both Swarm and tapmesh',
    )
  }
  const nodes = await engine.json<SwarmNode[]>('/nodes')
  if ((await client.nodes()).some(({ id }) => nodes.some(({ ID }) => ID === id))) {
    throw new ConflictError(
      "the Docker socket belongs to tapmesh itself; specify that of Swarm's engine with --docker-socket",
    )
  }
  const services = await engine.json<SwarmService[]>('/services')
  const networks = await engine.json<SwarmNetwork[]>('/networks')
  // The list has the host network under its local ID, and services refer to it by another one.
  for (const target of new Set(services.flatMap(({ Spec }) => networksOf(Spec).map(({ Target }) => Target)))) {
    if (networks.some(({ Id }) => Id === target)) continue
    networks.push({ ...await engine.json<SwarmNetwork>(`/networks/${target}`), Id: target })
  }
  return {
    tunnelPort: info.Cluster?.DataPathPort || 4789,
    pool: { ranges: info.Cluster?.DefaultAddrPool ?? DEFAULT_POOL.ranges,
      subnetSize: info.Cluster?.SubnetSize || DEFAULT_POOL.subnetSize },
    nodes: nodes.toSorted((a, b) => compareText(a.Description.Hostname, b.Description.Hostname)),
    services: services.toSorted((a, b) => compareText(a.Spec.Name, b.Spec.Name)),
    tasks: await engine.json('/tasks'),
    networks,
    secrets: await engine.json('/secrets'),
    configs: await engine.json('/configs'),
  }
}

export function networkNamed({ networks }: Swarm, target: string): string {
  return networks.find(({ Id }) => Id === target)?.Name ?? target
}

export function usesSlot(spec: SwarmSpec, { configs }: Swarm): boolean {
  const templates = configs.filter(({ Spec }) =>
    Spec.Templating?.Name && spec.TaskTemplate.ContainerSpec?.Configs?.some(one => one.ConfigName === Spec.Name)
  )
  return [JSON.stringify(spec), ...templates.map(({ Spec }) => atob(Spec.Data ?? ''))].some(text =>
    text.includes('.Task.Slot')
  )
}

export const isSelected = (names: readonly string[], { Spec }: SwarmService): boolean =>
  names.length === 0 || names.includes(Spec.Name) || names.includes(Spec.Labels?.[STACK_LABEL] ?? '')

/**
 * A task in tapmesh cannot reach one in Swarm, and a copy of a volume must have all its users on one side. So services
 * that share a stack, a network or the name of a volume form a group.
 * @param names of stacks or services; none: all
 */
export function groupsOf(swarm: Swarm, names: readonly string[]): SwarmService[][] {
  const unknown = names.find(name => !swarm.services.some(service => isSelected([name], service)))
  if (unknown !== undefined) {
    throw new NotFoundError(
      `Swarm has no stack or service "${unknown}"; see \`docker stack ls\` and \`docker service ls\``,
    )
  }
  const linksOf = ({ Spec }: SwarmService): string[] => [
    ...Spec.Labels?.[STACK_LABEL] === undefined ? [] : [`stack ${Spec.Labels[STACK_LABEL]}`],
    ...networksOf(Spec).map(({ Target }) => networkNamed(swarm, Target))
      .filter(name => name !== 'host' && name !== 'bridge').map(name => `network ${name}`),
    ...namedVolumesOf(Spec).map(name => `volume ${name.replace(/\{\{\s*\.Service\.Name\s*\}\}/g, Spec.Name)}`),
  ]
  const users = Map.groupBy(swarm.services.flatMap(service => linksOf(service).map(link => ({ link, service }))),
    ({ link }) => link)
  const groups: Set<SwarmService>[] = []
  for (const first of swarm.services.filter(service => isSelected(names, service))) {
    if (groups.some(group => group.has(first))) continue
    // The iteration of a set includes what is added meanwhile.
    const group = new Set([first])
    for (const member of group) {
      for (const { service } of linksOf(member).flatMap(link => users.get(link)!)) group.add(service)
    }
    groups.push(group)
  }
  return groups.map(group => swarm.services.filter(service => group.has(service)))
}
