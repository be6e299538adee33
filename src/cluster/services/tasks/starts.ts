// Takes a claimed task to its start: it waits for competing claims, network policies and addresses, and a standby task
// also for the end of the task that it replaces.
import { isHeld } from '../../leases/allocator.ts'
import { missingPolicies } from '../../policy/service-marks.ts'
import { filesOf } from '../../secrets/rows.ts'
import type { ServiceFact } from '../facts.ts'
import type { StartOrder } from '../orders.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { VANISHED_MS } from '../placement/vacancies.ts'
import { leaseKey } from '../rows.ts'
import { leaseSlot } from '../slots.ts'
import type { MajorityGate } from './majority-gate.ts'
import type { OwnTask } from './own-task.ts'
import type { Permits } from './permits.ts'
import type { Reservations } from './reservations.ts'
import type { SharedWriters } from './shared-writers.ts'
import type { Step, TaskAgenda } from './step.ts'
import { isLaunched } from './task-state.ts'
import type { Terms } from './terms.ts'

/** Between a claim and the start: a competing claim arrives within this time. */
const SETTLE_MS = 100
/** After this, the task reports a missing address or policy, and keeps waiting. */
const LEASE_WAIT_MS = 5000
/** How often that report is updated. */
const LACK_LOOK_MS = 1000
/** How often a task checks whether an earlier process has left its slot. */
const OCCUPANT_POLL_MS = 100

export class Starts {
  readonly #due: TaskAgenda
  readonly #terms: Terms
  readonly #permits: Permits
  readonly #gate: MajorityGate
  readonly #reservations: Reservations
  readonly #writers: SharedWriters
  /** Shared by the tasks that were claimed together: when one of them last got its addresses. */
  readonly #batches = new WeakMap<OwnTask, { servedMs: number }>()
  /** Of standby tasks: since when the node of the task that they replace has been unreachable. */
  readonly #orphanedMs = new WeakMap<OwnTask, number>()

  constructor(due: TaskAgenda, terms: Terms, permits: Permits, gate: MajorityGate, reservations: Reservations,
    writers: SharedWriters) {
    this.#due = due
    this.#terms = terms
    this.#permits = permits
    this.#gate = gate
    this.#reservations = reservations
    this.#writers = writers
  }

  /** @param tasks claimed in one step */
  add(tasks: readonly OwnTask[], nowMs: number): void {
    const batch = { servedMs: nowMs }
    for (const own of tasks) this.#batches.set(own, batch)
  }

  /** Launches a task if it has everything that it needs. */
  launch(step: Step, own: OwnTask, plan: SlotPlan): StartOrder | null {
    const { service } = plan
    const { decider, facts, now, self } = step
    if (self === undefined || !own.isLive || isLaunched(own.state) || this.#terms.holdsBack(own)) return null
    if (this.#reservations.holdsBack(own.id)) return null
    const awaitsManager = facts.managers.length === 0 && facts.restarting.some(({ role }) => role === 'manager')
    if (awaitsManager && filesOf(service.spec.task).length > 0) return null
    const isAlone = facts.nodes.size - facts.awayCount === Number(self.isAlive)
    if (!isAlone && this.#due.mustWait(own, now.nowMs, this.#reservations.announcedMs(own) + SETTLE_MS)) return null
    own.apply({ type: 'settled' }, now)
    const networks = this.#hasPolicies(step, service, own) ? this.#addresses(step, service, own) : null
    if (networks === null) return null
    if (own.row.standby === undefined && !this.#isSlotFree(step, own, plan)) return null
    this.#batches.get(own)!.servedMs = now.nowMs
    own.apply({ type: 'launched', hasImage: service.spec.task.image !== undefined }, now)
    const { slot, standby } = own.row
    const { listens } = decider.slotsOf(service.id)!
    return { task: own.id, service, slot, node: self, networks, isStandby: standby !== undefined, listens }
  }

  /** Releases a standby task that has its slot to itself. */
  release(step: Step, own: OwnTask, plan: SlotPlan): void {
    const { now } = step
    if (own.state.phase !== 'standby') return
    if (!plan.lost.some(({ id }) => id === own.row.replaces)) this.#orphanedMs.delete(own)
    else if (!this.#orphanedMs.has(own)) this.#orphanedMs.set(own, now.nowMs)
    if (plan.holder?.id !== own.id || plan.leaving.length > 0 || this.#terms.holdsBack(own)) return
    if (this.#due.mustWait(own, now.nowMs, (this.#orphanedMs.get(own) ?? -Infinity) + VANISHED_MS)) return
    if (this.#isSlotFree(step, own, plan)) own.apply({ type: 'released' }, now)
  }

  #isSlotFree(step: Step, own: OwnTask, plan: SlotPlan): boolean {
    const { now, occupantOf } = step
    const error = occupantOf?.(own.row.service, own.row.slot) ?? this.#permits.whyVolumeIsBusy(step, plan)
    if (error === null) {
      return this.#permits.acquire(step, own, plan) && this.#gate.mayStart(step, own)
        && this.#writers.mayStart(step, own, plan)
    }
    own.apply({ type: 'delayed', error }, now)
    this.#due.markAt(own.id, now.nowMs + OCCUPANT_POLL_MS)
    return false
  }

  /** Whether the policies that restrict a service have arrived. */
  #hasPolicies({ facts, now }: Step, service: ServiceFact, own: OwnTask): boolean {
    const [missing] = missingPolicies(facts.rows.get(service.id)?.awaitedPolicies, facts.policyStamps)
    if (missing === undefined) return true
    this.#due.awaited.set(own.id, missing)
    if (this.#due.mustWait(own, now.nowMs, own.sinceMs + LEASE_WAIT_MS)) return false
    const error = `waiting for network policy ${missing}; if \`tapmesh policy ls\` on a manager does not list it, `
      + `run \`tapmesh service update --force ${service.spec.name}\``
    own.apply({ type: 'delayed', error }, now)
    this.#due.markAt(own.id, now.nowMs + LACK_LOOK_MS)
    return false
  }

  /** Null while one of them is missing. */
  #addresses({ facts, lackOf, now }: Step, service: ServiceFact, own: OwnTask): StartOrder['networks'] | null {
    const slot = leaseSlot(own.row.slot, own.row.side)
    const networks: StartOrder['networks'][number][] = []
    for (const { id: network } of service.spec.task.networks) {
      const known = facts.networks.get(network)
      const key = leaseKey(network, { kind: 'slot', service: service.id, slot })
      const lease = facts.leases.get(key)
      if (known !== undefined && isHeld(lease)) {
        networks.push({ network, address: lease.address, lease: key })
        continue
      }
      this.#due.awaited.set(own.id, known === undefined ? network : key)
      if (this.#due.mustWait(own, now.nowMs, this.#batches.get(own)!.servedMs + LEASE_WAIT_MS)) return null
      const error = known === undefined ? `network ${network} not found`
        : (lackOf?.(network, key) ?? `waiting for an IP address on network ${known.name}`)
      own.apply({ type: 'delayed', error }, now)
      this.#due.markAt(own.id, now.nowMs + LACK_LOOK_MS)
      return null
    }
    return networks
  }
}
