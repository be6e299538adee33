// The connections of tasks that network policies select, aggregated by who talked to whom. Managers parse these
// shapes from other nodes, which may run a later release with more fields.
import { z } from 'zod'
import { DIRECTIONS } from '../../../cluster/policy/spec.ts'

const count = z.int().min(0)
const labels = z.record(z.string(), z.string())
const time = z.iso.datetime()

export const VERDICTS = ['allowed', 'audited', 'denied'] as const

export const partyShape = z.object({
  service: z.string().nullable().describe('Service name; null for anything but a task of a service'),
  stack: z.string().nullable(),
  task: z.string().nullable().describe('Name of a standalone task or container; otherwise null'),
  labels: labels.describe('Of a standalone task or container; otherwise empty'),
  pod: z.object({
    namespace: z.string(),
    name: z.string(),
    workload: z.string().describe('Name of its Deployment, CronJob or other controller; without one, its own'),
    labels: labels.nullable().describe('null if Kubernetes had not reported the pod, or had deleted it'),
  }).optional().describe('Only of a Kubernetes pod'),
  address: z.string().nullable().describe('IP address of a peer that is not a known task, or has neither service nor labels. '
    + 'A party with only nulls stands for several addresses, such as the clients of published ports'),
  dnsName: z.string().optional().describe('The name that the selected task had resolved to this outside address. The '
    + 'connections to one name are summed, and `address` is the latest'),
}).meta({ id: 'ConnectionParty' })

export const connectionShape = z.object({
  direction: z.enum(DIRECTIONS).describe('"ingress": `peer` connected to `target`; "egress": `target` to `peer`'),
  target: partyShape.describe('The selected task'),
  peer: partyShape.describe('Behind a VIP, the backend'),
  isInternalAddress: z.boolean().optional().describe('The address of `peer` was in a subnet of tapmesh, so other tasks '
    + 'can get it; absent without an address, and from nodes of older releases'),
  network: z.string().nullable().describe('Network name; null for the egress interface'),
  protocol: z.string().describe('"tcp", "udp", "sctp", "icmp" (also ICMPv6), another IP protocol\'s number, or "non-ip"'),
  port: z.int().nullable().describe('Destination port of TCP, UDP and SCTP; otherwise null'),
  verdict: z.enum(VERDICTS).describe('"audited": passed, but would be denied if the audit policies were enforced'),
  policies: z.array(z.string()).describe('The policies that selected `target` in this direction, when last seen'),
  allowedBy: z.string().nullable().describe('The policy that allowed the connection, if known'),
  count: count.describe('Connections; for "denied", packets, including retransmissions'),
  firstSeen: time,
  lastSeen: time,
}).meta({ id: 'PolicyConnection' })

export const lossShape = z.object({
  direction: z.enum(DIRECTIONS).nullable().describe('null if unknown'),
  target: partyShape.nullable().describe('The selected task; null if unknown'),
  policies: z.array(z.string()).nullable().describe('The policies that selected `target`, or without it any task of the '
    + 'node; null if unknown'),
  count,
  lastSeen: time,
}).meta({ id: 'ConnectionLoss' })

export const observerShape = z.object({
  node: z.string(),
  since: time.describe('When the node started recording'),
  lost: count.describe('Connections that the node counted but could not record, for the requested policy and period'),
  losses: z.array(lossShape).optional().describe('The parts of `lost`; absent from nodes of older releases'),
}).meta({ id: 'ConnectionObserver' })

export const nodeConnectionsShape = z.object({ ...observerShape.shape, connections: z.array(connectionShape) })
