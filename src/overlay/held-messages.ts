// Holds back the messages that rely on this node's rows until those rows are on disk. None is sent after a failed sync.
import { type Clock, sleep } from '../base/clock.ts'

/** Of the messages that wait for one sync. Their senders repeat what is dropped. */
export const HELD_MESSAGES_MAX = 4096
export const SYNC_RETRY_MS = 1000

type Parts<Message> = Readonly<{
  clock: Clock
  /** Resolves when the rows so far are on disk. */
  sync: () => Promise<void>
  send: (message: Message) => void
}>

export class HeldMessages<Message> {
  readonly #parts: Parts<Message>
  readonly #closing = new AbortController()
  /** They wait for the sync that is running. */
  #syncing: Message[] | null = null
  /** They rely on rows that this sync does not cover. */
  #next: Message[] | null = null
  #releasing: Promise<void> | null = null

  constructor(parts: Parts<Message>) {
    this.#parts = parts
  }

  /** Resolves when no message is held any more. */
  get released(): Promise<void> {
    return this.#releasing ?? Promise.resolve()
  }

  /** The messages from now on rely on a row that has just been written. */
  noteWrite(): void {
    this.#next ??= []
    this.#releasing ??= this.#release()
  }

  send(message: Message): void {
    const held = this.#next ?? this.#syncing
    if (held === null) this.#parts.send(message)
    else if (held.length < HELD_MESSAGES_MAX) held.push(message)
  }

  close(): void {
    this.#closing.abort()
  }

  async #release(): Promise<void> {
    const { clock, send, sync } = this.#parts
    const { signal } = this.#closing
    do {
      const held = this.#syncing = this.#next!
      this.#next = null
      const isSaved = await sync().then(() => true, () => false)
      this.#syncing = null
      if (isSaved) held.forEach(message => send(message))
      else {
        this.#next ??= []
        await sleep(clock, SYNC_RETRY_MS, signal)
      }
    } while (this.#next !== null && !signal.aborted)
    this.#releasing = null
  }
}
