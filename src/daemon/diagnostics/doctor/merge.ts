// Merges the findings of several nodes. Nodes of another release may have other checks. Pure.
import { z } from 'zod'
import { SEVERITIES } from './definitions.ts'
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
const nodeNotes = z.object({ untestable: sentences, lacking: sentences })

/** `untestable`: see addons.ts. `lacking`: the optional programs and kernel modules that the node lacks. */
export type NodeNotes = Readonly<Record<'untestable' | 'lacking', readonly string[]>>

/** One node's results, or why it could not be queried. */
export type Examined = Readonly<
  { node: string; checks: readonly Checked[] } & Partial<NodeNotes> | { node: string; fault: string }>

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
  return {
    nodes: looked.map(({ node }) => node).sort(),
    notes: [...notes, ...all.flatMap(one => 'fault' in one ? [`${one.node} was not checked: ${one.fault}`] : []),
      ...sharedNotes(looked, 'untestable', 'not tested on'), ...sharedNotes(looked, 'lacking', 'note for')],
    checks: [...checks.values()].map(same => ({
      name: same[0]!.name, about: same[0]!.about, findings: once(same.flatMap(({ findings }) => findings)),
      notTested: same.flatMap(({ notTested }) => notTested),
    })),
  }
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
