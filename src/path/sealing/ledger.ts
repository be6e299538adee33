// The ledger: the numbers that must outlive the process for its keys to stay in use. They are doubles in a shared
// file, each updated by one store, so a process may be killed at any time. overlay/workers/sealing-store.ts owns it.
//
// - A counter for each worker is above every sequence number that the worker has used.
// - A mark for each lane of an inbound key is above every sequence number that was accepted in the lane.
//
// Both only grow, and are compared before they are written. On tmpfs, a page that is read first is mapped without
// updating the file's change time, which the store relies on.

export const LEDGER_DOUBLES = 32_768
/** One cache line for the store, then one for each worker. */
export const counterAt = (worker: number): number => 8 + 8 * worker
export const FIRST_MARK = 256

/** A number is stored as `number * FACTOR + OFFSET`, so that a flipped bit or a zeroed page is detected. */
export const LEDGER_FACTOR = 29
export const LEDGER_OFFSET = 17

/** The number at index `at`, or -1 if it is damaged. */
export function readLedger(ledger: Float64Array, at: number): number {
  const code = ledger[at]!
  return code < 2 ** 53 && code % LEDGER_FACTOR === LEDGER_OFFSET ? (code - LEDGER_OFFSET) / LEDGER_FACTOR : -1
}
