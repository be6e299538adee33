// A change of the tables, as a command computes it from the current rows.
import type { Write } from './events.ts'

export type Planned<T> = Readonly<{
  writes: readonly Write[]
  /** Called once the rows are in the tables. Other managers may have replaced them already, so it must not read them. */
  result?: () => T
  /** A later plan repeats these checks and writes, so unless they fail, a recent contact with the majority is enough. */
  isPreliminary?: boolean
  /** See ChangeOptions. */
  claims?: readonly string[]
}>

export type ChangeOptions = Readonly<{
  /**
   * The plan may share an entry with other such plans, whose writes it then does not see. It must be unaffected by them,
   * unless they write one of its rows or have one of its `claims`.
   */
  mayShare?: boolean
  /** Completes "only managers can …". */
  what?: string
  /** It is accepted on a nearly full disk, because removals are how users make room. */
  isRemoval?: boolean
}>

/** Validates a request against the current rows, or throws. It may be called more than once. */
export type Plan<T> = () => Planned<T>
