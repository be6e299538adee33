// Plans the return of services to Swarm. They continue with their Docker volumes, which the migration has only read.
import type { NodeView, ServiceView } from '../../../client.ts'
import { completedNotes, completedSince, forSwarm, isRenumbered } from '../completed.ts'
import { hasLocalData, namedVolumesOf } from '../engine.ts'
import { type Member, recordedMember } from '../member.ts'
import { previousFor } from '../previous.ts'
import { groupsOf, readSwarm, type Session, type Swarm, usesSlot } from '../swarm.ts'
import { type Findings, makeFindings } from './findings.ts'
import { takesJobs } from './hosts.ts'
import { checkOriginals } from './originals.ts'
import { runningNodesOf } from './services.ts'
import { mayMatch } from './volumes.ts'

export type Rollback = Findings & Readonly<{
  members: readonly Member[]
  /** The services of tapmesh that are removed. */
  removed: readonly ServiceView[]
  /** They confirm that their tasks have exited. */
  nodes: readonly NodeView[]
  swarm: Swarm
  /** The IDs of the Swarm nodes that can take a task, or could before an interrupted rollback paused them. */
  active: readonly string[]
}>

export const mayRunInTapmesh = ({ record }: Member): boolean =>
  ['starting', 'moved', 'returning'].includes(record.phase)

/** Once the service is removed from tapmesh, only its record knows what had completed there. */
export async function withCompleted(session: Session, member: Member,
  services: readonly ServiceView[]): Promise<Member> {
  const service = services.find(({ name }) => name === member.spec.Name)
  if (service === undefined || !mayRunInTapmesh(member)) return member
  const completedInTapmesh = await completedSince(session, member.record, service)
  return { ...member, record: { ...member.record, completedInTapmesh } }
}

/** @returns null if no migration has stopped any of these services */
export async function planRollback(session: Session, names: readonly string[]): Promise<Rollback | null> {
  const { client, journal } = session
  const findings = makeFindings()
  const { notes, steps } = findings
  const swarm = await readSwarm(session)
  const services = await client.services()
  // No node may become active before the services of an interrupted rollback have their own specification again.
  const begun = names.length === 0 ? []
    : swarm.services.map(({ Spec }) => Spec.Name).filter(name =>
      journal.entries.get(name)?.record.phase === 'restoring'
    )
  const recorded = groupsOf(swarm, [...names, ...begun]).flat()
    .flatMap(service => recordedMember(service, swarm, journal, services.map(({ name }) => name)) ?? [])
  if (recorded.length === 0) return null
  const members: Member[] = []
  for (const member of recorded) members.push(await withCompleted(session, member, services))
  const started = members.filter(mayRunInTapmesh).map(({ spec }) => spec.Name)
  const removed = services.filter(({ name }) => started.includes(name))
  if (removed.length > 0) {
    steps.push(`remove from tapmesh: ${removed.map(({ name }) => name).join(', ')}`)
    notes.push('all services: they return as they were in Swarm, without the changes that you have made in tapmesh')
  }
  const active = swarm.nodes.filter(({ ID, Spec, Status }) =>
    Spec.Availability === 'active' ? Status.State === 'ready'
      : Spec.Availability === 'pause' && journal.paused.includes(ID)
  ).map(({ ID }) => ID)
  const plan = { ...findings, members, removed, swarm, active, nodes: started.length === 0 ? [] : await client.nodes() }
  const changed = members.filter(({ record }) => record.isUntouched !== true)
  for (const member of changed) planMember(member, plan)
  for (const { spec } of members.filter(({ record }) => record.isUntouched === true && record.idle !== undefined)) {
    notes.push(
      `service ${spec.Name}: it had no task in Swarm, and gets none; \`docker service update --force\` starts it`,
    )
  }
  if (changed.length > 0)
    steps.push('pause the nodes of the Swarm briefly, so that each slot returns to its own')
  if (changed.length > 0) steps.push(`start in Swarm: ${changed.map(({ spec }) => spec.Name).join(', ')}`)
  await checkTapmesh(session, plan, services)
  await checkOriginals(session, changed.map(member => forSwarm(member, swarm)), swarm, findings)
  return { ...plan, nodes: plan.nodes.filter(takesJobs) }
}

