// The difference between two views, so that a browser showing thousands of tasks receives only a few bytes a second.
import { type Items, type Sample, SECTIONS, type View } from './model.ts'

type Section<T> = { set?: [key: string, item: T][]; gone?: string[] }
/** By section; unchanged sections are absent. Entries are lists of pairs, because a key may be any string. */
export type Changes = { [S in keyof Items]?: Section<Items[S]> }

/** One update to a browser. */
export type News = Readonly<{ changes: Changes | null; sample: Sample | null }>

/** Returns null if nothing has changed. */
export function changesBetween(before: View, after: View): Changes | null {
  const changes: Record<string, Section<unknown>> = {}
  for (const section of SECTIONS) {
    const [old, now] = [before[section], after[section]] as ReadonlyMap<string, unknown>[]
    if (old === now) continue
    const set = [...now!].filter(([key, item]) => !isSame(old!.get(key), item))
    const gone = [...old!.keys()].filter(key => !now!.has(key))
    if (set.length + gone.length === 0) continue
    changes[section] = { ...set.length > 0 ? { set } : {}, ...gone.length > 0 ? { gone } : {} }
  }
  return Object.keys(changes).length === 0 ? null : changes as Changes
}

/** Unchanged sections keep their Map object, so that the browser need not redraw them. */
export function withChanges(view: View, changes: Changes): View {
  const next: Record<string, ReadonlyMap<string, unknown>> = { ...view }
  for (const section of SECTIONS) {
    const change = changes[section]
    if (change === undefined) continue
    const items = new Map<string, unknown>(view[section])
    for (const key of change.gone ?? []) items.delete(key)
    for (const [key, item] of change.set ?? []) items.set(key, item)
    next[section] = items
  }
  return next as unknown as View
}

function isSame(one: unknown, other: unknown): boolean {
  return one === other || (one !== undefined && JSON.stringify(one) === JSON.stringify(other))
}
