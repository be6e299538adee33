// Floating addresses without a holder that can serve them or a second node that could, or that another host has too.
import { type Check, described, findingsOf, IN_NO_CLUSTER } from '../check.ts'

const NAME = 'floating-addresses'

export const floating: Check = {
  ...described(NAME),
  run: async parts => {
    if (parts.state.link === null) return IN_NO_CLUSTER
    return findingsOf(NAME, parts, (await parts.floating.problems())
      .map(({ advice, isOutage, text }) => ({ text, mend: advice, severity: isOutage ? 'error' : 'warning' })))
  },
}
