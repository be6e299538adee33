// What the daemon shows of traffic: sums since the beginning, of which two readings make a rate. As in
// views.ts, nothing here is live.
import { z } from 'zod'
import { type linkShape, nodeTrafficShape, type taskTrafficShape } from './shapes.ts'

/** Frames of one network between a node and a peer, as the node counts them: "in" came from the peer. */
export interface LinkView extends z.output<typeof linkShape> {}
/** Frames of a task in one network, by its own device: "in" came to the task. */
export interface TaskTrafficView extends z.output<typeof taskTrafficShape> {}
export interface NodeTrafficView extends z.output<typeof nodeTrafficShape> {}

export const trafficShape = z.strictObject({
  nodes: z.array(nodeTrafficShape).describe('The queried node comes first, if included'),
  notes: z.array(z.string()).describe('Nodes that are missing, with the reason'),
}).meta({ id: 'Traffic' })
export interface TrafficView extends z.output<typeof trafficShape> {}

export interface TrafficControl {
  /**
   * @param which "self", "all", or a node by name, id or id prefix
   * @throws NotFoundError no such node; ConflictError another node, asked on a worker; why it does not answer
   */
  read(which: string): Promise<TrafficView>
}
