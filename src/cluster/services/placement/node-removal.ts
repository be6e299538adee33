// `node rm` cannot be undone: which node it removes, and what a message states before it advises the command.
import { ConflictError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { compareText } from '../../../base/text.ts'
import type { NodeFact } from '../facts.ts'
import type { VolumeFact } from '../volume-rows.ts'

/** The volumes of a node by its ID. */
export type VolumesOn = (node: string) => ReadonlyMap<string, VolumeFact>
type Named = Pick<NodeFact, 'id' | 'name'>

const VOLUMES_NAMED_MAX = 5

/** A clause that ends in "; ", or nothing if these nodes have no volumes. One that was published as blank may have files by now. */
export function removalWarning(nodes: readonly Named[], volumesOn: VolumesOn): string {
  const all = nodes.flatMap(({ id, name }) =>
    [...volumesOn(id).values()].filter(({ storage }) => storage === undefined)
      .map(volume => ({ text: `${volume.name} on ${name}`, usedMs: Math.max(0, ...Object.values(volume.uses)) }))
  )
  if (all.length === 0) return ''
  const more = all.length > VOLUMES_NAMED_MAX ? ` and ${all.length - VOLUMES_NAMED_MAX} more` : ''
  const named = all.sort((a, b) => b.usedMs - a.usedMs || compareText(a.text, b.text)).slice(0, VOLUMES_NAMED_MAX)
  return `removing a node gives up the data in its volumes (${
    named.map(({ text }) => text).sort().join(', ')
  }${more}); `
}

export function removalAdvice(node: Named, volumesOn: VolumesOn, argument: string): string {
  return `${removalWarning([node], volumesOn)}reconnect ${node.name}, or make sure that it is off and run `
    + `\`tapmesh node rm ${argument}\``
}

/** For a node that is suspended. Its tasks may be serving, so nothing advises giving them up. */
export const suspendedText = (name: string): string =>
  `${name}, whose disk does not work; repair the disk, or shut that node down`

/** How a command refers to a node: by its ID if another node, such as its replacement, has the same name. */
export function nodeArgument(node: Named, nodes: Iterable<Named>): string {
  for (const { id, name } of nodes) if (name === node.name && id !== node.id) return node.id
  return node.name
}

/** Among nodes of one name, it is the one that is down. @throws ConflictError, NotFoundError */
export function findNodeToRemove<T extends Named & { status: string }>(nodes: readonly T[], which: string): T {
  const named = nodes.filter(({ name }) => name === which)
  if (named.length <= 1) return findNamed('node', nodes, which)
  const down = named.filter(({ status }) => status === 'Down')
  if (down.length === 1) return down[0]!
  const choices = named.map(({ id, status }) => `${id} (${status})`).join(', ')
  throw new ConflictError(`node name "${which}" is ambiguous; specify one of these IDs: ${choices}`, { which })
}
