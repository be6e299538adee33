// The identity of a task template below feature level 4.
//
// Those nodes identify a template by a hash of its basic fields, so every other change must show in one of them:
// - A change of the parts beside `task` increments `force`.
// - Each capability that the template needs is a hidden constraint.
// - So is the JSON of each option, in a form that every node meets.
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { present } from '../../base/present.ts'
import type { ServiceSpec, ServiceTemplate, TemplateIdentity } from '../services/rows.ts'
import { basicTaskOf, partsOf } from '../services/shown-spec.ts'
import { shownConstraint } from '../services/spec/constraints.ts'
import { laterFeatures } from '../services/spec/levels.ts'
import { isHostGateway, optionsOf, serviceOptions } from '../services/spec/task-options.ts'
import { type Capability, LEGACY_OPTIONS, levelOfCapability, requiredBy, requirementOf } from './capabilities.ts'

/** The name of an option, and the number and text of one piece of its JSON. */
const VALUE = /^node\.labels\.tapmesh\.value\.(\w+)\.(\d+)!=(.+)$/
/** A constraint has at most 4,096 characters. */
const PIECE = /.{1,4000}/g
/** Keeps a service that a policy selects away from nodes below level 3. It is always the first constraint. */
const POLICY = requirementOf('policy')

const hashes = new WeakMap<ServiceTemplate, readonly string[]>()

export const isLegacy = ({ identity }: ServiceTemplate): boolean => identity?.id === undefined

/** The user's constraints and the hidden ones, in the order of the row. */
export const allConstraints = (task: ServiceTemplate): string[] => task.identity?.legacyConstraints ?? task.constraints

/** The hash of a template, and that with the opposite policy requirement, which comes and goes without an update. */
export function legacyIds(task: ServiceTemplate): readonly string[] {
  if (!hashes.has(task)) {
    const own = allConstraints(task)
    const hashWith = (constraints: string[]): string =>
      createHash('sha256').update(JSON.stringify(basicTaskOf({ ...task, constraints }))).digest('hex').slice(0, 16)
    hashes.set(task, [hashWith(own), hashWith(withPolicy(own, !own.includes(POLICY)))])
  }
  return hashes.get(task)!
}

/** The names of the options and other features that nodes below level 4 lack. */
export function newerOptions(task: ServiceTemplate): string[] {
  const names = Object.keys(optionsOf(serviceOptions, task)).filter(name => !LEGACY_OPTIONS.some(one => one === name))
  if (task.hosts?.some(isHostGateway) === true) names.push('host-gateway')
  return [...new Set([...names, ...laterFeatures(task).keys()])]
}

/**
 * @param needs capabilities that do not follow from the template
 * @param before the template that this one replaces, if their tasks differ
 */
export function legacyTemplate(task: ServiceTemplate, needs: readonly Capability[],
  before?: ServiceTemplate): ServiceTemplate {
  const options: Readonly<Record<string, unknown>> = { ...optionsOf(serviceOptions, task), job: task.job }
  const volumes = (task.mounts ?? []).flatMap(({ driverOptions: kept, source = null, target }) =>
    kept === undefined ? [] : [[source, target, { type: kept.type, device: kept.device, o: kept.o }]]
  )
  const constraints = [
    ...task.constraints,
    ...(task.constraints.some(one => shownConstraint(one) !== one) ? [requirementOf('platform')] : []),
    ...LEGACY_OPTIONS.filter(name => options[name] !== undefined)
      .flatMap(name => [requirementOf(`option.${name}`), ...valueConstraints(name, options[name])]),
    ...(volumes.length > 0 ? [requirementOf('volume-options'), ...valueConstraints('volumeOptions', volumes)] : []),
    ...needs.map(requirementOf),
    ...(Object.keys(partsOf(task)).length > 0 ? [requirementOf('task-parts')] : []),
  ]
  const hasNewParts = before !== undefined && !isDeepStrictEqual(partsOf(task), partsOf(before))
  return withConstraints({ ...task, identity: undefined, force: task.force + (hasNewParts ? 1 : 0) }, constraints)
}

function valueConstraints(name: string, value: unknown): string[] {
  // The value of a constraint must not be blank or have a line break.
  return JSON.stringify(value, typeof value === 'object' && !Array.isArray(value) ? Object.keys(value!).sort() : null)
    .replaceAll(/\s/g, space => `\\u${space.charCodeAt(0).toString(16).padStart(4, '0')}`)
    .match(PIECE)!
    .map((piece, n) => `node.labels.tapmesh.value.${name}.${n}!=${piece}`)
}

/** The values that hidden constraints hold, by name. Damaged JSON becomes null, which no option accepts. */
export function valuesIn(constraints: readonly string[]): Record<string, unknown> {
  const pieces = constraints.map(one => VALUE.exec(one)).filter(match => match !== null)
    .sort((a, b) => Number(a[2]) - Number(b[2]))
  return Object.fromEntries([...Map.groupBy(pieces, match => match[1]!)].map(([name, own]) => {
    try {
      return [name, JSON.parse(own.map(match => match[3]).join(''))]
    } catch {
      return [name, null]
    }
  }))
}

export const capabilitiesOf = (task: ServiceTemplate): Capability[] =>
  allConstraints(task).flatMap(one => requiredBy(one) ?? [])

export const isHiddenConstraint = (constraint: string): boolean =>
  requiredBy(constraint) !== undefined || VALUE.test(constraint)

/** @param all the user's constraints and the hidden ones */
export function withConstraints({ identity: before, ...task }: ServiceTemplate, all: string[]): ServiceTemplate {
  const constraints = all.filter(one => !isHiddenConstraint(one))
  const needs = all.flatMap(one => requiredBy(one) ?? [])
  const identity: TemplateIdentity = present({
    level: Math.max(1, ...needs.map(levelOfCapability)),
    needsCipher: needs.includes('sealing') || undefined,
    formerIds: before?.formerIds,
    legacyConstraints: constraints.length < all.length ? all : undefined,
  })
  return { ...task, constraints, identity }
}

export const requiresPolicy = (task: ServiceTemplate): boolean => allConstraints(task).includes(POLICY)

/** Jobs need level 3 anyway, and their progress is recorded under their hash. */
export function specRequiringPolicy(spec: ServiceSpec, isRequired: boolean): ServiceSpec {
  const { task } = spec
  if (!isLegacy(task) || task.job !== undefined || requiresPolicy(task) === isRequired) return spec
  return { ...spec, task: withConstraints(task, withPolicy(allConstraints(task), isRequired)) }
}

function withPolicy(constraints: readonly string[], isRequired: boolean): string[] {
  return isRequired ? [POLICY, ...constraints] : constraints.filter(one => one !== POLICY)
}
