// Who connects to whom in the cluster and with what result, as the API shows it.
import type { z } from 'zod'
import type { clusterFlowShape, clusterFlowsShape, flowEndShape, nodeFlowShape, nodeFlowsShape } from './shapes.ts'

export { clusterFlowsShape } from './shapes.ts'

export interface FlowEndView extends z.output<typeof flowEndShape> {}
export interface ClusterFlowView extends z.output<typeof clusterFlowShape> {}
export interface ClusterFlowsView extends z.output<typeof clusterFlowsShape> {}
export interface NodeFlowView extends z.output<typeof nodeFlowShape> {}
export interface NodeFlowsView extends z.output<typeof nodeFlowsShape> {}
export type FlowVerdict = ClusterFlowView['verdict']

export type ClusterFlowsQuery = Readonly<{
  /** One flow for each pair of tasks, instead of each pair of services. */
  perTask?: boolean | undefined
  /** Only those last seen within this many milliseconds. */
  withinMs?: number | undefined
  /** How long the nodes keep collecting. */
  leaseSeconds?: number | undefined
}>
