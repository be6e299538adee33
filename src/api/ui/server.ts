// The server of `tapmesh ui`: static files and data routes. It has no state of its own, and queries the daemon through
// the client library like any other program.
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { hostname } from 'node:os'
import { systemClock } from '../../base/clock.ts'
import { ConfigError, LimitError, NotFoundError, TapmeshError, UsageError } from '../../base/errors.ts'
import { formatHostPort } from '../../base/ip.ts'
import { readAtMost } from '../../base/read-stream.ts'
import type { Client, TraceWhatIf } from '../client.ts'
import { createServer } from '../node-http.ts'
import { type Asset, readAssets } from './assets.ts'
import type { News } from './changes.ts'
import { Doctor } from './doctor.ts'
import { Feed } from './feed.ts'
import { Gate, type Refusal } from './gate.ts'
import { allowanceFor } from './map-allow.ts'
import { makeFlowReader } from './map.ts'
import { redactingClient } from './redacting-client.ts'
import { sendOne } from './sender.ts'
import { readLogs, readTaskStates } from './service-details.ts'

/** Each browser tab holds one connection, and a second one during a trace. */
export const CONNECTIONS_MAX = 128
const BODY_OCTETS_MAX = 16 << 10
const HEADERS_TIMEOUT_MS = 10_000
const REQUEST_TIMEOUT_MS = 30_000
/** A browser that stops reading is disconnected; it reconnects by itself. */
const UNSENT_OCTETS_MAX = 8 << 20
/** Proxies close idle connections. */
const SIGN_OF_LIFE_MS = 15_000
const REPLICAS_MAX = 10_000

const HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
}

export type UiOptions = Readonly<{
  client: Client
  host: string
  port: number
  /** The names of reverse proxies. */
  proxies: readonly string[]
  /** null if no token is required; then no changes are allowed. */
  token: string | null
}>

type Route = (request: IncomingMessage, response: ServerResponse) => Promise<void>

/** @throws ConfigError if the address cannot be bound */
export async function startUi(options: UiOptions): Promise<{ port: number; close(): void }> {
  const { host, port, proxies, token } = options
  const client = token === null ? redactingClient(options.client) : options.client
  const assets = await readAssets()
  const gate = new Gate({ hostname: hostname(), proxies, token })
  const doctor = new Doctor(client, systemClock)
  const feed = new Feed({ client, clock: systemClock, doctor, mayChange: token !== null })
  const readFlows = makeFlowReader(client, systemClock)
  const routes: Readonly<Record<string, Route>> = {
    'GET /events': (request, response) => sendEvents(feed, request, response),
    'POST /trace': (request, response) => sendTrace(client, feed, request, response),
    'POST /what-if': json(body => client.whatIf(body as TraceWhatIf)),
    'POST /flows': json(readFlows),
    'POST /allow': json(async ({ flow }) =>
      allowanceFor(client, (await readFlows()).flows.find(({ id }) => id === flow), token !== null)),
    'POST /doctor': async (request, response) => {
      await readObject(request)
      answerJson(response, 200, await doctor.run())
    },
    'POST /tasks': async (request, response) =>
      answerJson(response, 200, await readTaskStates(client, await readObject(request))),
    'POST /logs': (request, response) => sendLogs(client, token !== null, request, response),
    'POST /scale': (request, response) => scale(client, token !== null, request, response),
  }
  const server = createServer({ connectionsCheckingInterval: 5000 }, (request, response) => {
    void handle({ assets, gate, routes }, request, response)
  })
  server.headersTimeout = HEADERS_TIMEOUT_MS
  server.requestTimeout = REQUEST_TIMEOUT_MS
  server.maxConnections = CONNECTIONS_MAX
  await listen(server, host, port)
  return {
    port: (server.address() as AddressInfo).port,
    close: () => {
      feed.close()
      server.close()
      server.closeAllConnections()
    },
  }
}

function json(respond: (body: Record<string, unknown>) => Promise<unknown>): Route {
  return async (request, response) => answerJson(response, 200, await respond(await readObject(request)))
}

function listen(server: Server, host: string, port: number): Promise<void> {
  const where = formatHostPort(host, port)
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => reject(new ConfigError(
      error.code === 'EADDRINUSE' ? `${where} is already in use; specify another port with --listen`
        : error.code === 'EADDRNOTAVAIL' ? `${host} is not an address of this host; specify another with --listen`
          : `cannot listen on ${where}: ${error.message}`, { where }, error)))
    server.listen(port, host, resolve)
  })
}

type Parts = Readonly<{ assets: ReadonlyMap<string, Asset>; gate: Gate; routes: Readonly<Record<string, Route>> }>

async function handle({ assets, gate, routes }: Parts, request: IncomingMessage, response: ServerResponse,
): Promise<void> {
  const { headers, method = '', url = '/' } = request
  const path = url.split('?')[0]!
  for (const [name, value] of Object.entries(HEADERS)) response.setHeader(name, value)
  try {
    const asset = assets.get(path)
    const address = request.socket.remoteAddress ?? ''
    const refusal = asset === undefined ? gate.refuse({ headers, address, nowMs: systemClock.nowMs() })
      : gate.refusePage({ headers })
    if (refusal !== null) return await refuse(gate, address, refusal, response)
    if (asset !== undefined && (method === 'GET' || method === 'HEAD')) {
      response.writeHead(200, { 'content-type': asset.type, 'content-length': asset.octets.length })
      return void response.end(method === 'HEAD' ? undefined : asset.octets)
    }
    const route = Object.hasOwn(routes, `${method} ${path}`) ? routes[`${method} ${path}`] : undefined
    if (route === undefined) throw new NotFoundError(`no such route: ${method} ${path}`)
    await route(request, response)
  } catch (error) {
    answerFault(response, error)
  }
}

