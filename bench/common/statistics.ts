// The statistics of all benchmarks.

/** A median, and the 95% confidence interval of that median. */
export type Estimate = Readonly<{ median: number; low: number; high: number }>

/** Interpolates between the two nearest values. NaN if there are none. @param share from 0 to 1 */
export function quantile(values: readonly number[], share: number): number {
  const sorted = Float64Array.from(values).sort()
  const at = (sorted.length - 1) * share
  const [below = NaN, above = NaN] = [sorted[Math.floor(at)], sorted[Math.ceil(at)]]
  return below === above ? below : below + (above - below) * (at % 1)
}

export function median(values: readonly number[]): number {
  return quantile(values, 0.5)
}

export function quartiles(values: readonly number[]): readonly [lower: number, median: number, upper: number] {
  return [quantile(values, 0.25), median(values), quantile(values, 0.75)]
}

/**
 * The interval lies between two of the values, which the binomial distribution selects, so it assumes no distribution
 * of the values. With fewer than six it is their range, and less certain than 95%.
 */
export function estimate(values: readonly number[]): Estimate {
  const sorted = Float64Array.from(values).sort()
  const count = sorted.length
  let outside = 0
  // The probability that exactly `outside` values lie below the true median; its logarithm does not underflow.
  let logExactly = -count * Math.LN2
  for (let atMost = Math.exp(logExactly); outside < count; outside++) {
    logExactly += Math.log((count - outside) / (outside + 1))
    atMost += Math.exp(logExactly)
    if (atMost > 0.025) break
  }
  return { median: median(values), low: sorted[outside] ?? NaN, high: sorted[count - 1 - outside] ?? NaN }
}

/** One ratio for each turn in which the reference has a positive value. */
export function ratios(values: readonly number[], reference: readonly number[]): number[] {
  return values.flatMap((value, turn) => (reference[turn] ?? 0) > 0 ? [value / reference[turn]!] : [])
}
