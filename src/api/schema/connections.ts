// Which of the observed connections and flows to list.
import { z } from 'zod'
import { NETWORK_POLICY_NAME_MAX } from '../../cluster/policy/spec.ts'
import { flag } from './schema.ts'

/** GET /v1/connections */
export const connectionsOf = z.strictObject({
  policy: z.string().min(1).max(NETWORK_POLICY_NAME_MAX).optional()
    .describe('Only connections of tasks that the policy with this name selected'),
  denied: flag.optional().describe('Only connections that were denied or audited'),
  withinMs: z.string().regex(/^\d{1,15}$/, 'must be a number').transform(Number).optional()
    .describe('Only connections last seen within this many milliseconds'),
  limit: z.string().regex(/^[1-9]\d{0,8}$/, 'must be a positive number').transform(Number).optional()
    .describe('Only this many, the most recently seen. Their counts may omit nodes that saw them earlier'),
})

/** GET /v1/flows */
export const clusterFlowsOf = z.strictObject({
  perTask: flag.optional().describe('One flow for each pair of tasks, instead of each pair of services'),
  withinMs: connectionsOf.shape.withinMs,
  leaseSeconds: z.string().regex(/^\d{1,9}$/, 'must be a number').transform(Number).pipe(z.int().min(1).max(300)).optional()
    .describe('How long the nodes keep collecting after this request, up to 300; default: 30'),
})
