// Access control for the web UI's server. It refuses other websites in the user's browser, whether they use their own
// origin (Origin header) or a name that resolves to this server (DNS rebinding, Host header). If a token is set, it
// refuses requests without it, and slows down guessing.
import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { putLast } from '../../base/lru.ts'

/** Not `authorization`, which a reverse proxy may use itself. */
export const TOKEN_HEADER = 'tapmesh-token'
/** The response to a wrong token is delayed by this, and the delay doubles each time. */
const WAIT_MS = 250
const WAIT_MS_MAX = 8000
/** How many wrong tokens from one address may await their response. Further tokens are not even checked. */
export const WAITING_MAX = 4
/** Wrong tokens are forgotten after this. */
const FORGOTTEN_MS = 60_000
const ADDRESSES_MAX = 1000

export type Refusal = Readonly<{ status: 401 | 403 | 429; why: string; waitMs: number }>
type Asked = Readonly<{ headers: IncomingHttpHeaders; address: string; nowMs: number }>
type Guesses = { count: number; waiting: number; lastMs: number }

type GateOptions = Readonly<{
  /** This machine's name. */
  hostname: string
  /** The names of reverse proxies. */
  proxies: readonly string[]
  /** null if no token is required. */
  token: string | null
}>

export class Gate {
  readonly #names: ReadonlySet<string>
  readonly #proxies: ReadonlySet<string>
  readonly #digest: Buffer | null
  readonly #guesses = new Map<string, Guesses>()

  constructor({ hostname, proxies, token }: GateOptions) {
    this.#proxies = new Set(proxies.map(name => name.toLowerCase()))
    this.#names = new Set(['localhost', hostname.toLowerCase(), ...this.#proxies])
    this.#digest = token === null ? null : digestOf(token)
  }

  /** Checks a request for the static files. They reveal nothing, so only the host name must match. */
  refusePage({ headers }: Pick<Asked, 'headers'>): Refusal | null {
    const host = nameOf(headers.host)
    if (host !== null && (isIP(host) !== 0 || this.#names.has(host))) return null
    return refusal(403, `host "${headers.host ?? ''}" is not allowed; to allow it, run \`tapmesh ui --host NAME\``)
  }

  /** Checks a request for data. */
  refuse(asked: Asked): Refusal | null {
    const { headers } = asked
    const site = headers['sec-fetch-site']
    const isForeign = (site !== undefined && site !== 'same-origin' && site !== 'none')
      || (headers.origin !== undefined && !this.#isOwn(headers.origin, headers.host))
    return this.refusePage(asked)
      ?? (isForeign ? refusal(403, 'cross-origin requests are not allowed') : this.#refuseToken(asked))
  }

  /** Records that the delayed response to a wrong token has been sent. */
  waited(address: string): void {
    const guesses = this.#guesses.get(address)
    if (guesses !== undefined) guesses.waiting--
  }

  /** Whether the origin has the request's own host and port, or the name of a reverse proxy. */
  #isOwn(origin: string, host: string | undefined): boolean {
    const url = URL.parse(origin)
    return url !== null && (url.host === host?.toLowerCase() || this.#proxies.has(url.hostname))
  }

  #refuseToken({ address, headers, nowMs }: Asked): Refusal | null {
    if (this.#digest === null) return null
    const token = headers[TOKEN_HEADER]
    if (typeof token !== 'string' || token === '') return refusal(401, 'a token is required')
    const known = this.#guesses.get(address)
    const guesses = known === undefined || nowMs - known.lastMs > FORGOTTEN_MS && known.waiting === 0
      ? { count: 0, waiting: 0, lastMs: nowMs } : known
    if (guesses.waiting >= WAITING_MAX) return refusal(429, 'too many invalid tokens; try again in a minute')
    if (timingSafeEqual(digestOf(token), this.#digest)) return null
    const waitMs = Math.min(WAIT_MS_MAX, WAIT_MS * 2 ** guesses.count)
    guesses.count++
    guesses.waiting++
    guesses.lastMs = nowMs
    putLast(this.#guesses, address, guesses, ADDRESSES_MAX)
    return { status: 401, why: 'invalid token', waitMs }
  }
}

function refusal(status: Refusal['status'], why: string): Refusal {
  return { status, why, waitMs: 0 }
}

/** "[::1]:4780" -> "::1"; null if it is not a valid Host header. */
function nameOf(host: string | undefined): string | null {
  const [, bracketed, plain] = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::\d{1,5})?$/i.exec(host ?? '') ?? []
  return (bracketed ?? plain)?.toLowerCase() ?? null
}

function digestOf(token: string): Buffer {
  return createHash('sha256').update(token).digest()
}
