// What a requested policy must meet beyond the shape in which it is stored.
import { z } from 'zod'
import { Prefix } from '../../base/ip.ts'
import { labels, name } from '../../base/schemas.ts'
import { INGRESS_NETWORK } from '../networks/subnets.ts'
import { fqdnProblem } from './fqdn.ts'
import { isAddressSelector, isFqdnSelector } from './select.ts'
import {
  addressSelector, DIRECTIONS, fqdnSelector, POLICY_LIST_MAX, policyRule, policySpec, taskSelector,
} from './spec.ts'
import { FQDN_ONLY_IN_EGRESS } from './syntax.ts'

// Pod selectors and named ports exist only in a Kubernetes NetworkPolicy. Nodes of older releases could not read them.
const like = <T extends z.ZodType>(original: z.ZodType, shape: T): T => shape.describe(original.description!)
const tasks = like(taskSelector, taskSelector.omit({ pods: true }))
const rules = z.array(z.strictObject({
  peers: like(policyRule.shape.peers, z.array(z.union([addressSelector, fqdnSelector, tasks])).max(POLICY_LIST_MAX)),
  ports: policyRule.shape.ports,
})).max(POLICY_LIST_MAX).optional()

export const requestedPolicy = policySpec.extend({
  name,
  labels: labels.default({}),
  targets: like(policySpec.shape.targets, z.array(tasks).min(1).max(POLICY_LIST_MAX)),
  ingress: like(policySpec.shape.ingress, rules),
  egress: like(policySpec.shape.egress, rules),
}).superRefine((spec, context) => {
  const refuse = (message: string, ...path: (string | number)[]): void =>
    context.addIssue({ code: 'custom', message, path })
  if (spec.ingress === undefined && spec.egress === undefined) {
    refuse('a policy requires ingress or egress rules; an empty list denies everything')
  }
  spec.targets.forEach(({ network }, n) => {
    if (network !== INGRESS_NETWORK) return
    refuse('the ingress network cannot select tasks; select the services that publish ports', 'targets', n)
  })
  for (const direction of DIRECTIONS) {
    spec[direction]?.forEach(({ peers, ports }, n) => {
      if (ports.some(({ protocol }) => protocol === 'sctp')) {
        refuse('SCTP ports require a Kubernetes NetworkPolicy; here, use a rule without ports', direction, n)
      }
      const [problem] = peers.filter(isFqdnSelector)
        .flatMap(({ fqdn }) => direction === 'ingress' ? FQDN_ONLY_IN_EGRESS : fqdnProblem(fqdn) ?? [])
      if (problem !== undefined) refuse(problem, direction, n)
      for (const { cidr, except = [] } of peers.filter(isAddressSelector)) {
        const outside = except.find(part => isOutside(part, cidr))
        if (outside !== undefined) refuse(`the exception ${outside} is not within ${cidr}`, direction, n)
      }
    })
  }
})

/** An invalid CIDR is reported by its own field. */
function isOutside(part: string, whole: string): boolean {
  const [inner, outer] = [Prefix.tryParse(part), Prefix.tryParse(whole)]
  return inner !== null && outer !== null && !(outer.contains(inner.first) && outer.contains(inner.last))
}
