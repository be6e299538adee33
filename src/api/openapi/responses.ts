// Every response shape, under the name by which the route table refers to it. The daemon does not load this file.
import { z } from 'zod'
import { clusterShape, notices, tokenShape } from '../../daemon/orchestrator/membership/views.ts'
import { acceptedShape, changedShape, problemShape } from '../../daemon/orchestrator/services/views.ts'

export * from '../../daemon/diagnostics/doctor/views.ts'
export * from '../../daemon/diagnostics/faults/views.ts'
export * from '../../daemon/diagnostics/flows/views.ts'
export * from '../../daemon/diagnostics/packets/views.ts'
export * from '../../daemon/diagnostics/ping/views.ts'
export * from '../../daemon/diagnostics/status/views.ts'
export * from '../../daemon/diagnostics/trace/views.ts'
export * from '../../daemon/diagnostics/traffic/views.ts'
export * from '../../daemon/network/dns/views.ts'
export * from '../../daemon/network/floating/views.ts'
export * from '../../daemon/network/host/views.ts'
export * from '../../daemon/network/lb/views.ts'
export * from '../../daemon/network/networks/views.ts'
export * from '../../daemon/network/policy/views.ts'
export * from '../../daemon/orchestrator/membership/views.ts'
export * from '../../daemon/orchestrator/policies/views.ts'
export * from '../../daemon/orchestrator/services/views.ts'
export * from '../../daemon/runtime/disk/views.ts'
export * from '../../daemon/runtime/images/views.ts'
export * from '../../daemon/runtime/secrets/views.ts'
export * from '../../daemon/runtime/stats/views.ts'
export * from '../../daemon/runtime/tasks/views.ts'
export * from '../../daemon/runtime/volumes/views.ts'

export const string = z.string()
export const clusterOrNull = clusterShape.nullable()
export const newCluster = z.strictObject({ cluster: clusterShape, worker: tokenShape, notices })
export const serviceProblems = z.strictObject({ problems: z.array(problemShape), accepted: z.array(acceptedShape) })
export const serviceRemoved = z.strictObject({ pending: changedShape.shape.pending })
