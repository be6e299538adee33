// What the parts of a plan have to report.

export type Findings = Readonly<{
  /** What the migration will do. */
  steps: string[]
  /** What will not carry over, or will differ. */
  notes: string[]
  /** While there is one, nothing is changed. */
  problems: string[]
}>

export const makeFindings = (): Findings => ({ steps: [], notes: [], problems: [] })

export const indented = (lines: readonly string[]): string => lines.map(line => `\n  ${line}`).join('')
