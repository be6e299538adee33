// The rows that a command writes for a service. The previous row is what a rollback returns to, so a version that
// has not run never takes its place.
import { isDeepStrictEqual } from 'node:util'
import { withFieldTruncated } from '../../../base/json-text.ts'
import { isLegacy, requiresPolicy, specRequiringPolicy } from '../../legacy/template.ts'
import type { Write } from '../../tables/events.ts'
import { VALUE_OCTETS_MAX } from '../../tables/rows.ts'
import type { ClusterFacts, TaskFact } from '../facts.ts'
import { withIdsOf, withNextIteration } from '../identity.ts'
import { isJob } from '../jobs.ts'
import { nextOrigins } from '../placement/origins.ts'
import { nextSlots } from '../placement/scaling.ts'
import { nextGivenUp } from '../placement/volume-rule.ts'
import { deletions, tombstoneKey, tombstoneOf } from '../removals.ts'
import {
  previousKey, type RolloutRow, type ServiceRow, type ServiceSpec, type ServiceTemplate, TABLE_ROLLOUT, TABLE_SERVICE,
} from '../rows.ts'
import { firstVersion, nextVersion } from '../versions.ts'
import { encodeService } from '../service-codec.ts'
import { isLive } from '../slots.ts'
import { chosenVipsOf, hasSameTasks, liveOptionsOf } from '../spec/effect.ts'
import { fieldsLevel } from '../spec/levels.ts'
import { isCurrent, templateOf } from '../templates.ts'
import { nextKept } from './kept-tasks.ts'

/** The tables as a manager has them. */
export type ServiceTables = Readonly<{
  /** The service table by key. */
  rows: ReadonlyMap<string, ServiceRow>
  rollouts: ReadonlyMap<string, RolloutRow>
  tasks: readonly TaskFact[]
}>

/** `row` is the service's new row, and is among `writes`. */
export type RowChange = Readonly<{ row: ServiceRow; writes: Write[] }>

/** Settings that do not depend on what the tasks are started with. */
const INDEPENDENT = ['labels', 'replicas', 'rollback', 'scheduler', 'update', 'weights'] as const
/** These depend on each other, and on the networks. */
const ENDPOINT = ['endpointMode', 'ports'] as const

/**
 * What a manager derives from the state of the cluster for a version that it writes. `facts` has the version before it.
 * @param origins those that the request adds
 */
export function placementRecords(facts: ClusterFacts, id: string, next: Pick<ServiceRow, 'pins' | 'spec'>, wallMs: number,
  origins?: ServiceRow['origins']): Pick<ServiceRow, 'givenUp' | 'kept' | 'origins' | 'slots'> {
  // The origins of a new service name the slots 1 to N.
  const slots = origins !== undefined && !facts.services.has(id) ? undefined : nextSlots(facts, id, next, wallMs)
  const service = { id, spec: next.spec, slots, version: 0, generation: 0 }
  return { slots, kept: nextKept(facts, id, service), givenUp: nextGivenUp(facts, service, wallMs),
    origins: nextOrigins(facts, id, service, origins) }
}

export function creation({ rows }: Pick<ServiceTables, 'rows'>, id: string, spec: ServiceSpec, wallMs: number,
  version?: number): RowChange {
  const createdAt = rows.get(tombstoneKey(id))?.createdAt === wallMs ? wallMs + 1 : wallMs
  const row = firstVersion(withNextIteration(spec, undefined, createdAt), createdAt, version)
  // A service of this name that was removed during a partition may have left rows behind.
  return { row, writes: [serviceWrite(id, row), ...deletions(id).slice(1)] }
}

/** @param isForced `update --force`, which also spreads the tasks again, as new placement preferences do */
export function update(tables: ServiceTables, id: string, spec: ServiceSpec, wallMs: number, isForced = false,
): RowChange {
  const current = tables.rows.get(id)!
  if (isJob(current)) return iteration(current, id, spec, wallMs)
  const previous = tables.rows.get(previousKey(id))
  const next = successor(current, withEarlierIds(spec, current, previous), wallMs)
  const isSameTasks = next.generation === current.generation
  const spreads = isForced || !isDeepStrictEqual(spec.task.placementPrefs, current.spec.task.placementPrefs)
  const row: ServiceRow = (isSameTasks ? current.spreads : spreads) ? { ...next, spreads: true } : next
  const target = previous === undefined || hasRun(tables, id, wallMs) ? current
    : isSameTasks ? { ...previous, spec: withSettings(previous.spec, current.spec, spec) } : previous
  return { row, writes: [serviceWrite(id, row), previousWrite(id, target)] }
}

/** An update that returns to the previous template keeps the tasks that still run it, as a rollback does. */
function withEarlierIds(spec: ServiceSpec, current: ServiceRow, previous: ServiceRow | undefined): ServiceSpec {
  const { task } = spec
  if (previous === undefined || isLegacy(task) || hasSameTasks(task, current.spec.task)) return spec
  return hasSameTasks(task, previous.spec.task) ? { ...spec, task: withIdsOf(task, previous.spec.task) } : spec
}

/** A new version with the same effect. It keeps the previous row, so that a rollback still undoes the last real change. */
export function renewal({ rows }: ServiceTables, id: string, spec: ServiceSpec, wallMs: number): RowChange {
  const current = rows.get(id)!
  const row: ServiceRow = { ...current, ...successor(current, spec, wallMs), isRenewal: true }
  return { row, writes: [serviceWrite(id, row)] }
}

/**
 * A rollback on request. A second one undoes it, if the version that it leaves has run.
 * @param spec that of the previous row
 */
