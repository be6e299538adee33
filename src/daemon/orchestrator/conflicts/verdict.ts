// Which of two concurrent versions of an object stays. The tables keep the later row whatever it holds, as older
// releases do, so a winner with the earlier stamp has to be written again.
//
// 1. A removal wins, unless the object was created after it.
// 2. Otherwise the later change of the definition wins, and then the later change of labels. A write in the background
//    is neither, so it never decides.
import type { Row } from '../../../cluster/tables/rows.ts'
import { decodeRow } from '../../store/records/shapes.ts'
import { compareMarks, type History, historyOf, includes, markOf } from './history.ts'
import type { ObjectKind } from './kinds.ts'

export type Version = Readonly<{
  row: Row
  history: History
  /** Null: it was removed. */
  object: object | null
}>

export type Verdict = Readonly<{
  winner: Version
  loser: Version & Readonly<{ object: object }>
  /** The loser has a user's change that the winner has not. */
  isLoss: boolean
  /** In which they differ; none if the winner is a removal. */
  fields: string[]
}>

/**
 * @param later has replaced `earlier` in the tables
 * @returns null if they do not conflict
 */
export function verdictOf(kind: ObjectKind, earlier: Row, later: Row): Verdict | null {
  // A removal would have removed the earlier version, too, had its manager known it.
  if (later.value === null) return null
  const history = historyOf(later)
  if (history.isRecorded && includes(history, markOf(earlier))) return null
  const object = decodeRow(kind.shape, later.value)
  if (object === null) return null
  const second = { row: later, history, object }
  if (earlier.value === null) {
    if (!history.isRecorded || compareMarks(history.created, markOf(earlier)) > 0) return null
    const winner = { row: earlier, history: historyOf(earlier), object: null }
    return { winner, loser: second, isLoss: !includes(winner.history, history.edited), fields: [] }
  }
  const before = decodeRow(kind.shape, earlier.value)
  if (before === null) return null
  const first = { row: earlier, history: historyOf(earlier), object: before }
  const descends = history.isRecorded && first.history.isRecorded ? false : kind.descends?.(object, before)
  if (descends === true || (!history.isRecorded && descends !== false)) return null
  const fields = kind.differences(before, object)
  if (fields.length === 0) {
    // The removed object must not take the place of an equal new one: the tombstone of a service would remove it.
    return compareRecreations(first.history, history) > 0 && history.isRecorded
      ? { winner: first, loser: second, isLoss: false, fields } : null
  }
  if (!history.isRecorded) {
    // An older manager that records policies writes the version that it has again.
    return kind.descends?.(before, object) === true ? { winner: first, loser: second, isLoss: false, fields }
      : { winner: second, loser: first, isLoss: true, fields }
  }
  const [winner, loser] = !kind.isNeverRestored && compare(kind, first, second) > 0 ? [first, second] : [second, first]
  return { winner, loser, isLoss: !includes(winner.history, loser.history.edited), fields }
}

/** Above 0 if `a` wins. */
function compare(kind: ObjectKind, a: Verdict['loser'], b: Verdict['loser']): number {
  const [first, second] = [a.history, b.history]
  return compareRecreations(first, second)
    || kind.compareCreations?.(a.object, b.object)
    || compareMarks(first.changed, second.changed)
    || compareMarks(first.edited, second.edited)
}

/** Above 0 if the writers of `a` have removed the object of `b` and created another: only they know both creations. */
function compareRecreations(a: History, b: History): number {
  return Number(includes(a, b.created)) - Number(includes(b, a.created))
}
