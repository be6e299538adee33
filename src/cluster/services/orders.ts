// What the orchestrator is told, and what it wants to have done.
import type { Contact } from '../mesh/contact.ts'
import type { LagState } from '../mesh/lag.ts'
import type { Write } from '../tables/events.ts'
import type { NodeFact, ServiceFact } from './facts.ts'
import type { ServiceTaskRow } from './rows.ts'

export type JudgePurpose = 'judge slots' | 'judge jobs and owned slots'

/** What the orchestrator needs to know that is in no row. */
export type Surroundings = Readonly<{
  /** How well this node hears another; null if it has not met it. */
  contact: (node: string) => Contact | null
  /** Absent: this node never lags. */
  lag?: LagState | undefined
  /** This node's packet path does what the facts say. */
  isFollowed: boolean
  /** Why a lease is not given, by leaseKey(); null: it is about to be. */
  lackOf?: (network: string, key: string) => string | null
  /** The tables have the rows of the other nodes, so a slot without a task row is free. Once true, it stays so. */
  mayJudge: boolean
  /** How long after its start the orchestrator waits for `mayJudge`. Default: without limit. */
  timeoutMsOf?: (purpose: JudgePurpose) => number
  /** The tables are incomplete or stale, so this node does not know where the tasks and volumes of a slot are. */
  mustNotClaim?: boolean
  /** false while the host boots or shuts down, when it can start no task. It is called only before a claim. */
  acceptsTasks?: () => boolean
  /**
   * Why a slot is not free on this node: a process lives in it whose task has ended or is unknown to the orchestrator.
   * Empty: that is not known yet. null: there is none.
   */
  occupantOf?: (service: string, slot: string) => string | null
  /** Whether a process runs in a slot on this node or is about to, even if its exit cannot be recorded. Default: true. */
  mayHaveProcess?: (service: string, slot: string) => boolean
  /** false while a floating address is moving away from a running task. It is called until the task may stop. */
  mayStop?: (task: string, service: string) => boolean
  /** Whether the rows that this node has written are on its disk. */
  isSaved?: () => boolean
  /**
   * Ids of the members that gossip knows, but whose node rows are missing. A new boot voids the rows of a node, which may
   * be cut off before it has sent them again.
   */
  unlisted?: () => readonly string[]
}>

/** What became of local tasks. */
export type LocalEvent =
  /** A standby task has its image and has passed its checks. */
  | Readonly<{ type: 'prepared'; task: string }>
  /** Its process has begun, and takes no connections yet. */
  | Readonly<{ type: 'started'; task: string; container: string; awaitsPorts?: boolean }>
  | Readonly<{ type: 'running'; task: string; container: string; listens?: number | undefined; pid?: number | undefined }>
  /** It has begun a while ago, and takes no connections yet: why. */
  | Readonly<{ type: 'late'; task: string; error: string }>
  /** It was found out on how many ports it listens. */
  | Readonly<{ type: 'listening'; task: string; listens: number }>
  /** It does not do its work any more, or never did. */
  | Readonly<{ type: 'unhealthy'; task: string; error: string }>
  /** It could not be started. @param isForGood not here, however often it is tried */
  | Readonly<{ type: 'refused'; task: string; error: string; isForGood: boolean }>
  /**
   * @param error         why it was of no use although its exit code says nothing of that
   * @param isInterrupted the host stopped it, so its exit code means neither success nor failure
   */
  | Readonly<{ type: 'ended'; task: string; exitCode: number | null; error?: string | null; isInterrupted?: boolean }>

export type StartOrder = Readonly<{
  task: string
  service: ServiceFact
  slot: string
  node: NodeFact
  /** The lease with this key may get another address before the task starts. */
  networks: readonly Readonly<{ network: string; address: string; lease: string }>[]
  /** On so many ports tasks of the service listened before; null: that is not known. */
  listens: number | null
  /** Prepare it, report "prepared", and start it only when Orchestrator.isReleased() allows. */
  isStandby: boolean
}>

/** A message to the node of this id. It may be lost. Unless it `skipsDisk`, it waits until this node's rows are saved. */
export type Word = Readonly<{ to: string; octets: Uint8Array; skipsDisk?: boolean }>

export type Orders = Readonly<{
  /** To be written before anything is started. */
  writes: readonly Write[]
  words: readonly Word[]
  starts: readonly StartOrder[]
  /** TERM, and KILL after the task's own time. */
  stops: readonly string[]
  /** Those of them that not all nodes know of, by name, after all the time that there was. */
  unheard: ReadonlyMap<string, readonly string[]>
  /** Ended tasks of which nothing needs to be kept any more. */
  forgets: readonly string[]
  /** The IDs of the nodes to ping. */
  calls: readonly string[]
  /** When to step again although nothing has happened; Infinity: not at all. */
  wakeAtMs: number
}>

export type Now = Readonly<{ nowMs: number; wallMs: number }>

/** A row that this node wrote before it was restarted, and what is left of its task. */
export type RestoredTask = Readonly<{
  id: string
  row: ServiceTaskRow
  /** "starting": it runs, and is not in service yet. "unrecorded": its record is lost, and it is being stopped. */
  local: 'starting' | 'running' | 'unrecorded' | 'ended' | 'none'
  /** Id of the local task. */
  container: string | null
  exitCode: number | null
  error?: string | null
  isInterrupted?: boolean
}>
