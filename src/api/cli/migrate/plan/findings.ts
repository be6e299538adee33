// What the parts of a plan have to report.
import { ApiError, NoMajorityError, TapmeshError } from '../../../../base/errors.ts'

export type Findings = Readonly<{
  /** What the migration will do. */
  steps: string[]
  /** What will not carry over, or will differ. */
  notes: string[]
  /** While there is one, nothing is changed. */
  problems: string[]
}>

export const makeFindings = (): Findings => ({ steps: [], notes: [], problems: [] })

/** @returns the message with which a check refuses its input, or null @throws if the check could not be made */
export async function refusalOf(check: () => unknown): Promise<string | null> {
  try {
    await check()
    return null
  } catch (error) {
    if (!(error instanceof TapmeshError) || error instanceof ApiError || error instanceof NoMajorityError) throw error
    return error.message
  }
}

export const indented = (lines: readonly string[]): string => lines.map(line => `\n  ${line}`).join('')
