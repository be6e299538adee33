// Network policies as the API shows them.
import { z } from 'zod'
import { shownPolicySpec } from '../../../cluster/policy/spec.ts'
import { count, time } from '../../common/view-parts.ts'

export const policyShape = z.strictObject({
  id: z.string().describe('25 base-36 characters, derived from the name'),
  name: z.string().describe('NAMESPACE/NAME for a Kubernetes NetworkPolicy, which only kubectl can change'),
  version: count.describe('Incremented from 1 with every change'),
  createdAt: time,
  updatedAt: time,
  spec: shownPolicySpec,
  services: z.array(z.string()).describe('Names of the services that it selects'),
  tasks: count.describe('Selected tasks on the nodes that are up, including those that are starting or stopping'),
  warnings: z.array(z.string())
    .describe('Selectors that match nothing, published ports that no client can reach, and nodes and tasks that cannot enforce it'),
}).meta({ id: 'Policy' })
export interface PolicyView extends z.output<typeof policyShape> {}

const pending = z.array(z.string()).describe('One message for each node that has not applied the change yet')

export const policyChangedShape = z.strictObject({ policy: policyShape, pending }).meta({ id: 'PolicyChanged' })
export interface PolicyChanged extends z.output<typeof policyChangedShape> {}

export const policyRemovedShape = z.strictObject({ pending })
