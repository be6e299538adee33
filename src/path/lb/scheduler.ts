// hot: which backend gets a new flow, by the scheduler of its service. The default is round robin.
import { CURSORS } from '../conntrack/memory.ts'
import type { Flows } from '../conntrack/table.ts'
import {
  BACKEND_WEIGHT, SCHEDULER_LC, SCHEDULER_MAGLEV, SCHEDULER_SH, SCHEDULER_WRR, SERVICE_AT_MAGLEV, SERVICE_AT_TURNS,
  SERVICE_SCHEDULER, SERVICE_TURNS,
} from '../fib/services.ts'
import { backendWord, serviceWord, type Tables } from '../fib/tables.ts'
import { hash3 } from '../hash.ts'
import { MAGLEV_ENTRIES } from './maglev.ts'
import { roundRobin } from './round-robin.ts'

/** All nodes hash alike, so that a flow that comes to another one goes to the same backend. */
const FLOW_SEED = 0x6c622121
const SOURCE_SEED = 0x73682121

/** An open connection weighs as much as so many that are opening or closing: ip_vs_lc.c. */
const ACTIVE_WEIGHT = 256

/** Whether any backend of the service takes a new flow. */
export function takesFlows(tables: Tables, service: number): boolean {
  return serviceWord(tables, service, SERVICE_TURNS) > 0
}

/** Whether a flow's backend follows from its addresses and ports alone. */
export function followsFromFlow(tables: Tables, service: number): boolean {
  return serviceWord(tables, service, SERVICE_SCHEDULER) === SCHEDULER_MAGLEV
}

/**
 * The ID of the backend for a new flow; takesFlows() must be true. A scheduler without a branch here gets round robin.
 * @param kind the flow's FLOW_KIND: its VNI and protocol
 * @param client the client's address, as sourceKey() returns it
 * @param ports the source port in the upper 16 bits, and the destination port in the lower
 */
export function pickBackend(t: Flows, tables: Tables, service: number, kind: number, client: number,
  ports: number): number {
  const scheduler = serviceWord(tables, service, SERVICE_SCHEDULER)
  if (scheduler === SCHEDULER_LC) return leastConnections(t, tables, service)
  if (scheduler === SCHEDULER_MAGLEV) {
    return fromMaglev(tables, service, hash3(FLOW_SEED ^ kind, client, ports, 0))
  }
  if (scheduler === SCHEDULER_SH) {
    return fromMaglev(tables, service, hash3(SOURCE_SEED, client, 0, 0))
  }
  return roundRobin(t.own, tables, service)
}

/** The position among the service's turns of the backend that pickBackend() has just returned. */
export function pickedTurn(t: Flows, tables: Tables, service: number, backend: number): number {
  const at = serviceWord(tables, service, SERVICE_AT_TURNS)
  // Only weighted round robin gives a backend several turns.
  if (serviceWord(tables, service, SERVICE_SCHEDULER) !== SCHEDULER_WRR) return tables.words.indexOf(backend, at) - at
  return (t.own.cursors[service & (CURSORS - 1)]! - 1 + tables.firstTurn) % serviceWord(tables, service, SERVICE_TURNS)
}

function fromMaglev(tables: Tables, service: number, hash: number): number {
  const entry = hash % MAGLEV_ENTRIES
  const at = serviceWord(tables, service, SERVICE_AT_MAGLEV) + (entry >> 1)
  return tables.words[at]! >>> ((entry & 1) << 4) & 0xffff
}

/** The eligible backend with the fewest connections per weight. Only this worker's connections count. */
function leastConnections(t: Flows, tables: Tables, service: number): number {
  const { active, inactive } = t.own
  const turns = serviceWord(tables, service, SERVICE_TURNS)
  const at = serviceWord(tables, service, SERVICE_AT_TURNS)
  let best = -1
  let least = -1
  let turn = tables.firstTurn % turns
  for (let left = turns; left > 0; left--) {
    const backend = tables.words[at + turn]!
    turn = turn + 1 < turns ? turn + 1 : 0
    const load = (active[backend]! * ACTIVE_WEIGHT + inactive[backend]!) / backendWord(tables, backend, BACKEND_WEIGHT)
    if (least >= 0 && load >= least) continue
    least = load
    best = backend
  }
  return best
}
