// docs/openapi.json, as OpenAPI 3.1, from the route table. scripts/openapi writes it; the daemon does not load it.
import { z } from 'zod'
import { DEFAULT_SOCKET_PATH } from '../client.ts'
import { type Route, ROUTES, statusOf } from '../routes.ts'
import * as requests from '../schema/requests.ts'
import { errorAnswers, errorsOf } from './refusals.ts'
import * as responses from './responses.ts'

type Json = Record<string, unknown>

/** What stands in a path, by its name there. */
const PARAMS: Record<string, string> = {
  network: 'Network name, ID or unique ID prefix',
  task: 'Name, ID or unique ID prefix of a task on this node',
  address: 'VTEP address, with the port unless it is 4789',
  node: 'Node name, ID or unique ID prefix, or "self"',
  service: 'Service name, ID or unique ID prefix',
  policy: 'Policy name, ID or unique ID prefix',
  floating: 'A floating address',
  secret: 'Secret name, ID or unique ID prefix',
  config: 'Config name, ID or unique ID prefix',
  fault: 'ID of an injected fault',
  volume: 'Full name of a volume on this node',
  table: 'Table name, as listed by GET /v1/cluster/tables',
  role: 'Role of nodes that join with the token',
}

/** The groups of routes, each with the first path segments of its members. */
export const TAGS: Readonly<Record<string, readonly string[]>> = {
  daemon: ['status', 'ping', 'traffic', 'packets', 'metrics', 'doctor', 'report', 'disk', 'host'],
  trace: ['trace', 'flows'],
  networks: ['networks', 'vteps', 'fdb'], tasks: ['tasks', 'stats'], faults: ['faults'], volumes: ['volumes'],
  images: ['images', 'registries'], cluster: ['cluster', 'nodes', 'peers', 'floating-addresses'], services: ['services', 'service-batches'],
  policies: ['policies', 'connections', 'kubernetes'], secrets: ['secrets', 'configs'], balancing: ['lb'], names: ['dns'],
}

export function tagOf({ path }: Route): string {
  const tag = Object.keys(TAGS).find(name => TAGS[name]!.includes(path.split('/')[2]!))
  if (tag === undefined) throw new Error(`${path} is in no group; add it to TAGS`)
  return tag
}

export function makeDocument(version: string): Json {
  const shapes: Json = {}
  const paths: Record<string, Json> = {}
  for (const [id, route] of Object.entries<Route>(ROUTES)) {
    const path = (paths[route.path.replaceAll(/:(\w+)/g, '{$1}')] ??= {})
    path[route.method.toLowerCase()] = operationOf(id, route, shapes)
  }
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
    tags: Object.keys(TAGS).map(name => ({ name })),
    paths,
    components: { responses: errorAnswers(error => given(error, shapes)), schemas: shapes },
  }
}

function operationOf(id: string, route: Route, shapes: Json): Json {
  const { body, description, path, query = 'nothing', summary, upload } = route
  return {
    operationId: id, summary, description, tags: [tagOf(route)],
    parameters: [...pathParameters(path), ...queryParameters(requests[query])],
    requestBody: upload ? { required: true, content: { [upload]: {} } } : body && {
      required: !requests[body].safeParse({}).success,
      content: { 'application/json': { schema: taken(requests[body]) } },
    },
    responses: { [statusOf(route)]: responseOf(route, shapes), ...errorsOf(route) },
  }
}

function pathParameters(path: string): Json[] {
  return [...path.matchAll(/:(\w+)/g)].map(([, name = '']) => ({
    name, in: 'path', required: true, description: PARAMS[name],
    schema: name === 'role' ? taken(requests.roleName.shape.role) : { type: 'string', maxLength: 128 },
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

function responseOf({ json, lines, list, raw }: Route, shapes: Json): Json {
  const content = (description: string, type: string, shape?: z.ZodType): Json =>
    ({ description, content: { [type]: { schema: shape && given(shape, shapes) } } })
  if (json) return content('Success', 'application/json', responses[json])
  if (list) return content('Success', 'application/json', z.array(responses[list]))
  if (lines) return content('A stream of JSON objects, one per line', 'application/x-ndjson', responses[lines])
  if (raw === 'text') return content('Success', 'text/plain', z.string())
  if (raw === 'bytes') return content('A byte stream', 'application/octet-stream')
  return { description: raw === 'upgrade' ? 'The connection is attached to the task' : 'No content' }
}

/** The JSON Schema of what the server takes. */
function taken(schema: z.ZodType): Json {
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
