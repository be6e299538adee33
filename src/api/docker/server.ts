// Listens for clients of the Docker Engine API. The routes are loaded at the first request.
import { setMaxListeners } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { createServer, ServerResponse as Response } from '../node-http.ts'
import { close, listen, refuseIfAnswered } from '../server/server.ts'
import type { Served } from './router.ts'

/** Per socket. Each `logs --follow`, `events` and `exec` holds one. */
export const DOCKER_CONNECTIONS_MAX = 256
const CHECK_INTERVAL_MS = 5_000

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
  const { socketPath, fd, connectionsMax = DOCKER_CONNECTIONS_MAX, control, access, log } = options
  if (fd === undefined) await refuseIfAnswered(socketPath, async () => `another process is listening on ${socketPath}`)
  const stopping = new AbortController()
  setMaxListeners(0, stopping.signal)
  const exchange = async (request: IncomingMessage, response: ServerResponse, isUpgrade: boolean): Promise<void> => {
    const gone = new AbortController()
    const onStop = () => gone.abort(stopping.signal.reason)
    if (stopping.signal.aborted) onStop()
    stopping.signal.addEventListener('abort', onStop)
    response.on('close', () => gone.abort(new Error('the client disconnected')))
    try {
      const { serveRequest } = await import('./router.ts')
      await serveRequest({ control, access, log }, { request, response, signal: gone.signal, isUpgrade })
    } catch (error) {
      log.error({ err: error }, 'failed to load the Docker API')
      response.destroy()
    } finally {
      stopping.signal.removeEventListener('abort', onStop)
    }
  }
  const server = createServer({ connectionsCheckingInterval: CHECK_INTERVAL_MS },
    (request, response) => void exchange(request, response, false))
  // The HTTP server no longer times out or closes these.
  const upgraded = new Set<Socket>()
  server.on('upgrade', (request, socket: Socket, head) => {
    upgraded.add(socket)
    socket.on('error', () => {}).on('timeout', () => socket.destroy()).on('close', () => upgraded.delete(socket))
    if (head.length > 0) socket.unshift(head)
    const response = new Response(request)
    response.shouldKeepAlive = false
    response.assignSocket(socket)
    response.on('finish', () => socket.destroySoon())
    socket.on('drain', () => response.emit('drain'))
    void exchange(request, response, true)
  })
  await listen(server, socketPath, connectionsMax, log, fd)
  return {
    close: async () => {
      const closed = close(server, stopping)
      for (const socket of upgraded) socket.destroy()
      await closed
    },
  }
}
