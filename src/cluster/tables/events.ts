// What goes into the tables and what comes out of them.
import type { Random32 } from '../../base/prng.ts'
import type { OrderOptions } from './log-order.ts'
import type { AgedRow } from './row-codec.ts'
import type { Row } from './rows.ts'

export type TableSpec = Readonly<{
  name: string
  /** Keys begin with `<nodeId>/`, only that node writes them, and they are shown while it lives. */
  owned: boolean
  /** Values may have up to LARGE_VALUE_OCTETS_MAX. `check` must restrict who writes them. */
  allowsLarge?: boolean
}>

/** A member that speaks for tables too, as the membership knows it. Suspects are alive. */
export type Peer = Readonly<{
  name: string
  node: string
  epoch: number
  state: 'alive' | 'failed' | 'left'
  /** It runs a release without large rows. While there are any, it counts as failed, so nothing is repaired in vain. */
  isLegacy?: boolean
  /** See TablesOptions. */
  keepsRows?: boolean
  /** Its disk has failed, so it sends no rows. */
  isSuspended?: boolean
}>

/** `value` null deletes; deleting what is not there does nothing. */
export type Write = Readonly<{
  table: string
  key: string
  value: Uint8Array | null
  /** It repeats a stored row, which may be a tombstone or in the table `epochs`. */
  isRewrite?: true
  /** No other node needs it at once, and a later write will probably replace it. */
  mayWait?: true
}>

export type TablesEvent =
  /** First of all, once: the own boot epoch is announced, own rows of earlier boots are dropped or kept. */
  | Readonly<{ type: 'start' }>
  | Readonly<{ type: 'write'; writes: readonly Write[] }>
  /** Rows that the managers have agreed on. `isNews`: no other node may have them yet. */
  | Readonly<{ type: 'agreed'; rows: readonly AgedRow[]; isNews: boolean }>
  /** Rows that came in a call. They count like those from gossip. */
  | Readonly<{ type: 'rows'; rows: readonly AgedRow[] }>
  /** Persists the rows that wait for that. */
  | Readonly<{ type: 'flush' }>
  /** Writes the rows of this node again, in a new boot epoch. */
  | Readonly<{ type: 'rewrite' }>
  /** Asks these peers for their digests. */
  | Readonly<{ type: 'ask'; peers: readonly string[] }>
  /** No peer will confirm the stale rows. Both keep those that are not void; `trust` also overrules all other copies. */
  | Readonly<{ type: 'trust' | 'settle' }>
  /** `from` is null when it came over a stream from where several members may be. `waitedMs`: in the inbox. */
  | Readonly<{ type: 'message'; from: string | null; octets: Uint8Array; waitedMs?: number }>
  /** Everybody but this node; who is missing here is taken for failed. */
  | Readonly<{ type: 'peers'; peers: readonly Peer[] }>
  | Readonly<{ type: 'tick' }>
  /** The node is awake for its keepalives, so repeats, and a digest that is nearly due, are sent now. */
  | Readonly<{ type: 'awake' }>
  /** This node leaves for good: all its rows go. Nothing is written afterwards. */
  | Readonly<{ type: 'leave' }>
  /** Another node is taken out for good, up to its boot epoch `epoch`; `check` must allow it. */
  | Readonly<{ type: 'remove'; node: string; epoch: number }>
  /** This node is about to restart, and asks the others to wait for it. Needs the table `restarts`. */
  | Readonly<{ type: 'restart'; waitMs: number }>
  /** The process ends: what waits to be persisted is. */
  | Readonly<{ type: 'stop' }>

/** A row as it is stored: of a tombstone also when it was new, in this replica's running time. */
export type StoredRow = Readonly<{ row: Row; bornRunMs: number }>

/** What a replica must remember besides its rows. */
export type ReplicaMeta = Readonly<{
  epoch: number
  hlcMs: number
  hlcCounter: number
  /** how long this replica has been running, all its runs together */
  runMs: number
  /** wall clock when this was written */
  wallMs: number
  /** For how long the node has been off since it last received a digest. */
  awayMs: number
  /** `commonMs` of watermarks.ts. Releases up to 0.3.0 store their last contact with most nodes. */
  contactMs: number
  /** See watermarks.ts. */
  forgottenMs?: number | undefined
  /** See replicated-mark.ts. */
  replicatedMs?: number | undefined
  /** ids of the other nodes whose rows were shown */
  present?: readonly string[] | undefined
  /** Some rows carry positions. */
  hasMarks?: boolean | undefined
}>

