// Mutual exclusion for the slots of services with `--on-node-loss wait`, after Ricart and Agrawala, with the
// optimization of Carvalho and Roucairol.
//
// A task starts only on the node that owns its slot. A node becomes the owner when every other node has granted a
// permit. It grants none while it has a process in the slot or is asking for the slot itself, and it stops being the
// owner, on disk, before it grants one. So there is at most one owner, whichever rows the nodes have seen, and the owner
// restarts its task without asking again. Of two nodes that ask at once, claims.ts makes one withdraw.
//
// A volume outlasts the number of its slot and the name of its service. So the task of a slot that no longer exists also
// keeps others from the volumes that it has used: on its own node, and on every node if the volume is shared.
import { createHash } from 'node:crypto'
import type { NodeFact, ServiceFact } from '../facts.ts'
import type { Word } from '../orders.ts'
import { isRemovedSlot } from '../placement/former-slots.ts'
import { shortList } from '../placement/minority.ts'
import { nodeArgument, removalAdvice } from '../placement/node-removal.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { slotKey, slotOfKey } from '../placement/vacancies.ts'
import { mountedVolumesOn } from '../placement/volume-names.ts'
import { isExclusive } from '../spec/node-loss.ts'
import { type VolumeFact, volumeKey } from '../volume-rows.ts'
import type { OwnTask } from './own-task.ts'
import type { OwnTasks } from './own-tasks.ts'
import { type Claim, encodePermit, PERMIT_CLAIMS_MAX, type PermitMessage } from './permit-message.ts'
import type { Step, TaskAgenda } from './step.ts'
import { isLaunched } from './task-state.ts'

/** Between two requests to a node. A refusal is not sent. */
const RETRY_MS = 200
/** After this, a task reports what it waits for, and asks only this often. */
const SLOW_MS = 2000
/** Requests that wait for a step. Further ones are dropped, and their senders ask again. */
const INBOX_MAX = 4096

type Round = { readonly sinceMs: number; askedMs: number; readonly grantedBy: Set<string> }
type Outgoing = Readonly<{ kind: PermitMessage['kind']; to: string; claim: Claim }>

export class Permits {
  readonly #node: string
  readonly #own: OwnTasks
  readonly #due: TaskAgenda
  /** The tasks that have started to ask. */
  readonly #rounds = new WeakMap<OwnTask, Round>()
  readonly #inbox: PermitMessage[] = []
  readonly #outbox: Outgoing[] = []

  constructor(node: string, own: OwnTasks, due: TaskAgenda) {
    this.#node = node
    this.#own = own
    this.#due = due
  }

