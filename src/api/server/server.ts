// The API of the daemon: HTTP with JSON over a Unix socket, bounded in time, size and number.
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Log } from '../../base/log.ts'
import { close, listen, refuseIfAnswered } from '../http/listener.ts'
import { createServer } from '../node-http.ts'
import { answerError } from '../http/http.ts'
import { serveUpgrades } from '../http/upgrade.ts'
import { type Handlers, makeRouter, type Router } from './router.ts'

/** Each `logs --follow`, `wait` and foreground `run` holds one or two connections. */
export const CONNECTIONS_MAX = 512
const CHECK_INTERVAL_MS = 5_000

type ServerOptions = { socketPath: string; handlers: Handlers; log: Log }

/**
 * Answer at `socketPath` (mode 0660) until closed. A socket on which nobody answers is replaced.
 * @throws ConflictError  another daemon answers there, or it is no socket
 * @throws ConfigError    the path cannot be used
 */
export async function startServer(options: ServerOptions): Promise<{ close(): Promise<void> }> {
  const { socketPath, handlers, log } = options
  await refuseIfAnswered(socketPath)
  const stopping = new AbortController()
  const router = makeRouter(handlers)
  const serve: RequestListener = (request, response) => void exchange(router, request, response, stopping.signal, log)
  const server = createServer({ connectionsCheckingInterval: CHECK_INTERVAL_MS }, serve)
  serveUpgrades(server, serve)
  await listen(server, socketPath, CONNECTIONS_MAX, log)
  server.requestTimeout = 0 // it would end uploads; the router applies the limit to other routes
  return { close: () => close(server, stopping) }
}

async function exchange(
  router: Router, request: IncomingMessage, response: ServerResponse, stopping: AbortSignal,
  log: Log,
): Promise<void> {
  const gone = new AbortController()
  const onStop = () => gone.abort(stopping.reason)
  const onClose = () => gone.abort(new Error('the client disconnected'))
  stopping.addEventListener('abort', onStop)
  response.on('close', onClose)
  try {
    stopping.throwIfAborted()
    await router(request, response, gone.signal)
  } catch (error) {
    if (response.destroyed || request.errored !== null) log.debug({ err: error }, 'client disconnected')
    else answerError(response, error, log)
  } finally {
    stopping.removeEventListener('abort', onStop)
  }
}