function planMember(member: Member, { active, notes, problems, steps, swarm }: Rollback): void {
  const { isRestarted, record, spec } = member
  const what = `service ${spec.Name}`
  if (isRestarted && record.phase !== 'restoring') {
    steps.push(`stop in Swarm, where it was started again: ${spec.Name}`)
    notes.push(
      `${what}: it keeps the version that it has in Swarm now, and gets its former nodes, replicas, constraints and `
        + 'ports; what it has written on other nodes stays there',
    )
  }
  const left = forSwarm(member, swarm)
  const completed = record.completed?.filter(slot =>
    spec.Mode.Replicated || left.record.constraints.includes(`node.id!=${slot}`)
  )
  notes.push(...completedNotes(spec, { ...record, completed }, 'docker'))
  if (isRenumbered(spec, record) && usesSlot(spec, swarm)) {
    problems.push(`${what}: some of its slots have completed, and later ones would get their numbers; wait until all `
      + `have completed, or run them again with \`tapmesh service update --force ${spec.Name}\``)
  }
  const { note } = previousFor(left, swarm)
  if (note !== undefined) notes.push(`${what}: ${note}`)
  for (const id of runningNodesOf(left).filter(one => !active.includes(one))) {
    const name = swarm.nodes.find(({ ID }) => ID === id)?.Description.Hostname
    if (!hasLocalData(spec))
      notes.push(`${what}: Swarm node ${name ?? id} takes no tasks, so its slots do not return there`)
    else if (name === undefined) notes.push(`${what}: node ${id} has left the Swarm, so it STARTS WITHOUT THAT DATA`)
    else
      problems.push(
        `${what}: its data is on Swarm node ${name}, which takes no tasks; start the node and make it active`,
      )
  }
}

async function checkTapmesh({ client }: Session, { members, nodes, notes, problems, removed }: Rollback,
  services: readonly ServiceView[]): Promise<void> {
  const networks = removed.flatMap(service => service.networks).filter(({ name }) => name !== 'ingress').map(({ id }) =>
    id
  )
  for (const { name, networks: own } of services.filter(service => !removed.includes(service))) {
    if (members.some(({ spec }) => spec.Name === name)) {
      problems.push(
        `service ${name}: tapmesh has one that the migration did not create; run \`tapmesh service rm ${name}\``,
      )
    } else if (own.some(({ id }) => networks.includes(id))) {
      notes.push(`service ${name}: it stays in tapmesh, and will not reach the services that return`)
    }
  }
  const sources = members.flatMap(({ spec }) => namedVolumesOf(spec))
  const mounted = members.flatMap(member => member.mounted)
  for (const { isUsed, name, node, services: users, storage } of await client.clusterVolumes(true)) {
    if (storage === 'shared' || mounted.includes(name) || !sources.some(source => mayMatch(source, name))) continue
    // Only the slots of replicated services record their uses.
    const isWritten = members.some(mayRunInTapmesh) && (isUsed === true || users.length > 0
      || members.some(({ spec }) => spec.Mode.Global && namedVolumesOf(spec).some(source => mayMatch(source, name))))
    notes.push(`volume ${name} on ${node.name}: ${
      !isWritten ? 'its copy stays in tapmesh, unused'
        : 'WHAT WAS WRITTEN SINCE THE MIGRATION DOES NOT RETURN. Swarm continues with the data from before; the newer data '
          + `stays in tapmesh, where \`tapmesh volume export ${name}\` saves it`
    }`)
  }
  for (const node of nodes.filter(one => !takesJobs(one))) {
    const isEmpty = node.status === 'Ready' && node.availability === 'Drain' && !(await client.nodeTasks(node.id))
      .some(task => ['assigned', 'preparing', 'starting', 'running', 'draining'].includes(task.state))
    if (isEmpty) continue
    problems.push(
      `tapmesh node ${node.name} cannot confirm that its tasks have stopped; ${
        node.status === 'Ready' ? `run \`tapmesh node update --availability active ${node.name}\``
          : `start it, or make sure that it is off and run \`tapmesh node rm ${node.name}\``
      }`,
    )
  }
}
