// The /nodes routes of the Docker Engine API.
import { z } from 'zod'
import { ConflictError } from '../../base/errors.ts'
import { labels, oneOf } from '../../base/schemas.ts'
import type { NodeView } from '../client.ts'
import { decode } from './body.ts'
import { OUT_OF_SEQUENCE } from './errors.ts'
import { Fields } from '../options/fields.ts'
import { checkFilterValues, type FilterTests, hasSwarmLabel, matches, parseFilters } from './filters.ts'
import { isSet, versionIndex } from './query.ts'
import type { Context, Route } from './route.ts'
import { nodeInspection } from './views/node.ts'
import { reportIgnored } from './warnings.ts'

/** A node's `specVersion` starts at 0, and Docker's indexes at 1. */
const FIRST_INDEX = 1

const FILTERS: FilterTests<NodeView> = {
  'id': (node, value) => node.id.startsWith(value),
  'name': (node, value) => node.name.startsWith(value),
  'role': (node, value) => node.role === value.toLowerCase(),
  'membership': (_, value) => value.toLowerCase() === 'accepted',
  // It selects by the labels of the engine, and tapmesh has none.
  'label': () => false,
  'node.label': (node, value) => hasSwarmLabel(node.labels, value),
}

const nodeSpec = z.object({
  Labels: labels.default({}),
  Role: z.string().toLowerCase().pipe(oneOf('worker', 'manager')),
  Availability: z.string().toLowerCase().pipe(oneOf('active', 'pause', 'drain')),
})

export const NODE_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/nodes', reads: true, manager: 'list nodes', summary: 'List nodes', handle: list },
  { method: 'GET', path: '/nodes/:id', reads: true, manager: 'inspect nodes', conflict: 400, summary: 'Inspect a node',
    handle: ({ control, params }) => nodeView(control.cluster.node(params['id']!)) },
  { method: 'POST', path: '/nodes/:id/update', reads: false, manager: 'update nodes', conflict: 400,
    slow: true, summary: 'Change the labels, availability or role of a node', handle: update },
  { method: 'DELETE', path: '/nodes/:id', reads: false, manager: 'remove nodes', conflict: 400, summary: 'Remove a node',
    handle: ({ control, params, query }) => control.cluster.removeNode(params['id']!, isSet(query, 'force')) },
]

function list({ control, query }: Context): object[] {
  const filters = parseFilters(query, Object.keys(FILTERS))
  checkFilterValues(filters, 'role', ['manager', 'worker'])
  checkFilterValues(filters, 'membership', ['accepted', 'pending'])
  return control.cluster.nodes().filter(node => matches(node, filters, FILTERS)).map(nodeView)
}

function nodeView(node: NodeView): object {
  const { Status: status, ...inspection } = nodeInspection(node)
  return {
    ...inspection, Version: { Index: node.specVersion + FIRST_INDEX }, UpdatedAt: node.joinedAt,
    // Docker has no state "restarting". The tasks of such a node still serve.
    Status: { ...status as object, State: node.status === 'Down' ? 'down' : 'ready' },
  }
}

async function update(context: Context): Promise<object | undefined> {
  const { body, control: { cluster }, params, query } = context
  const index = versionIndex(query, 'node')
  const spec = decode(nodeSpec, body)
  const { id, labels: before, name, specVersion } = cluster.node(params['id']!)
  // updateNode() checks this too, but its message would show the other numbering.
  if (index !== specVersion + FIRST_INDEX) {
    throw new ConflictError(`${OUT_OF_SEQUENCE}: node ${name} is at version ${specVersion + FIRST_INDEX}, not ${index}; `
      + 'inspect it again and retry')
  }
  await cluster.updateNode(id, {
    specVersion, role: spec.Role, availability: spec.Availability, labelsAdd: spec.Labels,
    labelsRemove: Object.keys(before).filter(key => !Object.hasOwn(spec.Labels, key)),
  })
  const fields = new Fields(body)
  for (const known of Object.keys(nodeSpec.shape)) fields.any(known)
  if (fields.any('Name') !== name) fields.ignore('Name', 'the setting node.name determines the name of a node')
  return reportIgnored(context, fields.warnings())
}
