// Nodes that count as down because their disks hang or keep failing.
import { type Check, described, findingsOf, IN_NO_CLUSTER, type Problem } from '../check.ts'

const NAME = 'disks'
const FAULTS = { hung: 'does not respond', failing: 'refuses writes' } as const
const EFFECT = 'the node keeps forwarding, but counts as down until its disk works again'

export const disks: Check = {
  ...described(NAME),
  run: async parts => {
    const { cluster, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    return findingsOf(NAME, parts, cluster.nodes().flatMap(({ diskFault, name, self }): Problem[] => {
      if (diskFault === undefined) return []
      const text = `the disk of the state directory ${FAULTS[diskFault]}: ${EFFECT}`
      const cause = self ? cluster.view()?.diskProblem : undefined
      return [{ node: name, text, mend: cause ?? `tapmesh status   # on ${name}; it shows the cause and the fix` }]
    }))
  },
}
