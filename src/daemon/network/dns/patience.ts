// How long to wait for one of the host's name servers before also querying the next. A silent server costs the full
// timeout once, and only a short one from then on, until it responds again.
import type { Asked, NameServer } from './upstream.ts'

/** The timeout for a responsive server, unless the host's resolv.conf sets another. */
export const SILENCE_MS = 1000
/** The timeout for a server that was last silent: long enough for a response from another site. */
export const SUSPECT_SILENCE_MS = 200

type Standing = {
  /** How many responses it has sent. */
  heard: number
  isSilent: boolean
  /** A query that no client waits for any more, kept open to find out whether the server responds. */
  witness: Asked | null
}

export class Patience {
  readonly #standings = new Map<string, Standing>()

  /** @param usualMs the timeout for a responsive server */
  of(server: NameServer, usualMs: number): number {
    return this.#of(server).isSilent ? Math.min(usualMs, SUSPECT_SILENCE_MS) : usualMs
  }

  /** The server's response count, to pass to `silent` later. */
  heardOf(server: NameServer): number {
    return this.#of(server).heard
  }

  /** Records any response, even an error. */
  hear(server: NameServer): void {
    const standing = this.#of(server)
    standing.heard += 1
    standing.isSilent = false
  }

  /**
   * Records a timeout. If the server has responded to other queries since, this one may only have been slow to resolve.
   */
  silent(server: NameServer, heardBefore: number): void {
    const standing = this.#of(server)
    if (standing.heard === heardBefore) standing.isSilent = true
  }

  /**
   * Called when another server has responded to the query first.
   * @returns whether to keep this server's query open, in order to notice when it recovers
   */
  listens(server: NameServer, asked: Asked): boolean {
    const standing = this.#of(server)
    if (!standing.isSilent || standing.witness !== null) return false
    standing.witness = asked
    const forget = (): void => { standing.witness = null }
    asked.reply.then(forget, forget)
    return true
  }

  /** Call when the list of name servers has changed. */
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
