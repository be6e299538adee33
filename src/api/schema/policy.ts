// Requests that concern network policies.
import { z } from 'zod'
import { requestedPolicy } from '../../cluster/policy/requests.ts'

export { kubernetesUpdate } from '../../cluster/policy/kubernetes.ts'

const VERSION = 'Compare-and-set: 409 unless the policy has this version'

/** POST /v1/policies */
export const policyCreate = requestedPolicy
export type PolicyCreate = z.input<typeof policyCreate>

/** POST /v1/policies/:policy/replace */
export const policyReplace = requestedPolicy.safeExtend({ version: z.int().min(1).optional().describe(VERSION) })
export type PolicyReplace = z.input<typeof policyReplace>

/** DELETE /v1/policies/:policy */
export const policyRemove = z.strictObject({
  version: z.string().regex(/^[1-9]\d{0,14}$/, 'must be a positive integer').transform(Number).optional()
    .describe(VERSION),
})
