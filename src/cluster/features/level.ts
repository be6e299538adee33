// Each node advertises one number for everything that its release can do. The level of the cluster is the lowest among
// its nodes, including those that are down, and managers write nothing that needs a higher one.
import { ConflictError } from '../../base/errors.ts'
import { levelOfLabels } from '../legacy/capabilities.ts'

/**
 * The level of this release. Raise it when managers can write something that the previous release would misread.
 *
 * 1. The first build of 0.1.0.
 * 2. The second build of 0.1.0.
 * 3. The third build of 0.1.0.
 * 4. 0.2.0: the options of a service are stored as fields.
 * 5. More than 8 networks for a service, and permitted addresses.
 * 6. The managers' rows carry their position in the log.
 * 7. Floating addresses, and services that prefer the nearest task.
 * 8. Services that behave as in Swarm where level 7 differs: see FEATURES.
 * 9. Nodes pull the tag of a service, and the ingress network can get another subnet.
 */
export const FEATURE_LEVEL = 9

/** The levels of the earlier releases at which a cluster can be held. */
export const HOLD_LEVELS = [3, 4, 7, 8] as const
export type HoldLevel = typeof HOLD_LEVELS[number]

/** The level that introduced each feature. */
export const FEATURES = {
  /** Health checks, resources, secrets, configs, mounts, terminals and images. */
  taskParts: 2,
  /** The marks of traced packets: path/trace/follow.ts. */
  packetMarks: 2,
  encryption: 2,
  /** Preparing a new task before the old one stops, and rebalancing. */
  standby: 3,
  /** Rows over 4 KiB. */
  largeRows: 3,
  /** Promotion and demotion. */
  roles: 3,
  /** Go templates beyond the basic placeholders, and secrets and configs with a template driver. */
  templates: 3,
  /** Dual-stack networks, and IPv6 clients of published ports. */
  ipv6: 3,
  /** Published ports with a host address or `allow`. */
  portOptions: 3,
  policy: 3,
  /** Other ranges for the subnets of new networks than the default ones. */
  addressPool: 3,
  /** Networks that every node exposes to its host. */
  exposure: 3,
  serviceFields: 4,
  /** Placement by the volume table. */
  volumeRows: 4,
  /** Changes that a majority of the managers has stored. */
  majority: 4,
  /** Slots that wait for a majority of the nodes. */
  nodeMajority: 4,
  /** Egress rules by domain name. */
  fqdn: 4,
  /** Services with more than 8 networks. */
  manyNetworks: 5,
  /** Source addresses that a task may use besides its own. */
  permittedAddresses: 5,
  /** See tables/log-order.ts. */
  positions: 6,
  /** A manager proposes the entries of others. */
  forwarding: 6,
  floatingAddresses: 7,
  /** Services whose balancing prefers the nearest task. */
  nearestTask: 7,
  /** Scaling down that leaves other slots than 1 to N. */
  slotGaps: 8,
  /** Changes of placement that keep the tasks that satisfy them. */
  keptTasks: 8,
  /** Constraints on `node.ip`. */
  addressConstraints: 8,
  /** The VIP of a service in a network is chosen by the user. */
  chosenVips: 8,
  /** Services with an open stdin, or without some variables of their image. */
  stdinAndUnset: 8,
  /** A node lists the connections to its tasks for the new holder of a floating address. */
  movedConnections: 8,
  /** The messages with which nodes compare their fitness for a floating address, and pledge grants. */
  floatingFitness: 8,
  /** Floating addresses whose holder needs no majority. */
  floatingWithoutMajority: 8,
  /** Services with `pullsTag`. An older node would run its own copy of the image, however old. */
  tagPulls: 9,
  /** Another subnet for an ingress network that is in use. An older node would leave tasks their old addresses too. */
  ingressSubnet: 9,
  /** The messages with which a node reserves a slot before it claims it. */
  reservations: 9,
  /** A node publishes that the data of a volume is missing, and its slots wait. Below, their tasks fail. */
  lostVolumes: 9,
  /** More than 262,144 rows, and tombstones that are cut as soon as there are too many. */
  largeTables: 9,
  /** Floating addresses that follow only certain services. */
  floatingServices: 9,
  /** Overlay networks that allocate from a part of their subnet. An older allocator would use all of it. */
  addressRanges: 9,
  /** Tasks whose egress interface also carries an endpoint. It concerns only their node, so only a hold prevents it. */
  sharedInterfaces: 9,
  /** Slots that have completed in Swarm. An older node would run them. */
  completedSlots: 9,
} as const
export type Feature = keyof typeof FEATURES

type Advertised = Readonly<{ level?: number | undefined; labels: Readonly<Record<string, string>> }>

export type ClusterLevels = Readonly<{
  nodes: readonly (Advertised & Readonly<{ name: string }>)[]
  /** A limit that the user has set, in order to downgrade nodes or to let older ones join. */
  maxLevel?: number | undefined
}>

export const levelOf = ({ labels, level }: Advertised): number => level ?? levelOfLabels(labels)

/** A node that is not known supports nothing. */
export function supports(node: Advertised | undefined, feature: Feature): boolean {
  return node !== undefined && levelOf(node) >= FEATURES[feature]
}

export function clusterLevel({ maxLevel = FEATURE_LEVEL, nodes }: ClusterLevels): number {
  return nodes.reduce((lowest, node) => Math.min(lowest, levelOf(node)), Math.min(maxLevel, FEATURE_LEVEL))
}

/**
 * @param subject what needs the level, such as 'option "devices" of service "web"'
 * @throws ConflictError that names the nodes to upgrade
 */
export function requireLevel(cluster: ClusterLevels, level: number, subject: string): void {
  const current = clusterLevel(cluster)
  if (current >= level) return
  const nodes = cluster.nodes
    .filter(node => levelOf(node) < level)
    .map(node => node.name)
    .sort()
  const remedy = nodes.length > 0
    ? `upgrade or remove ${nodes.length === 1 ? 'node' : 'nodes'} ${nodes.join(', ')}`
    : 'run `tapmesh cluster feature-level --max none`'
  throw new ConflictError(`${subject} needs feature level ${level}, but the cluster has level ${current}; ${remedy}`, {
    level,
    nodes: nodes.join(','),
  })
}
