// Ranges of addresses or ports.

/** Includes both ends. */
export type Range = Readonly<{ first: bigint; last: bigint }>

/** The same values as ascending ranges that neither overlap nor touch. */
export function mergeRanges(ranges: readonly Range[]): Range[] {
  const result: { first: bigint; last: bigint }[] = []
  for (const { first, last } of ranges.toSorted((a, b) => Number(a.first - b.first))) {
    const previous = result.at(-1)
    if (previous === undefined || first > previous.last + 1n) result.push({ first, last })
    else if (last > previous.last) previous.last = last
  }
  return result
}
