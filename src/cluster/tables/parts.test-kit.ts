// The parts of the tables of node a, for tests that call one of them directly.
import { makeRandom } from '../../base/prng.ts'
import { AntiEntropy } from './anti-entropy.ts'
import type { Body } from './bodies.ts'
import { Bulk } from './bulk.ts'
import { Digests } from './digests.ts'
import type { TablesOptions } from './events.ts'
import { Gossiper } from './gossip.ts'
import { Intake } from './intake.ts'
import { type Item, readItem } from './item-codec.ts'
import { Membership } from './membership.ts'
import { OctetReader } from './octets.ts'
import { OwnRows } from './own-rows.ts'
import { Parts } from './parts.ts'
import type { Row } from './rows.ts'
import { TABLE_SPECS, WALL_START_MS } from './simulation.test-kit.ts'

export const START_MS = 1_000_000

export function itemsIn(bodies: readonly Body[]): Item[] {
  const items: Item[] = []
  for (const { octets } of bodies)
    for (const reader = new OctetReader(octets); reader.left > 0;) items.push(readItem(reader)!)
  return items
}

export const rowsIn = (bodies: readonly Body[]): Row[] =>
  itemsIn(bodies).flatMap(item => item.kind === 'rows' ? item.rows.map(({ row }) => row) : [])

export function partsOf(options: Partial<TablesOptions> = {}) {
  let passedMs = 0
  const tables = [...TABLE_SPECS, { name: 'restarts', owned: true }]
  const parts = new Parts({ name: 'a', node: 'a-id', epoch: 100, tables, random: makeRandom(1),
    wallMs: () => WALL_START_MS + passedMs, ...options }, START_MS)
  const sent = []
  const post = { send: (_, to, body, wantsBulk) => sent.push({ to, wantsBulk, ...body }) }
  const membership = new Membership(parts)
  const own = new OwnRows(parts, membership)
  const intake = new Intake(parts, membership, own)
  const bulk = new Bulk(parts.replica, post, parts.timers, parts.ageMs)
  const antiEntropy = new AntiEntropy({ ...parts, post, bulk })
  const gossiper = new Gossiper(post, parts.timers, parts.random, parts.pressure)
  return {
    ...parts,
    antiEntropy,
    bulk,
    gossiper,
    membership,
    own,
    parts,
    sent,
    digests: new Digests(parts, antiEntropy, gossiper),
    take: (row: Row, ageMs = 0) => intake.take({ row, ageMs }),
    entryOf: ({ key, table }: Row) => parts.replica.get(table, key),
    /** No timer runs. */
    pass: (ms: number) => parts.setNow(START_MS + (passedMs += ms)),
    /** How long it is until the next timer, which is removed. */
    due(chore) {
      const inMs = parts.timers.nextMs() - parts.nowMs
      parts.timers.clear(chore)
      return inMs
    },
  }
}

/** Fixes a size, where reaching its limit would take seconds. */
export function pretend(object: object, name: string, value: number): void {
  Object.defineProperty(object, name, { value })
}
