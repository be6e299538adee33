// Turns the packet workers' reports into observations.
import type { Loop, Loops } from '../../../base/loop.ts'
import { STACK_LABEL } from '../../../cluster/services/spec/stack-label.ts'
import { usesPorts } from '../../../path/policy/packet.ts'
import type { ConnectionReport } from '../../../path/policy/reports.ts'
import type { NodeState } from '../../store/node-state.ts'
import { type Observation, SEVERAL_ADDRESSES } from './connections-log.ts'
import type { Loss } from './connections-losses.ts'
import type { PartyView } from './views.ts'
import type { KnownPeer } from '../policy-tables/peer-numbers.ts'
import { PROTOCOLS } from './gateway-log.ts'
import { type NodePolicies, type Selection, taskNumber } from '../policy-tables/policies.ts'

export const READ_INTERVAL_MS = 250

export type ReportParts = Readonly<{
  loops: Loops
  state: Pick<NodeState, 'networks' | 'tasks'>
  policies: Pick<NodePolicies, 'peerAt' | 'peerNumbers' | 'policyAt' | 'selected'>
  /** Has the sources other than the packet workers record what they have seen. */
  readOthers(): void
  takeReports(): readonly ConnectionReport[]
  /** The number of connections since the last call that the workers could not report. */
  takeUnreported(): number
  record(observation: Observation): void
  lose(loss: Loss): void
}>

/** @param address kept only if no selector could name the task */
export function partyOf(known: KnownPeer | null, address: string | null = null): PartyView {
  if (known === null) return { ...SEVERAL_ADDRESSES, address }
  const { identity: { labels, pod, service }, name } = known
  const stack = labels[STACK_LABEL] ?? null
  return service !== null ? { service, stack, task: null, labels: {}, address: null }
    : { service, stack, task: name, labels, address: Object.keys(labels).length === 0 ? address : null,
      ...pod && { pod: { namespace: pod.namespace, name: pod.name, workload: pod.workload, labels: pod.labels } } }
}

export class ReportReader {
  readonly #parts: ReportParts
  /** The selected tasks, by their number in reports. */
  readonly #tasks = new Map<number, Readonly<{ name: string; selection: Selection }>>()
  readonly #loop: Loop

  constructor(parts: ReportParts) {
    this.#parts = parts
    this.#loop = parts.loops.add(
      { what: 'record the connections that policies select', severity: 'warning', everyMs: READ_INTERVAL_MS },
      () => this.read(),
    )
    parts.policies.selected.watch((id, selection) => {
      // The waiting reports were made under the previous selection.
      if (this.#tasks.has(taskNumber(id))) this.read()
      if (selection === undefined) this.#tasks.delete(taskNumber(id))
      else this.#tasks.set(taskNumber(id), { name: parts.state.tasks.get(id)?.name ?? id, selection })
      if (this.#tasks.size === 0) this.#loop.stopInterval()
      else this.#loop.start()
    })
  }

  read(): void {
    this.#parts.readOthers()
    if (this.#tasks.size === 0) return
    this.loseAny(this.#parts.takeUnreported())
    const reports = this.#parts.takeReports()
    if (reports.length === 0) return
    const networks = new Map(this.#parts.state.networks.list().map(network => [network.vni, network]))
    for (const report of reports) this.#record(report, networks.get(report.vni))
  }

  /** Counts connections that any of the tasks selected now may have had. */
  loseAny(count: number): void {
    if (count === 0) return
    const names = [...this.#tasks.values()].flatMap(({ selection: { egress, ingress } }) =>
      [...ingress?.policies ?? [], ...egress?.policies ?? []].map(({ spec }) => spec.name))
    this.#parts.lose({ count, direction: null, target: null, policies: [...new Set(names)].sort() })
  }

  stop(): void {
    this.#loop.stop()
  }

  #record(report: ConnectionReport, network: Readonly<{ id: string; name: string }> | undefined): void {
    const { lose, policies, record } = this.#parts
    const { count, direction, peer, verdict } = report
    const task = this.#tasks.get(report.task)
    const restriction = task?.selection[direction]
    if (task === undefined || restriction == null || network === undefined) return
    const target = partyOf({ name: task.name, identity: task.selection.identity })
    const scope = { direction, count, target, policies: restriction.policies.map(({ spec }) => spec.name) }
    // A rule that is suggested from a guessed direction would open the wrong port.
    if (report.isAmbiguous) return verdict === 'audited' ? lose(scope) : undefined
    const protocol = PROTOCOLS[report.protocol] ?? String(report.protocol)
    record({
      ...scope, verdict, protocol, network: network.name,
      port: usesPorts(report.protocol) ? report.port : null,
      peer: partyOf(this.#peerOf(report, network.id), String(peer)),
      allowedBy: verdict === 'allowed' ? policies.policyAt(report.policy)?.spec.name ?? null : null,
    })
  }

  #peerOf({ isEndpoint, peer, peerNumber }: ConnectionReport, networkId: string): KnownPeer | null {
    const { policies } = this.#parts
    if (policies.peerNumbers.has(peerNumber)) return policies.peerNumbers.get(peerNumber)
    // The report was made with the previous daemon's tables.
    return isEndpoint ? policies.peerAt(networkId, peer) : null
  }
}
