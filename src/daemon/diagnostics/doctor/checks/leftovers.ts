// Leftovers of tasks that no longer have a row.
import { plural } from '../../../../base/text.ts'
import { undeletedTrees } from '../../../../kernel/process/remove-tree.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'
import { findLeftovers, type Leftover } from '../leftovers.ts'

const NAME = 'leftovers'
const NAMED_MAX = 5

export const leftovers: Check = {
  ...described(NAME),
  run: async parts => findingsOf(NAME, parts, [...leftoverWords(await findLeftovers(parts), parts.config.node.name),
    ...undeletedTrees().slice(0, NAMED_MAX).map(([path, cause]) => ({
      text: `the files of a removed volume or container still take disk space in ${path}`, mend: cause }))]),
}

export function leftoverWords(found: readonly Leftover[], node: string): Problem[] {
  const [used, unused] = [found.filter(({ pids }) => pids.length > 0), found.filter(({ pids }) => pids.length === 0)]
  return [
    ...used.map(({ kind, name, pids }) => ({
      text: kind === 'namespace' ? `processes are still running in namespace ${name} of a removed task: ${pids.join(', ')}`
        : `processes of a task without a record are still running: ${pids.join(', ')}; its directory is ${name}`,
      mend: `kill ${pids.join(' ')} && tapmesh doctor --clean   # on ${node}` })),
    ...unused.length === 0 ? [] : [{
      text: `${plural(unused.length, 'orphaned resource')} of removed tasks: ${
        unused.slice(0, NAMED_MAX).map(({ name }) => name).join(', ')}${unused.length > NAMED_MAX ? ', …' : ''}`,
      mend: `tapmesh doctor --clean   # on ${node}` }],
  ]
}
