// The agent's HTTP client for the Kubernetes API server. retries.ts decides when a request is repeated.
import { readFileSync } from 'node:fs'
import type { ClientRequest, IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { messageOf, TapmeshError } from '../../base/errors.ts'

const { Agent, request } = process.getBuiltinModule('node:https') // see node-http.ts

export const REQUEST_TIMEOUT_MS = 30_000
export const RESPONSE_BYTES_MAX = 128 << 20
export const RETRY_AFTER_MS_MAX = 300_000
export const TOO_MANY_REQUESTS = 429
const CONNECTIONS_IDLE_MAX = 4
/** Long enough for the next page or watch. A connection that is idle for longer may have failed silently. */
const CONNECTION_IDLE_MS = 5000

const agent = new Agent({ keepAlive: true, maxFreeSockets: CONNECTIONS_IDLE_MAX, timeout: CONNECTION_IDLE_MS })

export type ApiServer = Readonly<{
  host: string
  port: number
  /** The directory with the service account's `token`, `ca.crt` and `namespace`. */
  account: string
}>

export type Query = Readonly<Record<string, string>>

export type ApiRequest = Readonly<{
  /** Without a leading slash, it is a core resource in the agent's namespace. */
  path: string
  query?: Query
  /** A strategic merge patch. Without one, the request is a GET. */
  patch?: object
  signal: AbortSignal
  /** The next step if the status is 403 or 404. */
  fix: string
}>

type Failure = Readonly<{ status?: number; isTransient?: boolean; retryAfterMs?: number }>

export class KubernetesError extends TapmeshError {
  readonly status: number | undefined
  /** The server is unreachable or overloaded, so the same request may succeed later. */
  readonly isTransient: boolean
  readonly retryAfterMs: number

  constructor(message: string, { isTransient = false, retryAfterMs = 0, status }: Failure = {}) {
    super('TM_KUBERNETES', message, { status })
    this.status = status
    this.isTransient = isTransient
    this.retryAfterMs = retryAfterMs
  }
}

export const statusOf = (error: unknown): number | undefined =>
  error instanceof KubernetesError ? error.status : undefined

export const isTransient = (error: unknown): error is KubernetesError =>
  error instanceof KubernetesError && error.isTransient

/**
 * Yields the body of the response, or each event of a watch. A watch whose connection is cut just ends.
 * @throws KubernetesError
 */
export async function* send({ account, host, port }: ApiServer,
  { fix, patch, path, query = {}, signal }: ApiRequest): AsyncGenerator<string> {
  // The kubelet replaces the token before it expires.
  const read = (name: string): string => readFileSync(`${account}/${name}`, 'utf8').trim()
  const method = patch === undefined ? 'GET' : 'PATCH'
  const timeoutMs = REQUEST_TIMEOUT_MS + 1000 * Number(query['timeoutSeconds'] ?? 0)
  let sent: ClientRequest | undefined
  let isWatching = false
  let hasTimedOut = false
  const timer = setTimeout(() => {
    hasTimedOut = true
    sent?.destroy()
  }, timeoutMs)
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const scope = path.startsWith('/') ? '' : `/api/v1/namespaces/${read('namespace')}/`
      const search = String(new URLSearchParams(query))
      sent = request({ agent, host, port, method, signal, ca: read('ca.crt'),
        path: scope + path + (search && `?${search}`),
        headers: { authorization: `Bearer ${read('token')}`,
          ...patch && { 'content-type': 'application/strategic-merge-patch+json' } } }, resolve)
      sent.on('error', reject).end(patch && JSON.stringify(patch))
    })
    const status = response.statusCode ?? 0
    isWatching = status === 200 && 'watch' in query
    const texts = textsOf(response.setEncoding('utf8'), isWatching, path)
    if (status === 200) return yield* texts
    await texts.next().catch(() => {}) // a connection is reused only after its response has been read
    const isOverloaded = status === TOO_MANY_REQUESTS || status >= 500
    throw new KubernetesError(`Kubernetes API: ${method} ${path} failed with status ${status}`
      + (isOverloaded ? '; check the load and the log of the API server' : '')
      + (status === 403 || status === 404 ? `; ${fix}` : ''),
      { status, isTransient: isOverloaded, retryAfterMs: isOverloaded ? parseRetryAfterMs(response.headers) : 0 })
  } catch (error) {
    if (error instanceof KubernetesError) throw error
    if (isWatching && !hasTimedOut && !signal.aborted) return
    throw new KubernetesError(`cannot reach the Kubernetes API server at ${host}:${port}: `
      + `${hasTimedOut ? 'timed out' : messageOf(error)}; check that kube-proxy runs on this node, or set `
      + 'KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT in the DaemonSet', { isTransient: true })
  } finally {
    clearTimeout(timer)
  }
}

/** RFC 9110, section 10.2.3. A date is compared with the server's clock. @returns 0 without a valid header */
export function parseRetryAfterMs({ date = '', 'retry-after': value = '' }: IncomingHttpHeaders,
  nowMs = Date.now()): number {
  const ms = /^\d+$/.test(value) ? 1000 * Number(value)
    : value.endsWith(' GMT') ? Date.parse(value) - (Date.parse(date) || nowMs) : 0
  return ms > 0 ? Math.min(ms, RETRY_AFTER_MS_MAX) : 0
}

/** Leaving the loop early closes the connection. */
async function* textsOf(parts: AsyncIterable<string>, splitsLines: boolean, path: string): AsyncGenerator<string> {
  let rest = ''
  for await (const part of parts) {
    const lines = splitsLines ? part.split('\n') : [part]
    lines[0] = rest + lines[0]
    rest = lines.pop()!
    if (rest.length > RESPONSE_BYTES_MAX) {
      throw new KubernetesError(`Kubernetes API: the response for ${path} exceeds ${RESPONSE_BYTES_MAX} bytes; `
        + 'check for unusually large objects there')
    }
    yield* lines.filter(line => line !== '')
  }
  if (!splitsLines) yield rest
}
