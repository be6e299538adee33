// The messages and the stored state of the protocol by which managers agree on changes. It is Multi-Paxos as in Lamport,
// "Paxos Made Simple", section 3, with one open instance at a time: the entry that is chosen for position N names the
// voters of position N + 1.
import { z } from 'zod'
import { orderShape } from '../tables/log-order.ts'

export { VOTERS_MIN } from './advice.ts'
/** Further managers can make changes, but do not vote. */
export const VOTERS_MAX = 9
/** Of the encoded rows of one entry, and roughly of one page of a transfer. */
export const ENTRY_BYTES_MAX = 2 << 20
/** How many entries a manager can fall behind and still learn whether its own was chosen. */
export const RECENT_IDS = 64
export const MESSAGE_BYTES_MAX = 2 * ENTRY_BYTES_MAX

const id = z.string().min(1).max(32)
const position = z.int().min(0)
/** Signed rows in base64: see rows.ts. */
const rows = z.string().max(MESSAGE_BYTES_MAX)

/** `token` identifies a node's stored votes. A node that has lost them is a new voter, so it breaks no promise. */
const voters = z.array(z.object({ node: id, token: id })).max(VOTERS_MAX)
export type Voters = Readonly<z.output<typeof voters>>

/** `by` differs for each run of each daemon. */
const ballot = z.object({ round: position, by: z.string().max(32) })
export type Ballot = z.output<typeof ballot>

const entry = z.object({ id, proposer: id, voters: voters.readonly(), rows })
export type Entry = z.output<typeof entry>

/** The last chosen entry. Without voters, managers write directly. `ids` are those of recent entries, newest first. */
const head = z.object({ position, voters: voters.readonly(), ids: z.array(id).max(RECENT_IDS) })
export type Head = z.output<typeof head>

/** `accepted` is for the position after `head`. A node has the rows of all entries up to its head. */
export const votesShape = z.object({
  token: id,
  head,
  promised: ballot,
  accepted: z.object({ ballot, entry }).nullable(),
})
export type Votes = z.output<typeof votesShape>

/** The row that announces the voters to all nodes. An entry that changes the voters or the order includes it. */
export const votersRow = orderShape.extend({ voters: voters.readonly() })
export type VotersRow = z.output<typeof votersRow>

/** With an ID, a request that takes long gets no reply at first, and `wait` asks for it. Release 0.2.0 ignores the ID. */
const call = id.optional()

export const requestShape = z.discriminatedUnion('type', [
  z.object({ type: z.literal('prepare'), call, ballot }),
  z.object({ type: z.literal('accept'), call, ballot, base: head, entry }),
  /** The rows of the entries after `since`, or all rows; `after` is the `next` of the previous page. */
  z.object({ type: z.literal('rows'), call, since: position.nullable(), after: z.string().max(512).nullable() }),
  /** Copy what is in no row from the sender: the values of secrets and configs, or the keys and join tokens. */
  z.object({ type: z.literal('copy'), call, base: head, what: z.enum(['contents', 'keys']) }),
  /** See leader.ts. Without an entry, `propose` only ends the turn. */
  z.object({ type: z.literal('turn'), call }),
  z.object({ type: z.literal('propose'), call, base: head, entry: entry.nullable() }),
  z.object({ type: z.literal('wait'), call: id }),
])
export type WireRequest = z.output<typeof requestShape>
export type Request = Exclude<WireRequest, { type: 'wait' }>
export type Copyable = Extract<Request, { type: 'copy' }>['what']

/** Only the reply to `prepare` includes `accepted`. */
export const replyShape = votesShape.extend({
  isAccepted: z.boolean().optional(),
  page: z.object({ rows: z.array(rows), next: z.string().nullable() }).optional(),
})
export type Reply = z.output<typeof replyShape>

export function compareBallots(a: Ballot, b: Ballot): number {
  return a.round - b.round || Number(a.by > b.by) - Number(a.by < b.by)
}

export function emptyVotes(token: string): Votes {
  return { token, head: { position: 0, voters: [], ids: [] }, promised: { round: 0, by: '' }, accepted: null }
}

export function headAfter(base: Head, chosen: Entry): Head {
  return { position: base.position + 1, voters: chosen.voters, ids: [chosen.id, ...base.ids].slice(0, RECENT_IDS) }
}

/** The ID of the entry that was chosen for a position; undefined if the head does not record it. */
export function chosenAt({ ids, position: last }: Head, at: number): string | undefined {
  return ids[last - at]
}
