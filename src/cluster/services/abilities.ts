// What a service says of its tasks outside of `spec.task`, by which nodes of older releases know a task.
// Those would start it without, so it must not get to them: each node of this release has a label
// that says so, and the service a constraint that asks for it. Old and new ones decide alike then.
import type { ServiceSpec } from './rows.ts'

/** Parts of a service that its tasks are started with: a change of one replaces them. */
export const TASK_PARTS = ['health', 'resources', 'secrets', 'configs', 'mounts', 'readOnly', 'tty',
  'image'] as const satisfies readonly (keyof ServiceSpec)[]

const LABEL = 'tapmesh.task-parts'
const VALUE = '2'
const CONSTRAINT = `node.labels.${LABEL}==${VALUE}`

/** Of a node that knows the marks of packets that are followed: path/trace/follow.ts. */
const MARKS = 'tapmesh.packet-marks'

/** Of a node that knows sealed networks. */
const SEALS = 'tapmesh.sealing'
const SEALS_CONSTRAINT = `node.labels.${SEALS}==1`

/** Of a node that prepares a new task before the old one stops, and that can rebalance services. */
const STANDBY = 'tapmesh.standby'

/** Labels that a node gives itself. */
export const OWN_LABELS: Readonly<Record<string, string>> = {
  [LABEL]: VALUE, [MARKS]: '1', [SEALS]: '1', [STANDBY]: '1',
}

export function knowsStandby(labels: Readonly<Record<string, string>>): boolean {
  return labels[STANDBY] === '1'
}

export function takesMarks(labels: Readonly<Record<string, string>>): boolean {
  return labels[MARKS] === '1'
}

export function canSeal(labels: Readonly<Record<string, string>>): boolean {
  return labels[SEALS] === '1'
}

/** The constraints of a service, with what its parts ask of a node. @param isSealed one of its networks is */
export function withAbilities(spec: Pick<ServiceSpec, typeof TASK_PARTS[number]>, constraints: readonly string[],
  isSealed = false): string[] {
  const own = [...withoutAbilities(constraints), ...isSealed ? [SEALS_CONSTRAINT] : []]
  return TASK_PARTS.some(part => spec[part] !== undefined) ? [...own, CONSTRAINT] : own
}

/** What people have said themselves. */
export function withoutAbilities(constraints: readonly string[]): string[] {
  return constraints.filter(text => text !== CONSTRAINT && text !== SEALS_CONSTRAINT)
}

/** Of what a node says of itself only what it can do, which it alone knows. */
export function ownLabelsOf(labels: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => key in OWN_LABELS))
}

export function withoutOwnLabels(labels: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => !(key in OWN_LABELS)))
}
