// Requests with an Upgrade header, after whose body Node stops parsing the connection.
import type { IncomingMessage, RequestListener, Server } from 'node:http'
import type { Duplex, Readable } from 'node:stream'
import { ServerResponse } from '../node-http.ts'

const inputs = new WeakMap<IncomingMessage, Readable>()

/**
 * What the client sends after the body of an upgrade request; null for another request. This is the request's socket
 * only if the body arrived with the headers, so never read from that.
 */
export const inputAfter = (request: IncomingMessage): Readable | null => inputs.get(request) ?? null

/** Gives each upgrade request a response, after which the connection closes. The listener may use the socket instead. */
export function serveUpgrades(server: Server, listener: RequestListener): void {
  server.on('upgrade', (request, input: Duplex, head) => {
    const { socket } = request
    for (const stream of [socket, input]) stream.on('error', () => {})
    if (head.length > 0) input.unshift(head)
    inputs.set(request, input)
    const response = new ServerResponse(request)
    response.shouldKeepAlive = false
    try {
      response.assignSocket(socket)
    } catch {
      // Node does not hold back an upgrade until the responses to earlier requests are sent.
      return void socket.destroy()
    }
    response.on('finish', () => socket.destroySoon())
    socket.on('timeout', () => socket.destroy()).on('drain', () => response.emit('drain'))
    // If Node has paused the socket for a large body, it does not restart it. An empty chunk makes the socket read again.
    if (input !== socket) request.on('end', () => socket.readableEnded || socket.push(Buffer.alloc(0)))
    // Node does this only for other requests.
    socket.on('close', () => {
      if (!request.complete) request.destroy(new Error('the client disconnected'))
    })
    listener(request, response)
  })
}
