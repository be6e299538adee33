// The description of the API as OpenAPI 3.1, docs/openapi.json: routes and the shapes of what they
// take from the server itself, the shapes of answers from the views of the daemon, sentences from
// the file beside this one. scripts/openapi writes it; the daemon does not load it.
import { z } from 'zod'
import type { Control } from '../../daemon/views.ts'
import { DEFAULT_SOCKET_PATH } from '../client.ts'
import { roleName } from '../schema/schema.ts'
import { addRoutes } from '../server/routes.ts'
import type { Handler } from '../server/http.ts'
import { type Answer, type Operation, OPERATIONS } from './operations.ts'
import { errorAnswers, errorsOf } from './refusals.ts'

export type Route = Handler & { method: string; path: string }
type Json = Record<string, unknown>

/** What stands in a path, by its name there. */
const PARAMS: Record<string, string> = {
  network: 'Network name, ID or unique ID prefix',
  task: 'Name, ID or unique ID prefix of a task on this node',
  address: 'VTEP address, with the port unless it is 4789',
  node: 'Node name, ID or unique ID prefix, or "self"',
  service: 'Service name, ID or unique ID prefix',
  secret: 'Secret name, ID or unique ID prefix',
  config: 'Config name, ID or unique ID prefix',
  fault: 'ID of an injected fault',
  volume: 'Full name of a volume on this node',
  table: 'Table name, as listed by GET /v1/cluster/tables',
  role: 'Role of nodes that join with the token',
}

/** What the server registers. Nobody is asked, so there need be no daemon behind it. */
export function routesOfServer(): Route[] {
  const routes: Route[] = []
  addRoutes((method, path, handler) => routes.push({ method, path, ...handler }), {} as Control)
  return routes
}

/** @throws Error for a route without an operation, and for an operation without a route */
export function makeDocument(version: string, routes: readonly Route[] = routesOfServer()): Json {
  const groups = Object.entries(OPERATIONS).flatMap(([tag, operations]) =>
    Object.entries(operations).map(([key, operation]) => [key, { ...operation, tag }] as const))
  const left = new Map(groups)
  const shapes: Json = {}
  const paths: Record<string, Json> = {}
  for (const route of routes) {
    const key = `${route.method} ${route.path}`
    const operation = left.get(key)
    if (operation === undefined) throw new Error(`${key} is served and not described`)
    left.delete(key)
    const path = (paths[route.path.replaceAll(/:(\w+)/g, '{$1}')] ??= {})
    path[route.method.toLowerCase()] = operationOf(route, operation, shapes)
  }
  if (left.size > 0) throw new Error(`described and not served: ${[...left.keys()].join(', ')}`)
  return {
    openapi: '3.1.1',
    info: {
      title: 'tapmesh', version,
      summary: 'The HTTP API of the tapmesh daemon, served on a Unix socket',
      description: 'See docs/reference/api.md for usage. Later releases may add response fields, so clients must '
        + 'ignore unknown ones. Unknown fields in requests are rejected.',
      license: { name: 'MIT', identifier: 'MIT' },
    },
    servers: [{ url: 'http://tapmesh',
      description: `Unix socket ${DEFAULT_SOCKET_PATH}; the host name is ignored` }],
    tags: Object.keys(OPERATIONS).map(name => ({ name })),
    paths,
    components: { responses: errorAnswers(error => given(error, shapes)), schemas: shapes },
  }
}

function operationOf(
  route: Route, operation: Operation & { tag: string }, shapes: Json,
): Json {
  const { id, summary, description, tag, status = 200, answer } = operation
  return {
    operationId: id, summary, ...description === undefined ? {} : { description }, tags: [tag],
    parameters: [...pathParameters(route.path), ...queryParameters(route.query)],
    ...route.body === undefined ? {} : { requestBody: {
      required: !route.body.safeParse({}).success,
      content: { 'application/json': { schema: taken(route.body) } },
    } },
    responses: { [status]: answerOf(answer, shapes), ...errorsOf(route) },
  }
}

function pathParameters(path: string): Json[] {
  return [...path.matchAll(/:(\w+)/g)].map(([, name = '']) => ({
    name, in: 'path', required: true, description: PARAMS[name],
    schema: name === 'role' ? taken(roleName.shape.role) : { type: 'string', maxLength: 128 },
  }))
}

function queryParameters(query: z.ZodType): Json[] {
  const { properties = {}, required = [] } = taken(query) as
    { properties?: Record<string, Json>; required?: string[] }
  return Object.entries(properties).map(([name, { description, ...schema }]) => ({
    name, in: 'query', required: required.includes(name),
    ...description === undefined ? {} : { description }, schema,
  }))
}

function answerOf(answer: Answer, shapes: Json): Json {
  switch (answer.kind) {
    case 'nothing': return { description: 'No content' }
    case 'upgrade': return { description: 'The connection is attached to the task' }
    case 'octets': return {
      description: 'A byte stream',
      content: { 'application/octet-stream': {} },
    }
    case 'text': return { description: 'Success', content: { 'text/plain': { schema: { type: 'string' } } } }
    case 'lines': return {
      description: 'A stream of JSON objects, one per line',
      content: { 'application/x-ndjson': { schema: given(answer.shape, shapes) } },
    }
    case 'json': return {
      description: 'Success',
      content: { 'application/json': { schema: given(answer.shape, shapes) } },
    }
  }
}

/** The JSON Schema of what the server takes. */
export function taken(schema: z.ZodType): Json {
  const { $schema: _, ...made } = z.toJSONSchema(schema, {
    io: 'input', unrepresentable: 'any', override: ({ jsonSchema }) => plain(jsonSchema),
  })
  return made
}

/** The JSON Schema of an answer. What of it has a name goes to `shapes`, and is referred to. */
function given(schema: z.ZodType, shapes: Json): Json {
  const made = z.toJSONSchema(z.object({ it: schema }), { override: ({ jsonSchema }) => {
    plain(jsonSchema)
    // Answers may get new fields.
    if (jsonSchema.additionalProperties === false) delete jsonSchema.additionalProperties
  } })
  const text = JSON.stringify(made).replaceAll('"#/$defs/', '"#/components/schemas/')
  const { properties, $defs = {} } = JSON.parse(text) as { properties: { it: Json }; $defs?: Json }
  for (const [id, { id: _, ...shape }] of Object.entries($defs as Record<string, Json>)) {
    shapes[id] = shape
  }
  return properties.it
}

/** Leave out what says nothing: limits of JavaScript's numbers, formats that only zod knows. */
function plain(schema: z.core.JSONSchema.BaseSchema): void {
  if (schema.maximum === Number.MAX_SAFE_INTEGER) delete schema.maximum
  if (schema.minimum === Number.MIN_SAFE_INTEGER) delete schema.minimum
  if (schema.format === 'starts_with' || schema.format === 'base64') delete schema.format
  if (schema.format === 'date-time') delete schema.pattern
}
