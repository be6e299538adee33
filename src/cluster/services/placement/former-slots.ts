// The slots that a service had before it was removed. Its tombstone lists them for an hour. After that, only its volumes
// show them: a slot that outlasted others has the later use, which volume-publisher.ts ensures.
import type { ClusterFacts, ServiceFact } from '../facts.ts'
import { tombstoneKey } from '../removals.ts'
import { REPLICAS_MAX } from '../rows.ts'
import { isWantedSlot, slotNumbers } from '../slots.ts'
import type { VolumeFact } from '../volume-rows.ts'
import { slotKey, slotOfKey } from './vacancies.ts'
import { copiesFor, lastUsedBy } from './volume-rule.ts'

/** `copy` is the one that the slot used last. */
export type FormerSlot = Readonly<{ slot: number; copy: VolumeFact | undefined }>

/** For a service that is being created. The slot with the newest data comes first. Empty if none has used its volumes. */
export function formerSlots(facts: ClusterFacts, service: ServiceFact): FormerSlot[] {
  const copies = copiesFor(facts, service)
  const keyOf = (slot: number): string => slotKey(service.id, String(slot))
  const withCopy = (slot: number): FormerSlot => ({ slot, copy: lastUsedBy(copies, keyOf(slot)) })
  const tombstone = facts.rows.get(tombstoneKey(service.id))
  const last = tombstone === undefined ? [] : (tombstone.slots ?? slotNumbers(tombstone)).map(withCopy)
  if (last.some(({ copy }) => copy !== undefined)) return last
  const used = copies.flatMap(({ uses }) => Object.keys(uses).map(slotOfKey))
    .filter(use => use.service === service.id && /^[1-9]\d*$/.test(use.slot) && Number(use.slot) <= REPLICAS_MAX)
  const usedMs = ({ copy, slot }: FormerSlot): number => copy!.uses[keyOf(slot)]!
  return [...new Set(used.map(({ slot }) => Number(slot)))].map(withCopy)
    .sort((a, b) => usedMs(b) - usedMs(a) || a.slot - b.slot)
}

/** Whether a slot no longer exists, because its service was removed or scaled down. @param key slotKey() */
export function isRemovedSlot({ nodes, services }: ClusterFacts, key: string): boolean {
  const { service, slot } = slotOfKey(key)
  return !services.has(service) || !isWantedSlot(services.get(service)!, slot, nodes.get(slot))
}
