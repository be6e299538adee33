// This node's certificate. It is renewed long before it expires, unless no manager responds.
import { plural } from '../../../../base/text.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER, type Problem } from '../check.ts'
import { duplicateProblems } from './membership.ts'

const NAME = 'certificate'
const DAY_MS = 86_400_000
const LATE_DAYS = 14

export const certificate: Check = {
  ...described(NAME),
  run: async parts => {
    const { clock, cluster, config, state } = parts
    const view = cluster.view()
    if (state.link === null || view === null) return IN_NO_CLUSTER
    return findingsOf(NAME, parts,
      [...await duplicateProblems(parts), ...endingSoon(view.certificate.expiresAt, clock.wallMs(), config.mesh.port)])
  },
}

export function endingSoon(expiresAt: string, wallMs: number, port: number): Problem[] {
  const days = Math.floor((Date.parse(expiresAt) - wallMs) / DAY_MS)
  if (days >= LATE_DAYS) return []
  if (days < 0) {
    return [{ text: `the node certificate expired on ${expiresAt.slice(0, 10)}: other nodes reject it`,
      mend: `allow TCP port ${port} from this node to a manager, which renews it\n`
        + 'if the managers have other addresses now, run: tapmesh join ADDRESS\n'
        + 'if this node was removed, run `tapmesh leave --force`, and join again' }]
  }
  return [{ severity: 'warning',
    text: `the node certificate expires in ${plural(days, 'day')} and has not been renewed`,
    mend: `allow TCP port ${port} from this node to a manager; renewal is retried every 10 s` }]
}
