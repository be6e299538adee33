// The observed connections of selected tasks, as the API shows them.
import { z } from 'zod'
import {
  connectionShape, type lossShape, type nodeConnectionsShape, observerShape, type partyShape, type VERDICTS,
} from './connections-shapes.ts'

export type Verdict = typeof VERDICTS[number]
export interface PartyView extends z.output<typeof partyShape> {}
export interface ConnectionView extends z.output<typeof connectionShape> {}
export interface LossView extends z.output<typeof lossShape> {}
export interface NodeConnectionsView extends z.output<typeof nodeConnectionsShape> {}

export const connectionsShape = z.strictObject({
  connections: z.array(connectionShape).describe('Summed over the nodes; the most recently seen first'),
  nodes: z.array(observerShape).describe('The nodes that responded'),
  notes: z.array(z.string()).describe('Why the list may be incomplete, such as missing nodes or lost entries'),
}).meta({ id: 'PolicyConnections' })
export interface ConnectionsView extends z.output<typeof connectionsShape> {}

export type ConnectionsQuery = Readonly<{
  /** Only those of tasks that the policy with this name selected. */
  policy?: string | undefined
  /** Only those that were denied or audited. */
  denied?: boolean | undefined
  /** Only those last seen within this many milliseconds. */
  withinMs?: number | undefined
  /** Only this many, the most recently seen. */
  limit?: number | undefined
}>
