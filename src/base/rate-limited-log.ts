// Rate-limits log lines that peers can trigger at will: the first is logged at once, then at most one a minute for each
// source, with a count. Suppressed events are also counted elsewhere, so nothing is hidden.
import type { Clock } from './clock.ts'
import type { Log } from './log.ts'

export const SAY_EVERY_MS = 60_000
/** How many sources are tracked separately. Further ones share one entry. */
export const SOURCES_MAX = 64
/** The name of that shared entry. */
export const MANY_SOURCES = 'many others'

/** `latest` belongs to the newest of the `count` occurrences since the last log line. */
export type Said<T> = Readonly<{ source: string; latest: T; count: number }>

/** Decides what to log and when. The caller supplies the time. */
export class RateLimit<T> {
  /** The least recently logged source comes first. */
  readonly #sources = new Map<string, { saidMs: number; latest: T; count: number }>()

  /** @returns what to log now, or null */
  add(nowMs: number, source: string, latest: T): Said<T> | null {
    const isFull = this.#sources.size >= SOURCES_MAX && !this.#sources.has(source)
    const name = isFull ? MANY_SOURCES : source
    const known = this.#sources.get(name)
    if (known === undefined) {
      this.#sources.set(name, { saidMs: nowMs, latest, count: 0 })
      return { source: name, latest, count: 1 }
    }
    known.latest = latest
    known.count += 1
    return nowMs >= known.saidMs + SAY_EVERY_MS ? this.#say(nowMs, name) : null
  }

  /** The suppressed occurrences that are now due. A source without any for a whole interval is forgotten. */
  due(nowMs: number): Said<T>[] {
    const said: Said<T>[] = []
    for (const [source, { count, saidMs }] of this.#sources) {
      if (nowMs < saidMs + SAY_EVERY_MS) break
      if (count > 0) said.push(this.#say(nowMs, source))
      else this.#sources.delete(source)
    }
    return said
  }

  /** When due() has something to do. */
  nextMs(): number {
    for (const { saidMs } of this.#sources.values()) return saidMs + SAY_EVERY_MS
    return Infinity
  }

  #say(nowMs: number, source: string): Said<T> {
    const { count, latest } = this.#sources.get(source)!
    this.#sources.delete(source)
    this.#sources.set(source, { saidMs: nowMs, latest, count: 0 })
    return { source, latest, count }
  }
}

/** One instance for each log message. */
export class RateLimitedLog {
  readonly #log: Log
  readonly #clock: Clock
  readonly #sentence: string
  readonly #limit = new RateLimit<object>()
  #timer: NodeJS.Timeout | undefined

  constructor(log: Log, clock: Clock, sentence: string) {
    this.#log = log
    this.#clock = clock
    this.#sentence = sentence
  }

  warn(source: string, facts: object = {}): void {
    const said = this.#limit.add(this.#clock.nowMs(), source, facts)
    if (said !== null) this.#say(said)
    this.#wait()
  }

  /** Logs the occurrences that are still suppressed. */
  close(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    for (const said of this.#limit.due(Infinity)) this.#say(said)
  }

  #wait(): void {
    if (this.#timer !== undefined) return
    const inMs = this.#limit.nextMs() - this.#clock.nowMs()
    if (inMs === Infinity) return
    this.#timer = setTimeout(() => {
      this.#timer = undefined
      for (const said of this.#limit.due(this.#clock.nowMs())) this.#say(said)
      this.#wait()
    }, Math.max(0, inMs))
    this.#timer.unref()
  }

  #say({ count, latest, source }: Said<object>): void {
    this.#log.warn({ ...latest, source, count }, this.#sentence)
  }
}