export type Restored = Readonly<{ meta: ReplicaMeta; rows: Iterable<StoredRow> }>

/** One transaction: all of it or nothing. */
export type Persist = Readonly<{
  rows: readonly StoredRow[]
  removed: readonly Readonly<{ table: string; key: string }>[]
  meta: ReplicaMeta
}>

/** What happened to one key in one step. A row is shown when it lives and its owner does, too. */
export type Change = Readonly<{
  table: string
  key: string
  old: Row | null
  new: Row | null
  wasShown: boolean
  isShown: boolean
}>

export type TablesEffect =
  /** Comes before every other effect of its step. With `hasOwnRows`, it must be on disk before more is sent. */
  | Readonly<{ type: 'persist'; change: Persist; hasOwnRows: boolean }>
  /** `reliable`: over a stream, up to MESSAGE_OCTETS_MAX; else it fits into a datagram. */
  | Readonly<{ type: 'send'; to: string; octets: Uint8Array; reliable: boolean }>
  | Readonly<{ type: 'changed'; changes: readonly Change[] }>
  /** This node's boot epoch had to be raised: the membership must tell the new one. */
  | Readonly<{ type: 'epoch'; epoch: number }>
  /** The ids of the nodes that are waited for have changed. */
  | Readonly<{ type: 'restarting'; nodes: ReadonlySet<string> }>
  /** For the log. */
  | Readonly<{ type: 'notice'; notice: Notice }>

export type Notice =
  /** This copy is outdated: so many rows are dropped unless another node still has them. */
  | Readonly<{ what: 'stale'; awayMs: number; rows: number }>
  /** These rows were not agreed, or are of a deposed or removed node. They are replaced by what the other nodes have. */
  | Readonly<{ what: 'void'; rows: number; keys: readonly string[] }>
  /** Somebody has taken this node out of the cluster. */
  | Readonly<{ what: 'removed'; by: string }>
  /** Rows of this node came that it never wrote: another node runs with its id. */
  | Readonly<{ what: 'twin'; table: string; key: string }>
  /** These peers are ignored because they cannot read large rows. */
  | Readonly<{ what: 'excluded'; peers: readonly string[] }>
  /** This node's stamps were so far in the future, and it has written its rows again. */
  | Readonly<{ what: 'clock-repaired'; aheadMs: number }>
  | Readonly<{ what: 'epoch-raised'; from: number; to: number }>

export type TablesOptions = Readonly<{
  /** this node, as the membership names it */
  name: string
  /** its id */
  node: string
  epoch: number
  tables: readonly TableSpec[]
  random: Random32
  /** milliseconds since 1970; may jump */
  wallMs: () => number
  /** null accepts a row that came from elsewhere, a text says why not */
  check?: (row: Row) => string | null
  /** The stamp from which `check` refuses the rows of a removed node, so that stored ones must go too. */
  voidFromMs?: ((node: string) => number | null) | undefined
  /** Absent: no row carries a position. */
  order?: OrderOptions | undefined
  /** the rest of the proof of a row that is about to be written here, which has only its mark so far */
  prove?: (row: Row) => Uint8Array
  restored?: Restored
  /** False while this node lacks rows that it once had, or has never had. Default: true. */
  isComplete?: (() => boolean) | undefined
  /** A node may run a release up to 0.4.0: see OLD_ROWS_MAX and cutTombstones(). Default: false. */
  hasOldLimits?: (() => boolean) | undefined
  /** See KeepAlive.isLossless(). Default: false. */
  isLossless?: (() => boolean) | undefined
  /** See mesh/lag.ts. Default: never. */
  isLagging?: (() => boolean) | undefined
  /**
   * A restart changes nothing for readers: the own rows are written again in the new boot, so their writers must delete
   * those that are outdated, and the rows of nodes that were present are shown from the start.
   */
  keepsRows?: boolean
  /** Multiplies the waits after which the rows of a silent node are hidden, as it does in the membership. Default: 1. */
  failureDetectionMultiplier?: number | undefined
}>
