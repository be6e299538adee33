// Turns the packet workers' reports into observations, while the tasks and their addresses are still known.
import type { Cancel, Clock } from '../../../base/clock.ts'
import { STACK_LABEL } from '../../../cluster/services/stack-label.ts'
import type { ConnectionReport } from '../../../path/policy/reports.ts'
import type { NodeState } from '../../store/node-state.ts'
import { type Observation, SEVERAL_ADDRESSES } from './connections-log.ts'
import type { PartyView } from './views.ts'
import { type KnownPeer, type NodePolicies, type Selection, taskNumber } from './policies.ts'

export const READ_INTERVAL_MS = 250
const PROTOCOLS: Readonly<Record<number, string>> = { 1: 'icmp', 6: 'tcp', 17: 'udp', 58: 'icmp' }

export type ReportParts = Readonly<{
  clock: Clock
  state: Pick<NodeState, 'networks' | 'tasks'>
  policies: Pick<NodePolicies, 'peerAt' | 'policyAt' | 'selected'>
  takeReports(): readonly ConnectionReport[]
  record(observation: Observation): void
  lose(count: number): void
}>

/** @param address kept only if no selector could name the task */
export function partyOf(known: KnownPeer | null, address: string | null = null): PartyView {
  if (known === null) return { ...SEVERAL_ADDRESSES, address }
  const { identity: { labels, service }, name } = known
  const stack = labels[STACK_LABEL] ?? null
  return service !== null ? { service, stack, task: null, labels: {}, address: null }
    : { service, stack, task: name, labels, address: Object.keys(labels).length === 0 ? address : null }
}

export class ReportReader {
  readonly #parts: ReportParts
  /** The selected tasks, by their number in reports. */
  readonly #tasks = new Map<number, Readonly<{ name: string; selection: Selection }>>()
  #cancel: Cancel | undefined

  constructor(parts: ReportParts) {
    this.#parts = parts
    parts.policies.selected.watch((id, selection) => {
      // The waiting reports were made under the previous selection.
      if (this.#tasks.has(taskNumber(id))) this.read()
      if (selection === undefined) this.#tasks.delete(taskNumber(id))
      else this.#tasks.set(taskNumber(id), { name: parts.state.tasks.get(id)?.name ?? id, selection })
      if (this.#tasks.size === 0) this.stop()
      else this.#cancel ??= parts.clock.every(READ_INTERVAL_MS, () => this.read())
    })
  }

  read(): void {
    if (this.#tasks.size === 0) return
    const reports = this.#parts.takeReports()
    if (reports.length === 0) return
    const networks = new Map(this.#parts.state.networks.list().map(network => [network.vni, network]))
    for (const report of reports) this.#record(report, networks.get(report.vni))
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  #record(report: ConnectionReport, network: Readonly<{ id: string; name: string }> | undefined): void {
    const { lose, policies, record } = this.#parts
    const { count, direction, peer, verdict } = report
    const task = this.#tasks.get(report.task)
    const restriction = task?.selection[direction]
    if (task === undefined || restriction == null || network === undefined) return
    // A rule that is suggested from a guessed direction would open the wrong port.
    if (report.isAmbiguous) return verdict === 'audited' ? lose(count) : undefined
    const protocol = PROTOCOLS[report.protocol] ?? String(report.protocol)
    record({
      direction, verdict, count, protocol, network: network.name,
      port: protocol === 'tcp' || protocol === 'udp' ? report.port : null,
      target: partyOf({ name: task.name, identity: task.selection.identity }),
      peer: partyOf(report.isEndpoint ? policies.peerAt(network.id, peer) : null, String(peer)),
      policies: restriction.policies.map(({ spec }) => spec.name),
      allowedBy: verdict === 'allowed' ? policies.policyAt(report.policy)?.spec.name ?? null : null,
    })
  }
}
