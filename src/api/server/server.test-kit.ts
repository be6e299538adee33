// The real server on a socket in a temporary directory, with a record of its requests.
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { pino } from 'pino'
import { makeClient } from '../client.ts'
import { type RouteId, ROUTES } from '../routes.ts'
import type { Handlers } from './router.ts'
import { startServer } from './server.ts'

/** In memory, because a daemon waits for every write to reach the disk. */
const TEMPORARY = existsSync('/dev/shm') ? '/dev/shm' : tmpdir()

/**
 * @param handlers for tests that need no daemon, or responses that only real packets produce. A test may change them
 *                 while the server runs.
 */
export async function startTestServer(t: ExecutionContext, handlers: Partial<Handlers> = {}) {
  const folder = mkdtempSync(join(TEMPORARY, 'tapmesh-api-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  /** One JSON line each. */
  const logged: string[] = []
  const log = pino({ level: 'debug' }, { write: (line: string) => void logged.push(line) })
  const calls: { id: RouteId; args: any[] }[] = []
  const recording = (Object.keys(ROUTES) as RouteId[]).map(id => [id, (...args: unknown[]) => {
    calls.push({ id, args: JSON.parse(JSON.stringify(args.slice(0, -1))) })
    return Reflect.apply(handlers[id]!, null, args)
  }])
  const socketPath = join(folder, 'run', 'tapmesh.sock')
  const server = await startServer({ socketPath, handlers: Object.fromEntries(recording), log })
  t.teardown(() => server.close())
  /** Of each request to a route so far: the path parameter and the validated input, each if the route has one. */
  const requests = (route: RouteId) => calls.filter(({ id }) => id === route).map(({ args }) => args)
  return {
    folder, socketPath, client: makeClient({ socketPath }), handlers: handlers as Handlers, log, logged, server,
    requests, forgetRequests: () => void calls.splice(0),
    /** The body or query of the last request to a route. */
    lastInput: (route: RouteId) => requests(route).at(-1)?.at(-1),
  }
}
