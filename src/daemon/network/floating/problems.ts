// Why a floating address has no holder, is not fully served, or could not move. Pure.
import { IMPEDIMENT_TEXTS, type ImpedimentKind } from '../../../cluster/floating/fitness.ts'
import { needsMajority, shortList } from '../../../cluster/services/placement/minority.ts'
import { shownConstraint, unmetBy } from '../../../cluster/services/spec/constraints.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { isPublishedOn } from './followed.ts'
import type { NodeReport } from './survey.ts'

/** `isOutage`: clients cannot rely on the address now. */
export type FloatingProblem = Readonly<{ text: string; advice: string; isOutage: boolean }>

type Facts = Readonly<{
  records: Pick<ClusterRecords, 'facts' | 'floating'>
  /** A node without a report is assumed to be on the subnet. */
  reports: readonly NodeReport[]
  holder: string | null
  /** For a holder without a report. */
  holderImpediments: readonly ImpedimentKind[]
}>

/** By the reason for which a node cannot hold an address. */
const ADVICE = {
  node: 'start the nodes that are down',
  down: 'repair the interface',
  elsewhere: 'connect another node to its subnet',
  constraint: 'change its constraints with `tapmesh address update`',
} as const
const IMPEDIMENT_ADVICE: Readonly<Record<ImpedimentKind, string>> = {
  lan: 'check its switch port and VLAN',
  tunnels: 'check the tunnels with `tapmesh peers`',
  port: 'stop that program',
  task: 'run a task on a node that may hold the address, or publish the port in ingress mode',
}
const PLURALS: Readonly<Record<string, string>> = { does: 'do', has: 'have', is: 'are' }
const plural = (reason: string): string => reason.replace(/^\w+/, verb => PLURALS[verb] ?? verb)

export function floatingProblems(address: string, facts: Facts): FloatingProblem[] {
  return [...holderProblems(address, facts), ...absentServices(address, facts.records)]
}

function absentServices(address: string, { facts, floating }: Facts['records']): FloatingProblem[] {
  return (floating.get(address)?.services ?? []).flatMap(name => {
    const service = [...facts.services.values()].find(({ spec }) => spec.name === name)
    if (service !== undefined && isPublishedOn(address, service.spec.ports)) return []
    const [cause, step] = service === undefined ? ['does not exist', 'create the service']
      : ['publishes no port on it', 'publish a port']
    return { isOutage: false, text: `floating address ${address} follows service ${name}, which ${cause}`,
      advice: `${step}, or run \`tapmesh address update --service-rm ${name} ${address}\`` }
  })
}

function holderProblems(address: string,
  { holder, holderImpediments, records, reports }: Facts): FloatingProblem[] {
  const { nodes, onPartition } = records.facts
  const { constraints = [], onPartition: ownRule } = records.floating.get(address) ?? {}
  const entries = new Map(reports.map(report => [report.id, report.addresses.find(one => one.address === address)]))
  const excluded = [...nodes.values()].flatMap(node => {
    const [unmet] = unmetBy(constraints, node)
    const obstacle = entries.get(node.id)?.obstacle
    const [kind, reason] = unmet !== undefined ? ['constraint', `does not meet ${shownConstraint(unmet)}`] as const
      : node.isAlive ? [obstacle?.kind, obstacle?.text] : ['node', 'is down'] as const
    return reason === undefined ? [] : { id: node.id, name: node.name, reason, kind }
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
  const advice = Object.entries(ADVICE).filter(([kind]) => excluded.some(one => one.kind === kind))
    .map(([, text]) => text).join(', or ')
  if (holder !== null) {
    const name = nodes.get(holder)?.name
    const text = `${subject} is on ${name}, and no other node could take it over: ${reasons}`
    const own = entries.get(holder)?.impediments
      ?? holderImpediments.map(kind => ({ kind, text: IMPEDIMENT_TEXTS[kind], isOutage: false }))
    // Other checks report the tunnels and ports of the other nodes.
    const cutOff = reports.filter(({ id }) => id !== holder && !excluded.some(one => one.id === id))
      .flatMap(({ id, node }) =>
        (entries.get(id)?.impediments ?? []).filter(({ kind }) => kind === 'lan')
          .map(one => `${subject} could not be served by ${node}, which ${one.text}`)
      )
    return [
      ...own.map(one => ({ isOutage: one.isOutage, text: `${subject} is on ${name}, which ${one.text}`,
        advice: IMPEDIMENT_ADVICE[one.kind] })
      ),
      ...cutOff.map(one => ({ isOutage: false, text: one, advice: IMPEDIMENT_ADVICE.lan })),
      ...able > 1 || nodes.size === 1 ? [] : [{ isOutage: false, text, advice }],
    ]
  }
  const up = [...nodes.values()].filter(({ isAlive }) => isAlive).length
  if (needsMajority(ownRule ?? onPartition, nodes) && up * 2 <= nodes.size) {
    return [{ isOutage: true,
      text: `${subject} has no holder here: it needs a majority, and only ${up} of ${nodes.size} nodes can be reached`,
      advice: 'reconnect the other nodes, or remove those that are gone for good with `tapmesh node rm`' }]
  }
  return [able === 0 ? { isOutage: true, text: `no node can hold ${subject}: ${reasons}`, advice }
    : { isOutage: true, text: `${subject} has no holder`,
      advice: 'wait a few seconds if a node has just failed or started; otherwise check gossip with `tapmesh peers`' }]
}
