// The note about connections that a node did not record.
import { plural } from '../../base/text.ts'

export function lossNotes(nodes: readonly Readonly<{ node: string; lost: number }>[]): string[] {
  return nodes.filter(({ lost }) => lost > 0).map(({ lost, node }) =>
    `${node} did not record ${plural(lost, 'connection')}: there were too many, or they were already open and `
    + 'their direction is unknown'
  )
}
