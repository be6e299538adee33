// What the daemon shows of load balancing on this node. As in views.ts, nothing here is live.
import { z } from 'zod'
import { LOCALITIES } from '../../../cluster/services/spec/nearest.ts'
import { SCHEDULERS } from '../../../path/fib/rows.ts'
import { count } from '../../common/view-parts.ts'

export const backendShape = z.strictObject({
  task: z.string().describe('"web.1.<25 digits>"'),
  node: z.string(),
  address: z.string(),
  address6: z.string().optional().describe('Only in a dual-stack network'),
  weight: z.number().describe('0 means draining, on a doubtful node, or farther away than another backend: existing '
    + 'flows continue, new flows go to other backends'),
  locality: z.enum(LOCALITIES).optional().describe('Only with `nearest`: the task is on this node, on one with the same '
    + 'value of the label, on another one, or on one whose keepalives are missing'),
  active: count.describe('Open connections from this node'),
  inactive: count.describe('All other flows from this node'),
}).meta({ id: 'Backend' })
/** `node`: its name, or its id when the name is not known. */
export interface BackendView extends z.output<typeof backendShape> {}

export const balancedShape = z.strictObject({
  mark: z.int().describe('Identifies the service in rules and flows; starts at 256'),
  service: z.string(),
  network: z.string(),
  vip: z.string().describe('Empty for an entry that serves only host-mode ports'),
  vip6: z.string().optional().describe('The IPv6 VIP; only in a dual-stack network'),
  scheduler: z.enum(SCHEDULERS),
  nearest: z.string().optional().describe('"node" or "node.labels.KEY", if the service prefers the nearest task'),
  backends: z.array(backendShape),
}).meta({ id: 'Balanced' })
export interface BalancedView extends z.output<typeof balancedShape> {}

export const ruleShape = z.strictObject({
  kind: z.enum(['vip', 'published']).describe('Whether the rule matches a VIP or a published port'),
  network: z.string(),
  address: z.string(),
  family: z.enum(['ipv4', 'ipv6', 'both']).optional().describe('The clients that a published port accepts'),
  protocols: z.string().describe('"tcp", "udp" or "tcp,udp"'),
  ports: z.string().describe('"all", or a published port or range, such as "8080"'),
  mark: z.int(),
  service: z.string(),
}).meta({ id: 'LbRule' })
export interface LbRuleView extends z.output<typeof ruleShape> {}

export const flowShape = z.strictObject({
  protocol: z.enum(['tcp', 'udp']),
  service: z.string(),
  network: z.string(),
  mark: z.int(),
  client: z.string().describe('Address and port: "10.0.1.2:5000" or "[fd00:1::2]:5000"'),
  vip: z.string(),
  backend: z.string().describe('IPv4 also for an IPv6 client, if the flow is translated'),
  sourcePort: z.int().optional().describe("The client's port as the backend sees it"),
  state: z.enum(['opening', 'established', 'closing', 'closed', 'datagrams']),
  idleMs: z.number(),
}).meta({ id: 'Flow' })
export interface FlowView extends z.output<typeof flowShape> {}

export const flowsShape = z.strictObject({
  flows: z.array(flowShape),
  used: count.describe('Number of flows in the flow table of this node'),
  capacity: count.describe('Maximum number of flows'),
}).meta({ id: 'Flows' })
export interface FlowsView extends z.output<typeof flowsShape> {}
