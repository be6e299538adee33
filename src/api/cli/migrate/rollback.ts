// Returns services to Swarm. They continue with their Docker volumes, which the migration has only read.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError } from '../../../base/errors.ts'
import type { NodeView, ServiceView } from '../../client.ts'
import { completedNotes, completedSince, isRenumbered, withoutCompleted } from './completed.ts'
import { hasLocalData, isRunning, namedVolumesOf, type SwarmNode, type SwarmService, type SwarmTask } from './engine.ts'
import { START_MS_MAX } from './move.ts'
import { type Findings, makeFindings } from './plan/findings.ts'
import { takesJobs } from './plan/hosts.ts'
import { ingressPortsOf, type Member, memberOf, usesSlot } from './plan/services.ts'
import { mayMatch } from './plan/volumes.ts'
import { completedSlots, type MigrationRecord, originalSpec, placed, recordOf, updateSwarmService,
  withRecord } from './record.ts'
import { groupsOf, readSwarm, type Session, type Swarm } from './swarm.ts'
import { REACTION_MS_MAX, waitFor } from './wait.ts'

export type Rollback = Findings & Readonly<{
  members: readonly Member[]
  /** The services of tapmesh that are removed. */
  removed: readonly ServiceView[]
  /** They confirm that their tasks have exited. */
  nodes: readonly NodeView[]
  swarm: Swarm
}>

const mayRunInTapmesh = ({ record }: Member): boolean => ['starting', 'moved', 'returning'].includes(record.phase)

const unfinished = (member: Member): Member => ({ ...member, record: withoutCompleted(member.spec, member.record) })

/** Once the service is removed from tapmesh, only its record knows what had completed there. */
async function withCompleted(session: Session, member: Member, services: readonly ServiceView[]): Promise<Member> {
  const service = services.find(({ name }) => name === member.spec.Name)
  if (service === undefined || !mayRunInTapmesh(member)) return member
  const completedInTapmesh = await completedSince(session, member.record, service)
  return { ...member, record: { ...member.record, completedInTapmesh } }
}

