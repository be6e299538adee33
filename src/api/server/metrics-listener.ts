// Serves metrics to a Prometheus on another host: one read-only route over TCP, at the address of the setting
// `metrics.listen`. If the address cannot be bound, the daemon keeps running and retries.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { StatusView } from '../client.ts'
import { METRICS_TYPE } from '../metrics/text.ts'
import { createServer } from '../node-http.ts'

/** Prometheus's default path, and that of the API. */
const PATHS = ['/metrics', '/v1/metrics']
const TRY_AGAIN_MS = 5000
/** Any client that reaches the port can request metrics, so the daemon generates them at most once in this interval. */
const FRESH_MS = 1000
export const CONNECTIONS_MAX = 16
const HEADER_OCTETS_MAX = 8192
const REQUEST_TIMEOUT_MS = 5000
/** Applies to a response that the client does not read, and between two requests. */
const IDLE_TIMEOUT_MS = 65_000

const REASONS: Readonly<Record<string, string>> = {
  EADDRINUSE: 'address already in use', EADDRNOTAVAIL: 'address not available on this host',
  EACCES: 'permission denied', ENOTFOUND: 'no such host',
}

export type ListenAddress = Readonly<{ text: string; host: string | undefined; port: number }>
type Options = Readonly<{ metrics: () => Promise<string>; clock: Clock; log: Log }>

export class MetricsListener {
  readonly #options: Options
  #wanted: ListenAddress | null = null
  #server: Server | null = null
  #timer: NodeJS.Timeout | undefined
  /** Why it is not listening. */
  #fault: string | null = null
  #made: { text: Promise<string>; atMs: number } | null = null

  constructor(options: Options) {
    this.#options = options
  }

  /** Returns null if no address is configured. */
  view(): StatusView['metrics'] {
    return this.#wanted === null ? null : { listen: this.#wanted.text, fault: this.#fault }
  }

  /** The port, once it listens. */
  get port(): number | null {
    const address = this.#server?.address() ?? null
    return typeof address === 'object' ? address?.port ?? null : null
  }

  /** Listens on this address instead of the previous one. null stops listening. */
  async use(wanted: ListenAddress | null): Promise<void> {
    if (wanted?.text === this.#wanted?.text) return
    this.#wanted = wanted
    this.#fault = null
    clearTimeout(this.#timer)
    await this.#close()
    if (this.#wanted === wanted && wanted !== null) await this.#try(wanted)
  }

  close(): Promise<void> {
    return this.use(null)
  }

  async #try(wanted: ListenAddress): Promise<void> {
    const { log } = this.#options
    const server = this.#makeServer()
    const listening = new Promise<void>((resolve, reject) => {
      server.once('error', reject).listen({ host: wanted.host, port: wanted.port }, resolve)
    })
    try {
      await listening
      if (this.#wanted !== wanted) return void server.close()
      server.on('error', err => log.error({ err, listen: wanted.text }, 'metrics failed'))
      this.#server = server
      this.#fault = null
      log.info({ listen: wanted.text }, 'metrics ready')
    } catch (error) {
      if (this.#wanted !== wanted) return
      const { code = '', message } = error as NodeJS.ErrnoException
      const fault = REASONS[code] ?? message
      if (fault !== this.#fault) {
        log.warn({ listen: wanted.text, reason: fault }, 'cannot listen on the metrics address, retrying')
      }
      this.#fault = fault
      this.#timer = setTimeout(() => void this.#try(wanted), TRY_AGAIN_MS)
    }
  }

  #makeServer(): Server {
    const server = createServer({ maxHeaderSize: HEADER_OCTETS_MAX }, (request, response) => {
      void this.#answer(request, response)
    })
    server.maxConnections = CONNECTIONS_MAX
    server.headersTimeout = REQUEST_TIMEOUT_MS
    server.requestTimeout = REQUEST_TIMEOUT_MS
    server.keepAliveTimeout = IDLE_TIMEOUT_MS
    server.timeout = IDLE_TIMEOUT_MS
    return server
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path = ''] = (request.url ?? '').split('?')
    if (!PATHS.includes(path)) return say(response, 404, `not found; metrics are at ${PATHS[0]}\n`)
    if (request.method !== 'GET') {
      response.setHeader('allow', 'GET')
      return say(response, 405, `method not allowed; ${path} supports only GET\n`)
    }
    try {
      say(response, 200, await this.#fresh(), METRICS_TYPE)
    } catch (err) {
      this.#options.log.error({ err }, 'metrics failed')
      say(response, 500, 'internal error; see the daemon log\n')
    }
  }

  #fresh(): Promise<string> {
    const nowMs = this.#options.clock.nowMs()
    if (this.#made === null || nowMs - this.#made.atMs >= FRESH_MS) {
      this.#made = { text: this.#options.metrics(), atMs: nowMs }
    }
    return this.#made.text
  }

  async #close(): Promise<void> {
    const server = this.#server
    this.#server = null
    if (server === null) return
    const closed = new Promise(resolve => server.close(resolve))
    server.closeAllConnections()
    await closed
  }
}

function say(response: ServerResponse, status: number, text: string, type = 'text/plain; charset=utf-8'): void {
  if (!response.req.complete) response.setHeader('connection', 'close')
  response.writeHead(status, { 'content-type': type, 'content-length': Buffer.byteLength(text) }).end(text)
}
