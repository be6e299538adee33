// The assertion of the *.check.ts files: a measured value against its bound.
import type { Test } from 'tap'

export type Bound = Readonly<{ unit: string; min?: number; max?: number }>

/** Asserts the bound, and records the value for the output of `bench/run --check`. */
export function checkBound(t: Test, what: string, value: number, { max, min, unit }: Bound): void {
  const range = min === undefined ? `at most ${max}` : max === undefined ? `at least ${min}` : `${min} to ${max}`
  const line = `${what}: ${Number(value.toPrecision(4))} ${unit} (${range})`
  t.comment(`measured ${line}`)
  t.ok(value >= (min ?? -Infinity) && value <= (max ?? Infinity), line)
}

/** How long `action` takes, in milliseconds. */
export async function durationMs(action: () => unknown): Promise<number> {
  const startMs = performance.now()
  await action()
  return performance.now() - startMs
}
