// Serves the route table: finds the route of a request, validates its input, calls its handler and sends the result.
import type { IncomingMessage, ServerResponse } from 'node:http'
import findMyWay from 'find-my-way'
import { NotFoundError } from '../../base/errors.ts'
import {
  type Arguments, hasInput, type Result, type Route, type RouteId, type RouteOf, ROUTES, statusOf,
} from '../routes.ts'
import * as requests from '../schema/requests.ts'
import { answer, check, type Exchange, MethodError, readJson, sendLines } from '../http/http.ts'
import { limitBodyTime, withUpload } from '../http/streams.ts'

/** Longest network, task or VTEP in a path: ids have 64 digits. */
export const PARAM_LENGTH_MAX = 128
const METHODS = ['GET', 'POST', 'DELETE'] as const

type Handler<R> = (...args: [...Arguments<R, 'server'>, exchange: Exchange]) =>
  R extends { lines: string } ? AsyncIterable<Result<R>> : Result<R> | Promise<Result<R>>
export type Handlers = { [Id in RouteId]: Handler<RouteOf<Id>> }

/** @throws what the handler throws, UsageError, NotFoundError */
export type Router = (request: IncomingMessage, response: ServerResponse, signal: AbortSignal) => Promise<void>

export function makeRouter(handlers: Handlers): Router {
  const router = findMyWay({ maxParamLength: PARAM_LENGTH_MAX })
  for (const [id, { method, path }] of Object.entries(ROUTES)) router.on(method, path, () => {}, id)
  return async (request, response, signal) => {
    const method = (request.method ?? 'GET') as Route['method']
    const url = request.url ?? '/'
    const found = router.find(method, url)
    if (found === null) {
      const path = url.split('?')[0]
      const others = METHODS.filter(other => router.find(other, url) !== null)
      if (others.length === 0) throw new NotFoundError(`no such API route: ${method} ${path}`)
      response.setHeader('allow', others.join(', '))
      throw new MethodError(`method ${method} not allowed; ${path} supports ${others.join(' and ')}`)
    }
    const id = found.store as RouteId
    const route: Route = ROUTES[id]
    if (route.upload === undefined) limitBodyTime(request, response)
    const query = check(requests[route.query ?? 'nothing'], found.searchParams)
    const input = route.body === undefined ? query : check(requests[route.body], await readJson(request))
    if (route.slow === true || route.lines !== undefined) request.socket.setTimeout(0)
    const handler = handlers[id] as (...args: unknown[]) => unknown
    const exchange = { request, response, signal }
    const handle = (...upload: unknown[]): unknown =>
      handler(...Object.values(found.params), ...hasInput(route) ? [input] : [], ...upload, exchange)
    const result = await (route.upload === undefined ? handle() : withUpload(exchange, handle))
    const status = statusOf(route)
    if (route.lines !== undefined) await sendLines(response, result as AsyncIterable<unknown>)
    else if (route.raw === undefined) answer(response, status, status === 204 ? undefined : result)
  }
}
