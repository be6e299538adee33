// Turns errors into the status codes and the `{message}` body of the Docker Engine API.
import type { ServerResponse } from 'node:http'
import {
  ConflictError, LimitError, NoMajorityError, NotFoundError, NotManagerError, TapmeshError, UsageError,
} from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { answer, OversizeError, StoppingError } from '../http/http.ts'

/** For a status that does not follow from the class of an error, such as 403 or 501. */
export class DockerError extends TapmeshError {
  readonly status: number
  constructor(status: number, message: string) {
    super('TM_DOCKER_API', message)
    this.status = status
  }
}

/** Clients retry when they find these words. */
export const OUT_OF_SEQUENCE = 'update out of sequence'

export function statusOf(error: unknown, conflictStatus = 409): number {
  if (error instanceof DockerError) return error.status
  if (error instanceof OversizeError) return 413
  if (error instanceof NotManagerError || error instanceof NoMajorityError || error instanceof StoppingError) return 503
  if (error instanceof UsageError) return 400
  if (error instanceof NotFoundError) return 404
  // Docker reports a stale version index as 500. To its clients, 409 means that a name is in use.
  if (error instanceof ConflictError) return error.message.startsWith(OUT_OF_SEQUENCE) ? 500 : conflictStatus
  return error instanceof LimitError ? 409 : 500
}

export function sendError(response: ServerResponse, error: unknown, log: Log): void {
  const isExpected = error instanceof TapmeshError
  // Without the query, in which some clients repeat the body.
  const request = { method: response.req.method, path: response.req.url?.split('?')[0] }
  if (!isExpected) log.error({ ...request, err: error }, 'Docker API request failed')
  else if (response.headersSent) log.warn({ ...request, err: error }, 'Docker API stream failed')
  else log.debug({ ...request, status: statusOf(error), code: error.code }, 'Docker API request rejected')
  if (response.headersSent) {
    response.destroy()
    return
  }
  if (!response.req.complete && !response.hasHeader('connection')) response.setHeader('Connection', 'close')
  const message = isExpected ? error.message : 'internal error; see the log of the tapmesh daemon'
  // Clients match these words of Docker's.
  const prefix = error instanceof NotManagerError ? 'This node is not a swarm manager: ' : ''
  sendJson(response, statusOf(error), { message: prefix + message })
}

/** Docker's clients compare the content type literally, so it has no charset. */
export function sendJson(response: ServerResponse, status: number, body: unknown): void {
  answer(response, status, body, 'application/json')
}
