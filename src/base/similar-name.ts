// Finds the name that a user has probably mistyped.

/** Almost any two shorter names are one edit from each other. */
const LENGTH_MIN = 3

/** Names that differ only in their numbers, such as node1 and node2, are different objects rather than typing errors. */
export function similarName(typed: string, names: readonly string[]): string | undefined {
  if (typed.length < LENGTH_MIN) return undefined
  const lower = typed.toLowerCase()
  return names.find(name => isWithinOneEdit(lower, name.toLowerCase()) && withoutDigits(name) !== withoutDigits(typed))
}

const withoutDigits = (text: string): string => text.replaceAll(/\d/g, '')

/** An edit adds, removes or replaces a character, or swaps two neighbors. */
function isWithinOneEdit(a: string, b: string): boolean {
  if (Math.abs(a.length - b.length) > 1) return false
  let at = 0
  while (at < a.length && a[at] === b[at]) at += 1
  const matchesAfter = (inA: number, inB: number): boolean => a.slice(at + inA) === b.slice(at + inB)
  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at]
  return matchesAfter(1, 0) || matchesAfter(0, 1) || matchesAfter(1, 1) || (isSwap && matchesAfter(2, 2))
}
