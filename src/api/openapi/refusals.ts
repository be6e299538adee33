// docs/openapi.json: how the API says no.
import { z } from 'zod'
import type { Route } from '../routes.ts'
import { errorShape } from '../schema/error.ts'

type Json = Record<string, unknown>

/** By status; "default" for all others. */
const REFUSALS: Record<string, string> = {
  400: 'TM_USAGE: the request is not valid JSON or does not match the schema',
  404: 'TM_NOT_FOUND: no such object',
  409: 'TM_CONFLICT: the object already exists, is in use, or conflicts with the current state. TM_LIMIT: a limit was '
    + 'reached; see docs/reference/limits.md',
  413: 'TM_LIMIT: the request body exceeds 4 MiB',
  default: '405 TM_USAGE: method not allowed; the "allow" header lists the supported methods. 503 TM_STOPPING: the '
    + 'daemon is shutting down. 503 TM_NO_MAJORITY: no majority of the managers stored the change; `facts.outcome` is '
    + '"unchanged" or "unknown". 500 with any other code: the host or the daemon failed. TM_ABSENT: a prerequisite is '
    + 'missing; TM_KERNEL: the kernel rejected an operation; TM_INTERNAL: unexpected error, see the daemon log. 404 '
    + 'and 409 are also returned for objects named in the body or query',
}

/** @param given  makes the schema of a shape */
export function errorAnswers(given: (shape: z.ZodType) => Json): Json {
  return Object.fromEntries(Object.entries(REFUSALS).map(([status, description]) => [
    nameOf(status),
    { description, content: { 'application/json': { schema: given(errorShape) } } },
  ]))
}

/** What a caller of this route has to expect. */
export function errorsOf({ body, method, path }: Route): Json {
  const statuses = ['400', ...path.includes(':') ? ['404'] : [], ...method === 'GET' ? [] : ['409'],
    ...body === undefined ? [] : ['413'], 'default']
  return Object.fromEntries(statuses.map(status =>
    [status, { $ref: `#/components/responses/${nameOf(status)}` }]))
}

function nameOf(status: string): string {
  return status === 'default' ? 'OtherError' : `Error${status}`
}
