// Compares the Swarm with the cluster, and plans what is left to do. After an interruption, that is the remainder.
import { makeObjectId } from '../../../../base/ids.ts'
import { FEATURE_LEVEL, FEATURES } from '../../../../cluster/features/level.ts'
import type { ServiceView } from '../../../client.ts'
import { hasEnded, isJob, type SwarmService } from '../engine.ts'
import { freshMember, type Member, recordedMember } from '../member.ts'
import type { VolumeCopy } from '../node/volumes.ts'
import { hasExhaustedSlots } from '../start.ts'
import { groupsOf, isSelected, readSwarm, type Session, type Swarm } from '../swarm.ts'
import { checkAnonymousVolumes, checkBeforeStop, checkSpace } from './checks.ts'
import { type Findings, makeFindings } from './findings.ts'
import { firewallFindings, pairHosts, takesJobs } from './hosts.ts'
import { planImages } from './images.ts'
import { planNetworks, planPool } from './networks.ts'
import { planConfigs, planSecrets } from './objects.ts'
import { type Cluster, pinnedImage, type PlannedService, planService, portsOf } from './services.ts'
import type { Group, Plan } from './shape.ts'
import { type PlannedCopy, planVolumes, withRealOptions } from './volumes.ts'

export type PlanOptions = Readonly<{
  names: readonly string[]
  copyVolumes: readonly string[]
  ignoreFirewall: boolean
  discardAnonymousVolumes: boolean
}>

/** @returns null if nothing is left to do */
export async function makePlan(session: Session, options: PlanOptions): Promise<Plan | null> {
  const { client } = session
  const { copyVolumes, discardAnonymousVolumes, ignoreFirewall, names } = options
  const findings = makeFindings()
  const swarm = await readSwarm(session)
  const own = await client.services()
  const selected = groupsOf(swarm, names).map(group => membersOf(session, group, swarm, own, names, findings))
  const memberGroups = selected.map(({ left }) => left).filter(group => group.length > 0)
  const members = memberGroups.flat()
  const retried = await exhausted(session, selected.flatMap(({ moved }) => moved), own)
  const isIdle = members.length + retried.length + copyVolumes.length + findings.problems.length === 0

  const cluster = await inspectCluster(session, swarm, members, ignoreFirewall, findings)
  const { hosts } = cluster
  checkAnonymousVolumes(members, hosts, discardAnonymousVolumes, findings)
  const planned = members.flatMap(member => planService(member, cluster, findings) ?? [])
    .map(service => withRealOptions(service, hosts, findings))
  const copies = planVolumes({ swarm, services: planned, hosts, requested: copyVolumes,
    existing: await client.clusterVolumes(true) }, findings)
  if (isIdle) {
    for (const note of findings.notes) session.report(note)
    return null
  }
  const services = planned.map(service => ({ ...service,
    mounted: copies.filter(({ isMounted, users }) => isMounted && users.includes(service)).map(({ to }) => to) })
  )
  const scope = { swarm, members, hosts, isAll: names.length === 0 && members.length > 0 }
  const pool = members.length > 0 ? await planPool(swarm, client, findings) : undefined
  const networks = members.length > 0 ? await planNetworks(scope, client, findings) : []
  const configs = await planConfigs(scope, client, findings)
  const secrets = planSecrets(scope, (await client.secrets()).map(({ name }) => name), findings)
  const images = planImages(services, hosts, findings)
  const earlyCopies = copiesOf(copies.filter(({ after }) => after === null), findings)
  for (const { node } of hosts.filter(({ drains }) => drains)) findings.steps.push(`drain node ${node.name}`)
  const groups = memberGroups.map(group => planGroup(group, services, copies, findings))
  for (const { spec } of retried) findings.steps.push(`start the failed slots of ${spec.Name} again`)
  const plan = { ...findings, swarm, hosts, pool, networks, configs, secrets, images, earlyCopies, groups, retried }
  checkSpace(hosts, copies.filter(({ isDone }) => !isDone), images, findings)
  await checkBeforeStop(session, plan, own)
  findings.notes.push(...generalNotes(services))
  return plan
}

