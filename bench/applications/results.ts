// What bench/apps stores of a run.
import type { Conditions } from '../common/markdown.ts'
import type { Memory } from '../common/memory.ts'
import { quantile } from '../common/statistics.ts'
import type { Load } from './client.ts'
import type { Layout } from './conditions.ts'

type Place = Readonly<{ layout: Layout; row: string; subject: string }>
type Turn = Load & Readonly<{ value: number; cpuUs: number }>

export type Result = Place & Readonly<{
  /** One for each turn of all rounds, in the row's unit. */
  values: readonly number[]
  /** Of all requests of all turns. */
  p99Us: number
  /** Of the whole machine, for one request. */
  cpuUs: number
  /** CPUs that other processes or the hypervisor used, in the worst round. */
  foreignCores: number
}>

export type MemorySample = Memory & Readonly<{ subject: string; host: 1 | 2; programs: string }>
export type Failure = Readonly<{ layout: Layout; row: string; round: number; message: string }>

export type AppsReport = Conditions & Readonly<{
  when: string
  /** Run from source, a daemon needs more memory. */
  form: 'packaged' | 'run from source'
  rounds: number
  turns: number
  turnMs: number
  seconds: number
  subjects: readonly string[]
  results: readonly Result[]
  memory: readonly MemorySample[]
  failures: readonly Failure[]
}>

/** Collects the turns of all rounds. */
export class Results {
  readonly #collected = new Map<string, { place: Place; turns: Turn[]; foreignCores: number }>()

  add(place: Place, turns: readonly Turn[], foreignCores: number): void {
    const key = JSON.stringify(place)
    const earlier = this.#collected.get(key)
    this.#collected.set(key, { place, turns: [...earlier?.turns ?? [], ...turns],
      foreignCores: Math.max(foreignCores, earlier?.foreignCores ?? 0) })
  }

  summarize(): Result[] {
    return [...this.#collected.values()].map(({ foreignCores, place, turns }) => {
      const sum = (field: 'cpuUs' | 'allRequests'): number => turns.reduce((total, turn) => total + turn[field], 0)
      return { ...place, values: turns.map(({ value }) => value), cpuUs: sum('cpuUs') / sum('allRequests'),
        foreignCores, p99Us: quantile(turns.flatMap(({ latenciesUs }) => latenciesUs), 0.99) }
    })
  }
}

export function resultOf({ results }: AppsReport, layout: Layout, row: string, subject: string): Result | undefined {
  return results.find(result => result.layout === layout && result.row === row && result.subject === subject)
}
