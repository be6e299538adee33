// The views of traffic: cumulative counters, of which two readings give a rate. They are snapshots.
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
   * @param which "self", "all", or a node by name, ID or ID prefix
   * @throws NotFoundError for an unknown node; ConflictError if a worker is asked for another node; the error of a node
   * that does not respond
   */
  read(which: string): Promise<TrafficView>
}
