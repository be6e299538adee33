// The HTTP side of the API that is the same for every route: what a handler gets, reading a JSON
// body, checking it, answering, and turning an error into a status and words.
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { z } from 'zod'
import {
  ConflictError, LimitError, NoMajorityError, NotFoundError, TapmeshError, UsageError,
} from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { ErrorView } from '../schema/error.ts'
import { checkEntryCounts, hasMoreEntries } from './json-limits.ts'

export const BODY_OCTETS_MAX = 4 << 20
/** A body that is too long is read on, so that the answer is heard, but no further than this. */
const DISCARD_OCTETS_MAX = 64 << 20
/** Where the last element of an endless list of faults would help nobody. */
export const FAULTS_MAX = 20
/** Above this many entries, validation stops at the first error: each one takes about a kilobyte. */
const FULL_REPORT_ENTRIES_MAX = 1024

/** The body is longer than BODY_OCTETS_MAX: 413. */
export class OversizeError extends LimitError {}

/** The method is not for this path: 405. */
export class MethodError extends UsageError {}

/** The daemon is stopping: 503. */
export class StoppingError extends TapmeshError {
  constructor() {
    super('TM_STOPPING', 'the daemon is stopping')
  }
}

/** One request in progress; `signal` fires when the client is gone or the server stops. */
export type Exchange = { request: IncomingMessage; response: ServerResponse; signal: AbortSignal }

/** One JSON object a line, until there are no more or the client goes. */
export async function sendLines(response: ServerResponse, things: AsyncIterable<unknown>): Promise<void> {
  response.writeHead(200, { 'content-type': 'application/x-ndjson' })
  response.flushHeaders()
  await pipeline(Readable.from(lines(things)), response)
}

async function* lines(things: AsyncIterable<unknown>): AsyncGenerator<string> {
  for await (const thing of things) yield `${JSON.stringify(thing)}\n`
}

/**
 * The JSON value of a request's body; an empty body is an empty object.
 * @throws LimitError   longer than `octetsMax`
 * @throws UsageError   not JSON, or too many entries
 */
export async function readJson(request: Readable, octetsMax = BODY_OCTETS_MAX,
  reviver?: (key: string, value: unknown) => unknown): Promise<unknown> {
  const parts: Buffer[] = []
  let lengthOctets = 0
  for await (const part of request as AsyncIterable<Buffer>) {
    lengthOctets += part.length
    if (lengthOctets <= octetsMax) parts.push(part)
    if (lengthOctets > DISCARD_OCTETS_MAX) break
  }
  if (lengthOctets > octetsMax) {
    throw new OversizeError(`request body exceeds ${octetsMax} bytes`)
  }
  if (lengthOctets === 0) return {}
  const json = Buffer.concat(parts)
  checkEntryCounts(json)
  try {
    return JSON.parse(json.toString('utf8'), reviver)
  } catch (error) {
    // What is quoted may be a secret.
    const [what] = (error as Error).message.split(/ ['"]|, "/)
    throw new UsageError(`request body is not valid JSON: ${what}`)
  }
}

/**
 * `value` as `schema` gives it.
 * @throws UsageError that names every fault with its path, in its text and as facts
 */
export function check<S extends z.ZodType>(schema: S, value: unknown): z.output<S> {
  const context: z.core.ParseContextInternal<z.core.$ZodIssue> = {
    abortEarly: hasMoreEntries(value, FULL_REPORT_ENTRIES_MAX),
  }
  const result = schema.safeParse(value, context)
  if (result.success) return result.data
  const faults = result.error.issues.slice(0, FAULTS_MAX).map(issue => ({
    path: pathText(issue.path),
    message: issue.message,
  }))
  const lines = faults.map(({ path, message }) => path === '' ? message : `${path}: ${message}`)
  const facts = Object.fromEntries(faults.map(({ path, message }) => [path, message]))
  throw new UsageError(lines.join('; '), facts)
}

/** ["networks", 0, "network"] -> "networks[0].network" */
function pathText(path: readonly PropertyKey[]): string {
  return path.reduce<string>((text, key) => {
    if (typeof key === 'number') return `${text}[${key}]`
    return text === '' ? String(key) : `${text}.${String(key)}`
  }, '')
}

export function answer(response: ServerResponse, status: number, body?: unknown,
  contentType = 'application/json; charset=utf-8'): void {
  if (body === undefined) response.writeHead(status).end()
  else send(response, status, contentType, `${JSON.stringify(body)}\n`)
}

export function send(response: ServerResponse, status: number, contentType: string, body: string | Uint8Array): void {
  response.writeHead(status, { 'content-type': contentType, 'content-length': Buffer.byteLength(body) }).end(body)
}

/**
 * Say what went wrong. What this program did not foresee is logged with its stack and answered
 * without it; after the headers only cutting the connection is left.
 */
export function answerError(response: ServerResponse, error: unknown, log: Log): void {
  const foreseen = error instanceof TapmeshError
  const request = { method: response.req.method, url: response.req.url }
  if (!foreseen) log.error({ ...request, err: error }, 'request failed')
  else if (statusOf(error) === 500) log.warn({ ...request, err: error }, 'request failed')
  if (response.destroyed) return
  if (response.headersSent) {
    response.destroy()
    return
  }
  const view: ErrorView = foreseen
    ? { error: { code: error.code, message: error.message, facts: { ...error.facts } } }
    : { error: { code: 'TM_INTERNAL', message: 'internal error; see the daemon log', facts: {} } }
  if (!response.req.complete && !response.hasHeader('connection')) response.setHeader('connection', 'close')
  answer(response, statusOf(error), view)
}

function statusOf(error: unknown): number {
  if (error instanceof OversizeError) return 413
  if (error instanceof MethodError) return 405
  if (error instanceof UsageError) return 400
  if (error instanceof NotFoundError) return 404
  if (error instanceof ConflictError || error instanceof LimitError) return 409
  return error instanceof StoppingError || error instanceof NoMajorityError ? 503 : 500
}
