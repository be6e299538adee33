// What a requested policy must meet beyond the shape in which it is stored.
import { Prefix } from '../../base/ip.ts'
import { labels, name } from '../../base/schemas.ts'
import { INGRESS_NETWORK } from '../networks/subnets.ts'
import { fqdnProblem } from './fqdn.ts'
import { isAddressSelector, isFqdnSelector } from './select.ts'
import { DIRECTIONS, policySpec } from './spec.ts'
import { FQDN_ONLY_IN_EGRESS } from './syntax.ts'

export const requestedPolicy = policySpec.extend({ name, labels: labels.default({}) }).superRefine((spec, context) => {
  const refuse = (message: string, ...path: (string | number)[]): void =>
    context.addIssue({ code: 'custom', message, path })
  if (spec.ingress === undefined && spec.egress === undefined) {
    refuse('a policy requires ingress or egress rules; an empty list denies everything')
  }
  const rules = DIRECTIONS.flatMap(direction => spec[direction] ?? [])
  if ([...spec.targets, ...rules.flatMap(({ peers }) => peers)].some(selector => 'pods' in selector)
    || rules.some(({ namedPorts, ports }) => namedPorts !== undefined || ports.some(one => one.protocol === 'sctp'))) {
    refuse('pod selectors, named ports and SCTP ports require a Kubernetes NetworkPolicy; create it with kubectl')
  }
  spec.targets.forEach(({ network }, n) => {
    if (network !== INGRESS_NETWORK) return
    refuse('the ingress network cannot select tasks; select the services that publish ports', 'targets', n)
  })
  for (const direction of DIRECTIONS) {
    spec[direction]?.forEach(({ peers }, n) => {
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
