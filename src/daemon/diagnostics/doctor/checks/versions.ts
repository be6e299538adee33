// Nodes of another release: they work together, but what is new works only where all have it.
import { compareVersions } from '../../../../base/version.ts'
import type { NodeView } from '../../../orchestrator/membership/views.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER, type Problem } from '../check.ts'

const NAME = 'versions'

export const versions: Check = {
  ...described(NAME),
  run: async parts => parts.state.link === null ? IN_NO_CLUSTER
    : findingsOf(NAME, parts, olderNodes(parts.cluster.nodes())),
}

export function olderNodes(nodes: readonly Pick<NodeView, 'name' | 'status' | 'version'>[],
): Problem[] {
  const here = nodes.filter(({ status }) => status === 'Ready')
  const newest = here.map(({ version }) => version).sort(compareVersions).at(-1)
  return here.filter(({ version }) => version !== newest).map(({ name, version }) => ({ node: name,
    text: `the node runs tapmesh ${version} while others run ${newest}: newer features may not work`,
    mend: `install tapmesh ${newest} on ${name}, then run: systemctl restart tapmesh` }))
}
