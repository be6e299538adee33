// The container routes of the Docker Engine API. A container is a task of this node.
import { ConflictError, NotFoundError, UsageError } from '../../base/errors.ts'
import { parseSignal } from '../../base/signals.ts'
import type { Control } from '../../daemon/control.ts'
import type { NodeEvent } from '../../daemon/diagnostics/events/event-log.ts'
import { hasEnded, phaseOf } from '../../daemon/store/task-phase.ts'
import type { TaskRecord } from '../../daemon/store/task-record.ts'
import { GRACE_MS_MAX } from '../limits.ts'
import { isRunning, STATUSES, statusOf } from '../values/task-status.ts'
import {
  type Container, containerInspection, containerSummary, hasImage, networksOf, portsOf,
} from './container-views.ts'
import { booleanFilter, type Filters, type FilterTests, hasLabel, matches, parseFilters } from './filters.ts'
import { labelsOf } from './image-labels.ts'
import { compileNamePattern, NAME_PATTERN_LENGTH_MAX } from './name-pattern.ts'
import { isSet } from './query.ts'
import type { Context, Route } from './route.ts'
import { withSizes } from './sizes.ts'

const SIGKILL = 9

/** By name, ID or ID prefix. Clients recognize the message for a missing one. */
export function findContainer({ tasks }: Pick<Control, 'tasks'>, which: string): TaskRecord {
  try {
    return tasks.findContainer(which.replace(/^\//, ''))
  } catch (error) {
    throw error instanceof NotFoundError ? new NotFoundError(`No such container: ${which}`, { which }) : error
  }
}

export const containerOf = ({ control, params }: Context): TaskRecord => findContainer(control, params['id']!)

/** Filters whose values are parsed once for a request. Each returns the test for one value. */
const FILTERS: Readonly<Record<string, (value: string, control: Control) => (container: Container) => boolean>> = {
  'ancestor': value => container => hasImage(container, value),
  'before': (value, control) => {
    const { createdAt } = findContainer(control, value)
    return ({ view }) => view.createdAt < createdAt
  },
  'exited': value => {
    if (!/^-?\d{1,9}$/.test(value)) throw new UsageError(`invalid filter 'exited=${value}': must be an exit code`)
    return ({ view }) => statusOf(view) === 'exited' && (view.exitCode ?? 0) === Number(value)
  },
  'expose': value => portFilter('expose', value, 'PrivatePort'),
  'health': value => {
    checkOneOf('health', value, ['starting', 'healthy', 'unhealthy', 'none'])
    return ({ view }) => (view.health?.status ?? 'none') === value
  },
  'id': value => ({ view }) => view.id.startsWith(value),
  'is-task': value => {
    const isWanted = booleanFilter('is-task', value)
    return ({ view }) => (view.service !== null) === isWanted
  },
  'label': value => ({ record }) => hasLabel(labelsOf(record), value),
  'name': value => {
    const test = compileNamePattern(value)
    return ({ view }) => test(view.name) || test(`/${view.name}`)
  },
  'network': value => container => Object.entries(networksOf(container))
    .some(([name, { NetworkID }]) => name === value || value !== '' && NetworkID.startsWith(value)),
  'publish': value => portFilter('publish', value, 'PublicPort'),
  'since': (value, control) => {
    const { createdAt } = findContainer(control, value)
    return ({ view }) => view.createdAt > createdAt
  },
  'status': value => {
    checkOneOf('status', value, STATUSES)
    return ({ view }) => statusOf(view) === value
  },
  'volume': value => ({ view }) =>
    view.mounts.some(({ name, source, target }) => (name ?? source) === value || target === value),
}

function checkOneOf(name: string, value: string, allowed: readonly string[]): void {
  if (!allowed.includes(value)) throw new UsageError(`invalid filter '${name}=${value}': must be one of ${allowed.join(', ')}`)
}

function portFilter(name: string, value: string, field: 'PrivatePort' | 'PublicPort') {
  const [, first, last = first, protocol = 'tcp'] = /^(\d{1,5})(?:-(\d{1,5}))?(?:\/(tcp|udp|sctp))?$/.exec(value) ?? []
  if (first === undefined) throw new UsageError(`invalid filter '${name}=${value}': must be a port or range, such as 80/tcp`)
  return (container: Container): boolean => portsOf(container).some(({ Type, [field]: port = -1 }) =>
    Type === protocol && port >= Number(first) && port <= Number(last))
}

function filterTests(filters: Filters, control: Control): FilterTests<Container> {
  if ((filters.get('name') ?? []).join('|').length > NAME_PATTERN_LENGTH_MAX) {
    throw new UsageError(`invalid filter 'name': its values exceed ${NAME_PATTERN_LENGTH_MAX} characters`)
  }
  return Object.fromEntries([...filters].map(([name, values]) => {
    const tests = new Map(values.map(value => [value, FILTERS[name]!(value, control)]))
    return [name, (container: Container, value: string) => tests.get(value)!(container)]
  }))
}

function integerOf(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name) ?? ''
  if (text === '') return undefined
  if (/^-?\d{1,9}$/.test(text)) return Number(text)
  throw new UsageError(`invalid ${name} "${text}": must be an integer`)
}

/** Newest first. */
function list({ control, query }: Context) {
  const filters = parseFilters(query, Object.keys(FILTERS))
  const tests = filterTests(filters, control)
  const limit = integerOf(query, 'limit') ?? 0
  const isAll = isSet(query, 'all') || limit > 0 || filters.has('status')
  const nowMs = Date.now()
  const networks = control.networkNames()
  const summaries = control.tasks.list().reverse()
    .filter(view => isAll || isRunning(view))
    .map(view => ({ view, record: control.tasks.find(view.id), networks }))
    .filter(container => matches(container, filters, tests))
    .slice(0, limit > 0 ? limit : undefined)
    .map(container => containerSummary(container, nowMs))
  return isSet(query, 'size') ? withSizes(control, summaries) : summaries
}

async function inspect(context: Context) {
  const record = containerOf(context)
  const { control, query } = context
  const shown = containerInspection({ record, view: control.tasks.view(record.id), networks: control.networkNames() },
    control.tasks.health.logOf(record.id))
  return isSet(query, 'size') ? (await withSizes(control, [shown]))[0] : shown
}

function signalOf(query: URLSearchParams): NodeJS.Signals | number | undefined {
  const text = query.get('signal') ?? ''
  if (text === '') return undefined
  const signal = parseSignal(text)
  if (signal === null) throw new UsageError(`invalid signal "${text}"; specify a name or number, such as SIGINT or 9`)
  return signal === SIGKILL ? 'SIGKILL' : signal
}

/** As in Docker, the response to SIGKILL waits for the exit. */
async function kill(context: Context): Promise<void> {
  const { control, query } = context
  const { id } = containerOf(context)
  const signal = signalOf(query) ?? 'SIGKILL'
  control.tasks.signal(id, signal)
  if (signal === 'SIGKILL') await control.waitTask(id, context.signal)
}

export function stopOptions(query: URLSearchParams): { graceMs?: number; signal?: NodeJS.Signals | number } {
  const seconds = integerOf(query, 't')
  if (seconds !== undefined && seconds * 1000 > GRACE_MS_MAX) {
    throw new UsageError(`invalid timeout ${seconds}: the maximum is ${GRACE_MS_MAX / 1000} seconds`)
  }
  return { signal: signalOf(query), graceMs: seconds === undefined ? undefined : seconds < 0 ? GRACE_MS_MAX : seconds * 1000 }
}

async function stop(context: Context): Promise<void> {
  const { control, query, response } = context
  const task = containerOf(context)
  const { graceMs, signal } = stopOptions(query)
  if (hasEnded(task) && phaseOf(task) !== 'restarting') return void response.writeHead(304)
  if (task.command.length === 0) {
    throw new ConflictError(`task "${task.name}" is a network namespace without a process to stop; remove it instead`)
  }
  await control.tasks.stop(task.id, graceMs, signal)
}

/** Clients take the response headers as confirmation that the wait has started. */
async function wait(context: Context): Promise<void> {
  const { control, query, signal } = context
  const task = containerOf(context)
  const condition = query.get('condition') || 'not-running'
  if (!['not-running', 'next-exit', 'removed'].includes(condition)) {
    throw new UsageError(`invalid condition "${condition}": must be not-running, next-exit or removed`)
  }
  const response = context.stream('application/json')
  const event = condition === 'not-running' && hasEnded(task) ? null
    : await untilEvent(context, task.id, condition === 'removed' ? ['destroy'] : ['die', 'destroy'])
  const exitCode = task.exitCode ?? 0 // before a restart clears it
  if (event?.action !== 'destroy') await control.waitTask(task.id, signal) // until its log is complete
  response.write(`${JSON.stringify({ StatusCode: exitCode })}\n`)
}

async function untilEvent({ control, signal }: Context, id: string, actions: readonly string[]): Promise<NodeEvent | null> {
  const seen = Promise.withResolvers<NodeEvent | null>()
  const unsubscribe = control.events.subscribe(event => {
    if (event.id === id && actions.includes(event.action)) seen.resolve(event)
  })
  signal.addEventListener('abort', () => seen.resolve(null), { once: true })
  if (!signal.aborted) await seen.promise
  unsubscribe()
  signal.throwIfAborted()
  return seen.promise
}

async function remove(context: Context): Promise<void> {
  const { control, query } = context
  const task = containerOf(context)
  if (isSet(query, 'link')) throw new UsageError('container links are not supported; omit --link')
  await control.applied(control.containers.urgently(task, () => {
    const view = control.tasks.view(task.id)
    if (!isSet(query, 'force') && isRunning(view)) {
      throw new ConflictError(`cannot remove container "/${task.name}": container is ${statusOf(view)}: stop the `
        + 'container before removing or force remove', { task: task.name })
    }
    // Cleanup after an exit may still be running.
    return control.tasks.remove(task.id, isSet(query, 'force') || hasEnded(task), isSet(query, 'v'))
  }))
}

export const CONTAINER_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/containers/json', reads: true, summary: 'List the tasks of this node', handle: list },
  { method: 'GET', path: '/containers/:id/json', reads: true, summary: 'Inspect a task of this node', handle: inspect },
  { method: 'POST', path: '/containers/:id/kill', reads: false, status: 204, slow: true, summary: 'Send a signal to a task',
    handle: kill },
  { method: 'POST', path: '/containers/:id/stop', reads: false, status: 204, slow: true, summary: 'Stop a task',
    handle: stop },
  { method: 'POST', path: '/containers/:id/wait', reads: true, summary: 'Wait for a task to exit', handle: wait },
  { method: 'DELETE', path: '/containers/:id', reads: false, status: 204, slow: true, summary: 'Remove a task',
    handle: remove },
]
