// HTTP requests to a daemon over its socket. Responses are JSON or a stream, bounded in time and size, and the daemon's
// errors are rethrown with their original classes.
import type { ClientRequest, IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { Readable } from 'node:stream'
import {
  ApiError, AbsentError, ConflictError, LimitError, NoMajorityError, NotFoundError, TapmeshError, UsageError,
} from '../base/errors.ts'
import { readAtMost } from '../base/read-stream.ts'
import { TaskConnection, UPGRADE_HEADERS, type Upgraded } from './attach-client.ts'
import { request as httpRequest } from './node-http.ts'
import { type Arguments, hasInput, type Result, type Route, type RouteId, type RouteOf, ROUTES } from './routes.ts'
import type { ErrorView } from './schema/error.ts'

export const ANSWER_OCTETS_MAX = 256 << 20
/** Longest line of a stream of JSON values. */
const LINE_LENGTH_MAX = 1 << 20

type Ask = {
  method: 'GET' | 'POST' | 'DELETE'
  path: string
  body?: unknown
  upload?: Readonly<{ type: string; content: AsyncIterable<Uint8Array> }> | undefined
  /** Zero means no timeout. */
  timeoutMs?: number
  signal?: AbortSignal | undefined
}

type Options = Pick<Ask, 'timeoutMs' | 'signal'>
type Response<R> = R extends { lines: string } ? AsyncGenerator<Result<R>>
  : R extends { raw: 'upgrade' } ? Promise<TaskConnection>
    : R extends { raw: string } ? AsyncGenerator<Buffer, void> : Promise<Result<R>>

/** Makes the function that calls any route of the table. */
export function makeCall(socketPath: string, timeoutMs: number) {
  return <Id extends RouteId>(id: Id, ...given: [...Arguments<RouteOf<Id>, 'client'>, options?: Options]) => {
    const route: Route = ROUTES[id]
    const args: unknown[] = given
    const path = route.path.replace(/:\w+/, () => encodeURIComponent(args.shift() as string))
    const input = hasInput(route) ? args.shift() as Parameters<typeof query>[0] : {}
    const upload = route.upload && { type: route.upload, content: args.shift() as AsyncIterable<Uint8Array> }
    const ask: Ask = { method: route.method, upload, timeoutMs, ...args.shift() as Options | undefined,
      ...route.body === undefined ? { path: path + query(input) } : { path, body: input } }
    return responseOf(socketPath, route, ask) as Response<RouteOf<Id>>
  }
}

function responseOf(socketPath: string, { lines, raw }: Route, ask: Ask): unknown {
  if (lines !== undefined) return linesOf(streamOf(socketPath, ask))
  if (raw === undefined) return askJson(socketPath, ask)
  return raw === 'upgrade' ? upgradeOf(socketPath, ask) : streamOf(socketPath, ask)
}

/** { force: true, tail: undefined } -> "?force=true" */
function query(values: Record<string, string | number | boolean | undefined>): string {
  const words = new URLSearchParams()
  for (const [key, value] of Object.entries(values)) {
    if (value !== undefined) words.set(key, String(value))
  }
  const text = words.toString()
  return text === '' ? '' : `?${text}`
}

export async function askJson(socketPath: string, question: Ask): Promise<unknown> {
  const response = await send(socketPath, question)
  const text = await answerOf(socketPath, response)
  if (response.statusCode === 204) return undefined
  return parsed(socketPath, text)
}

async function* streamOf(socketPath: string, question: Ask): AsyncGenerator<Buffer, void> {
  const response = await send(socketPath, question)
  response.socket.setTimeout(0)
  try {
    yield* response as AsyncIterable<Buffer>
  } catch (error) {
    throw question.signal?.aborted === true ? error : unanswered(socketPath, error)
  } finally {
    response.destroy()
  }
}

/** @throws the daemon's error if it refuses the upgrade */
async function upgradeOf(socketPath: string, question: Ask): Promise<TaskConnection> {
  const answer = await begin(socketPath, question, UPGRADE_HEADERS)
  if ('head' in answer) return new TaskConnection(answer)
  throw await refusalOf(socketPath, answer)
}

/** Parses one JSON value per line. */
async function* linesOf<T>(octets: AsyncIterable<Uint8Array>): AsyncGenerator<T> {
  const decoder = new TextDecoder()
  let rest = ''
  for await (const part of octets) {
    const lines = (rest + decoder.decode(part, { stream: true })).split('\n')
    rest = (lines.pop() ?? '').slice(0, LINE_LENGTH_MAX)
    for (const line of lines) yield JSON.parse(line) as T
  }
}

/** Sends one request and returns the response as soon as its headers arrive. Error responses are thrown. */
async function send(socketPath: string, question: Ask): Promise<IncomingMessage> {
  const response = await begin(socketPath, question)
  if ('head' in response) throw strange(socketPath)
  const status = response.statusCode ?? 0
  if (status >= 200 && status < 300) return response
  throw await refusalOf(socketPath, response)
}

async function refusalOf(socketPath: string, response: IncomingMessage): Promise<TapmeshError> {
  const text = await answerOf(socketPath, response)
  // Node's HTTP server sends these two itself, without a body.
  if (text === '' && response.statusCode === 408) {
    return new ApiError(`the daemon at ${socketPath} did not read the request in time, and has changed nothing; the host `
      + 'may be overloaded, so try again', { socketPath })
  }
  if (text === '' && response.statusCode === 431) {
    return new ApiError(`the request to the daemon at ${socketPath} is too long; shorten its names and filters`,
      { socketPath })
  }
  const view = parsed(socketPath, text) as Partial<ErrorView>
  return typeof view.error?.message === 'string' ? errorOf(view as ErrorView) : strange(socketPath)
}

function begin(socketPath: string, question: Ask, more: Record<string, string> = {},
): Promise<IncomingMessage | Upgraded> {
  const { method, path, body, timeoutMs = 0, signal, upload } = question
  const text = body === undefined ? '' : JSON.stringify(body)
  const headers = {
    host: 'tapmesh', ...more,
    // With "close", a refusal would end the connection, and the next write could fail before the refusal is read.
    ...upload && { 'content-type': upload.type, connection: 'keep-alive' },
    ...body === undefined
      ? {}
      : { 'content-type': 'application/json', 'content-length': Buffer.byteLength(text) },
  }
  return new Promise((resolve, reject) => {
    const asked = httpRequest({ socketPath, method, path, headers, agent: false, signal })
    // An idle timeout on the connection, which covers both the wait for the response and a stalled body.
    asked.setTimeout(timeoutMs, () => asked.destroy(new ApiError(
      `the daemon at ${socketPath} did not respond within ${timeoutMs / 1000} s`, { socketPath })))
    asked.on('error', error => {
      reject(signal?.aborted === true ? error : unanswered(socketPath, error))
    })
    asked.on('response', resolve)
    asked.on('upgrade', (response, socket: Socket, head) => resolve({ response, socket, head }))
    if (upload === undefined) asked.end(text)
    else sendUpload(asked, upload.content, reject)
  })
}

/** Sends until the content ends or the daemon responds. */
function sendUpload(request: ClientRequest, content: AsyncIterable<Uint8Array>, fail: (error: Error) => void): void {
  const source = Readable.from(content, { objectMode: false })
  source.on('error', error => {
    fail(error)
    request.destroy()
  })
  request.on('response', response => {
    source.unpipe(request)
    response.on('close', () => request.destroy())
  })
  request.on('close', () => source.destroy())
  request.flushHeaders()
  source.pipe(request)
}

async function answerOf(socketPath: string, response: IncomingMessage): Promise<string> {
  try {
    return (await readAtMost(response, ANSWER_OCTETS_MAX, () => strange(socketPath))).toString('utf8')
  } catch (error) {
    throw unanswered(socketPath, error)
  }
}

function parsed(socketPath: string, text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw strange(socketPath)
  }
}

