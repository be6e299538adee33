// The routes of the Docker Engine API for the tasks of services, on all nodes.
import { findNamed } from '../../base/ids.ts'
import { taskName } from '../../cluster/services/rows.ts'
import type { Control } from '../../daemon/control.ts'
import type { ListedTask } from '../../daemon/orchestrator/services/task-list.ts'
import { checkFilterValues, type FilterTests, hasSwarmLabel, matches, parseFilters } from './filters.ts'
import type { Context, Route } from './route.ts'
import { dockerLabels } from '../options/service.ts'
import { desiredState, dockerTasks, nodeId, taskId } from './task-view.ts'

type NamedTask = Readonly<{ id: string; name: string; task: ListedTask }>

/** The ID of a pending task is a digest, too expensive to compute for each value of a filter. */
function named(task: ListedTask): NamedTask {
  const id = taskId(task)
  return { id, name: taskName(task.spec.name, task.slot, id), task }
}

const STATES = ['new', 'pending', 'assigned', 'accepted', 'preparing', 'ready', 'starting', 'running', 'complete',
  'shutdown', 'failed', 'rejected', 'remove', 'orphaned']

const FILTERS: FilterTests<NamedTask> = {
  'desired-state': ({ task }, value) => desiredState(task) === value.toLowerCase(),
  'id': ({ id }, value) => id.startsWith(value),
  // As in Docker, these are the labels of the service: `docker stack ps` relies on it.
  'label': ({ task }, value) => hasSwarmLabel(dockerLabels(task.spec), value),
  'name': ({ name }, value) => name.startsWith(value),
  'node': ({ task }, id) => nodeId(task) === id,
  'runtime': (_, value) => value === 'container',
  // Only the tasks of these services are listed in the first place.
  'service': () => true,
  '_up-to-date': ({ task }) => task.isUpToDate,
}

export const TASK_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/tasks', reads: true, summary: 'List tasks', manager: 'list tasks', handle: list },
  { method: 'GET', path: '/tasks/:id', reads: true, summary: 'Inspect a task', manager: 'inspect tasks',
    handle: ({ control, params }) => dockerTasks([findTask(control, params['id']!)])[0] },
]

function list({ control, query }: Context): object[] {
  const filters = new Map(parseFilters(query, Object.keys(FILTERS)))
  checkFilterValues(filters, 'desired-state', STATES)
  if (filters.has('node')) {
    filters.set('node', filters.get('node')!.map(which => control.cluster.node(which).id))
  }
  const tasks = control.services.listTasks(filters.get('service'))
    .filter(task => matches(named(task), filters, FILTERS))
  return dockerTasks(tasks)
}

/** By ID, ID prefix or full name. @throws NotFoundError */
export function findTask(control: Control, which: string): ListedTask {
  // `docker service logs` inspects every task, so a whole ID must not need the list of all.
  const service = control.services.serviceOfTask(which)
  const tasks = control.services.listTasks(service === undefined ? undefined : [service])
  return findNamed('task', tasks.map(named), which).task
}
