// Request and response bodies of any size, moved at the pace of the slower side, and the time limit of all other bodies.
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { addAbortSignal, PassThrough } from 'node:stream'
import type { Exchange } from './http.ts'

export const REQUEST_TIMEOUT_MS = 30_000
/** An export or import that moves no data for this long is canceled, because it keeps tasks from starting. */
export const TRANSFER_IDLE_MS_MAX = 600_000

const bodyTimers = new WeakMap<IncomingMessage, NodeJS.Timeout>()

/** Closes the connection unless the body arrives in time. Node's `requestTimeout` cannot exempt a route. */
export function limitBodyTime(request: IncomingMessage, response: ServerResponse, ms = REQUEST_TIMEOUT_MS): void {
  const { headers, socket } = request
  if (headers['content-length'] === undefined && headers['transfer-encoding'] === undefined) return
  const timer = setTimeout(() => {
    if (request.complete) return
    if (!response.headersSent) socket.write('HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n')
    socket.destroy()
  }, ms).unref()
  bodyTimers.set(request, timer)
  request.once('close', () => clearTimeout(timer))
}

/** After a failure, the rest of the body is discarded for a while, so that the client can read the response. */
export async function withUpload<T>({ request, response, signal }: Exchange,
  handle: (body: AsyncIterable<Buffer>) => T): Promise<Awaited<T>> {
  const { socket } = request
  clearTimeout(bodyTimers.get(request))
  socket.setTimeout(TRANSFER_IDLE_MS_MAX)
  request.once('end', () => {
    if (!response.headersSent) socket.setTimeout(0) // writing the data to disk may take long
  })
  const body = addAbortSignal(signal, request.pipe(new PassThrough())).on('error', () => {})
  try {
    return await handle(body)
  } catch (error) {
    request.unpipe(body).resume()
    if (!request.complete) response.setHeader('connection', 'keep-alive')
    limitBodyTime(request, response)
    throw signal.aborted ? signal.reason : error
  } finally {
    body.destroy()
  }
}

/** An error before the first chunk becomes the response. A later one leaves the response incomplete. */
export async function sendStream(chunks: AsyncIterable<Buffer>,
  { request, response, signal }: Exchange, contentType = 'application/octet-stream'): Promise<void> {
  request.socket.setTimeout(TRANSFER_IDLE_MS_MAX)
  for await (const chunk of chunks) {
    if (!response.headersSent) response.writeHead(200, { 'content-type': contentType })
    if (!response.write(chunk)) await once(response, 'drain', { signal }).catch(() => signal.throwIfAborted())
  }
  response.end()
}
