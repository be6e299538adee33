// What bench/daemon needs to know about a measurement.

/** Each name ends with its unit. */
export type Figures = Readonly<Record<string, number>>

export type Measurement = Readonly<{
  name: string
  about: string
  /** One round is enough. */
  isDeterministic?: true
  /** @param scaled applies --scale to a size */
  run: (tree: string, scaled: (size: number) => number) => Promise<Figures>
  /** Measures all trees of a round at once, instead of `run`. */
  runTogether?: (trees: readonly string[]) => Promise<Figures[]>
  /** Given the medians of this tree and, with --against, of the other one. */
  targets: (own: Figures, other: Figures | undefined) => Readonly<{ what: string; value: number; max: number }>[]
}>
