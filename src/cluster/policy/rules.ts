// Comparing and combining the rules of policies.
import { compareText } from '../../base/text.ts'
import type { PolicyRule, PolicySpec } from './spec.ts'
import { peerText, portText } from './syntax.ts'

type Rules = Pick<PolicySpec, 'ingress' | 'egress'>

const setOf = (texts: readonly string[]): string => JSON.stringify([...new Set(texts)].sort(compareText))
const keyOf = ({ peers, ports }: PolicyRule): string => setOf(peers.map(peerText)) + setOf(ports.map(portText))

export function hasSameTargets(a: Pick<PolicySpec, 'targets'>, b: Pick<PolicySpec, 'targets'>): boolean {
  return setOf(a.targets.map(peerText)) === setOf(b.targets.map(peerText))
}

/** Appends the rules that are not there yet. */
export function withRules(rules: readonly PolicyRule[], more: readonly PolicyRule[]): PolicyRule[] {
  const known = new Set(rules.map(keyOf))
  return [...rules, ...more.filter(rule => !known.has(keyOf(rule)) && known.add(keyOf(rule)))]
}

export function ruleCount({ egress = [], ingress = [] }: Rules): number {
  return ingress.length + egress.length
}
