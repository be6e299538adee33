// hot: round robin by fwmark: each new flow to a service gets the next backend in the service's list of turns
//
// The control plane writes the list (fib/service-editor.ts): each backend once for `rr`, or as often as its weight for
// `wrr` (weighted-turns.ts). Each worker has its own cursor for each service. A cursor is tagged with the service's
// fwmark, because that survives a restart and the service's row number does not.
import { CURSORS, type Shard } from '../conntrack/memory.ts'
import { SERVICE_AT_TURNS, SERVICE_MARK, SERVICE_TURNS } from '../fib/services.ts'
import { serviceWord, type Tables } from '../fib/tables.ts'

/** Returns the ID of the backend whose turn it is, and advances the cursor. The service must have a turn. */
export function roundRobin(shard: Shard, tables: Tables, service: number): number {
  const cursor = service & (CURSORS - 1)
  const fwmark = serviceWord(tables, service, SERVICE_MARK)
  const { cursorMarks, cursors } = shard
  if (cursorMarks[cursor] !== fwmark) moveCursor(shard, fwmark, cursor)
  const turn = cursors[cursor]!
  const turns = serviceWord(tables, service, SERVICE_TURNS)
  const now = turn >= 0 && turn < turns ? turn : 0
  cursors[cursor] = now + 1
  return tables.words[serviceWord(tables, service, SERVICE_AT_TURNS) + (now + tables.firstTurn) % turns]!
}

/** A service is new, or has another row after a restart. The cursor that is displaced stays in the table. */
function moveCursor(shard: Shard, fwmark: number, to: number): void {
  const { cursorMarks, cursors } = shard
  const found = cursorMarks.indexOf(fwmark)
  const from = found < 0 ? cursorMarks.indexOf(0) : found
  const turn = found < 0 ? 0 : cursors[found]!
  if (from >= 0) {
    cursors[from] = cursors[to]!
    cursorMarks[from] = cursorMarks[to]!
  }
  cursors[to] = turn
  cursorMarks[to] = fwmark
}