  /** Returns whether to step. */
  hear(message: PermitMessage): boolean {
    if (message.kind === 'request') return this.#inbox.length < INBOX_MAX && this.#inbox.push(message) > 0
    for (const own of message.claims.flatMap(({ task }) => this.#own.get(task) ?? [])) {
      this.#rounds.get(own)?.grantedBy.add(message.from)
      this.#due.mark(own.id)
    }
    return true
  }

  /** Responds to the requests. Must be called before the step takes its tasks from the agenda. */
  answer(step: Step): void {
    if (this.#inbox.length === 0) return
    const roster = rosterOf(step)
    // A node that knows other nodes than this one does might not ask all of them.
    for (const { claims, from } of this.#inbox.splice(0).filter(message => message.roster === roster)) {
      for (const claim of claims) if (this.#yields(step, claim)) this.#outbox.push({ kind: 'grant', to: from, claim })
    }
  }

  /** Whether a task may have a process. If not, it asks for its slot. */
  acquire(step: Step, own: OwnTask, plan: SlotPlan): boolean {
    if (!isExclusive(plan.service)) return true
    const local = this.#own.inSlot(slotKey(plan.service.id, plan.slot))
    if (plan.holder?.id !== own.id || local.some(other => other !== own && this.#isBusy(other))) return false
    const isOwner = local.some(({ row }) => row.ownsSlot) || this.#ask(step, own)
    if (isOwner) own.setOwnsSlot(true)
    return isOwner
  }

  /** Why a slot cannot have its volumes on this node yet; null if it can. */
  whyVolumeIsBusy(step: Step, { service, slot }: SlotPlan): string | null {
    const [volume] = isExclusive(service) ? this.#busyVolumes(step, service, slot) : []
    return volume === undefined ? null : `waiting for an earlier task that uses volume "${volume.name}" to exit`
  }

  takeWords(step: Step): Word[] {
    if (this.#outbox.length === 0) return []
    const roster = rosterOf(step)
    const words: Word[] = []
    for (const all of Map.groupBy(this.#outbox.splice(0), ({ kind, to }) => `${kind} ${to}`).values()) {
      const { kind, to } = all[0]!
      for (let at = 0; at < all.length; at += PERMIT_CLAIMS_MAX) {
        const claims = all.slice(at, at + PERMIT_CLAIMS_MAX).map(({ claim }) => claim)
        words.push({ to, octets: encodePermit({ kind, from: this.#node, roster, claims }) })
      }
    }
    return words
  }

  /** An owner first gives up the slot, and grants the next request, when that is saved. */
  #yields(step: Step, { service, slot }: Claim): boolean {
    const { facts, isSaved, occupantOf } = step
    // Until this node knows of the option, it would start a task without asking.
    if (!isExclusive(facts.services.get(service))) return false
    // Until it knows of the slot, it does not know which slots that one replaces.
    if (isRemovedSlot(facts, slotKey(service, slot))) return false
    const busy = this.#busyVolumes(step, facts.services.get(service)!, slot)
    if (busy.some(({ storage }) => storage === 'shared')) return false
    const local = this.#own.inSlot(slotKey(service, slot))
    if (local.some(own => this.#isBusy(own)) || (occupantOf?.(service, slot) ?? null) !== null) return false
    const owners = local.filter(({ row }) => row.ownsSlot)
    for (const own of owners) {
      own.setOwnsSlot(false)
      this.#due.mark(own.id)
    }
    return owners.length === 0 && isSaved?.() !== false && local.every(own => !this.#own.facts.get(own.id)?.ownsSlot)
  }

  /** This node's volumes of a slot on which the task of a removed slot may still have a process. */
  #busyVolumes({ facts, occupantOf, self }: Step, service: ServiceFact, slot: string): VolumeFact[] {
    const hasProcess = (key: string): boolean => {
      const former = slotOfKey(key)
      return this.#own.inSlot(key).some(own => this.#isBusy(own))
        || (occupantOf?.(former.service, former.slot) ?? null) !== null
    }
    return mountedVolumesOn(service, slot, self)
      .flatMap(name => facts.volumes.get(volumeKey(this.#node, name)) ?? [])
      .filter(({ uses }) => Object.keys(uses).some(key => isRemovedSlot(facts, key) && hasProcess(key)))
  }

  /** Whether a task is asking for its slot, or may have a process. */
  #isBusy(own: OwnTask): boolean {
    const { row, state } = own
    const isOnStandby = row.standby !== undefined && (state.phase === 'preparing' || state.phase === 'standby')
    return own.isLive && (this.#rounds.has(own) || (isLaunched(state) && !isOnStandby))
  }

  /** Returns whether all other nodes have granted a permit. */
  #ask({ facts, now, unlisted }: Step, own: OwnTask): boolean {
    const { nowMs } = now
    const [unknown] = unlisted?.() ?? []
    if (unknown !== undefined) {
      const advice = removalAdvice({ id: unknown, name: unknown }, facts.volumesOn, `-f ${unknown}`)
      const error = `waiting for node ${unknown}, which is not listed; ${advice}`
      if (own.state.phase !== 'running') own.apply({ type: 'delayed', error }, now)
      return !this.#due.mustWait(own, nowMs, nowMs + RETRY_MS)
    }
    const round = this.#rounds.get(own) ?? { sinceMs: nowMs, askedMs: -Infinity, grantedBy: new Set() }
    this.#rounds.set(own, round)
    const missing = [...facts.nodes.values()].filter(({ id }) => id !== this.#node && !round.grantedBy.has(id))
    if (missing.length === 0) return true
    const reachable = missing.filter(({ isAlive }) => isAlive)
    const nextMs = (): number => round.askedMs + (round.askedMs < round.sinceMs + SLOW_MS ? RETRY_MS : SLOW_MS)
    if (reachable.length > 0 && nowMs >= nextMs()) {
      round.askedMs = nowMs
      const claim = { task: own.id, service: own.row.service, slot: own.row.slot }
      for (const { id } of reachable) this.#outbox.push({ kind: 'request', to: id, claim })
    }
    if (reachable.length > 0) this.#due.markAt(own.id, nextMs())
    if (own.state.phase !== 'running' && !this.#due.mustWait(own, nowMs, round.sinceMs + SLOW_MS)) {
      own.apply({ type: 'delayed', error: waitingText(missing, facts) }, now)
    }
    return false
  }
}

function rosterOf({ facts }: Step): string {
  return createHash('sha256').update([...facts.nodes.keys()].sort().join()).digest('hex').slice(0, 16)
}

function waitingText(missing: readonly NodeFact[], facts: Step['facts']): string {
  const down = missing.filter(({ isAlive }) => !isAlive)
  const names = (down.length > 0 ? down : missing).map(({ name }) => name).sort()
  const text = `waiting for ${shortList(names)} to confirm that no task of this slot runs there`
  const first = down.find(({ name }) => name === names[0])
  if (first === undefined) return text
  return `${text}; ${removalAdvice(first, facts.volumesOn, nodeArgument(first, facts.nodes.values()))}`
}
