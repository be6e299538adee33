// What a route of the Docker Engine API declares, and what its handler receives.
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Readable } from 'node:stream'
import type { Log } from '../../base/log.ts'
import type { Control } from '../../daemon/control.ts'

export type Access = 'full' | 'read-only'

/** The socket must only be written to. */
export type Hijacked = Readonly<{ socket: Socket; input: Readable | null }>

export type Context = Readonly<{
  control: Control
  log: Log
  /** The minor version in the path: 44 for /v1.44/. Without a prefix, the newest that is supported. */
  apiMinor: number
  params: Readonly<Record<string, string>>
  query: URLSearchParams
  /** The JSON body, `{}` if there is none. Pass it to `decode` of body.ts. */
  body: unknown
  /** Fires when the client disconnects or the server stops. */
  signal: AbortSignal
  request: IncomingMessage
  response: ServerResponse
  /** Sends status 200 and lifts the idle timeout. The response ends when the handler returns. */
  stream(contentType: string): ServerResponse
  /**
   * Takes over the connection, which is closed when the handler returns. The status is 101 if the client sent an
   * Upgrade header. Otherwise it is 200, and there is no input.
   */
  hijack(contentType: string): Hijacked
}>

export type Route = Readonly<{
  method: 'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE'
  /** Without the version: "/nodes/:id". A parameter "*name" also matches slashes: "/images/*name/json". */
  path: string
  /** Allowed with read-only access: it changes nothing, and conceal.ts knows every credential in its response. */
  reads: boolean
  /** For the reference page: "List nodes". */
  summary: string
  /** On success. Default: 200. */
  status?: 200 | 201 | 204
  /** The status for a ConflictError, where Docker's is not 409. */
  conflict?: 400 | 403 | 503
  /** Respond with 503 unless this node is a manager. Completes "only managers can …". */
  manager?: string
  /** The handler may take longer than the idle timeout. */
  slow?: true
  /** The body is not JSON: the handler reads `request` itself. */
  rawBody?: true
  /** For JSON.parse() of the body. */
  reviver?: (key: string, value: unknown) => unknown
  /** The result is sent as JSON, undefined as an empty body, unless the handler has started the response. */
  handle(context: Context): unknown
}>
