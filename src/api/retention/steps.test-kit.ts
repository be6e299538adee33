// The notation for operations, and the route that each request reaches.
import { ROUTES as DOCKER_ROUTES } from '../docker/routes.ts'
import { type Route, ROUTES } from '../routes.ts'
import type { Request, Step } from './lab.test-kit.ts'

export type Operation = Readonly<{
  /** Runs once. */
  setUp?: readonly Step[]
  steps: readonly Step[]
  /** Repetitions that run concurrently, to shorten waits. */
  atOnce?: number
  /** Rows that one repetition leaves on all nodes until they expire: those of removed services and departed nodes. */
  rows?: number
  /**
   * Objects that one repetition leaves in bounded histories, such as the event log, and in rows beyond those that every
   * row has. Before you raise it, check in a heap snapshot that something removes the new objects.
   */
  objects?: number
}>

export const post = (path: string, body: object = {}, rest: Partial<Request> = {}): Request => ({ line: `POST ${path}`,
  body, ...rest })
export const aborted = (line: string, rest: Partial<Request> = {}): Request => ({ line, abort: 'response', ...rest })
/** @param paths separated by white space */
export const gets = (prefix: string, paths: string): string[] => paths.split(/\s+/).map(path => `GET ${prefix}/${path}`)

export const ALL_ROUTES = [
  ...Object.values<Route>(ROUTES).map(route => ({ ...route,
    isStream: (route.lines ?? route.upload ?? route.raw ?? 'text') !== 'text' })
  ),
  // This table does not mark streamed responses, so the lab checks those as they arrive.
  ...DOCKER_ROUTES.map(route => ({ ...route, isStream: false })),
].map(({ isStream, method, path }) => ({
  name: `${method} ${path}`,
  isStream,
  pattern: new RegExp(`^${method} ${path.replace(/:\w+/, '[^/?]+').replace(/\*\w+/, '[^?]+')}(?:\\?|$)`),
}))

export function routeOf({ line }: Request): string | undefined {
  return ALL_ROUTES.find(({ pattern }) => pattern.test(line))?.name
}

export function requestsOf(operations: Readonly<Record<string, Operation>>): Request[] {
  return Object.values(operations).flatMap(({ steps }) => steps)
    .flatMap(step => typeof step === 'function' ? [] : typeof step === 'string' ? { line: step } : step)
}
