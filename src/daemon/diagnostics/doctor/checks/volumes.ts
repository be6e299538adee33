// Older copies of the volumes that services use. A service returns to such a copy when it loses the newer one.
import { olderCopies } from '../../../../cluster/services/placement/volume-users.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER } from '../check.ts'

const NAME = 'volumes'

export const volumes: Check = {
  ...described(NAME),
  run: async parts => {
    const facts = parts.state.link?.records.facts
    if (facts === undefined) return IN_NO_CLUSTER
    const nameOf = (node: string): string => facts.nodes.get(node)?.name ?? node
    return findingsOf(NAME, parts, olderCopies(facts).map(({ current, older, service }) => ({
      text:
        `service ${service} uses volume "${current.name}" on ${nameOf(current.node)}, and ${nameOf(older.node)} has an `
        + 'older copy; unless that copy was moved, the service runs without its data',
      mend: `if the service lacks data, return to the older copy: require node.hostname==${nameOf(older.node)} in its `
        + `constraints\nonly if it has all its data, run on ${nameOf(older.node)}: tapmesh volume rm ${older.name}`,
    })))
  },
}
