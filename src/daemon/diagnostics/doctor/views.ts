// The doctor's results: which checks found something, on which nodes, and the fixes.
import { z } from 'zod'
import { SEVERITIES } from './definitions.ts'

export const findingShape = z.strictObject({
  check: z.string().describe('ID of the check'),
  severity: z.enum(SEVERITIES).describe('error: something does not work; warning: it is degraded or at risk'),
  node: z.string().describe('The affected node, or "node1 → node3" for the path between two nodes; for a service, '
    + 'the node that ran the check'),
  text: z.string().describe('The problem'),
  mend: z.string().describe('The fix: instructions, or commands to run as root on that node, one per line'),
}).meta({ id: 'Finding' })
export interface Finding extends z.output<typeof findingShape> {}

export const checkedShape = z.strictObject({
  name: z.string(),
  about: z.string().describe('The condition that the check verifies'),
  findings: z.array(findingShape),
  notTested: z.array(z.strictObject({ node: z.string(), reason: z.string() }))
    .describe('Nodes on which the check could not run, with the reason'),
}).meta({ id: 'Checked' })
export interface Checked extends z.output<typeof checkedShape> {}

export const diagnosisShape = z.strictObject({
  nodes: z.array(z.string()).describe('Names of the nodes that were checked'),
  notes: z.array(z.string()).describe('Advice, and nodes that were not checked, or only in part, with the reason'),
  checks: z.array(checkedShape),
}).meta({ id: 'Diagnosis' })
export interface Diagnosis extends z.output<typeof diagnosisShape> {}

export interface DoctorControl {
  /** Runs all checks concurrently, which takes about 10 seconds. A manager checks all nodes. */
  diagnose(signal: AbortSignal): Promise<Diagnosis>
  /** Removes this node's leftovers of tasks that are gone, and returns what it removed. */
  clean(): Promise<string[]>
  /** A gzipped tar archive with what a bug report needs, without secrets. */
  report(signal: AbortSignal): Promise<Uint8Array>
}
