// A small allocator for simulations of services: the first manager gives the lowest free addresses,
// and of two holders of one address the later in order gets another. The real one is in leases/.
import { deepStrictEqual } from 'node:assert/strict'
import { rendezvousFirst } from '../../../base/rendezvous.ts'
import { watchServiceWants } from '../../leases/wants.ts'
import type { Write } from '../../tables/events.ts'
import type { ClusterFacts } from '../facts.ts'
import { type LeaseRow, TABLE_LEASE } from '../rows.ts'
import { factsOf, type Snapshot } from '../snapshots.test-kit.ts'

export class SimulatedAllocator {
  readonly #self: string
  readonly #facts: ClusterFacts
  readonly #wanted: ReadonlySet<string>

  constructor(self: string, facts: ClusterFacts) {
    this.#self = self
    this.#facts = facts
    this.#wanted = wantedSlotKeys(facts)
  }

  /** @param snapshot equal to the facts */
  step(snapshot: Snapshot, isChecked: boolean): Write[] {
    if (rendezvousFirst('net', this.#facts.managers) !== this.#self) return []
    if (isChecked) deepStrictEqual(this.#wanted, wantedSlotKeys(factsOf({ ...snapshot, leases: new Map() })))
    return allocate(this.#wanted, snapshot)
  }
}

/** The keys of the leases that slots want. The set follows the facts. */
function wantedSlotKeys(facts: ClusterFacts): ReadonlySet<string> {
  const keys = new Set<string>()
  watchServiceWants(facts, (_, key, want) => want?.slot ? keys.add(key) : keys.delete(key))
  return keys
}

function allocate(wanted: ReadonlySet<string>, facts: Snapshot): Write[] {
  const taken = new Set<string>()
  const writes: Write[] = []
  const without: string[] = []
  for (const key of [...wanted].sort()) {
    const address = facts.leases.get(key)?.address
    if (address === undefined || taken.has(address)) without.push(key)
    else taken.add(address)
  }
  let next = 2
  for (const key of without) {
    while (taken.has(addressOf(next))) next += 1
    const address = addressOf(next)
    taken.add(address)
    const row: LeaseRow = { address, apart: false, freed: false, turn: 0 } as LeaseRow
    writes.push({ table: TABLE_LEASE, key, value: new TextEncoder().encode(JSON.stringify(row)) })
  }
  for (const key of facts.leases.keys()) {
    if (!wanted.has(key)) writes.push({ table: TABLE_LEASE, key, value: null })
  }
  return writes
}

const addressOf = (n: number): string => `10.0.${n >> 8}.${n & 255}`
