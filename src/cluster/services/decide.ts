// What is to become of every slot of every service, as the rows are now: who has it, or on which
// node its next task is to be started, or why on none. It is asked by each node, and by whoever
// shows services; all of them get the same answer from the same rows.
import { knowsStandby } from './abilities.ts'
import { type Circumstances, compareText, homeOf, settleSlot, type SlotState } from './claims.ts'
import type { NodeFact, ServiceFact, TaskFact } from './facts.ts'
import { Placement } from './placement.ts'
import { restartAfter } from './restarts.ts'
import type { RolloutRow } from './rows.ts'
import { drainedNodes, wantedSlots } from './slots.ts'
import { isCurrent } from './templates.ts'
import { volumeOf, volumeTaskOf } from './volume-homes.ts'

export type OrchestrationFacts = Readonly<{
  nodes: readonly NodeFact[]
  services: readonly ServiceFact[]
  /** By service id. */
  rollouts: ReadonlyMap<string, RolloutRow>
  /** Also those of nodes that are not here, and of services that are no more. */
  tasks: readonly TaskFact[]
}>

export type SlotPlan = SlotState & Readonly<{
  service: ServiceFact
  /** Not so after the service was made smaller: what runs in it is to stop. */
  isWanted: boolean
  /** Another task is to be started in it, if there is a node for it and `delayMs` says when. */
  isVacant: boolean
  /** The node that is to start a task in it; null: none is needed, or none fits. */
  node: string | null
  /** Nodes that may start it when that one does not, as one of an older version may. */
  others: readonly string[]
  /** After the last task's end so long is waited; null: there will be no other. */
  delayMs: number | null
  /** Why a slot that nobody has is not given to a node, or gets no other task; else empty. */
  reason: string
}>

/** By service id, then slots in order. */
export type Plans = ReadonlyMap<string, readonly SlotPlan[]>

export type PlanOf = (task: Pick<TaskFact, 'service' | 'slot'>) => SlotPlan | undefined

/** The plan of the slot that a task is in. */
export function slotIndex(plans: Plans): PlanOf {
  const bySlot = new Map([...plans].map(([id, slots]) =>
    [id, new Map(slots.map(plan => [plan.slot, plan]))]))
  return ({ service, slot }) => bySlot.get(service)?.get(slot)
}

export function decide(facts: OrchestrationFacts): Plans {
  return new Decider().decide(facts)
}

/** What was found of a service before, and what it was found by. */
type Found = Readonly<{
  spec: ServiceFact['spec']
  generation: number
  rollout: RolloutRow | undefined
  drained: ReadonlySet<string>
  hasStandby: boolean
  /** By slot, in their order. */
  slots: ReadonlyMap<string, Readonly<{ tasks: readonly TaskFact[]; state: SlotState }>>
}>

const NO_TASKS: readonly TaskFact[] = []

/**
 * decide(), for who asks after each change. Few slots differ then from what they were: of the
 * others, with the same objects as facts, the state is not found anew.
 */
export class Decider {
  #found = new Map<string, Found>()

  decide(facts: OrchestrationFacts): Plans {
    const before = this.#found
    this.#found = new Map()
    const placement = new Placement(facts.nodes, facts.tasks, facts.services)
    const drained = drainedNodes(facts.nodes)
    const alive = new Set(facts.nodes.filter(node => node.isAlive).map(node => node.id))
    const byService = Map.groupBy(facts.tasks, task => task.service)
    const services = [...facts.services].sort((a, b) => compareText(a.id, b.id))
    const hasStandby = facts.nodes.every(node => !node.isAlive || knowsStandby(node.labels))
    const settled = services.map(service => {
      const circumstances = { service, rollout: facts.rollouts.get(service.id), drained, hasStandby }
      const wanted = new Set(wantedSlots(service, facts.nodes)
        .filter(slot => service.spec.mode === 'replicated' || alive.has(slot)))
      const found = find(circumstances, wanted, byService.get(service.id) ?? NO_TASKS, before.get(service.id))
      this.#found.set(service.id, found)
      const states = [...found.slots.values()].map(({ state }) => state)
      for (const { handover, holder, successor } of hasStandby ? states : []) {
        if (successor !== null) placement.recount(holder!, -1, handover === 'standby')
      }
      return { circumstances, wanted, states }
    })
    return new Map(settled.map(({ circumstances, states, wanted }) => {
      const { service } = circumstances
      // Those that stay where they were come first: new ones are spread around them.
      const staying = new Map(states.filter(state => wanted.has(state.slot)).map(state =>
        [state.slot, nextTask(placement, circumstances, state)]))
      return [service.id, states.map(state => {
        const isWanted = wanted.has(state.slot)
        const next = !isWanted ? NOTHING
          : staying.get(state.slot) ?? spreadTask(placement, service, state)
        return planOf(service, state, next, isWanted)
      })]
    }))
  }
}

