// Nodes of another release. They work together, but a new feature works only once all nodes have it.
import { compareVersions } from '../../../../base/version.ts'
import { levelOf } from '../../../../cluster/features/level.ts'
import type { NodeView } from '../../../orchestrator/membership/views.ts'
import { clusterLevels, levelInUse } from '../../../store/records/facts.ts'
import type { ClusterRecords } from '../../../store/records/records.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER, type Problem } from '../check.ts'

const NAME = 'versions'

export const versions: Check = {
  ...described(NAME),
  run: async parts => parts.state.link === null ? IN_NO_CLUSTER
    : findingsOf(NAME, parts, [...olderNodes(parts.cluster.nodes()), ...levelProblems(parts.state.link.records)]),
}

export function olderNodes(nodes: readonly Pick<NodeView, 'name' | 'status' | 'version'>[],
): Problem[] {
  const here = nodes.filter(({ status }) => status === 'Ready')
  const newest = here.map(({ version }) => version).sort(compareVersions).at(-1)
  return here.filter(({ version }) => version !== newest).map(({ name, version }) => ({ node: name,
    text: `the node runs tapmesh ${version} while others run ${newest}: newer features may not work`,
    mend: `install tapmesh ${newest} on ${name}, then run: systemctl restart tapmesh` }))
}

export function levelProblems(records: ClusterRecords): Problem[] {
  const { maxLevel, nodes } = clusterLevels(records)
  const needed = levelInUse(records)
  const isHeld = maxLevel !== undefined && nodes.every(node => levelOf(node) > maxLevel)
  return [
    ...nodes.filter(node => levelOf(node) < needed).map((node): Problem => ({ node: node.name, severity: 'error',
      text: `the node has feature level ${levelOf(node)}, so it cannot run the services that need level ${needed}`,
      mend: `upgrade tapmesh on ${node.name}` })),
    ...isHeld ? [{ text: `the cluster is held at feature level ${maxLevel}`,
      mend: 'unless you are about to downgrade, run: tapmesh cluster feature-level --max none' }] : [],
  ]
}
