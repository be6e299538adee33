// Compares the Swarm with the cluster, and plans what is left to do. After an interruption, that is the remainder.
import { makeObjectId } from '../../../../base/ids.ts'
import { octetsText } from '../../../../base/text.ts'
import type { Client, ContentCreate, NetworkCreate, NodeView } from '../../../client.ts'
import { hasEnded, isJob, type SwarmService } from '../engine.ts'
import type { VolumeCopy } from '../node/handover.ts'
import type { HeldSecret } from '../node/secrets.ts'
import { firstRecord, recordOf, wasRestarted } from '../record.ts'
import { groupsOf, isSelected, readSwarm, type Session, type Swarm } from '../swarm.ts'
import { type Findings, makeFindings } from './findings.ts'
import { firewallFindings, type PairedHost, pairHosts, takesJobs } from './hosts.ts'
import { type NodeImages, planConfigs, planImages, planNetworks, planSecrets } from './objects.ts'
import { ingressPortsOf, type Member, memberOf, pinnedImage, type PlannedService, planService,
  portsOf } from './services.ts'
import { candidateVolumes, planVolumes } from './volumes.ts'

/** An image is stored as an archive first, and then as layers. */
const IMAGE_SPACE_FACTOR = 2

export type Group = Readonly<{ services: readonly PlannedService[]; copies: readonly VolumeCopy[] }>

export type Plan = Findings & Readonly<{
  hosts: readonly PairedHost[]
  networks: readonly NetworkCreate[]
  configs: readonly ContentCreate[]
  secrets: ReadonlyMap<NodeView, HeldSecret[]>
  images: ReadonlyMap<NodeView, NodeImages>
  groups: readonly Group[]
}>

export type PlanOptions = Readonly<
  { names: readonly string[]; ignoreFirewall: boolean; discardAnonymousVolumes: boolean }
>

/** @returns null if no service is left to move */
export async function makePlan(session: Session, options: PlanOptions): Promise<Plan | null> {
  const { client } = session
  const { discardAnonymousVolumes, ignoreFirewall, names } = options
  const findings = makeFindings()
  const swarm = await readSwarm(session)
  const memberGroups = groupsOf(swarm, names).map(group => membersOf(group, swarm, names, findings))
    .filter(group => group.length > 0)
  const members = memberGroups.flat()
  if (members.length === 0 && findings.problems.length === 0) {
    for (const note of findings.notes) session.report(note)
    return null
  }
  const present = await client.nodes()
  const request = {
    volumes: [...new Set(members.flatMap(member => candidateVolumes(member, swarm.nodes)))],
    images: [...new Set(members.flatMap(({ spec }) => spec.TaskTemplate.ContainerSpec?.Image ?? []))]
      .map(image => pinnedImage(image).reference).filter(name => !name.includes('@')),
    ports: members.flatMap(({ record }) => portsOf(record)),
  }
  const reports = await session.nodes.run('inspect', new Map(present.filter(takesJobs).map(node => [node, request])))
  const hosts = pairHosts(swarm, present, reports, findings)
  const nodes = present.map(node => hosts.find(host => host.node.id === node.id)?.node ?? node)
  findings[ignoreFirewall ? 'notes' : 'problems'].push(...firewallFindings(reports))
  checkAnonymousVolumes(members, hosts, discardAnonymousVolumes, findings)

  const services = members.flatMap(member => planService(member, swarm, hosts, nodes, findings) ?? [])
  const scope = { swarm, members, hosts, isAll: names.length === 0 }
  const networks = planNetworks(scope, await client.networks(), findings)
  const configs = await planConfigs(scope, client, findings)
  const secrets = planSecrets(scope, (await client.secrets()).map(({ name }) => name), findings)
  const images = planImages(services, hosts, findings)
  const volumes = await client.clusterVolumes(true)
  const groups = memberGroups.map(group => {
    const list = group.map(({ spec }) => spec.Name).join(', ')
    const running = group.filter(({ swarm: { Spec } }) => recordOf(Spec) === null).map(({ spec }) => spec.Name)
    if (running.length > 0) findings.steps.push(`stop in Swarm: ${running.join(', ')}`)
    const { copies, pending } = planVolumes(group, hosts, volumes, findings)
    findings.steps.push(`start in tapmesh: ${list}`)
    return { services: services.filter(one => group.some(member => member.swarm === one.swarm)), copies, pending }
  })
  checkSpace(hosts, groups.flatMap(({ pending }) => pending), images, findings)
  await checkServices(client, services, networks, findings)
  findings.notes.push(
    'all services: the logs and task history of Swarm are not copied, and end when a service stops there',
  )
  if (services.some(({ request: { resources } }) => !resources?.ulimits?.some(({ name }) => name === 'nofile'))) {
    findings.notes.push('all services: without the ulimit nofile, a task has a soft limit of 1,024 open files')
  }
  return { ...findings, hosts, networks, configs, secrets, images, groups }
}

