// Gives a planned template its identity, in the layout that the feature level of the cluster allows.
import { present } from '../../base/present.ts'
import { FEATURES } from '../features/level.ts'
import { type Capability, levelOfCapability } from '../legacy/capabilities.ts'
import { capabilitiesOf, isLegacy, legacyTemplate, newerOptions } from '../legacy/template.ts'
import { FORMER_IDS_MAX, type ServiceSpec, type ServiceTemplate } from './rows.ts'
import { dockerApiOf } from './spec/docker-socket.ts'
import { hasSameTasks, LIVE_OPTIONS } from './spec/effect.ts'
import { fieldsLevel, laterFeatures } from './spec/levels.ts'
import { idsOf, newTemplateId } from './templates.ts'

/** What a template needs because of its networks, secrets and configs. */
export type OuterNeeds = readonly Extract<Capability, 'sealing' | 'templates' | 'ipv6'>[]

/** The features of `task` that `before` lacks, each with the level that it needs. */
export function addedFeatures(task: ServiceTemplate, before: ServiceTemplate | undefined,
  needs: OuterNeeds): [string, number][] {
  const all = [...neededLevels(task, needs)]
  if (before === undefined) return all
  if (hasSameTasks(task, before)) {
    return all.filter(([feature]) => LIVE_OPTIONS.some(name => name === feature && !before[name]))
  }
  // A row written below level 3 mounts Docker's socket without the option.
  const dockerApi = before.dockerApi ?? dockerApiOf({ mounts: before.mounts })
  const had = neededLevels({ ...before, dockerApi }, isLegacy(before) ? recordedNeeds(before) : needs)
  return all.filter(([feature]) => !had.has(feature))
}

const recordedNeeds = (task: ServiceTemplate): OuterNeeds =>
  capabilitiesOf(task).filter(one => one === 'sealing' || one === 'templates' || one === 'ipv6')

/** The feature level that each of the template's features needs, by the name of the feature. */
function neededLevels(task: ServiceTemplate, needs: OuterNeeds): Map<string, number> {
  return new Map([
    ...capabilitiesOf(legacyTemplate(task, needs)).map(one =>
      [one.replace('option.', ''), levelOfCapability(one)] as const
    ),
    ...newerOptions(task).map(name => [name, FEATURES.serviceFields] as const),
    ...laterFeatures(task),
  ])
}

/**
 * Tasks of `before` stay up to date exactly when the two templates have the same effect, also if the layout changes.
 * @param level of the cluster
 */
export function withIdentity(task: ServiceTemplate, before: ServiceTemplate | undefined, needs: OuterNeeds,
  level: number): ServiceTemplate {
  const isSame = before !== undefined && hasSameTasks(task, before)
  if (level >= FEATURES.serviceFields || newerOptions(task).length > 0) {
    const needsCipher = needs.includes('sealing') || undefined
    const own = { ...task, identity: { id: newTemplateId(task), level: fieldsLevel(task), needsCipher } }
    return isSame ? withIdsOf(own, before) : own
  }
  // Older nodes would take another spelling for another template.
  if (isSame && isLegacy(before)) return before
  const legacy = legacyTemplate(task, needs, isSame ? undefined : before)
  return isSame ? { ...legacy, identity: { ...legacy.identity!, formerIds: inheritedIds(before) } } : legacy
}

/** A template of level 4 or higher for which the tasks of `earlier` are up to date. */
export function withIdsOf(task: ServiceTemplate, earlier: ServiceTemplate): ServiceTemplate {
  const [id, ...others] = inheritedIds(earlier)
  const { level, needsCipher } = task.identity!
  return { ...task, identity: present({ id, formerIds: others.length > 0 ? others : undefined, level, needsCipher }) }
}

const inheritedIds = (task: ServiceTemplate): string[] => [...new Set(idsOf(task))].slice(0, FORMER_IDS_MAX)

/** Starts an iteration if the spec is a job's. @param before the spec that it replaces */
export function withNextIteration(spec: ServiceSpec, before: ServiceSpec | undefined, wallMs: number): ServiceSpec {
  const { identity, job } = spec.task
  if (job === undefined) return spec
  const startedAt = Math.max(Math.floor(wallMs), (before?.task.job?.startedAt ?? 0) + 1)
  const task = { ...spec.task, job: { ...job, startedAt } }
  if (!isLegacy(task))
    return { ...spec, task: { ...task, identity: { ...identity!, id: newTemplateId(task), formerIds: undefined } } }
  return { ...spec, task: legacyTemplate(task, recordedNeeds(task)) }
}
