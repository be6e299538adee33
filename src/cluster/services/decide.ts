// What is to become of every slot of every service, as the rows are now: who has it, or on which
// node its next task is to be started, or why on none. It is asked by each node, and by whoever
// shows services; all of them get the same answer from the same rows.
import { compareText, homeOf, isReplacedLater, settleSlot, type SlotState } from './claims.ts'
import type { NodeFact, ServiceFact, TaskFact } from './facts.ts'
import { Placement } from './placement.ts'
import { restartAfter } from './restarts.ts'
import type { RolloutRow } from './rows.ts'
import { drainedNodes, wantedSlots } from './slots.ts'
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
  /** By slot, in their order. */
  slots: ReadonlyMap<string, Readonly<{ tasks: readonly TaskFact[]; state: SlotState }>>
}>

type Circumstances = Readonly<{
  service: ServiceFact
  rollout: RolloutRow | undefined
  /** Ids of nodes that are to be without tasks. */
  drained: ReadonlySet<string>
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
    return new Map(services.map(service => {
      const rollout = facts.rollouts.get(service.id)
      const wanted = new Set(wantedSlots(service, facts.nodes)
        .filter(slot => service.spec.mode === 'replicated' || alive.has(slot)))
      const found = find({ service, rollout, drained }, wanted, byService.get(service.id) ?? NO_TASKS,
        before.get(service.id))
      this.#found.set(service.id, found)
      const states = [...found.slots.values()].map(({ state }) => state)
      // Those that stay where they were come first: new ones are spread around them.
      const staying = new Map(states.filter(state => wanted.has(state.slot)).map(state =>
        [state.slot, stayingTask(placement, { service, rollout, drained }, state)]))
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
function planOf(service: ServiceFact, { slot, holder, successor, losers, leaving, lost, ended }: SlotState,
  { isVacant, node, others, delayMs, reason }: NextTask, isWanted: boolean): SlotPlan {
  return { slot, holder, successor, losers, leaving, lost, ended, isVacant, node, others, delayMs, reason, service,
    isWanted }
}

function find({ service, rollout, drained }: Circumstances, wanted: ReadonlySet<string>,
  tasks: readonly TaskFact[], before: Found | undefined): Found {
  const { generation, spec } = service
  const bySlot = Map.groupBy(tasks, task => task.slot)
  const names = new Set([...wanted, ...bySlot.keys()])
  const known = before?.slots ?? new Map<string, never>()
  const isOrdered = known.size === names.size && [...known.keys()].every(slot => names.has(slot))
  const mayKeep = before?.spec === spec && before.generation === generation
    && before.rollout === rollout && isSameSet(before.drained, drained)
  const slots = isOrdered ? known.keys() : [...names].sort(compareSlots)
  return { spec, generation, rollout, drained, slots: new Map([...slots].map(slot => {
    const own = bySlot.get(slot) ?? NO_TASKS
    const last = mayKeep ? known.get(slot) : undefined
    return [slot, last !== undefined && isSame(last.tasks, own) ? last
      : { tasks: own, state: settleSlot(service, rollout, slot, own, drained) }]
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
function stayingTask(placement: Placement, circumstances: Circumstances, state: SlotState): NextTask | null {
  if (!isVacant(circumstances, state)) return NOTHING
  const { service } = circumstances
  const { delayMs, reason } = restartAfter(service, state.ended[0])
  if (delayMs === null) return { ...NOTHING, isVacant: true, delayMs, reason }
  const keeper = volumeTaskOf(service, state)
  const tied = keeper === null ? null
    : placement.stayWithVolume(service, keeper.node, volumeOf(service.spec, state.slot)!)
  if (tied !== null) return { ...tied, isVacant: true, others: [], delayMs }
  const node = placement.stay(service, homeOf(state))
  return node === null ? null
    : { isVacant: true, node, others: placement.othersFor(service, node), delayMs, reason: '' }
}

function spreadTask(placement: Placement, service: ServiceFact, state: SlotState): NextTask {
  const { delayMs } = restartAfter(service, state.ended[0])
  const chosen = placement.choose(service, state.slot)
  return { ...chosen, isVacant: true, others: placement.othersFor(service, chosen.node), delayMs }
}

function isVacant({ service, rollout, drained }: Circumstances, { holder, leaving, successor }: SlotState): boolean {
  if (holder === null) return leaving.length === 0
  return successor === null && leaving.length === 0 && isReplacedLater(service, rollout, holder, drained)
}

/** "2" before "10", and names after numbers. */
function compareSlots(a: string, b: string): number {
  const [x, y] = [Number(a), Number(b)]
  return x - y || Number(Number.isNaN(x)) - Number(Number.isNaN(y)) || compareText(a, b)
}
