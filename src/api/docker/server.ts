// Listens for clients of the Docker Engine API. The routes are loaded at the first request.
import { setMaxListeners } from 'node:events'
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { createServer } from '../node-http.ts'
import { close, listen, refuseIfAnswered } from '../http/listener.ts'
import { limitBodyTime } from '../http/streams.ts'
import { serveUpgrades } from '../http/upgrade.ts'
import type { Served } from './router.ts'

/** Per socket. Each `logs --follow`, `events` and `exec` holds one. */
export const DOCKER_CONNECTIONS_MAX = 256
/** Requests that a client may send on one connection before it has read their responses. */
export const PIPELINED_MAX = 16
const CHECK_INTERVAL_MS = 5_000

/** Unfinished requests of each connection. */
const pending = new WeakMap<Socket, number>()

export type DockerApiOptions = Served & Readonly<{
  socketPath: string
  /** A socket that listens already. `socketPath` is then only its name in the log. */
  fd?: number
  connectionsMax?: number
}>

/**
 * Serves the API at `socketPath` until closed. A socket on which no process listens is replaced.
 * @throws ConflictError another process listens there, or it is not a socket
 * @throws ConfigError the path cannot be used
 */
export async function serveDockerApi(options: DockerApiOptions): Promise<{ close(): Promise<void> }> {
  const { socketPath, fd, connectionsMax = DOCKER_CONNECTIONS_MAX, control, access, log, onRefused } = options
  if (fd === undefined) await refuseIfAnswered(socketPath, async () => `another process is listening on ${socketPath}`)
  const stopping = new AbortController()
  setMaxListeners(0, stopping.signal)
  let turn = Promise.resolve()
  const exchange = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    limitBodyTime(request, response)
    const gone = new AbortController()
    const onStop = () => gone.abort(stopping.signal.reason)
    if (stopping.signal.aborted) onStop()
    stopping.signal.addEventListener('abort', onStop)
    response.on('close', () => gone.abort(new Error('the client disconnected')))
    try {
      // One request starts per iteration of the event loop, so a busy client cannot delay gossip or other clients.
      await (turn = turn.then(() => nextTurn()))
      const { serveRequest } = await import('./router.ts')
      await serveRequest({ control, access, log, onRefused }, { request, response, signal: gone.signal })
    } catch (error) {
      log.error({ err: error }, 'failed to load the Docker API')
      response.destroy()
    } finally {
      stopping.signal.removeEventListener('abort', onStop)
    }
  }
  const server = createServer({ connectionsCheckingInterval: CHECK_INTERVAL_MS },
    inOrder((request, response) => void exchange(request, response)))
  // The HTTP server no longer closes these.
  const upgraded = new Set<Socket>()
  serveUpgrades(server, (request, response) => {
    const { socket } = request
    upgraded.add(socket.on('close', () => upgraded.delete(socket)))
    void exchange(request, response)
  })
  await listen(server, socketPath, connectionsMax, log, fd)
  server.requestTimeout = 0 // it would end uploads; limitBodyTime() applies the limit to other requests
  return {
    close: async () => {
      const closed = close(server, stopping)
      for (const socket of upgraded) socket.destroy()
      await closed
    },
  }
}

/**
 * Node starts pipelined requests at once and without a limit, and never closes the response of one that is still
 * queued when the connection ends. This starts each when its predecessor has finished.
 */
function inOrder(listener: RequestListener): RequestListener {
  return (request, response) => {
    const { socket } = request
    const count = (pending.get(socket) ?? 0) + 1
    pending.set(socket, count)
    response.on('finish', () => pending.set(socket, pending.get(socket)! - 1))
    if (count > PIPELINED_MAX) socket.destroy()
    else if (response.socket === null) response.once('socket', () => listener(request, response))
    else listener(request, response)
  }
}
