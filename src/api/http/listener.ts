// Opens and closes the Unix socket of an HTTP server, with limits on time and connections.
import type { Server } from 'node:http'
import { once } from 'node:events'
import { lstatSync, unlinkSync } from 'node:fs'
import { connect } from 'node:net'
import { dirname } from 'node:path'
import { systemClock } from '../../base/clock.ts'
import { ConfigError, ConflictError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import { makeDirectory } from '../../kernel/directory.ts'
import { makeClient } from '../client.ts'
import { StoppingError } from './http.ts'
import { REQUEST_TIMEOUT_MS } from './streams.ts'

export const HEADERS_TIMEOUT_MS = 10_000
export const KEEP_ALIVE_MS = 5_000
/** For a connection on which nothing moves; routes that wait for a task lift it. */
export const IDLE_TIMEOUT_MS = 120_000
const CLOSE_GRACE_MS = 2_000
const PROBE_TIMEOUT_MS = 2_000
/** sun_path without its NUL: unix(7). */
export const SOCKET_PATH_OCTETS_MAX = 107

/**
 * Checks that no process listens at `socketPath`, and removes a socket that a dead daemon left there.
 * @param refusal builds the message if one does
 * @throws ConflictError if one does, or if the path is not a socket
 */
export async function refuseIfAnswered(socketPath: string, refusal = refusalOfDaemon): Promise<void> {
  const stat = lstatSync(socketPath, { throwIfNoEntry: false })
  if (stat === undefined) return
  if (!stat.isSocket()) {
    throw new ConflictError(`${socketPath} is not a socket; remove it or choose another path`,
      { socketPath })
  }
  if (await isAnswered(socketPath)) throw new ConflictError(await refusal(socketPath), { socketPath })
  unlinkSync(socketPath)
}

async function refusalOfDaemon(socketPath: string): Promise<string> {
  return `another daemon${await nameOfOther(socketPath)} is listening on ${socketPath}; stop it first`
}

function isAnswered(socketPath: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const socket = connect(socketPath)
    socket.on('connect', () => {
      socket.destroy()
      resolve(true)
    })
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'ECONNREFUSED' || error.code === 'ENOENT') resolve(false)
      else if (error.code === 'EAGAIN') resolve(true)
      else reject(new ConfigError(`cannot use the socket ${socketPath}: ${error.message}`,
          { socketPath }, error))
    })
  })
}

/** " (node1, pid 4711)", or nothing if it accepts connections but does not respond. */
async function nameOfOther(socketPath: string): Promise<string> {
  try {
    const { node, pid } = await makeClient({ socketPath, timeoutMs: PROBE_TIMEOUT_MS }).status()
    return ` (${node}, pid ${pid})`
  } catch {
    return ''
  }
}

/**
 * Listens at `socketPath` (mode 0660), with limits for clients.
 * @param fd a socket that listens already; `socketPath` is then only its name in the log
 * @throws ConfigError if the path cannot be used
 */
export async function listen(server: Server, socketPath: string, connectionsMax: number, log: Log,
  fd?: number): Promise<void> {
  server.headersTimeout = HEADERS_TIMEOUT_MS
  server.requestTimeout = REQUEST_TIMEOUT_MS
  server.keepAliveTimeout = KEEP_ALIVE_MS
  server.timeout = IDLE_TIMEOUT_MS
  server.maxConnections = connectionsMax
  const refused = new RateLimitedLog(log, systemClock, 'API connection refused: connection limit reached')
  server.on('drop', () => refused.warn(socketPath, { limit: connectionsMax }))
  server.on('close', () => refused.close())
  await (fd === undefined ? bind(server, socketPath) : once(server.listen({ fd }), 'listening'))
  server.on('error', err => log.error({ err, socketPath }, 'API socket failed'))
}

async function bind(server: Server, socketPath: string): Promise<void> {
  if (Buffer.byteLength(socketPath) > SOCKET_PATH_OCTETS_MAX) {
    throw new ConfigError(`the socket path ${socketPath} is longer than `
      + `${SOCKET_PATH_OCTETS_MAX} bytes`, { socketPath })
  }
  try {
    makeDirectory(dirname(socketPath), 0o755)
    // The socket is made inside this call, so it is never there with wider rights than 0660.
    const before = process.umask(0o117)
    server.listen(socketPath)
    process.umask(before)
    await once(server, 'listening')
  } catch (error) {
    throw new ConfigError(`cannot listen on the socket ${socketPath}: ${(error as Error).message}`,
      { socketPath }, error)
  }
}

/** Waiting requests are notified that the daemon stops; responses in progress get CLOSE_GRACE_MS to end. */
export async function close(server: Server, stopping = new AbortController()): Promise<void> {
  if (stopping.signal.aborted) return
  const closed = new Promise<void>(resolve => server.close(() => resolve()))
  stopping.abort(new StoppingError())
  server.closeIdleConnections()
  const timer = setTimeout(() => server.closeAllConnections(), CLOSE_GRACE_MS)
  await closed
  clearTimeout(timer)
}
