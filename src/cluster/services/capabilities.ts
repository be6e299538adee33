// What a node can do. It advertises each capability as a label of its own row, and a service requires one with a
// constraint on that label. Nodes of every release evaluate such constraints, so all of them place tasks alike.
import { machine, platform } from 'node:os'
import { serviceOptions, type ServiceOptions } from './spec/task-options.ts'

/** A name never changes its meaning: new behavior gets a new capability. */
const CAPABILITIES = [
  /** Health checks, resources, secrets, configs, mounts, terminals and images. */
  'task-parts',
  /** The marks of traced packets: path/trace/follow.ts. */
  'packet-marks',
  /** Encrypted networks. */
  'sealing',
  /** Preparing a new task before the old one stops, and rebalancing. */
  'standby',
  /** Service rows over 4 KiB. */
  'large-services',
  /** Constraints on node.platform. */
  'platform',
  /** Promotion and demotion. */
  'roles',
  /** Volumes with driver options. */
  'volume-options',
  /** Go templates beyond the basic placeholders, and secrets and configs with a template driver. */
  'templates',
  /** Dual-stack networks, and IPv6 clients of published ports. */
  'ipv6',
  /** Network policies, and published ports with `allow`. */
  'policy',
  /** Replicated and global jobs. */
  'option.job',
  ...Object.keys(serviceOptions.shape).map(name => `option.${name as keyof ServiceOptions}` as const),
] as const
export type Capability = typeof CAPABILITIES[number]

type Labels = Readonly<Record<string, string>>

export const labelOf = (capability: Capability): string => `tapmesh.${capability}`
/** Release 3c06d54 compares the first of them with "2". */
const valueOf = (capability: Capability): string => capability === 'task-parts' ? '2' : '1'

/** Labels that a node gives itself. */
export const OWN_LABELS: Labels = {
  ...Object.fromEntries(CAPABILITIES.map(one => [labelOf(one), valueOf(one)])),
  'tapmesh.platform.os': platform(), 'tapmesh.platform.arch': machine(),
}

/** @param labels of a node */
export function can(labels: Labels, capability: Capability): boolean {
  return labels[labelOf(capability)] === valueOf(capability)
}

/** The constraint that only nodes with this capability meet. */
export function requirementOf(capability: Capability): string {
  return `node.labels.${labelOf(capability)}==${valueOf(capability)}`
}

const REQUIREMENTS = new Map(CAPABILITIES.map(one => [requirementOf(one), one]))

/** The inverse of requirementOf(); undefined for any other constraint. */
export function requiredBy(constraint: string): Capability | undefined {
  return REQUIREMENTS.get(constraint)
}

/** Of the labels in a node's row, those that it is trusted to set. */
export function ownLabelsOf(labels: Labels): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => key in OWN_LABELS))
}

export function withoutOwnLabels(labels: Labels): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => !(key in OWN_LABELS)))
}
