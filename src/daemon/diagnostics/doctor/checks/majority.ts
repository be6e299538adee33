// Whether the cluster accepts changes, and whether a partition could lose one.
import { NoMajorityError } from '../../../../base/errors.ts'
import { settlesWithin } from '../../../../base/promises.ts'
import { VOTERS_MIN } from '../../../../cluster/agreement/messages.ts'
import { FEATURES, supports } from '../../../../cluster/features/level.ts'
import { electorateOf } from '../../../orchestrator/membership/electorate.ts'
import { KEY_SETTINGS, KEY_VOTERS } from '../../../store/records/cluster-rows.ts'
import type { ClusterLink } from '../../../store/records/link.ts'
import { type Check, CHECK_MS_MAX, described, type DoctorParts, findingsOf, IN_NO_CLUSTER, NAME_IN_USE,
  OVERLOADED_SHARE, type Problem } from '../check.ts'

const NAME = 'majority'
const PROBE_MS = CHECK_MS_MAX - 1000
const SLOW_MS = { disk: 500, agreement: 3000 }

export const majority: Check = {
  ...described(NAME),
  run: async parts => {
    const { link } = parts.state
    if (link === null) return IN_NO_CLUSTER
    if (parts.cluster.view()?.nameHolder !== undefined) return NAME_IN_USE
    return findingsOf(NAME, parts, [...await refusal(link, parts), ...notVoting(link), ...slowness(parts)])
  },
}

/** An empty change needs the same majority as any other. */
async function refusal(link: ClusterLink, { clock }: DoctorParts): Promise<Problem[]> {
  // The check of the tables reports a node that waits for them.
  if (!hasVoters(link) && !link.replica.may('change alone')) return []
  let reason: string | null = 'the other managers do not reply in time; check their daemons, disks, load and network'
  const probe = link.change(() => ({ writes: [] })).then(() => null, (error: unknown) => {
    return error instanceof NoMajorityError ? error.message.replace(/^.*?: /, '') : null
  }).then(found => reason = found)
  await settlesWithin(probe, PROBE_MS, clock)
  if (reason === null) return []
  const at = reason.search(/; (?=start|run|try|check)/)
  return [{ text: `this manager cannot change the cluster: ${reason.slice(0, at)}`, mend: reason.slice(at + 2) }]
}

/** The times include waits for a CPU, so the limits grow with the timers of a host that is known to be overloaded. */
export function slowness({ cluster, config, history }: DoctorParts): Problem[] {
  if (history.lagShare() >= OVERLOADED_SHARE) return [] // the check of the tables reports that
  const { agreementMs = null, diskMs = null } = cluster.view()?.latency ?? {}
  const multiplier = config.timers.failureDetectionMultiplier
  const isDiskSlow = (diskMs ?? 0) >= SLOW_MS.disk * multiplier
  if (!isDiskSlow && (agreementMs ?? 0) < SLOW_MS.agreement * multiplier) return []
  const times = [...diskMs === null ? [] : [`a sync of cluster.db takes ${Math.round(diskMs)} ms`],
    ...agreementMs === null ? [] : [`a change takes ${Math.round(agreementMs)} ms to reach a majority`]]
  return [{ severity: 'warning', text: times.join(', and '),
    mend: isDiskSlow ? 'give the state directory a faster or less busy disk'
      : 'check the disks and the load of the other managers, and the network between them' }]
}

function hasVoters({ records }: ClusterLink): boolean {
  return (records.voters.get(KEY_VOTERS)?.voters.length ?? 0) > 0
}

function notVoting(link: ClusterLink): Problem[] {
  const { records } = link
  const { maxLevel = Infinity, onPartition } = records.settings.get(KEY_SETTINGS) ?? {}
  const managers = electorateOf(records, []).managers.map(id => records.nodes.get(id)!)
  if (onPartition !== 'majority' || maxLevel < FEATURES.majority || hasVoters(link) || managers.length < VOTERS_MIN)
    return []
  const old = managers.filter(node => !supports(node, 'majority')).map(({ name }) => name)
  return [{
    severity: 'warning',
    text: 'the managers do not vote on changes yet, so a partition can lose one',
    mend: old.length > 0
      ? `upgrade tapmesh on ${old.sort().join(', ')}`
      : 'they start to vote when all of them reach each other; start or remove the managers that are down',
  }]
}
