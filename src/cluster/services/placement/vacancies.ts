// For how long each slot has been without a task, by this node's own clock: what others write of
// their clocks is not used for waiting, because clocks jump.
import { compareAge, SLOT_TAKEN } from './claims.ts'
import type { SlotPlan } from './slot-plans.ts'

/**
 * A slot whose task went out of sight, with its node or while its daemon starts anew, is left alone
 * for so long: most often the task is there again.
 */
export const VANISHED_MS = 3000
/** A slot that its node does not take by then is taken by another: see tasks/takeovers.ts. */
export const OTHERS_WAIT_MS = 10_000
/** A task has yielded its slot to one whose row has not arrived, as after a partition. The slot waits so long for that row. */
export const RIVAL_WAIT_MS = 60_000

/** The last task that had the slot. */
type Tenure = Readonly<{
  task: string
  /** The newest of the other tasks at that time. Any further one may be its rival. */
  other: string | undefined
  yieldedAtMs: number | null
}>

type Seen = Readonly<{
  holder: string | null
  vanishedAtMs: number | null
  vacantSinceMs: number
  tenure: Tenure | null
  /** The task that ended last, and when this node heard of that. */
  end: Readonly<{ task: string; atMs: number }> | undefined
}>

export const slotKey = (service: string, slot: string): string => `${service}/${slot}`

export function slotOfKey(key: string): { service: string; slot: string } {
  const [service = '', slot = ''] = key.split('/')
  return { service, slot }
}

export class Vacancies {
  /** By slotKey(). */
  readonly #slots = new Map<string, Seen>()

  keys(): Iterable<string> {
    return this.#slots.keys()
  }

  /** Must be called whenever the plan of a slot changes. @param plan undefined if the slot is gone */
  follow(key: string, plan: SlotPlan | undefined, nowMs: number): void {
    if (plan === undefined) this.#slots.delete(key)
    else this.#slots.set(key, seen(plan, this.#slots.get(key), nowMs))
  }

  /** Whether the task of a slot has gone out of sight without ending. */
  hasVanished(key: string): boolean {
    return this.#slots.get(key)!.vanishedAtMs !== null
  }

  /** When a task may be started in a slot that nobody has; its delayMs must not be null. */
  freeAtMs(plan: SlotPlan): number {
    const { end, tenure, vacantSinceMs, vanishedAtMs } = this.#slots.get(slotKey(plan.service.id, plan.slot))!
    return Math.max(vacantSinceMs,
      vanishedAtMs === null ? 0 : vanishedAtMs + VANISHED_MS,
      tenure?.yieldedAtMs == null ? 0 : tenure.yieldedAtMs + RIVAL_WAIT_MS,
      end === undefined ? 0 : end.atMs + plan.delayMs!,
    )
  }
}

function seen(plan: SlotPlan, before: Seen | undefined, nowMs: number): Seen {
  const last = plan.ended[0]
  const end = last?.id === before?.end?.task ? before?.end : last && { task: last.id, atMs: nowMs }
  const vacantSinceMs = plan.isVacant ? Math.min(before?.vacantSinceMs ?? Infinity, nowMs) : Infinity
  const tenure = tenureOf(plan, before?.tenure ?? null, nowMs)
  if (plan.holder !== null) return { holder: plan.holder.id, vanishedAtMs: null, vacantSinceMs, end, tenure }
  const hasEnded = plan.ended.some(task => task.id === before?.holder)
    || plan.leaving.some(task => task.id === before?.holder)
  const holder = hasEnded ? null : before?.holder ?? null
  const isLost = plan.lost.some(task => last === undefined || compareAge(task, last) > 0)
  const isVanished = plan.isWanted && (holder !== null || isLost)
  return { holder, vanishedAtMs: isVanished ? before?.vanishedAtMs ?? nowMs : null, vacantSinceMs, end, tenure }
}

function tenureOf({ ended, holder, leaving, lost }: SlotPlan, before: Tenure | null, nowMs: number): Tenure | null {
  const task = holder?.id ?? before?.task
  if (task === undefined) return null
  const other = [...lost, ...leaving, ...ended].filter(({ error, id }) => id !== task && error !== SLOT_TAKEN)
    .sort(compareAge).at(-1)?.id
  if (holder !== null) return { task, other, yieldedAtMs: null }
  if (other !== before!.other) return null
  const hasYielded = ended.some(({ error, id }) => id === task && error === SLOT_TAKEN)
  return { task, other, yieldedAtMs: hasYielded ? before!.yieldedAtMs ?? nowMs : null }
}
