// How long a name server of the host is waited for before the next one is asked as well. One that
// says nothing costs its time once, and little from then on, until it is heard again.
import type { Asked, NameServer } from './upstream.ts'

/** For a server that answers; the host's resolv.conf may say something else (timeout). */
export const SILENCE_MS = 1000
/** For one that was silent last: enough for an answer from another site. */
export const SUSPECT_SILENCE_MS = 200

type Standing = {
  /** How many answers of it have come. */
  heard: number
  isSilent: boolean
  /** A question to it that nobody waits for any more, but for us: does it answer? */
  witness: Asked | null
}

export class Patience {
  readonly #standings = new Map<string, Standing>()

  /** @param usualMs for a server that answers */
  of(server: NameServer, usualMs: number): number {
    return this.#of(server).isSilent ? Math.min(usualMs, SUSPECT_SILENCE_MS) : usualMs
  }

  /** To be handed to `silent` later. */
  heardOf(server: NameServer): number {
    return this.#of(server).heard
  }

  /** Any answer, also one that helps nobody. */
  hear(server: NameServer): void {
    const standing = this.#of(server)
    standing.heard += 1
    standing.isSilent = false
  }

  /** It let the time go by. It may only have had to look for long, if it answered others since. */
  silent(server: NameServer, heardBefore: number): void {
    const standing = this.#of(server)
    if (standing.heard === heardBefore) standing.isSilent = true
  }

  /**
   * The question is answered, but not by this server.
   * @returns whether it is still listened to, so that it is known when the server is back
   */
  listens(server: NameServer, asked: Asked): boolean {
    const standing = this.#of(server)
    if (!standing.isSilent || standing.witness !== null) return false
    standing.witness = asked
    const forget = (): void => { standing.witness = null }
    asked.reply.then(forget, forget)
    return true
  }

  /** Others are asked now. */
  clear(): void {
    this.#standings.clear()
  }

  #of({ address, port }: NameServer): Standing {
    const key = `${address} ${port}`
    const known = this.#standings.get(key)
    if (known !== undefined) return known
    const standing = { heard: 0, isSilent: false, witness: null }
    this.#standings.set(key, standing)
    return standing
  }
}