/** The services of a group that have yet to move. They share the ID of the migration, which their volumes get. */
function membersOf(group: readonly SwarmService[], swarm: Swarm, names: readonly string[],
  findings: Findings): Member[] {
  const { notes, problems, steps } = findings
  for (const { ID, Spec } of group.filter(isJob)) {
    if (swarm.tasks.some(task => task.ServiceID === ID && !hasEnded(task))) {
      problems.push(`job ${Spec.Name}: it is running; wait until it has completed, or remove it`)
    } else notes.push(`job ${Spec.Name}: it is not copied, because that would run it again`)
  }
  const left = group.filter(one => !isJob(one) && (recordOf(one.Spec)?.phase !== 'moved' || wasRestarted(one)))
  const id = left.flatMap(({ Spec }) => recordOf(Spec)?.id ?? [])[0] ?? makeObjectId()
  for (const { Spec } of left.filter(service => !isSelected(names, service))) {
    steps.push(`also move ${Spec.Name}, which shares a stack, network or volume with the specified services`)
  }
  return left.map(service => memberOf(service, recordOf(service.Spec) ?? firstRecord(id, service, swarm.tasks)))
}

/** Stopping a service destroys them, which a rollback cannot undo. */
function checkAnonymousVolumes(members: readonly Member[], hosts: readonly PairedHost[], mayDiscard: boolean,
  { notes, problems }: Findings): void {
  const containers = hosts.flatMap(({ report }) => report?.containers ?? [])
  for (const { spec, swarm } of members) {
    if (!containers.some(one => one.service === swarm.ID && one.isRunning && one.hasAnonymousVolume)) continue
    const text =
      `service ${spec.Name}: Swarm deletes its anonymous volumes when its tasks stop, and they are not copied`
    if (mayDiscard) notes.push(text)
    else
      problems.push(`${text}; save the files that you need with \`docker cp\`, and specify --discard-anonymous-volumes`)
  }
}

function checkSpace(hosts: readonly PairedHost[], copies: readonly VolumeCopy[], images: Plan['images'],
  { problems }: Findings): void {
  for (const { node, report } of hosts) {
    const bytes = copies.filter(copy => copy.node === node.id).reduce((sum, copy) => sum + copy.bytes, 0)
      + IMAGE_SPACE_FACTOR * (images.get(node)?.bytes ?? 0)
    if (report === null || bytes <= report.freeBytes) continue
    problems.push(`node ${node.name}: the copies need ${octetsText(bytes)}, but the state directory of tapmesh has `
      + `${octetsText(report.freeBytes)} free; free up disk space`)
  }
}

/** The daemon's dry run, without the numbers of ports, which Docker still holds. */
async function checkServices(client: Client, services: readonly PlannedService[], networks: readonly NetworkCreate[],
  { notes, problems }: Findings): Promise<void> {
  const existing = await client.services()
  const fresh = services.filter(({ record, spec }) => {
    const isThere = existing.some(({ name }) => name === spec.Name)
    if (isThere && record.phase === 'stopped') {
      problems.push(`service ${spec.Name}: tapmesh already has one; remove it from one of the two systems`)
    }
    return !isThere
  })
  for (const { record, spec } of fresh) {
    for (const { protocol, published } of ingressPortsOf(record)) {
      const holder = existing.find(one =>
        one.spec.ports.some(port => port.published === published && port.protocol === protocol)
      )
      if (holder)
        problems.push(
          `service ${spec.Name}: tapmesh service ${holder.name} has port ${published}/${protocol}; change one of them`,
        )
    }
  }
  // What is missing has its own entry in the plan.
  const assumed = (
    kind: 'secrets' | 'configs',
  ): string[] => [...new Set(fresh.flatMap(({ request }) => request[kind]?.map(({ name }) => name) ?? []))]
  const checked = await client.checkServices({
    services: fresh.map(({ request }) => ({ ...request,
      ports: request.ports.map(port => (port.mode === 'ingress' ? { ...port, published: undefined } : port)) })
    ),
    networks: networks.map(({ encrypted, name }) => ({ name, encrypted })),
    secrets: assumed('secrets'),
    configs: assumed('configs'),
  })
  problems.push(...checked.problems.map(({ message, service }) => `service ${service}: ${message}`))
  notes.push(
    ...checked.accepted.flatMap(({ service, warnings }) => warnings.map(text => `service ${service}: ${text}`)),
  )
}
