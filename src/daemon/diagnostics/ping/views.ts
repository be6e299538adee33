// The views of pings through the overlay. They are snapshots.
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
  /** A name that tasks can resolve, or an IP address. */
  to: string
  /** Ping the IPv6 address of a name. */
  ipv6?: boolean | undefined
  /** A task of this node. The default is any task in the target's network. */
  from?: string | undefined
  count: number
}>