/** @returns null if no migration has stopped any of these services */
export async function planRollback(session: Session, names: readonly string[]): Promise<Rollback | null> {
  const { client } = session
  const findings = makeFindings()
  const { notes, problems, steps } = findings
  const swarm = await readSwarm(session)
  const recorded = groupsOf(swarm, names).flat().flatMap(service => {
    const record = recordOf(service.Spec)
    return record === null ? [] : [memberOf(service, record)]
  })
  if (recorded.length === 0) return null
  const services = await client.services()
  const members: Member[] = []
  for (const member of recorded) members.push(await withCompleted(session, member, services))
  const started = members.filter(mayRunInTapmesh).map(({ spec }) => spec.Name)
  const removed = services.filter(({ name }) => started.includes(name))
  if (removed.length > 0) {
    steps.push(`remove from tapmesh: ${removed.map(({ name }) => name).join(', ')}`)
    notes.push('all services: they return as they were in Swarm, without the changes that you have made in tapmesh')
  }
  steps.push(`start in Swarm: ${members.map(({ spec }) => spec.Name).join(', ')}`)
  for (const { record, spec } of members) {
    notes.push(...completedNotes(spec, record, 'docker'))
    if (!isRenumbered(spec, record) || !usesSlot(spec, swarm)) continue
    problems.push(
      `service ${spec.Name}: some of its slots have completed, and later ones would get their numbers; wait `
        + `until all have completed, or run them again with \`tapmesh service update --force ${spec.Name}\``,
    )
  }

  const sources = members.flatMap(({ spec }) => namedVolumesOf(spec))
  const networks = removed.flatMap(service => service.networks).filter(({ name }) => name !== 'ingress').map(({ id }) =>
    id
  )
  for (const other of services.filter(service => !removed.includes(service))) {
    if (members.some(({ spec }) => spec.Name === other.name)) {
      problems.push(
        `service ${other.name}: tapmesh has one that the migration did not create; run \`tapmesh service rm ${other.name}\``,
      )
    } else if (other.networks.some(({ id }) => networks.includes(id))) {
      notes.push(`service ${other.name}: it stays in tapmesh, and will not reach the services that return`)
    }
  }
  for (const { name, node } of await client.clusterVolumes()) {
    if (!sources.some(source => mayMatch(source, name))) continue
    notes.push(started.length === 0 ? `volume ${name} on ${node.name}: its copy stays in tapmesh, unused`
      : `volume ${name} on ${node.name}: WHAT WAS WRITTEN SINCE THE MIGRATION DOES NOT RETURN. Swarm continues with the data `
        + `from before; the newer data stays in tapmesh, where \`tapmesh volume export ${name}\` saves it`)
  }
  const nodes = started.length === 0 ? [] : await client.nodes()
  for (const node of nodes.filter(one => !takesJobs(one))) {
    const isEmpty = node.status === 'Ready' && node.availability === 'Drain'
      && !(await client.nodeTasks(node.id)).some(task =>
        ['assigned', 'preparing', 'starting', 'running', 'draining'].includes(task.state)
      )
    if (isEmpty) continue
    problems.push(`tapmesh node ${node.name} cannot confirm that its tasks have stopped; ${
      node.status === 'Ready'
        ? `run \`tapmesh node update --availability active ${node.name}\``
        : `start it, or make sure that it is off and run \`tapmesh node rm ${node.name}\``
    }`)
  }
  for (const { record, spec } of members.filter(member => hasLocalData(member.spec)).map(unfinished)) {
    const paused = spec.Mode.Replicated ? record.nodes.flatMap((_, n) => rivalsOf(record.nodes, n + 1)) : []
    if (paused.length > 0) steps.push(`pause Swarm nodes briefly, so that each slot of ${spec.Name} finds its data`)
    for (const id of new Set(record.nodes.filter(one => one !== null))) {
      const node = swarm.nodes.find(({ ID }) => ID === id)
      const isOwnPause = record.phase === 'restoring' && paused.includes(id) && node?.Spec.Availability === 'pause'
      if (node === undefined)
        notes.push(`service ${spec.Name}: node ${id} has left the Swarm, so it STARTS WITHOUT THAT DATA`)
      else if (node.Status.State !== 'ready' || (node.Spec.Availability !== 'active' && !isOwnPause)) {
        problems.push(`service ${spec.Name}: its data is on Swarm node ${node.Description.Hostname}, which takes no `
          + 'tasks; start the node and make it active')
      }
    }
  }
  return { ...findings, members, removed, swarm, nodes: nodes.filter(takesJobs) }
}

/** No service starts in Swarm before every node has confirmed that it runs no task of any of them. */
export async function rollBack(session: Session, { members, nodes, removed, swarm }: Rollback): Promise<void> {
  const { client, engine, report } = session
  const started = members.filter(mayRunInTapmesh)
  const advance = ({ record, swarm: { ID } }: Member, phase: MigrationRecord['phase']): Promise<void> =>
    updateSwarmService(engine, ID, ({ Spec }) => withRecord(Spec, { ...record, phase }))
  for (const member of started) {
    // The user may have confirmed the plan long after it was made.
    if (isDeepStrictEqual((await withCompleted(session, member, removed)).record, member.record)) continue
    throw new ConflictError(`a task of service "${member.spec.Name}" has completed or started since the plan was made`)
  }
  for (const member of started) await advance(member, 'returning')
  for (const { name } of removed) {
    report(`Removing ${name} from tapmesh`)
    await client.removeService(name)
  }
  if (started.length > 0) {
    report('Waiting for the tasks in tapmesh to exit')
    const request = {
      services: started.map(({ spec }) => spec.Name),
      ports: started.filter(({ swarm: { Spec } }) => !Spec.EndpointSpec?.Ports?.length).flatMap(({ record }) =>
        ingressPortsOf(record)
      ),
      timeoutMs: Math.max(0, ...removed.map(({ spec }) => spec.task.stopGraceMs ?? 0)) + REACTION_MS_MAX,
    }
    await session.nodes.run('release', new Map(nodes.map(node => [node, request])))
  }
  for (const member of members) await advance(member, 'restoring')
  for (const member of members) {
    report(`Starting ${member.spec.Name} in Swarm`)
    await restore(session, unfinished(member), swarm)
  }
  for (const { record, spec, swarm: service } of members.map(unfinished)) {
    const restored = { ...service, Spec: originalSpec(spec, record) }
    await waitFor(async () => {
      const tasks = await tasksOf(session, service)
      // A short task may complete between two polls. A global service keeps the history of its earlier ones.
      const done = completedSlots(restored, tasks).filter(slot => spec.Mode.Replicated || record.nodes.includes(slot))
      const count = tasks.filter(isRunning).length + done.length
      return count >= record.running ? undefined
        : `service ${spec.Name} (see \`docker service ps ${spec.Name}\`) runs only ${count} of ${record.running} tasks`
    }, START_MS_MAX)
  }
  report(`Running in Swarm: ${members.map(({ spec }) => spec.Name).join(', ')}`)
}

