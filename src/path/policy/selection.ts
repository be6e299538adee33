// hot: which ports were open until a moment ago, and so may have UDP flows that are older than their first policy
import { PORT_GUARDED, PORT_ID, PORTS_MAX } from '../fib/image.ts'
import { portWord, type Tables } from '../fib/tables.ts'

const NEWLY_SELECTED_SECONDS = 30
const OPEN = -1

/** For each slot, the ID of its port; and OPEN, or the second from which it is no longer newly selected. */
export function makeSelections(): Int32Array {
  return new Int32Array(2 * PORTS_MAX)
}

/** Call it with all new tables. */
export function followSelections(selections: Int32Array, tables: Tables, nowSeconds: number): void {
  for (let slot = 0; slot < tables.slotCount; slot++) {
    const id = portWord(tables, slot, PORT_ID)
    if (portWord(tables, slot, PORT_GUARDED) === 0) selections[2 * slot + 1] = OPEN
    else if (selections[2 * slot] !== id) selections[2 * slot + 1] = 0
    else if (selections[2 * slot + 1] === OPEN) selections[2 * slot + 1] = nowSeconds + NEWLY_SELECTED_SECONDS
    selections[2 * slot] = id
  }
}

export function isNewlySelected(selections: Int32Array, slot: number, nowSeconds: number): boolean {
  return nowSeconds < selections[2 * slot + 1]!
}