function strange(socketPath: string): ApiError {
  return new ApiError(`unexpected response from ${socketPath}: not a compatible tapmesh daemon`,
    { socketPath })
}

function unanswered(socketPath: string, cause: unknown): TapmeshError {
  if (cause instanceof TapmeshError) return cause
  const { code, message } = cause as NodeJS.ErrnoException
  const facts = { socketPath, errno: code }
  if (code === 'ENOENT' || code === 'ECONNREFUSED') {
    return new ApiError(`cannot connect to the tapmesh daemon at ${socketPath}; is it running? Run \`systemctl start `
      + `tapmesh\` or \`tapmesh daemon\``,
      facts, cause)
  }
  if (code === 'EACCES' || code === 'EPERM') {
    return new ApiError(`permission denied while trying to connect to the tapmesh daemon at ${socketPath}; run as root `
      + `or join the group that owns the socket`, facts, cause)
  }
  if (code === 'ECONNRESET' || code === 'EPIPE') {
    return new ApiError(`the daemon at ${socketPath} closed the connection before completing its response; see the `
      + `daemon log`, facts, cause)
  }
  return new ApiError(`request to the daemon at ${socketPath} failed: ${message}`, facts, cause)
}

/** Reconstructs the daemon's error from its code. */
function errorOf({ error: { code, message, facts } }: ErrorView): TapmeshError {
  const plain = facts as ConstructorParameters<typeof UsageError>[1]
  switch (code) {
    case 'TM_USAGE': return new UsageError(message, plain)
    case 'TM_NOT_FOUND': return new NotFoundError(message, plain)
    case 'TM_CONFLICT': return new ConflictError(message, plain)
    case 'TM_LIMIT': return new LimitError(message, plain)
    case 'TM_NO_MAJORITY': return new NoMajorityError(message, facts['outcome'] === 'unchanged' ? 'unchanged' : 'unknown')
    case 'TM_ABSENT': return new AbsentError(message, plain)
    default: return new TapmeshError(code, message, plain)
  }
}
