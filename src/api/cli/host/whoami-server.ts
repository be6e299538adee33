// The web server of the examples: tells who answered and who asked, in the words of the image
// containous/whoami, so that its tutorials read the same here.
import { once } from 'node:events'
import type { IncomingMessage, Server } from 'node:http'
import { hostname, networkInterfaces } from 'node:os'
import { type AddressInfo, Server as Listener, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { AbsentError, ConflictError } from '../../../base/errors.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { createServer } from '../../node-http.ts'

export const CONNECTIONS_MAX = 1024
const HEADERS_TIMEOUT_MS = 10_000
const REQUEST_TIMEOUT_MS = 30_000
/** How long open connections may take at shutdown: less than a task's default grace period. */
export const DRAIN_MS_MAX = 5000
/** Of Node's listeners. */
const BACKLOG = 511
const LOOPBACKS = ['127.0.0.1', '::1']

type Whoami = { port: number; close(): Promise<void> }

/**
 * Answer on every address, IPv6 and IPv4, at `port` (0: any that is free).
 * @throws ConflictError the port is in use; AbsentError it needs root
 */
export async function startWhoami(port: number, drainMs = DRAIN_MS_MAX): Promise<Whoami> {
  let isClosing = false
  const keptAlive = new Set<Socket>()
  const server = createServer((request, response) => {
    const { socket } = request
    keptAlive.delete(socket)
    response.on('finish', () => {
      if (!socket.destroyed) keptAlive.add(socket)
    })
    request.resume()
    if (isClosing) response.setHeader('connection', 'close')
    response.setHeader('content-type', 'text/plain; charset=utf-8')
    const path = (request.url ?? '/').split('?')[0]
    response.end(path === '/health' ? '' : whoamiText(request))
  })
  server.on('connection', socket => socket.on('close', () => keptAlive.delete(socket)))
  server.maxConnections = CONNECTIONS_MAX
  server.headersTimeout = HEADERS_TIMEOUT_MS
  server.requestTimeout = REQUEST_TIMEOUT_MS
  await listen(server, port)
  const close = async () => {
    isClosing = true
    await acceptBacklog(server)
    // The HTTP server's own close() would also drop the connections whose first request has not arrived yet.
    const closed = new Promise<void>(resolve => Listener.prototype.close.call(server, () => resolve()))
    for (const socket of keptAlive) socket.destroySoon()
    if (!await settlesWithin(closed, drainMs)) server.closeAllConnections()
    await closed
  }
  return { port: (server.address() as AddressInfo).port, close }
}

/** Closing a listener resets the connections in its backlog, and Node accepts only one in each turn of its loop. */
async function acceptBacklog(server: Server): Promise<void> {
  let accepted = 0
  server.on('connection', () => { accepted += 1 })
  await nextTurn() // the current turn may have polled already
  for (let turn = 0; turn <= Math.min(accepted, BACKLOG); turn++) await nextTurn()
}

async function listen(server: Server, port: number): Promise<void> {
  try {
    await once(server.listen(port, '::'), 'listening')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EADDRINUSE') {
      throw new ConflictError(`port ${port} is in use; choose another with --port`, { port })
    }
    if (code === 'EACCES') {
      throw new AbsentError(`port ${port} requires root; specify 1024 or higher with --port`, { port })
    }
    // A kernel that was started without IPv6.
    if (code !== 'EAFNOSUPPORT' && code !== 'EADDRNOTAVAIL') throw error
    await once(server.listen(port, '0.0.0.0'), 'listening')
  }
}

function whoamiText(request: IncomingMessage): string {
  const { method, url, httpVersion, socket } = request
  return [
    `Hostname: ${hostname()}`,
    ...ownAddresses().map(address => `IP: ${address}`),
    `RemoteAddr: ${hostPortText(socket.remoteAddress ?? '', socket.remotePort ?? 0)}`,
    `${method} ${url} HTTP/${httpVersion}`,
    ...headerLines(request.rawHeaders),
    '', '',
  ].join('\n')
}

/** The addresses of all interfaces, loopback first. */
function ownAddresses(): string[] {
  const all = Object.values(networkInterfaces()).flatMap(list => list ?? [])
    .map(({ address }) => address)
  const loopbacks = LOOPBACKS.filter(address => all.includes(address))
  return [...loopbacks, ...all.filter(address => !LOOPBACKS.includes(address))]
}

/** "::ffff:10.0.0.2", 36828 -> "10.0.0.2:36828"; "fe80::1", 80 -> "[fe80::1]:80" */
export function hostPortText(address: string, port: number): string {
  const host = address.replace(/^::ffff:(?=\d+\.)/i, '')
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** Host, User-Agent, then the rest in alphabetical order, each spelled as in "X-Forwarded-For". */
export function headerLines(rawHeaders: string[]): string[] {
  const headers: [name: string, value: string][] = []
  for (let i = 0; i + 1 < rawHeaders.length; i += 2) {
    headers.push([canonical(rawHeaders[i] ?? ''), rawHeaders[i + 1] ?? ''])
  }
  const rank = (name: string) => name === 'Host' ? 0 : name === 'User-Agent' ? 1 : 2
  headers.sort(([a], [b]) => rank(a) - rank(b) || (a < b ? -1 : a > b ? 1 : 0))
  return headers.map(([name, value]) => `${name}: ${value}`)
}

function canonical(name: string): string {
  return name.toLowerCase().replace(/(^|-)[a-z]/g, letter => letter.toUpperCase())
}
