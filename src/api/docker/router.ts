// Serves one request of the Docker Engine API: version, route, access, body, handler and response.
import type { ServerResponse } from 'node:http'
import { ConflictError, NotManagerError, UsageError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Control } from '../../daemon/control.ts'
import { type Exchange, readJson } from '../http/http.ts'
import { inputAfter } from '../http/upgrade.ts'
import { conceal } from './conceal.ts'
import { DockerError, sendError, sendJson, statusOf } from './errors.ts'
import type { Access, Context, Route } from './route.ts'
import { ROUTES } from './routes.ts'
import { API_VERSION, splitVersion } from './versions.ts'

export type Served = Readonly<{
  control: Control
  access: Access
  log: Log
  /** Called when a request needs more access. @returns how to grant it */
  onRefused?: ((request: string) => string) | undefined
}>

const PATTERNS = ROUTES.map(route => ({
  route, pattern: new RegExp(`^${route.path.replaceAll(/:(\w+)/g, '(?<$1>[^/]+)').replaceAll(/\*(\w+)/g, '(?<$1>.+)')}/?$`),
}))

/** Never rejects. */
export async function serveRequest(served: Served, exchange: Exchange): Promise<void> {
  const { request, response, signal } = exchange
  response.setHeader('Api-Version', API_VERSION).setHeader('Ostype', 'linux').setHeader('Docker-Experimental', 'false')
  try {
    signal.throwIfAborted()
    await dispatch(served, exchange)
  } catch (error) {
    if (response.destroyed || request.errored !== null || request.socket.destroyed) return
    // Logs and events end when the daemon stops. An archive that did so would pass for complete.
    const isArchive = response.getHeader('content-type') === 'application/x-tar'
    if (signal.aborted && response.headersSent && !isArchive) response.end()
    else sendError(response, error, served.log)
  }
}

async function dispatch(served: Served, exchange: Exchange): Promise<void> {
  const { request, response, signal } = exchange
  const { method = 'GET', socket, url = '/' } = request
  const [fullPath = ''] = url.split('?', 1)
  const { apiMinor, path } = splitVersion(fullPath)
  const found = findRoute(method, path)
  if (served.access !== 'full' && !(found?.route.reads ?? ['GET', 'HEAD'].includes(method))) {
    const advice = served.onRefused?.(`${method} ${found?.route.path ?? 'on an unknown path'}`)
      ?? 'specify --docker-api full'
    throw new DockerError(403,
      `${method} ${path} is not allowed, because this Docker API socket is read-only; for full access, ${advice}`)
  }
  if (found === undefined) {
    throw new DockerError(501, `tapmesh does not implement ${method} ${path}; it serves a subset of the Docker Engine API`)
  }
  const { route, params } = found
  // Routes that only read have no body, so a client with read-only access cannot make the daemon buffer one.
  const hasBody = method === 'POST' && route.rawBody !== true && !route.reads
  const body = hasBody ? await readJson(request, undefined, route.reviver) : {}
  if (route.manager !== undefined) served.control.cluster.checkManager(route.manager)
  if (route.slow === true) socket.setTimeout(0)
  let isHijacked = false
  const context: Context = {
    control: served.control, log: served.log, apiMinor, params, query: new URLSearchParams(url.slice(fullPath.length)),
    body, signal, request, response,
    stream: contentType => startStream(response, contentType),
    hijack: contentType => {
      isHijacked = true
      socket.setTimeout(0)
      const input = inputAfter(request)
      const status = input ? '101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp' : '200 OK\r\nConnection: close'
      socket.write(`HTTP/1.1 ${status}\r\nContent-Type: ${contentType}\r\nApi-Version: ${API_VERSION}\r\n\r\n`)
      return { socket, input }
    },
  }
  try {
    const result = await (route.reads ? route.handle(context) : served.control.durably(() => route.handle(context)))
    if (isHijacked) socket.destroySoon()
    else if (response.headersSent) response.end()
    else if (route.status === 204) sendJson(response, 204, undefined)
    else sendJson(response, route.status ?? 200, served.access === 'full' ? result : conceal(result))
  } catch (error) {
    if (!isHijacked) {
      const isConflict = error instanceof ConflictError && !(error instanceof NotManagerError)
      throw isConflict ? new DockerError(statusOf(error, route.conflict), error.message) : error
    }
    if (!signal.aborted && !socket.destroyed) served.log.warn({ err: error, path }, 'Docker API stream failed')
    socket.destroy()
  }
}

function findRoute(method: string, path: string): { route: Route; params: Record<string, string> } | undefined {
  for (const { route, pattern } of PATTERNS) {
    const match = route.method === method ? pattern.exec(path) : null
    if (match === null) continue
    try {
      const params = Object.entries(match.groups ?? {}).map(([name, value]) => [name, decodeURIComponent(value)])
      return { route, params: Object.fromEntries(params) }
    } catch {
      throw new UsageError(`invalid percent-encoding in the path ${path}`)
    }
  }
  return undefined
}

function startStream(response: ServerResponse, contentType: string): ServerResponse {
  response.req.socket.setTimeout(0)
  response.writeHead(200, { 'Content-Type': contentType }).flushHeaders()
  return response
}
