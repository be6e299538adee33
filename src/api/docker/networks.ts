// The /networks routes of the Docker Engine API.
import { setTimeout as delay } from 'node:timers/promises'
import { z } from 'zod'
import { ConflictError, NotFoundError, UsageError } from '../../base/errors.ts'
import { INGRESS_NETWORK } from '../../cluster/networks/subnets.ts'
import type { Control } from '../../daemon/control.ts'
import type { NetworkView } from '../client.ts'
import { decode } from './body.ts'
import { endpointSpecOf } from './endpoint-spec.ts'
import { Fields } from '../options/fields.ts'
import { booleanFilter, type FilterTests, hasLabel, matches, parseFilters } from './filters.ts'
import { nameFilter } from './name-pattern.ts'
import { networkSpecOf } from './network-spec.ts'
import { findPredefined, inspectPredefined, type ListedNetwork, predefinedNetworks, predefinedView } from './predefined-networks.ts'
import { pruneSpecOf } from './prune-filters.ts'
import { isSet } from './query.ts'
import type { Context, Route } from './route.ts'
import { networkInspection, servicesInspection } from './views/network.ts'
import { reportIgnored } from './warnings.ts'

/** Well above the default grace period of a task. */
export const NETWORK_FREE_MS = 30_000
const POLL_MS = 100
const SERVICE_TASK_NAME = /\.[0-9a-z]{25}$/

const connection = z.object({ Container: z.string().min(1).max(128) })

export const NETWORK_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/networks', reads: true, summary: 'List networks', handle: list },
  { method: 'GET', path: '/networks/:id', reads: true, conflict: 400, summary: 'Inspect a network', handle: inspect },
  { method: 'POST', path: '/networks/create', reads: false, status: 201,
    summary: 'Create an overlay network (on a manager) or a bridge network', handle: create },
  { method: 'POST', path: '/networks/prune', reads: false, summary: 'Remove unused networks', handle: prune },
  { method: 'POST', path: '/networks/:id/connect', reads: false, conflict: 403,
    summary: 'Connect a standalone task of this node to a network', handle: connect },
  { method: 'POST', path: '/networks/:id/disconnect', reads: false, conflict: 403,
    summary: 'Disconnect a standalone task of this node from a network', handle: disconnect },
  { method: 'DELETE', path: '/networks/:id', reads: false, status: 204, conflict: 403, summary: 'Remove a network',
    handle: remove },
]

function list({ control, query }: Context): object[] {
  const isBuiltIn = (network: ListedNetwork): boolean => network.vni === 0
  let occupied: ReadonlySet<string> | undefined
  const isOccupied = ({ id }: ListedNetwork): boolean => (occupied ??= control.occupiedNetworks()).has(id)
  const tests: FilterTests<ListedNetwork> = {
    id: (network, value) => network.id.startsWith(value),
    name: nameFilter(),
    driver: (network, value) => network.driver === value,
    scope: (network, value) => network.scope === value,
    label: (network, value) => hasLabel(network.labels, value),
    type: (network, value) => isBuiltIn(network) === (value === 'builtin'),
    dangling: (network, value) => booleanFilter('dangling', value)
      === (!isBuiltIn(network) && !network.ingress && !isOccupied(network)),
  }
  const filters = parseFilters(query, Object.keys(tests))
  const type = filters.get('type')?.find(value => value !== 'builtin' && value !== 'custom')
  if (type !== undefined) throw new UsageError(`invalid filter 'type=${type}': must be builtin or custom`)
  const isWanted = (network: ListedNetwork): boolean => matches(network, filters, tests)
  return [...control.networks().filter(isWanted).map(network => ({ ...networkView(network), Containers: {} })),
    ...predefinedNetworks(control).filter(isWanted).map(network => predefinedView(control, network))]
}

function networkView(network: NetworkView): object {
  return { ...networkInspection(network), EnableIPv4: true, ConfigOnly: false, ConfigFrom: { Network: '' } }
}

function inspect({ control, params, query }: Context): object {
  const predefined = findPredefined(control, params['id']!)
  if (predefined !== undefined) return inspectPredefined(control, predefined, query.get('scope'))
  const network = control.network(params['id']!)
  const scope = query.get('scope') || network.scope
  if (scope !== network.scope) throw new NotFoundError(`network "${params['id']}" not found in the scope "${scope}"`)
  if (!isSet(query, 'verbose')) return networkView(network)
  return { ...networkView(network), Services: servicesInspection(control.networkServices(network.id)) }
}

