// Keeps the replacement for a task on a suspended node from writing to a shared volume while that task does.
//
// A node whose disk has failed counts as down, but runs its tasks and can still exchange messages. It cannot publish that a
// task has ended. So the replacement asks that node to stop the slot, and starts when the node confirms that the slot has no
// process there. That node could not restart the task, so the replacement is a standby task: it asks only once it has its
// image, secrets and mounts.
import type { TaskFact } from '../facts.ts'
import type { Word } from '../orders.ts'
import { SLOT_TAKEN } from '../placement/claims.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { slotKey } from '../placement/vacancies.ts'
import { mountedVolumesOn } from '../placement/volume-names.ts'
import { storageOf } from '../spec/volume-storage.ts'
import { volumeKey } from '../volume-rows.ts'
import type { OwnTask } from './own-task.ts'
import type { OwnTasks } from './own-tasks.ts'
import { type Claim, encodePermit, type PermitMessage } from './permit-message.ts'
import type { Step, TaskAgenda } from './step.ts'

/** Between two requests. A node responds only when the slot has no process. */
const RETRY_MS = 200
/** Requests that wait for a step. Further ones are dropped, and their senders ask again. */
const INBOX_MAX = 4096

/** `asked` and `stopped` have the IDs of nodes. */
type Round = { askedMs: number; readonly asked: Set<string>; readonly stopped: Set<string> }

export class SharedWriters {
  readonly #node: string
  readonly #own: OwnTasks
  readonly #due: TaskAgenda
  readonly #rounds = new WeakMap<OwnTask, Round>()
  readonly #inbox: PermitMessage[] = []
  readonly #outbox: Word[] = []

  constructor(node: string, own: OwnTasks, due: TaskAgenda) {
    this.#node = node
    this.#own = own
    this.#due = due
  }

  /** Returns whether to step. */
  hear(message: PermitMessage): boolean {
    if (message.kind === 'stop') return this.#inbox.length < INBOX_MAX && this.#inbox.push(message) > 0
    for (const own of message.claims.flatMap(({ task }) => this.#own.get(task) ?? [])) {
      this.#rounds.get(own)?.stopped.add(message.from)
      this.#due.mark(own.id)
    }
    return true
  }

  /** Responds to the requests. Must be called before the step takes its tasks from the agenda. */
  answer({ mayHaveProcess, now, self }: Step): void {
    const requests = this.#inbox.splice(0)
    // Once its disk works again, the rows decide who has the slot.
    if (self?.isSuspended !== true) return
    for (const { claims, from } of requests) {
      for (const claim of claims) {
        for (const own of this.#own.inSlot(slotKey(claim.service, claim.slot))) {
          own.apply({ type: 'dismissed', error: SLOT_TAKEN }, now)
          this.#due.mark(own.id)
        }
        if (mayHaveProcess?.(claim.service, claim.slot) === false) this.#send('stopped', from, claim)
      }
    }
  }

  /** For a task that has everything else. If it must wait, it asks for the stop of the task that it replaces. */
  mayStart(step: Step, own: OwnTask, plan: SlotPlan): boolean {
    const { facts, now } = step
    const nodes = this.#awaitedNodes(step, own, plan)
    if (nodes.length === 0) return true
    const round = this.#rounds.get(own) ?? { askedMs: -Infinity, asked: new Set(), stopped: new Set() }
    this.#rounds.set(own, round)
    if (now.nowMs >= round.askedMs + RETRY_MS) {
      round.askedMs = now.nowMs
      for (const node of nodes) this.#send('stop', node, { task: own.id, service: own.row.service, slot: own.row.slot })
    }
    for (const node of nodes) round.asked.add(node)
    const name = facts.nodes.get(nodes[0]!)?.name ?? nodes[0]
    const error = `waiting for the task on ${name} to exit, because it writes to a shared volume; `
      + `if it remains, repair the disk of ${name} or shut that node down`
    own.apply({ type: 'delayed', error }, now)
    this.#due.markAt(own.id, round.askedMs + RETRY_MS)
    return false
  }

  takeWords(): Word[] {
    return this.#outbox.splice(0)
  }

  #awaitedNodes(step: Step, own: OwnTask, plan: SlotPlan): string[] {
    const round = this.#rounds.get(own)
    // A node that recovers meanwhile shows the end of its task in a row.
    const recovered = [...plan.leaving, ...plan.losers].filter(({ node }) => round?.asked.has(node) === true)
    return [...new Set([...suspendedWriters(step, plan), ...recovered].map(({ node }) => node))]
      .filter(node => round?.stopped.has(node) !== true)
  }

  #send(kind: 'stop' | 'stopped', to: string, claim: Claim): void {
    const octets = encodePermit({ kind, from: this.#node, roster: '', claims: [claim] })
    // A request waits for the claim to be on disk. The confirmation relies on no row.
    this.#outbox.push({ to, octets, ...kind === 'stopped' && { skipsDisk: true } })
  }
}

/** The tasks of a slot that may write to a shared volume on a suspended node. */
export function suspendedWriters(step: Step, plan: SlotPlan): TaskFact[] {
  return plan.lost.filter(task =>
    step.facts.nodes.get(task.node)?.hasDiskFault === true && writesShared(step, plan, task)
  )
}

function writesShared({ facts }: Step, { service, slot }: SlotPlan, { node }: TaskFact): boolean {
  const mounts = service.spec.task.mounts?.filter(({ readOnly, type }) => type === 'volume' && readOnly !== true) ?? []
  if (mounts.some(({ driverOptions, labels }) => storageOf(driverOptions, labels) === 'shared')) return true
  const writing = { ...service, spec: { ...service.spec, task: { ...service.spec.task, mounts } } }
  return mountedVolumesOn(writing, slot, facts.nodes.get(node))
    .some(name => facts.volumes.get(volumeKey(node, name))?.storage === 'shared')
}
