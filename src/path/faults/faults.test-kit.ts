// A fault with only the effects that a test specifies.
import { type FaultRule, makeFaultMemory } from './rules.ts'

export function makeRule(over: Partial<FaultRule> = {}): FaultRule {
  return { addresses: null, vni: null, isPartition: false, seed: 1, lossShare: 0, duplicateShare: 0,
    reorderShare: 0, delayMs: 0, jitterMs: 0, bitsPerSecond: 0, memory: makeFaultMemory(2), ...over }
}