/** Field by field: there is one for each slot at each step, and spreads are slow. */
function planOf(service: ServiceFact, { slot, holder, handover, successor, losers, leaving, lost, ended }: SlotState,
  { isVacant, node, others, delayMs, reason }: NextTask, isWanted: boolean): SlotPlan {
  return { slot, holder, handover, successor, losers, leaving, lost, ended, isVacant, node, others, delayMs, reason,
    service, isWanted }
}

function find(circumstances: Circumstances, wanted: ReadonlySet<string>,
  tasks: readonly TaskFact[], before: Found | undefined): Found {
  const { drained, hasStandby, rollout, service: { generation, spec } } = circumstances
  const bySlot = Map.groupBy(tasks, task => task.slot)
  const names = new Set([...wanted, ...bySlot.keys()])
  const known = before?.slots ?? new Map<string, never>()
  const isOrdered = known.size === names.size && [...known.keys()].every(slot => names.has(slot))
  const mayKeep = before?.spec === spec && before.generation === generation
    && before.rollout === rollout && before.hasStandby === hasStandby && isSameSet(before.drained, drained)
  const slots = isOrdered ? known.keys() : [...names].sort(compareSlots)
  return { spec, generation, rollout, drained, hasStandby, slots: new Map([...slots].map(slot => {
    const own = bySlot.get(slot) ?? NO_TASKS
    const last = mayKeep ? known.get(slot) : undefined
    return [slot, last !== undefined && isSame(last.tasks, own) ? last
      : { tasks: own, state: settleSlot(circumstances, slot, own) }]
  })) }
}

function isSameSet(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && [...a].every(one => b.has(one))
}

function isSame(a: readonly TaskFact[], b: readonly TaskFact[]): boolean {
  return a.length === b.length && a.every((task, n) => task === b[n])
}

type NextTask = Pick<SlotPlan, 'isVacant' | 'node' | 'others' | 'delayMs' | 'reason'>

const NOTHING: NextTask = { isVacant: false, node: null, others: [], delayMs: 0, reason: '' }

/** Null when another node has to be found. */
function nextTask(placement: Placement, circumstances: Circumstances, state: SlotState): NextTask | null {
  if (!isVacant(state)) return NOTHING
  const { hasStandby, rollout, service } = circumstances
  const { handover, holder } = state
  if (holder === null || !hasStandby) return stayingTask(placement, service, state, false)
  const mayMove = isCurrent(holder, service) ? rollout?.moving?.includes(holder.id) === true : service.spreads === true
  const moves = mayMove && placement.isCrowded(service, holder.node)
  placement.recount(holder, -1, handover === 'standby')
  const next = stayingTask(placement, service, state, moves) ?? spreadTask(placement, service, state)
  if (next.node === null) placement.recount(holder, 1, handover === 'standby')
  return next
}

/** @param moves only a volume keeps the slot on its node */
function stayingTask(placement: Placement, service: ServiceFact, state: SlotState, moves: boolean): NextTask | null {
  const { delayMs, reason } = restartAfter(service, state.ended[0])
  if (delayMs === null) return { ...NOTHING, isVacant: true, delayMs, reason }
  const keeper = volumeTaskOf(service, state)
  const tied = keeper === null ? null
    : placement.stayWithVolume(service, keeper.node, volumeOf(service.spec, state.slot)!)
  if (tied !== null) return { ...tied, isVacant: true, others: [], delayMs }
  const node = moves ? null : placement.stay(service, homeOf(state))
  return node === null ? null
    : { isVacant: true, node, others: placement.othersFor(service, node), delayMs, reason: '' }
}

function spreadTask(placement: Placement, service: ServiceFact, state: SlotState): NextTask {
  const { delayMs } = restartAfter(service, state.ended[0])
  const chosen = placement.choose(service, state.slot)
  return { ...chosen, isVacant: true, others: placement.othersFor(service, chosen.node), delayMs }
}

function isVacant({ handover, holder, leaving, successor }: SlotState): boolean {
  return leaving.length === 0 && (holder === null || (handover !== null && successor === null))
}

/** "2" before "10", and names after numbers. */
function compareSlots(a: string, b: string): number {
  const [x, y] = [Number(a), Number(b)]
  return x - y || Number(Number.isNaN(x)) - Number(Number.isNaN(y)) || compareText(a, b)
}