async function refuse(gate: Gate, address: string, { status, waitMs, why }: Refusal, response: ServerResponse,
): Promise<void> {
  if (waitMs > 0) {
    await new Promise(resolve => setTimeout(resolve, waitMs).unref())
    gate.waited(address)
  }
  answerJson(response, status, { error: why })
}

function answerFault(response: ServerResponse, error: unknown): void {
  if (response.headersSent || response.destroyed) return void response.destroy()
  const status = error instanceof UsageError ? 400 : error instanceof NotFoundError ? 404
    : error instanceof ForbiddenError ? 403 : error instanceof TapmeshError ? 409 : 500
  answerJson(response, status, { error: error instanceof TapmeshError ? error.message : 'internal server error' })
}

function answerJson(response: ServerResponse, status: number, body: unknown): void {
  if (!response.req.complete) response.setHeader('connection', 'close')
  response.writeHead(status, { 'content-type': 'application/json; charset=utf-8' })
  response.end(`${JSON.stringify(body)}\n`)
}

/** Sends the whole view, then each change, as server-sent events. */
async function sendEvents(feed: Feed, request: IncomingMessage, response: ServerResponse): Promise<void> {
  request.socket.setTimeout(0)
  // x-accel-buffering disables response buffering in proxies.
  response.writeHead(200, { 'content-type': 'text/event-stream; charset=utf-8', 'x-accel-buffering': 'no' })
  response.flushHeaders()
  const write = (text: string): void => {
    if (response.writableLength > UNSENT_OCTETS_MAX) response.destroy()
    else response.write(text)
  }
  const timer = setInterval(() => write(':\n\n'), SIGN_OF_LIFE_MS)
  const gone = new Promise<void>(resolve => response.once('close', resolve))
  const end = await feed.subscribe((news: News) => write(`data: ${JSON.stringify(news)}\n\n`))
  await gone
  clearInterval(timer)
  end()
}

/**
 * Streams the daemon's JSON lines. With `send`, a packet is sent as soon as the trace is watching, and an extra line
 * reports whether this node could send it.
 */
async function sendTrace(client: Client, feed: Feed, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { send, ...body } = await readObject(request)
  const tell = (line: object): void => {
    if (!response.writableEnded) response.write(`${JSON.stringify(line)}\n`)
  }
  const gone = new AbortController()
  response.once('close', () => gone.abort())
  for await (const line of client.trace(body, gone.signal)) {
    if (!response.headersSent) {
      request.socket.setTimeout(0)
      response.writeHead(200, { 'content-type': 'application/x-ndjson', 'x-accel-buffering': 'no' })
    }
    tell(line)
    if (send === true && 'watching' in line) {
      void sendOne(client, feed.view, body).then(isSent => tell({ isSent }), () => tell({ isSent: false }))
    }
  }
  response.end()
}

class ForbiddenError extends TapmeshError {}

async function sendLogs(client: Client, hasToken: boolean, request: IncomingMessage, response: ServerResponse,
): Promise<void> {
  const body = await readObject(request)
  if (!hasToken) throw new ForbiddenError('TM_READ_ONLY', 'logs require a token; run `tapmesh ui --token`')
  const gone = new AbortController()
  response.once('close', () => gone.abort())
  answerJson(response, 200, await readLogs(client, body, gone.signal))
}

async function scale(client: Client, mayChange: boolean, request: IncomingMessage, response: ServerResponse,
): Promise<void> {
  const { replicas, service } = await readObject(request)
  if (!mayChange) {
    throw new ForbiddenError('TM_READ_ONLY', 'the web UI is read-only; to allow changes, run `tapmesh ui --token`')
  }
  if (typeof service !== 'string' || !Number.isInteger(replicas) || (replicas as number) < 0) {
    throw new UsageError('service and replicas are required')
  }
  if ((replicas as number) > REPLICAS_MAX) throw new LimitError(`the web UI can scale a service to at most `
    + `${REPLICAS_MAX} replicas`)
  const { pending } = await client.updateService(service, { replicas: replicas as number })
  answerJson(response, 200, { pending })
}

/** Accepts only JSON, which a form on another website cannot send. */
async function readObject(request: IncomingMessage): Promise<Record<string, unknown>> {
  if (!/^application\/json\b/i.test(request.headers['content-type'] ?? '')) {
    throw new UsageError('content-type must be application/json')
  }
  const body = await readAtMost(request, BODY_OCTETS_MAX,
    () => new UsageError(`request body exceeds ${BODY_OCTETS_MAX} bytes`))
  let value: unknown
  try {
    value = JSON.parse(body.toString('utf8'))
  } catch {
    throw new UsageError('request body is not valid JSON')
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new UsageError('request body must be '
    + 'a JSON object')
  return value as Record<string, unknown>
}
