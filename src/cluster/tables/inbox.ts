// Limits the time that table messages take in one turn of the event loop. They share a socket with keepalives and probes,
// and a thread with commands, none of which may wait behind a backlog of rows. So the backlog waits here instead,
// where the node can also see how late it is.
import type { Lag } from '../mesh/lag.ts'
import type { TablesCounters } from './counters.ts'
import type { TablesEvent } from './events.ts'

/** After this, further messages wait for the next turn. */
export const SLICE_MS = 50
/** Further messages are dropped, and anti-entropy delivers their rows. */
export const INBOX_BYTES_MAX = 8 << 20
/** What a message counts for besides its content. */
const OVERHEAD_BYTES = 256

type InboxParts = Readonly<{
  nowMs: () => number
  /** Runs a function in this turn of the event loop, after its I/O, or in the next. */
  defer: (run: () => void) => void
  /** Whether datagrams wait in the socket. A turn reads only a few, so it must then be short: it handles one message. */
  isSocketBehind: () => boolean
  handle: (event: TablesEvent) => void
  lag: Lag
  counters: TablesCounters
}>

type Queued = Readonly<{ from: string | null; bytes: Uint8Array; atMs: number }>

export class Inbox {
  readonly #parts: InboxParts
  /** The oldest first. */
  readonly #queue = new Set<Queued>()
  #queuedBytes = 0
  /** On messages in this turn; null before the first. */
  #spentMs: number | null = null
  #isDeferred = false

  constructor(parts: InboxParts) {
    this.#parts = parts
  }

  /** Handles a message at once, unless the time of this turn is used up. */
  push(from: string | null, bytes: Uint8Array): void {
    const { counters, nowMs } = this.#parts
    if (this.#queuedBytes + bytes.length + OVERHEAD_BYTES > INBOX_BYTES_MAX) return void (counters.inboxFull += 1)
    this.#queuedBytes += bytes.length + OVERHEAD_BYTES
    this.#queue.add({ from, bytes, atMs: nowMs() })
    if (this.#queue.size === 1) this.#work()
  }

  #work(): void {
    const { defer, handle, isSocketBehind, lag, nowMs } = this.#parts
    try {
      for (const message of this.#queue) {
        if (this.#spentMs !== null && (this.#spentMs >= SLICE_MS || isSocketBehind())) return
        const { atMs, bytes, from } = message
        this.#queue.delete(message)
        this.#queuedBytes -= bytes.length + OVERHEAD_BYTES
        const startMs = nowMs()
        lag.note(startMs, startMs - atMs)
        handle({ type: 'message', from, octets: bytes, waitedMs: startMs - atMs })
        this.#spentMs = (this.#spentMs ?? 0) + nowMs() - startMs
      }
    } finally {
      if (!this.#isDeferred) defer(() => this.#nextTurn())
      this.#isDeferred = true
    }
  }

  #nextTurn(): void {
    this.#isDeferred = false
    this.#spentMs = null
    if (this.#queue.size > 0) this.#work()
  }
}
