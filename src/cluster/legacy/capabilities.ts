// Nodes below feature level 4 have no level. They advertise each capability as a label of their own row, and a service
// requires one with a constraint on that label. Newer nodes still set the labels, because older ones check for them.

/** The task options of level 3, in the order in which its rows list them. */
export const LEGACY_OPTIONS = [
  'init', 'stopSignal', 'capAdd', 'capDrop', 'hosts', 'dns', 'dnsSearch', 'dnsOptions', 'sysctls', 'groups',
  'containerLabels', 'dockerApi', 'hostNetwork', 'logDriver', 'logOptions', 'restartWindowMs', 'maxReplicasPerNode',
  'placementPrefs', 'job',
] as const

const LEVEL_2 = ['task-parts', 'packet-marks', 'sealing'] as const
const LEVEL_3 = [
  'standby', 'large-services', 'platform', 'roles', 'volume-options', 'templates', 'ipv6', 'policy',
  ...LEGACY_OPTIONS.map(name => `option.${name}` as const),
] as const
const CAPABILITIES = [...LEVEL_2, ...LEVEL_3]
export type Capability = (typeof CAPABILITIES)[number]

type Labels = Readonly<Record<string, string>>

const labelOf = (capability: Capability): string => `tapmesh.${capability}`
const valueOf = (capability: Capability): string => (capability === 'task-parts' ? '2' : '1')

export const CAPABILITY_LABELS: Labels = Object.fromEntries(CAPABILITIES.map(one => [labelOf(one), valueOf(one)]))

/** The feature level of a node that advertises none. */
export function levelOfLabels(labels: Labels): number {
  return labels['tapmesh.policy'] === '1' ? 3 : labels['tapmesh.task-parts'] === '2' ? 2 : 1
}

export const levelOfCapability = (capability: Capability): number => (LEVEL_2.some(one => one === capability) ? 2 : 3)

/** The constraint that only nodes with this capability meet. */
export const requirementOf = (capability: Capability): string =>
  `node.labels.${labelOf(capability)}==${valueOf(capability)}`

const REQUIREMENTS = new Map(CAPABILITIES.map(one => [requirementOf(one), one]))

/** The inverse of requirementOf(); undefined for any other constraint. */
export const requiredBy = (constraint: string): Capability | undefined => REQUIREMENTS.get(constraint)

/** A manager below level 4 refuses a join request with a new field, so the level is a suffix of the version. */
export const joinVersion = (version: string, level: number): string => `${version}+large-rows.${level}`

/** The inverse of joinVersion(). Level 1 cannot be distinguished from level 2. */
export function levelOfJoinVersion(version: string): number {
  const [suffix, level = 3] = /\+large-rows(?:\.(\d+))?/.exec(version) ?? []
  return suffix === undefined ? 2 : Number(level)
}
