// What the row of an object records about the writes that led to it: a version vector (Parker et al., "Detection of
// Mutual Inconsistency in Distributed Systems", 1983), and which of those writes were a user's. It is the field
// `history` of the row's JSON. Older releases ignore it, and drop it when they write the row.
import { z } from 'zod'
import type { Row } from '../../../cluster/tables/rows.ts'
import { decodeRow } from '../../store/records/shapes.ts'

/** The oldest writers beyond these are covered by `floor`. */
export const HISTORY_WRITERS_MAX = 7
const WRITER_LENGTH = 8
/** Keeps a time a safe integer until the year 2248. */
const TICKS_PER_MS = 1024

/** One write: the start of the node's ID, and its stamp as one number. */
const markShape = z.tuple([z.string().max(WRITER_LENGTH), z.number().min(0).max(Number.MAX_SAFE_INTEGER)])
export type Mark = z.output<typeof markShape>
const NEVER: Mark = ['', 0]

/** A mark that is absent stands for the row itself, which has no stamp yet when its value is encoded. */
const storedHistory = z.object({
  /** The last write of each manager that the row includes. */
  seen: z.array(markShape).max(HISTORY_WRITERS_MAX).optional(),
  /** Every write up to this time counts as included. */
  floor: z.number().optional(),
  created: markShape.optional(),
  /** A user's last change of more than labels. */
  changed: markShape.optional(),
  /** A user's last change of any kind. */
  edited: markShape.optional(),
})
type StoredHistory = z.output<typeof storedHistory>
const historyField = z.object({ history: storedHistory })

export type History = Readonly<{
  seen: readonly Mark[]
  floor: number
  created: Mark
  changed: Mark
  edited: Mark
  /** False for a deletion, and for a row of an older release. Those count as changes that include all earlier ones. */
  isRecorded: boolean
}>

/** `none`: a write in the background, or one that leaves the object as it is. */
export type Edit = 'none' | 'labels' | 'definition'

export const markOf = ({ stamp: { counter, ms, node } }: Row): Mark => [
  node.slice(0, WRITER_LENGTH),
  ms * TICKS_PER_MS + Math.min(counter, TICKS_PER_MS - 1),
]

export const wallMsOf = ([, time]: Mark): number => Math.floor(time / TICKS_PER_MS)

export const compareMarks = (a: Mark, b: Mark): number => a[1] - b[1] || Number(a[0] > b[0]) - Number(a[0] < b[0])

export function hasHistory(value: Uint8Array): boolean {
  return decodeRow(historyField, value) !== null
}

export function historyOf(row: Row): History {
  const own = markOf(row)
  const stored = row.value && decodeRow(historyField, row.value)?.history
  if (!stored) return { seen: [], floor: own[1], created: NEVER, changed: own, edited: own, isRecorded: false }
  const { changed = own, created = own, edited = own, floor = 0, seen = [] } = stored
  return { seen: [own, ...seen.filter(([node]) => node !== own[0])], floor, created, changed, edited, isRecorded: true }
}

/** Whether the row with this history was written in the knowledge of that write. */
export function includes({ floor, seen }: History, [writer, time]: Mark): boolean {
  return time <= floor || seen.some(([node, last]) => node === writer && time <= last)
}

/**
 * @param base of the row or the deletion that the write replaces
 * @param isCreation the write creates an object. The first row of something that always exists, such as a node's
 *        availability, does not.
 */
export function nextHistory(base: History | undefined, edit: Edit, isCreation: boolean): StoredHistory {
  const kept = isCreation ? undefined : base
  return {
    ...base && bounded(base.seen, base.floor),
    ...!isCreation && { created: kept?.created ?? NEVER },
    ...edit !== 'definition' && { changed: kept?.changed ?? NEVER },
    ...edit === 'none' && { edited: kept?.edited ?? NEVER },
  }
}

/** For the winner of a conflict, when it is written again. */
export function mergedHistory(winner: History, loser: History): StoredHistory {
  const { changed, created, edited } = winner
  return { ...bounded([...winner.seen, ...loser.seen], Math.max(winner.floor, loser.floor)), created, changed, edited }
}

function bounded(marks: readonly Mark[], floor: number): Pick<StoredHistory, 'floor' | 'seen'> {
  const latest = [...new Map(marks.toSorted(compareMarks))].sort((a, b) => compareMarks(b, a))
  const raised = Math.max(floor, latest[HISTORY_WRITERS_MAX]?.[1] ?? 0)
  const seen = latest.filter(([, time]) => time > raised)
  return { ...seen.length > 0 && { seen }, ...raised > 0 && { floor: raised } }
}

/** @param value a JSON object, whose other fields keep their order */
export function withHistory(value: Uint8Array, history: StoredHistory | undefined): Uint8Array {
  return Buffer.from(JSON.stringify({ ...JSON.parse(new TextDecoder().decode(value)), history }))
}
