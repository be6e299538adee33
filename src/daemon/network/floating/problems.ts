// Why a floating address has no holder, or could not move. Pure.
import { needsMajority, shortList } from '../../../cluster/services/placement/minority.ts'
import { shownConstraint, unmetBy } from '../../../cluster/services/spec/constraints.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import type { NodeReport } from './survey.ts'

/** `isOutage`: clients cannot rely on the address now. */
export type FloatingProblem = Readonly<{ text: string; advice: string; isOutage: boolean }>

type Facts = Readonly<{
  records: Pick<ClusterRecords, 'facts' | 'floating'>
  /** A node without a report is assumed to be on the subnet. */
  reports: readonly NodeReport[]
  holder: string | null
}>

const PLURALS: Readonly<Record<string, string>> = { does: 'do', has: 'have', is: 'are' }
const plural = (reason: string): string => reason.replace(/^\w+/, verb => PLURALS[verb] ?? verb)

export function floatingProblems(address: string, { holder, records, reports }: Facts): FloatingProblem[] {
  const { nodes, onPartition } = records.facts
  const constraints = records.floating.get(address)?.constraints ?? []
  const entries = new Map(reports.map(report => [report.id, report.addresses.find(one => one.address === address)]))
  const excluded = [...nodes.values()].flatMap(node => {
    const [unmet] = unmetBy(constraints, node)
    const reason = unmet !== undefined ? `does not meet ${shownConstraint(unmet)}`
      : node.isAlive ? entries.get(node.id)?.obstacle?.text : 'is down'
    return reason === undefined ? [] : { name: node.name, reason, isUnmet: unmet !== undefined }
  })
  const reasons = [...Map.groupBy(excluded, ({ reason }) => reason)].map(([reason, all]) =>
    `${shortList(all.map(({ name }) => name).sort())} ${all.length > 1 ? plural(reason) : reason}`
  ).sort().join('; ')
  const able = nodes.size - excluded.length
  const subject = `floating address ${address}`
  const taken = reports.find(({ id }) => entries.get(id)?.obstacle?.kind === 'taken')
  const otherHost = entries.get(holder ?? '')?.otherHost
  if (taken !== undefined || otherHost != null) {
    const who = taken === undefined ? `the host with MAC ${otherHost} uses it too`
      : `${taken.node} ${entries.get(taken.id)!.obstacle!.text}`
    return [{ isOutage: true, text: `${subject} is not unique: ${who}`,
      advice: 'remove the address from that host, and exclude it from DHCP' }]
  }
  const advice = [
    ...excluded.some(({ isUnmet }) => !isUnmet) ? ['connect another node to its subnet'] : [],
    ...excluded.some(({ isUnmet }) => isUnmet) ? ['change its constraints with `tapmesh address update`'] : [],
  ].join(', or ')
  if (holder !== null) {
    if (able > 1 || nodes.size === 1) return []
    return [{ isOutage: false, text: `${subject} cannot move from ${nodes.get(holder)?.name}: ${reasons}`, advice }]
  }
  const up = [...nodes.values()].filter(({ isAlive }) => isAlive).length
  if (needsMajority(onPartition, nodes) && up * 2 <= nodes.size) {
    return [{ isOutage: true,
      text: `${subject} has no holder here: it needs a majority, and only ${up} of ${nodes.size} nodes can be reached`,
      advice: 'reconnect the other nodes, or remove those that are gone for good with `tapmesh node rm`' }]
  }
  return [able === 0 ? { isOutage: true, text: `no node can hold ${subject}: ${reasons}`, advice }
    : { isOutage: true, text: `${subject} has no holder`,
      advice: 'wait a few seconds if a node has just failed or started; otherwise check gossip with `tapmesh peers`' }]
}
