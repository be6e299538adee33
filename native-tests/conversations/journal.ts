// The events and faults of a run, and the report that a failure prints.

const EVENTS_BEFORE_MS = 3000
const EVENTS_SHOWN = 12
const FAULTS_SHOWN_PER_KIND = 2

type Event = Readonly<{ atMs: number; text: string }>
type Fault = Readonly<{ kind: string; details: string; sinceMs: number; atMs: number }>

export const timeOf = (atMs: number): string => `${(atMs / 1000).toFixed(3)} s`

export class Journal {
  readonly events: Event[] = []
  readonly faults: Fault[] = []

  note(text: string): void {
    this.events.push({ atMs: performance.now(), text })
  }

  /** @param sinceMs the last time at which nothing was known to be wrong */
  fault(kind: string, details: string, sinceMs: number): void {
    this.faults.push({ kind, details, sinceMs, atMs: performance.now() })
  }

  /** The first faults of each kind, with the events around them. */
  report(): string[] {
    return [...Map.groupBy(this.faults, ({ kind }) => kind)].flatMap(([kind, faults]) => [
      `FAULT (${faults.length} times) ${kind}`,
      ...faults.slice(0, FAULTS_SHOWN_PER_KIND).flatMap(fault => this.#linesOf(fault)),
    ])
  }

  #linesOf({ atMs, details, sinceMs }: Fault): string[] {
    const events = this.events.filter(event => event.atMs >= sinceMs - EVENTS_BEFORE_MS && event.atMs <= atMs)
    return [
      ...`between ${timeOf(sinceMs)} and ${timeOf(atMs)}: ${details}`.split('\n').map(line => `  ${line}`),
      ...events.slice(0, EVENTS_SHOWN).map(event => `    ${timeOf(event.atMs)} ${event.text}`),
    ]
  }
}