async function tasksOf({ engine }: Session, { ID }: SwarmService): Promise<SwarmTask[]> {
  const filters = encodeURIComponent(JSON.stringify({ service: [ID] }))
  return (await engine.json<SwarmTask[]>(`/tasks?filters=${filters}`)).filter(({ DesiredState }) =>
    DesiredState !== 'remove'
  )
}

/** The nodes of earlier slots that Swarm could prefer to the right one, because they have no more tasks than it. */
function rivalsOf(nodes: MigrationRecord['nodes'], slot: number): string[] {
  const earlier = nodes.slice(0, slot - 1).filter(id => id !== null)
  const countOn = (node: unknown): number => earlier.filter(id => id === node).length
  const target = nodes[slot - 1]
  return [...new Set(earlier)].filter(id => id !== target && countOn(id) <= countOn(target))
}

async function setAvailability({ engine }: Session, ids: readonly string[], Availability: string): Promise<void> {
  for (const id of ids) {
    const { Spec, Version } = await engine.json<SwarmNode>(`/nodes/${id}`)
    await engine.json(`/nodes/${id}/update?version=${Version.Index}`, { ...Spec, Availability })
  }
}

/**
 * Swarm would start a slot on any node, with an empty volume. So a service with local data gains one replica at a time,
 * restricted to the nodes of the slots so far, of which Swarm chooses the one with the fewest tasks. Where that could be
 * the wrong one, it is paused meanwhile. Lifting a restriction restarts nothing.
 *
 * After an interruption, the step of the last replica is repeated, which also ends its pauses.
 */
async function restore(session: Session, { record, spec, swarm: service }: Member, swarm: Swarm): Promise<void> {
  const { engine } = session
  const present = service.Spec.Mode.Replicated?.Replicas ?? Infinity
  const steps = (hasLocalData(spec) ? record.nodes : []).map(id => swarm.nodes.find(({ ID }) => ID === id)?.ID ?? null)
  for (let replicas = Math.max(present, 1); replicas <= steps.length; replicas++) {
    if (steps[replicas - 1] === null) continue
    const others = swarm.nodes.filter(({ ID }) => !steps.slice(0, replicas).includes(ID))
    const constraints = [...record.constraints, ...others.map(({ ID }) => `node.id!=${ID}`)]
    const rivals = rivalsOf(steps, replicas)
    let nodeId: string | undefined
    try {
      await setAvailability(session, rivals, 'pause')
      if (replicas > present) {
        await updateSwarmService(engine, service.ID,
          ({ Spec }) => placed(Spec, { replicas, constraints, ports: record.ports }))
      }
      await waitFor(async () => {
        nodeId = (await tasksOf(session, service)).find(({ NodeID, Slot }) => Slot === replicas && NodeID)?.NodeID
        return nodeId === undefined ? `Swarm has found no node for ${spec.Name}.${replicas}` : undefined
      })
    } finally {
      await setAvailability(session, rivals, 'active')
    }
    if (nodeId === steps[replicas - 1]) continue
    const [actual, wanted] = [nodeId, steps[replicas - 1]].map(id =>
      swarm.nodes.find(({ ID }) => ID === id)?.Description.Hostname
    )
    session.report(`Warning: Swarm runs ${spec.Name}.${replicas} on ${actual}, and its data is on ${wanted}`)
  }
  await updateSwarmService(engine, service.ID, ({ Spec }) => originalSpec(Spec, record))
}