/** Null for a network of a user, which may have one of these names. */
function builtInNamed(control: Control, which: string): 'bridge' | 'none' | null {
  const name = findPredefined(control, which)?.name
  if (name === 'bridge' || name === 'none') return name
  return which === control.networkNames().egressId ? 'bridge' : null
}

const isManager = (control: Control): boolean => control.cluster.view()?.role === 'manager'

async function create({ body, control }: Context): Promise<object> {
  const { spec, warnings } = networkSpecOf(body, isManager(control))
  if (spec.bridge === undefined) control.cluster.checkManager('create overlay networks')
  const { id, warnings: more = [] } = await control.applied(control.createNetwork(spec))
  return { Id: id, Warning: [...warnings, ...more].join('; ') }
}

/**
 * `docker stack rm` removes a network right after its services, and does not retry. So this waits for their tasks to
 * stop, and then for the node to drop the network, which the next deploy would otherwise take for an existing one.
 */
async function remove({ control, params, signal }: Context): Promise<void> {
  const predefined = findPredefined(control, params['id']!)
  if (predefined !== undefined) throw new ConflictError(`${predefined.name} is a predefined network and cannot be removed`)
  // It may not exist after `tapmesh init`, but scripts for Swarm remove it without a check before they create their own.
  if (params['id'] === INGRESS_NETWORK && isManager(control) && !control.networks().some(one => one.ingress)) return
  const { id, scope } = control.network(params['id']!)
  if (scope === 'swarm') control.cluster.checkManager('remove networks')
  const deadlineMs = performance.now() + NETWORK_FREE_MS
  const hasTime = (): boolean => performance.now() < deadlineMs
  for (;;) {
    try {
      await control.applied(control.removeNetwork(id))
      break
    } catch (error) {
      if (!(error instanceof ConflictError) || scope !== 'swarm' || isStillWanted(control, id) || !hasTime()) throw error
      await delay(POLL_MS, undefined, { signal })
    }
  }
  while (control.networks().some(network => network.id === id) && hasTime()) await delay(POLL_MS, undefined, { signal })
}

/** By a service or a standalone task. Of a removed service's task on another node, only the name is known. */
function isStillWanted(control: Control, id: string): boolean {
  return control.services.list().some(({ spec }) => spec.task.networks.some(network => network.id === id))
    || control.networkServices(id).some(({ tasks }) => tasks.some(({ name }) => !SERVICE_TASK_NAME.test(name)))
}

async function prune({ control, query }: Context): Promise<object> {
  const spec = pruneSpecOf(parseFilters(query, ['until', 'label', 'label!']))
  return { NetworksDeleted: await control.pruneNetworks({ ...spec, isLocalOnly: !isManager(control) }) }
}

async function connect(context: Context): Promise<object | undefined> {
  const { body, control, params } = context
  const task = taskOf(control, decode(connection, body).Container)
  const endpoint = new Fields(body).child('EndpointConfig')
  const spec = endpointSpecOf(endpoint)
  const builtIn = builtInNamed(control, params['id']!)
  if (builtIn !== null && Object.keys(spec).some(key => key !== 'links')) {
    throw new UsageError('aliases and addresses require a user-defined network; create one')
  }
  await (builtIn === null ? control.applied(control.connectTask(params['id']!, { task, ...spec }))
    : control.containers.setBuiltInNetwork(control.tasks.find(task), builtIn, true))
  return reportIgnored(context, endpoint.warnings())
}

async function disconnect({ body, control, params }: Context): Promise<void> {
  const { Container: which } = decode(connection, body)
  const task = taskOf(control, which)
  const builtIn = builtInNamed(control, params['id']!)
  await (builtIn === null ? control.applied(control.disconnectTask(params['id']!, task))
    : control.containers.setBuiltInNetwork(control.tasks.find(task), builtIn, false))
}

/** Docker prints container names with a leading slash, and accepts them so. */
function taskOf(control: Control, which: string): string {
  return control.tasks.findContainer(which.replace(/^\//, '')).id
}
