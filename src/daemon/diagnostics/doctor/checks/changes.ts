// Changes that a manager accepted, and that a concurrent change on another manager has replaced.
import { printableLine } from '../../../../base/text.ts'
import { JOIN_TOKENS } from '../../../orchestrator/conflicts/kinds.ts'
import { currentReports } from '../../../orchestrator/conflicts/lost-changes.ts'
import { keptContents } from '../../../store/records/facts.ts'
import type { ClusterRecords } from '../../../store/records/records.ts'
import { LOST_PREFIX } from '../../../store/records/shapes.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER, type Problem } from '../check.ts'

const NAME = 'changes'

export const changes: Check = {
  ...described(NAME),
  run: async parts => {
    if (parts.state.link === null) return IN_NO_CLUSTER
    const { records } = parts.state.link
    return findingsOf(NAME, parts, [...lostChanges(records, parts.clock.wallMs()), ...contentProblems(records)])
  },
}

function contentProblems(records: ClusterRecords): Problem[] {
  return keptContents(records).map(({ id, kind, name, service, target }) => ({
    text: `${kind} ${name} was ${records.contents[kind].has(id) ? 'given other data' : 'removed'} by a manager that `
      + `did not know that service ${service} uses it; the service keeps the data that it had`,
    mend: `create a ${kind} NEW, then run: tapmesh service update --${kind}-rm ${name} --${kind}-add source=NEW,target=`
      + `${target} ${service}`,
  }))
}

export function lostChanges(records: ClusterRecords, wallMs: number): Problem[] {
  return currentReports(records, wallMs).sort((a, b) => a.at - b.at).flatMap(lost => {
    const { at, fields, isRemoved, key, kind, node, winner } = lost
    const name = lost.name ?? records.facts.services.get(key.slice(LOST_PREFIX.length))?.spec.name
    if (name === undefined) return []
    const change = `the change to ${kind} ${name} on ${node} at ${new Date(at).toISOString()} was lost`
    if (isRemoved) {
      return { node, text: `${change}, because ${winner} had removed the ${kind}`,
        mend: kind === 'node' ? 'nothing, unless the node joins again'
          : `if you still need the ${kind}, create it again` }
    }
    if (name === JOIN_TOKENS) {
      return { node, text: `${change} to a concurrent one on ${winner}, so a token that was rotated may be valid again`,
        mend: 'tapmesh join-token --rotate worker\ntapmesh join-token --rotate manager' }
    }
    const inspect = kind === 'cluster' ? 'tapmesh status' : `tapmesh ${kind} inspect ${name}`
    return { node,
      text: `${change} to a concurrent one on ${winner}; they differed in ${printableLine(fields.join(', '))}`,
      mend: `${inspect}   # repeat the change if you still need it` }
  })
}
