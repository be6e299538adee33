// The shapes of flows. Managers also parse them from other nodes, which may run a later release with more fields.
import { z } from 'zod'
import { DIRECTIONS } from '../../../cluster/policy/spec.ts'

const count = z.int().min(0)
const text = z.string().nullable()
const time = z.iso.datetime()
const wallMs = z.number().min(0).max(2 ** 46)

export const flowEndShape = z.object({
  kind: z.enum(['service', 'task', 'pod', 'node', 'outside']).describe(
    '"task": a standalone task or container; "node": a host of the cluster; "outside": any other address',
  ),
  name: z.string().describe(
    'Of the service, task or node; NAMESPACE/POD; a DNS name or an address; or "*" for several addresses',
  ),
  service: text,
  stack: text,
  task: text.describe('Task name; null if the flow has several tasks at this end, or none'),
  pod: text,
  namespace: text,
  node: text.describe('Node name; null if there are several, or none'),
  address: text.describe("IP address; null if there are several. Behind a VIP, the backend's"),
  dnsName: text.describe('The name that the source resolved to this outside address, if known'),
}).meta({ id: 'FlowEnd' })

const sampleShape = flowEndShape.pick({ task: true, node: true, address: true })

export const clusterFlowShape = z.object({
  id: z.string().describe('The same in every response while the flow is listed'),
  source: flowEndShape,
  destination: flowEndShape,
  network: text.describe('Network name; null for the egress interface'),
  protocol: z.string().describe('"tcp", "udp", "sctp", "icmp" (also ICMPv6), the number of another IP protocol, '
    + 'or "dns" for failed lookups of a service without tasks'),
  port: z.int().nullable().describe(
    'Destination port of TCP, UDP and SCTP. null for other protocols, and for many ports, as in a port scan',
  ),
  publishedPort: z.int().nullable().describe('The published port that the client connected to'),
  verdict: z.enum(['answered', 'refused', 'unanswered', 'denied']).describe(
    '"refused": by a TCP reset or an ICMP error; "denied": by a network policy',
  ),
  hasNoBackend: z.boolean().describe('It was refused because the service had no available task'),
  isAudited: z.boolean().describe('It passed, but would be denied if the audit policies were enforced'),
  direction: z.enum(DIRECTIONS).nullable().describe(
    'If denied or audited: "egress" by the policies of the source, "ingress" by those of the destination',
  ),
  policies: z.array(z.string()).describe('If denied or audited, the policies that select that end'),
  count: count.describe('Connections, including those that were open when collection started'),
  ratePerSecond: z.number().describe('New connections, over the last 10 seconds'),
  firstSeen: time,
  lastSeen: time.describe('Advances every few seconds while a connection carries traffic'),
  latest: z.object({ source: sampleShape, destination: sampleShape }).describe(
    'The ends of the most recent connection',
  ),
}).meta({ id: 'ClusterFlow' })

const collectorShape = z.object({
  node: z.string(),
  since: time.describe('When the node started collecting'),
  lost: count.describe('Connections that the node could not record since then'),
}).meta({ id: 'FlowCollector' })

export const clusterFlowsShape = z.strictObject({
  flows: z.array(clusterFlowShape).describe('Sorted by source, destination and port'),
  nodes: z.array(collectorShape).describe('The nodes that responded'),
  notes: z.array(z.string()).describe('Why the list may be incomplete, such as missing nodes or lost connections'),
}).meta({ id: 'ClusterFlows' })

/** What one node has seen between two addresses. Times are by its own clock. */
export const nodeFlowShape = z.object({
  ...clusterFlowShape.omit({ id: true, firstSeen: true, lastSeen: true, latest: true }).shape,
  /** Indexes of `ends`. */
  source: count,
  destination: count,
  /** The node of the source reports the same connections, if there is one. */
  isAtDestination: z.boolean(),
  firstMs: wallMs,
  /** When a connection last got this verdict, and when one last had traffic. */
  verdictMs: wallMs,
  lastMs: wallMs,
})

export const nodeFlowsShape = z.object({
  ...collectorShape.shape,
  nowMs: wallMs,
  notes: z.array(z.string()),
  ends: z.array(z.object({ view: flowEndShape, isGone: z.boolean() })),
  flows: z.array(nodeFlowShape),
}).refine(({ ends, flows }) => flows.every(({ destination, source }) => Math.max(source, destination) < ends.length))