/** Runs a job on each node. If no service moves, the nodes only list their volumes, and nothing about them changes. */
async function inspectCluster({ client, nodes: jobs }: Session, swarm: Swarm, members: readonly Member[],
  ignoreFirewall: boolean, findings: Findings): Promise<Cluster> {
  const { level, nodes: levels } = await client.featureLevel()
  const older = levels.filter(node => node.level < FEATURE_LEVEL).map(({ name }) => name)
  const present = await client.nodes()
  const request = {
    images: [...new Set(members.flatMap(({ spec }) => spec.TaskTemplate.ContainerSpec?.Image ?? []))]
      .map(image => pinnedImage(image).reference),
    ports: members.flatMap(({ record }) => portsOf(record)),
  }
  const reports = await jobs.run('inspect',
    new Map(present.filter(node => takesJobs(node) && !older.includes(node.name)).map(node => [node, request])))
  const hosts = members.length > 0 ? pairHosts(swarm, present, reports, findings)
    : pairHosts(swarm, present, reports, makeFindings()).map(host => ({ ...host, labelsAdd: {}, drains: false }))
  for (const { Description: { Hostname }, ID } of swarm.nodes) {
    if (hosts.some(host => host.swarm.ID === ID && host.report !== null)) continue
    findings.notes.push(
      `node ${Hostname}: ITS VOLUMES ARE NEITHER LISTED NOR COPIED; that needs an active tapmesh node there`,
    )
  }
  if (members.length > 0) findings[ignoreFirewall ? 'notes' : 'problems'].push(...firewallFindings(reports))
  const nodes = present.map(node => hosts.find(host => host.node.id === node.id)?.node ?? node)
  return { swarm, hosts, nodes, keepsCompleted: level >= FEATURES.completedSlots }
}

/** The services of a group that have yet to move share the ID of the migration, which their volumes get. */
function membersOf({ journal }: Session, group: readonly SwarmService[], swarm: Swarm, own: readonly ServiceView[],
  names: readonly string[], { notes, problems, steps }: Findings): { left: Member[]; moved: Member[] } {
  const hasTasks = ({ ID }: SwarmService): boolean => swarm.tasks.some(task => task.ServiceID === ID && !hasEnded(task))
  for (const job of group.filter(isJob)) {
    if (hasTasks(job)) problems.push(`job ${job.Spec.Name}: it is running; wait until it has completed, or remove it`)
    else notes.push(`job ${job.Spec.Name}: it is not copied, because that would run it again`)
  }
  const all = group.filter(service => !isJob(service))
    .map(service => ({ service, member: recordedMember(service, swarm, journal, own.map(({ name }) => name)) }))
  const { left = [], moved = [] } = Object.groupBy(all,
    ({ member, service }) => member?.record.phase === 'moved' && !hasTasks(service) ? 'moved' : 'left')
  const id = left.flatMap(({ member }) => member?.record.id ?? [])[0] ?? makeObjectId()
  for (const { service } of left.filter(one => !isSelected(names, one.service))) {
    steps.push(`also move ${service.Spec.Name}, which shares a stack, network or volume with the specified services`)
  }
  return { left: left.map(({ member, service }) => member ?? freshMember(id, service, swarm)),
    moved: moved.map(({ member }) => member!) }
}

/** Only as the migration has created them: later versions are the user's. */
async function exhausted({ client }: Session, moved: readonly Member[],
  own: readonly ServiceView[]): Promise<Member[]> {
  const found: Member[] = []
  for (const member of moved) {
    const service = own.find(({ name }) => name === member.spec.Name)
    if (service?.generation !== 1 || service.running + service.completed >= service.wanted) continue
    if (hasExhaustedSlots(member, await client.serviceTasks(service.name))) found.push(member)
  }
  return found
}

/** Adds their steps. @returns those that do not exist yet */
function copiesOf(copies: readonly PlannedCopy[], { steps }: Findings): VolumeCopy[] {
  steps.push(...copies.map(({ step }) => step))
  return copies.filter(({ isDone }) => !isDone)
    .map(({ bytes, from, mark, node, slots, to }) => ({ bytes, from, mark, node, slots, to }))
}

function planGroup(group: readonly Member[], services: readonly PlannedService[], copies: readonly PlannedCopy[],
  findings: Findings): Group {
  const isMember = (service: Member | null): boolean => group.some(({ swarm }) => swarm === service?.swarm)
  const running = group.filter(({ isFresh, record }) => isFresh && record.isUntouched !== true).map(({ spec }) =>
    spec.Name
  )
  if (running.length > 0) findings.steps.push(`stop in Swarm: ${running.join(', ')}`)
  const own = copiesOf(copies.filter(({ after }) => isMember(after)), findings)
  findings.steps.push(`start in tapmesh: ${group.map(({ spec }) => spec.Name).join(', ')}`)
  return { services: services.filter(isMember), copies: own }
}

function generalNotes(services: readonly PlannedService[]): string[] {
  const lacksLimit = services.some(({ request }) => !request.resources?.ulimits?.some(({ name }) => name === 'nofile'))
  return services.length === 0 ? [] : [
    'all services: the logs and task history of Swarm are not copied, and end when a service stops there',
    'all services: `tapmesh service rollback` has no previous version until their first update',
    ...lacksLimit ? ['all services: without the ulimit nofile, a task has a soft limit of 1,024 open files'] : [],
  ]
}