export function rollback(tables: ServiceTables, id: string, spec: ServiceSpec, wallMs: number): RowChange {
  const current = tables.rows.get(id)!
  if (isJob(current)) return iteration(current, id, spec, wallMs)
  const { row, writes } = reversal(current, id, spec, wallMs, 'manually requested rollback')
  return { row, writes: hasRun(tables, id, wallMs) ? [...writes, previousWrite(id, current)] : writes }
}

/**
 * Returns a service to `spec` under its rollback policy, and leaves the previous row as it is. The rollout comes first:
 * a manager that received the service alone would start an ordinary update in its place.
 */
export function reversal(current: ServiceRow, id: string, spec: ServiceSpec, wallMs: number, message: string,
): RowChange {
  const row = successor(current, spec, wallMs)
  const rollout = newRollout(row.generation, 'rollback_started', wallMs, message)
  return { row, writes: [rolloutWrite(id, rollout), serviceWrite(id, row)] }
}

/** The next version keeps what the row records about policies, secrets, configs, volumes and slots. */
function successor(current: ServiceRow, spec: ServiceSpec, wallMs: number): ServiceRow {
  const { awaitedPolicies, givenUp, kept, origins, pins, slots, spec: { task } } = current
  // A rollback may return to a template that has the same effect under another ID.
  const isAlias = !isCurrent({ template: templateOf(current) }, { spec }) && hasSameTasks(spec.task, task)
  const next = isAlias ? { ...spec, task: aliasOf(task, spec.task) } : spec
  return { ...nextVersion(current, specRequiringPolicy(next, requiresPolicy(task)), wallMs),
    ...awaitedPolicies && { awaitedPolicies }, ...pins && { pins }, ...givenUp && { givenUp }, ...slots && { slots },
    ...kept && { kept }, ...origins && { origins } }
}

/** `task` with those options of `wanted` that replace no task. */
function aliasOf(task: ServiceTemplate, wanted: ServiceTemplate): ServiceTemplate {
  const networks = isDeepStrictEqual(chosenVipsOf(wanted), chosenVipsOf(task)) ? task.networks : wanted.networks
  if (isDeepStrictEqual(liveOptionsOf(wanted), liveOptionsOf(task)) && networks === task.networks) return task
  if (isLegacy(task)) return withIdsOf(wanted, task)
  const changed = { ...task, ...liveOptionsOf(wanted), networks }
  return withIdsOf({ ...changed, identity: { ...task.identity, level: fieldsLevel(changed) } }, task)
}

/** Any update or rollback of a job runs it again. */
function iteration(current: ServiceRow, id: string, spec: ServiceSpec, wallMs: number): RowChange {
  const row = successor(current, withNextIteration(spec, current.spec, wallMs), wallMs)
  return { row, writes: [serviceWrite(id, row), previousWrite(id, current)] }
}

/** The tombstone comes first, so that no node is without both rows for a moment. */
export function removal({ rows }: ServiceTables, id: string, wallMs: number): Write[] {
  return [serviceWrite(tombstoneKey(id), tombstoneOf(rows.get(id)!, wallMs)), ...deletions(id)]
}

export function newRollout(generation: number, state: 'updating' | 'rollback_started', wallMs: number,
  message = state === 'updating' ? 'update in progress' : 'rollback in progress'): RolloutRow {
  return { generation, state, slots: [], startedAt: wallMs, finishedAt: null, message }
}

/** The message quotes errors, constraints and lists of nodes, so it gets the space that the slots leave. */
export function storedRollout(row: RolloutRow): RolloutRow {
  return withFieldTruncated(row, 'message', VALUE_OCTETS_MAX)
}

export function rolloutWrite(id: string, row: RolloutRow): Write {
  return { table: TABLE_ROLLOUT, key: id, value: new TextEncoder().encode(JSON.stringify(storedRollout(row))) }
}

function serviceWrite(key: string, row: ServiceRow): Write {
  return { table: TABLE_SERVICE, key, value: encodeService(row) }
}

function previousWrite(id: string, row: ServiceRow): Write {
  return serviceWrite(previousKey(id), { ...row, lineage: undefined, awaitedPolicies: undefined, pins: undefined,
    givenUp: undefined, slots: undefined, kept: undefined, origins: undefined })
}

/** Whether the current version of a service has run, so that a rollback may return to it. */
function hasRun({ rollouts, rows, tasks }: ServiceTables, id: string, wallMs: number): boolean {
  const current = rows.get(id)!
  const rollout = rollouts.get(id)
  if (current.generation === 1) return true
  if (rollout?.generation === current.generation) {
    const isCompleted = rollout.finishedAt !== null && rollout.hasFailed === undefined
    if (isCompleted || rollout.cause !== undefined || rollout.state === 'rollback_started') return true
  }
  // A paused update stays paused, also when restarts have since brought every slot to the new version.
  const live = tasks.filter(task => task.service === id && isLive(task) && !task.isHidden)
  return live.length > 0 && live.every(task => isCurrent(task, current) && task.state === 'running'
    && task.stateAt + current.spec.update.monitorMs < wallMs)
}

/** `previous` with the settings that change from `before` to `after`, so that a rollback of the tasks keeps them. */
function withSettings(previous: ServiceSpec, before: ServiceSpec, after: ServiceSpec): ServiceSpec {
  const differs = (key: keyof ServiceSpec): boolean => !isDeepStrictEqual(before[key], after[key])
  const keepsEndpoint = ENDPOINT.some(differs) && isDeepStrictEqual(previous.task.networks, after.task.networks)
  const keys = [...INDEPENDENT.filter(differs), ...keepsEndpoint ? ENDPOINT : []]
  return { ...previous, ...Object.fromEntries(keys.map(key => [key, after[key]])) }
}
