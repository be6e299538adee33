// What the daemon shows of echoes through the overlay. As in views.ts, nothing here is live.
import { z } from 'zod'
import { pingLineShape } from '../../orchestrator/membership/views.ts'

export const echoShape = pingLineShape.extend({
  to: z.string().describe('The target as requested'),
  kind: z.enum(['service', 'task', 'address']),
  address: z.string(),
  network: z.string().nullable().describe('Network name; null for an address outside the overlay networks'),
  node: z.string().optional().describe('The node of the target, if it is another one'),
  from: z.string().describe('The local task that sent the pings'),
  notes: z.array(z.string()).describe('Errors received, and remarks about the target'),
}).meta({ id: 'Echo' })
export interface EchoView extends z.output<typeof echoShape> {}

export type EchoSpec = Readonly<{
  /** A name that tasks can ask for, or an IP address. */
  to: string
  /** Ping the IPv6 address of a name. */
  ipv6?: boolean | undefined
  /** A task of this node; absent: one that is in the network. */
  from?: string | undefined
  count: number
}>
