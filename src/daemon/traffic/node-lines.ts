// Connections to other nodes for whoever asks them every second: each is used for some seconds, because
// TLS with certificates costs both sides more than the question.
import type { Clock } from '../../base/clock.ts'
import type { ClusterLink } from '../records/link.ts'
import { observeNodeOften } from '../records/observers.ts'

/** The other side ends a connection after CONNECTION_TIMEOUT_MS: the last answer is to come before. */
const LINE_MS = 6000
/** A node that does not answer is to hold up nobody who looks at all of them. */
export const ANSWER_MS = 3000

type Ask = (subject: string, body: unknown) => Promise<unknown>
type Talk = (ask: Ask) => Promise<void>
type Open = (link: ClusterLink, nodeId: string, talk: Talk, signal: AbortSignal) => Promise<void>
type Line = {
  readonly ask: Promise<Ask>
  /** Settles when everything that was asked is answered. */
  turn: Promise<void>
  /** Ask it nothing more. */
  leave(): void
  cut(): void
}

export class NodeLines {
  readonly #open: Open
  readonly #lines = new Map<string, Line>()

  constructor(clock: Clock, version: string, open: Open = (link, nodeId, talk, signal) =>
    observeNodeOften(link, nodeId, { clock, version, signal }, talk)) {
    this.#open = open
  }

  /** @throws JoinError the node cannot be asked, or not for this; Error it is silent */
  async ask(link: ClusterLink, nodeId: string, subject: string, body: unknown): Promise<unknown> {
    const line = this.#lines.get(nodeId) ?? this.#begin(link, nodeId)
    // One question at a time: answers carry no number.
    const answer = line.turn.then(async () => (await line.ask)(subject, body))
    line.turn = answer.then(() => {}, () => line.cut())
    const late = Promise.withResolvers<never>()
    const timer = setTimeout(() => {
      late.reject(new Error(`no response within ${ANSWER_MS / 1000} s`))
      line.cut()
    }, ANSWER_MS)
    try {
      return await Promise.race([answer, late.promise])
    } finally {
      clearTimeout(timer)
    }
  }

  close(): void {
    for (const line of this.#lines.values()) line.cut()
  }

  #begin(link: ClusterLink, nodeId: string): Line {
    const ready = Promise.withResolvers<Ask>()
    const over = Promise.withResolvers<void>()
    const gone = new AbortController()
    const leave = (): void => {
      clearTimeout(timer)
      if (this.#lines.get(nodeId) === line) this.#lines.delete(nodeId)
      void line.turn.then(over.resolve)
    }
    const timer = setTimeout(leave, LINE_MS)
    const cut = (): void => {
      leave()
      gone.abort()
      over.resolve()
    }
    const line: Line = { ask: ready.promise, turn: Promise.resolve(), leave, cut }
    this.#lines.set(nodeId, line)
    this.#open(link, nodeId, async ask => {
      ready.resolve(ask)
      await over.promise
    }, gone.signal).catch((error: unknown) => {
      ready.reject(error)
      leave()
    })
    ready.promise.catch(() => {}) // who asks is told
    return line
  }
}
