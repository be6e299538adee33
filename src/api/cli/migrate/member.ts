// A Swarm service with what its label and the journal record about its migration.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError } from '../../../base/errors.ts'
import { hasEnded, type SwarmService, type SwarmSpec } from './engine.ts'
import type { Entry, Journal } from './journal.ts'
import { firstRecord, type MigrationRecord, originalSpec, recordOf, updateSwarmService, wasRestarted,
  withRecord } from './record.ts'
import type { Session, Swarm } from './swarm.ts'

export type Member = Entry & Readonly<{
  swarm: SwarmService
  /** No migration has stopped it, and `record` is the one that it will get. */
  isFresh: boolean
  /** A user may have run it in Swarm since the migration stopped it. */
  isRestarted: boolean
}>

export function freshMember(id: string, service: SwarmService, { tasks }: Pick<Swarm, 'tasks'>): Member {
  return { swarm: service, record: firstRecord(id, service, tasks), spec: service.Spec, previous: service.PreviousSpec,
    mounted: [], isFresh: true, isRestarted: false }
}

/** @param own the names of tapmesh's services @returns null if no migration has stopped it, or one was undone by hand */
export function recordedMember(service: SwarmService, { tasks }: Swarm, journal: Journal,
  own: readonly string[]): Member | null {
  const { ID, PreviousSpec, Spec } = service
  const label = recordOf(Spec)
  const entry = journal.entries.get(Spec.Name)
  const common = { swarm: service, isFresh: false, mounted: entry?.mounted ?? [] }
  if (label !== null) {
    const isKnown = entry?.record.id === label.id
    return { ...common, record: label, spec: originalSpec(Spec, label), previous: isKnown ? entry.previous : undefined,
      isRestarted: wasRestarted(service) }
  }
  if (entry === undefined || isAbandoned(entry, Spec)) return null
  const { previous, record, spec } = entry
  if (record.isUntouched === true) {
    const isRestarted = !isDeepStrictEqual([Spec, PreviousSpec], [spec, previous])
      || tasks.some(task => task.ServiceID === ID && !hasEnded(task))
    return { ...common, record, spec, previous, isRestarted }
  }
  // The last updates of a rollback have no label.
  if (record.phase === 'restoring') return { ...common, record, spec, previous, isRestarted: false }
  if (record.phase === 'moved' && !own.includes(Spec.Name)) return null
  // It may have changed its data, so the version of the deploy that erased the label stays.
  const { lacksPlacement: _, ...placedRecord } = record
  const deployed = originalSpec(Spec, placedRecord)
  const isSame = isDeepStrictEqual(deployed.TaskTemplate, spec.TaskTemplate)
  return { ...common, record: placedRecord, spec: deployed, previous: isSame ? previous : spec, isRestarted: true }
}

/** Whether the stop of a service was never made, or its user has deployed another version after a rollback had failed. */
export function isAbandoned({ isStopping, previous, record, spec }: Entry, now: SwarmSpec): boolean {
  const isOwn = [spec, previous].some(one =>
    isDeepStrictEqual(one?.TaskTemplate.ContainerSpec, now.TaskTemplate.ContainerSpec)
  )
  return recordOf(now) === null && (isStopping === true || (record.phase === 'restoring' && !isOwn))
}

export function entryOf({ mounted, previous, record, spec }: Entry): readonly [string, Entry] {
  return [spec.Name, { record, spec, previous, mounted }]
}

export const inPhase = <T extends Member>(member: T, phase: MigrationRecord['phase']): T => ({ ...member,
  record: { ...member.record, phase } })

/** Records a phase in the journal, and then in the labels. @param isChecked refuses a service that was started again */
export async function advance({ engine, journal }: Session, members: readonly Member[], phase: MigrationRecord['phase'],
  isChecked: boolean): Promise<void> {
  if (members.length === 0) return
  await journal.write(members.map(member => entryOf(inPhase(member, phase))))
  for (const { record, spec, swarm } of members) {
    await updateSwarmService(engine, swarm.ID, (now): SwarmSpec | null => {
      const isLabeled = recordOf(now.Spec)?.id === record.id
      const isIntact = record.isUntouched === true ? isDeepStrictEqual(now.Spec, swarm.Spec)
        : isLabeled && !wasRestarted(now)
      if (isChecked && !isIntact) {
        throw new ConflictError(`Swarm service "${spec.Name}" was started again during the migration`)
      }
      return isLabeled ? withRecord(now.Spec, { ...record, phase }) : null
    })
  }
}
