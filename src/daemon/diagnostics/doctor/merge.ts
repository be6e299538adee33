// Merges the findings of several nodes. Nodes of another release may have other checks. Pure.
import { z } from 'zod'
import { MORE_CPU } from './check.ts'
import { type CheckId, SEVERITIES } from './definitions.ts'
import { withSeverities } from './findings.ts'
import type { Checked, Diagnosis, Finding } from './views.ts'

const text = z.string().max(10_000)
/** Older releases send none, and newer ones may send an unknown one. */
const severity = z.enum(SEVERITIES).optional().catch(undefined)
const examined = z.object({ checks: z.array(z.object({
  name: text, about: text,
  findings: z.array(z.object({ check: text, node: text, text, mend: text, severity })),
  notTested: z.array(z.object({ node: text, reason: text })),
})).max(1000) })

/** Older releases send none. */
const sentences = z.array(text).max(100).default([])
const nodeNotes = z.object({ untestable: sentences, lacking: sentences, naming: sentences })

/** `untestable`: see addons.ts. `lacking`: the optional programs and kernel modules that the node lacks. `naming`: see own-name.ts. */
export type NodeNotes = Readonly<Record<'untestable' | 'lacking' | 'naming', readonly string[]>>

/** One node's results, or why it could not be queried. It has a `finding` if that is a problem in itself. */
export type Examined = Readonly<
  | { node: string; checks: readonly Checked[] } & Partial<NodeNotes>
  | { node: string; fault: string; finding?: Finding }
>

/** @throws ZodError if it is not a valid doctor response */
export function readExamined(answer: unknown): Checked[] {
  return withSeverities(examined.parse(answer).checks)
}

/** @throws ZodError as readExamined */
export function readNotes(answer: unknown): NodeNotes {
  return nodeNotes.parse(answer)
}

/** The first entry is from the node that got the request, and determines the order of the checks. */
export function merge(all: readonly Examined[], notes: readonly string[]): Diagnosis {
  const looked = all.flatMap(one => 'checks' in one ? [one] : [])
  const checks = Map.groupBy(looked.flatMap(one => one.checks), ({ name }) => name)
  const findings = new Map([...checks].map(([name, same]) => [name, once(same.flatMap(one => one.findings))]))
  for (const one of all) {
    if (!('fault' in one) || one.finding === undefined) continue
    // The check may have found that node silent already.
    const known = findings.get(one.finding.check) ?? []
    if (!known.some(({ node }) => node === one.node)) findings.set(one.finding.check, [...known, one.finding])
  }
  findings.set('tunnels', withoutOverloaded(findings))
  return {
    nodes: looked.map(({ node }) => node).sort(),
    notes: [...notes, ...all.flatMap(one => 'fault' in one ? [`${one.node} was not checked: ${one.fault}`] : []),
      ...looked.flatMap(({ naming = [] }) => naming),
      ...sharedNotes(looked, 'untestable', 'not tested on'), ...sharedNotes(looked, 'lacking', 'note for')],
    checks: [...checks.values()].map(same => ({
      name: same[0]!.name, about: same[0]!.about, findings: findings.get(same[0]!.name) ?? [],
      notTested: same.flatMap(({ notTested }) => notTested),
    })),
  }
}

/**
 * A node that does not read its socket in time loses probes, which its peers take for a blocked port. If one is blocked
 * too, the check of arrivals reports that.
 */
function withoutOverloaded(findings: ReadonlyMap<string, readonly Finding[]>): Finding[] {
  const of = (check: CheckId): readonly Finding[] => findings.get(check) ?? []
  const overloaded = [...of('nodes'), ...of('buffers'), ...of('tables')].filter(({ check, mend }) =>
    check === 'buffers' || mend.endsWith(MORE_CPU))
  return of('tunnels').filter(path =>
    !path.mend.includes('allow UDP port') || !overloaded.some(({ node }) => path.node.endsWith(` → ${node}`)))
}

/** Nodes that have the same reason share one note. */
function sharedNotes(all: readonly ({ node: string } & Partial<NodeNotes>)[], kind: keyof NodeNotes, prefix: string,
): string[] {
  const pairs = all.flatMap(one => (one[kind] ?? []).map(reason => ({ node: one.node, reason })))
  return [...Map.groupBy(pairs, ({ reason }) => reason)]
    .map(([reason, same]) => `${prefix} ${same.map(({ node }) => node).sort().join(', ')}: ${reason}`)
}

/** Removes duplicates, because both ends of a path may report the same finding. */
function once(findings: readonly Finding[]): Finding[] {
  return [...new Map(findings.map(one => [JSON.stringify([one.node, one.text, one.mend]), one])).values()]
}
