// Resolves the name of a task, in any form that a listing prints, among the tasks of this node and of the cluster.
import { ConflictError, NotFoundError } from '../../base/errors.ts'
import { compareText } from '../../base/text.ts'
import { taskName } from '../../cluster/services/rows.ts'
import { isLive } from '../../cluster/services/slots.ts'
import { isShortId, type NameableTask, parseTaskName, shortTaskName,
  tasksNamed } from '../../cluster/services/task-names.ts'
import type { NodeState } from './node-state.ts'
import { taskFacts } from './records/facts.ts'
import type { ClusterLink } from './records/link.ts'
import { INGRESS_TASK, isHostRow, ownerOf } from './records/shapes.ts'
import { hasEnded } from './task-phase.ts'
import { type TaskRecord } from './task-record.ts'

/** The number of task names in an error. */
const LISTED_MAX = 8

type Parts = Readonly<
  { state: Pick<NodeState, 'link' | 'tasks'>; config: Readonly<{ node: Readonly<{ name: string }> }> }
>

type KnownTask = NameableTask & Readonly<{
  /** Only of a task that exists on this node. */
  record?: TaskRecord
  /** "away": its node is down. */
  state: 'live' | 'ended' | 'away'
  createdMs: number
}>

/**
 * The task of this node that `which` refers to. Its own name or ID wins over every other form. A short ID prefix comes
 * last, because the name of a service such as "db" can be one by chance.
 * @throws NotFoundError, with the fact `node` or `service` if the name is known but is no task of this node
 */
export function findLocalTask(parts: Parts, which: string): TaskRecord {
  const { tasks } = parts.state
  const own = tasks.named(which) ?? tasks.get(which)
  if (own !== undefined) return own
  if (!tasks.list().some(({ id }) => isShortId(which, id))) {
    const task = findAnyTask(parts, which)
    if (task?.record !== undefined) return task.record
    const error = task === undefined ? serviceError(parts, which) : absenceError(parts, which, task)
    if (error !== undefined) throw error
  }
  return tasks.find(which)
}

/** On any node. The name of a slot refers to its current task, or to its last one. @throws ConflictError if ambiguous */
export function findAnyTask(parts: Parts, which: string): KnownTask | undefined {
  const found = tasksNamed(knownTasks(parts), which)
  const names = [...new Set(found.map(shortTaskName))]
  if (names.length > 1) {
    throw new ConflictError(`task name "${which}" is ambiguous; specify one of: ${listed(names)}`, { which })
  }
  const rank = ({ record, state }: KnownTask): number => (state !== 'live' ? 0 : record === undefined ? 1 : 2)
  return found.sort((a, b) => rank(b) - rank(a) || b.createdMs - a.createdMs)[0]
}

function knownTasks({ config, state }: Parts): KnownTask[] {
  const own = state.tasks.list().map(
    (record): KnownTask => ({
      record,
      fullName: record.name,
      id: record.id,
      node: config.node.name,
      state: hasEnded(record) ? 'ended' : 'live',
      createdMs: Date.parse(record.createdAt),
    }),
  )
  const others = state.link === null ? [] : replicatedTasks(state.link)
  return [...own, ...others.filter(task => task.node !== config.node.name || !state.tasks.named(task.fullName))]
}

/** Tasks of services have rows of their own. A standalone task is known to other nodes only by its endpoints. */
function replicatedTasks({ nodeId, records }: ClusterLink): KnownTask[] {
  const nodeName = (id: string): string => records.nodes.get(id)?.name ?? id
  const ofServices = taskFacts(records).flatMap((task): KnownTask[] => {
    const service = records.facts.services.get(task.service)
    if (service === undefined) return []
    const fullName = taskName(service.spec.name, task.slot, task.id)
    const state = task.isHidden ? 'away' : isLive(task) ? 'live' : 'ended'
    return [{ fullName, id: task.container ?? '', node: nodeName(task.node), state, createdMs: task.createdAt }]
  })
  const standalone = [...records.endpoints.values()]
    .filter(row => ownerOf(row.key) !== nodeId && row.taskId !== INGRESS_TASK && !isHostRow(row))
    .filter(row => parseTaskName(row.task) === null)
    .map(
      ({ hidden, key, task, taskId }): KnownTask => ({
        fullName: task,
        id: taskId,
        node: nodeName(ownerOf(key)),
        state: hidden ? 'away' : 'live',
        createdMs: 0,
      }),
    )
  return [...ofServices, ...standalone]
}

function absenceError({ config }: Parts, which: string, { fullName, node, state }: KnownTask): NotFoundError {
  const service = parseTaskName(fullName)?.service
  const check = `run \`tapmesh ${service === undefined ? 'node ls' : `service ps ${service}`}\``
  const logs = service === undefined ? '' : `, or \`tapmesh service logs ${which}\` on a manager for its output`
  const reason = node === config.node.name
    ? `${state === 'live' ? 'has not started yet' : 'has ended and was removed'}; ${check}`
    : state === 'away'
    ? `is on ${node}, which is down; ${check}`
    : `${state === 'live' ? 'runs' : 'ran'} on ${node}; run the command there${logs}`
  return new NotFoundError(`task "${which}" ${reason}`, { which, node })
}

/** The name of the service that has this name or ID. */
export function serviceNamed({ state }: Parts, which: string): string | undefined {
  const services = [...(state.link?.records.facts.services.values() ?? [])]
  return services.find(({ id, spec }) => spec.name === which || isShortId(which, id))?.spec.name
}

function serviceError(parts: Parts, which: string): NotFoundError | undefined {
  const service = serviceNamed(parts, which)
  if (service === undefined) return undefined
  const live = knownTasks(parts).filter(task =>
    task.state === 'live' && parseTaskName(task.fullName)?.service === service
  )
  const local = live.filter(({ record }) => record !== undefined)
  const next = local.length > 0
    ? `specify one of its tasks on this node: ${listed(local.map(shortTaskName))}`
    : live.length > 0
    ? `none of its tasks runs on this node: ${listed(live.map(task => `${shortTaskName(task)} on ${task.node}`))}`
    : `it has no running task; run \`tapmesh service ps ${service}\``
  return new NotFoundError(`"${which}" is a service, not a task; ${next}`, { which, service })
}

function listed(names: readonly string[]): string {
  const sorted = [...new Set(names)].sort((a, b) => a.length - b.length || compareText(a, b))
  const more = sorted.length - LISTED_MAX
  return sorted.slice(0, LISTED_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '')
}
