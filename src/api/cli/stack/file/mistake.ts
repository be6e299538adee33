// How a mistake in a stack file is reported: one line that starts with file and line.
import { TapmeshError, UsageError } from '../../../../base/errors.ts'
import { printableLine } from '../../../../base/text.ts'

/** Keys and list indexes that lead to a value, such as ["services", "web", "ports"]. */
export type Path = readonly PropertyKey[]

/** "stack.yml:7: services.web.ports" */
export type Locate = (path: Path) => string

/** Messages may quote the file, whose keys and values can be of any length. */
const MESSAGE_LENGTH_MAX = 1000

export function mistakeLine(place: string, why: string): string {
  const line = printableLine(`${place}: ${why}`)
  const half = MESSAGE_LENGTH_MAX / 2
  return line.length > MESSAGE_LENGTH_MAX ? `${line.slice(0, half)}…${line.slice(-half)}` : line
}

/** Without duplicates. Lines start with "FILE:LINE:". */
export function inFileOrder(lines: Iterable<string>): string[] {
  const unique = [...new Set(lines)]
  // The first collator of a process loads its locale data.
  return unique.length < 2 ? unique : unique.sort(new Intl.Collator('en', { numeric: true }).compare)
}

export function mistake(place: string, why: string): UsageError {
  return new UsageError(mistakeLine(place, why))
}

/** Runs `read`, and reports its refusal as a mistake at `place`. */
export function at<T>(place: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw error instanceof TapmeshError ? mistake(place, error.message) : error
  }
}

/** Gets each refusal. A deploy stops at the first one; a dry run notes it and goes on. */
export type Refuse = (error: TapmeshError) => void

export const stop: Refuse = error => {
  throw error
}

/** @returns undefined if `act` is refused */
export function attempt<T>(refuse: Refuse, act: () => T): T | undefined {
  try {
    return act()
  } catch (error) {
    if (!(error instanceof TapmeshError)) throw error
    refuse(error)
    return undefined
  }
}
