// A change of the tables, as a command computes it from the current rows.
import type { Write } from './events.ts'

/** `result` is called once the rows are in the tables, before anything else can change them. */
export type Planned<T> = Readonly<{ writes: readonly Write[]; result?: () => T }>

/** Validates a request against the current rows, or throws. It may be called more than once. */
export type Plan<T> = () => Planned<T>
