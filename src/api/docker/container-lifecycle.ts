// The routes that create, start and change containers.
import { ConflictError, UsageError } from '../../base/errors.ts'
import { TASK_NAME_MAX } from '../../cluster/services/rows.ts'
import { labelWarnings } from '../../cluster/services/spec/labels.ts'
import { changeResources, requestedResources } from '../../cluster/services/spec/resources.ts'
import { standsInFor } from '../../cluster/services/spec/stand-ins.ts'
import type { Control } from '../../daemon/control.ts'
import type { ImageFacts } from '../../daemon/runtime/images/image-config.ts'
import { hasEnded } from '../../daemon/store/task-phase.ts'
import { check } from '../http/http.ts'
import { pruneTasks } from '../system-prune.ts'
import { parseContainer } from './container-spec.ts'
import { containerOf, stopOptions } from './containers.ts'
import { Fields } from '../options/fields.ts'
import { parseFilters } from './filters.ts'
import { ignoreResources, readHostOptions, readRestartPolicy } from './host-config.ts'
import { pruneSpecOf } from './prune-filters.ts'
import type { Context, Route } from './route.ts'

function nameOf(query: URLSearchParams): string {
  const name = (query.get('name') ?? '').replace(/^\//, '')
  if (name.length <= TASK_NAME_MAX && /^[a-zA-Z0-9][\w.-]*$/.test(name)) return name
  throw new UsageError(`invalid container name: use 1 to ${TASK_NAME_MAX} letters, digits, "_", "." or "-", starting `
    + 'with a letter or digit')
}

/** It pulls no missing image: after a 404, the client does, with its credentials. */
async function localImage({ tasks }: Control, config: Fields): Promise<ImageFacts> {
  const name = config.text('Image')
  if (name === undefined) throw config.error('Image', 'is required')
  return tasks.images.local(name)
}

async function create({ body, control, query }: Context): Promise<object> {
  const name = query.get('name') ? nameOf(query) : undefined
  const config = new Fields(body)
  const image = await localImage(control, config)
  const { settings, spec } = parseContainer(control, config, image)
  const warnings = [...config.warnings(), ...labelWarnings('container', spec)]
  if (standsInFor(image, config.text('Image')!)) warnings.push('the image cannot be pulled; using a stand-in')
  const [, architecture = image.Architecture] = query.get('platform')?.split('/') ?? []
  if (architecture !== image.Architecture) {
    warnings.push(`the requested platform is ignored: the image on this node is for ${image.Architecture}`)
  }
  if (settings.ports.length > 0 && (spec.hostNetwork === true || !control.containers.hasEgress(settings))) {
    warnings.push(
      `published ports are discarded: the container ${spec.hostNetwork ? 'uses the host network' : 'has no egress'}`,
    )
  }
  const { egressProblem } = control.containers
  if (settings.ports.length > 0 && egressProblem !== null)
    warnings.push(`published ports will not work: ${egressProblem}`)
  warnings.push(...control.containers.floatingWarnings(settings))
  const task = await control.containers.create({ ...spec, name }, settings)
  warnings.push(...control.guestWarnings.ofTask(task.id))
  return { Id: task.id,
    Warnings: [...warnings, ...control.containers.socketWarnings(task, spec.dockerApi !== undefined)] }
}

async function start(context: Context): Promise<void> {
  const { control, query, response } = context
  const task = containerOf(context)
  if (query.get('checkpoint')) throw new UsageError('checkpoints are not supported; omit --checkpoint')
  if (task.paused) throw new ConflictError(`cannot start container "${task.name}": it is paused; unpause it instead`)
  if (!await control.applied(control.containers.start(task))) response.writeHead(304)
}

/** As in Swarm, the task of a service only stops, and the service replaces it. */
async function restart(context: Context): Promise<void> {
  const { control, query } = context
  const task = containerOf(context)
  const { graceMs, signal } = stopOptions(query)
  if (task.service !== null && !hasEnded(task)) await control.tasks.stop(task.id, graceMs, signal)
  else await control.applied(control.containers.restart(task, graceMs, signal))
  control.events.addContainer(task, 'restart')
}

function unpause(context: Context): void {
  const task = containerOf(context)
  if (task.paused !== true) throw new ConflictError(`container "${task.name}" is not paused`)
  context.control.tasks.unpause(task)
}

function rename(context: Context): Promise<void> {
  const { control, query } = context
  return control.applied(control.containers.rename(containerOf(context), nameOf(query)))
}

/** A field that is absent or 0 keeps its value. */
async function update(context: Context): Promise<object> {
  const { body, control } = context
  const task = containerOf(context)
  const host = new Fields(body)
  ignoreResources(host)
  const limits = check(requestedResources, readHostOptions(host, 'resources.limit')['resources'] ?? {})
  await control.containers.update(task, container => {
    const hasPolicy = host.child('RestartPolicy').text('Name') !== undefined
    const policy = hasPolicy ? readRestartPolicy(host, container.autoRemove) : container.restart
    const given = Object.fromEntries(Object.entries(host.submitted()).filter(([, value]) => value))
    // A new CPU limit replaces the old one in either form.
    const { CpuPeriod: _, CpuQuota: __, NanoCpus: ___, ...withoutCpus } = container.hostConfig
    const kept = limits.limitNanoCpus === undefined ? container.hostConfig : withoutCpus
    return { container: { ...container, restart: policy, hostConfig: { ...kept, ...given } },
      resources: changeResources(task.resources ?? undefined, limits) ?? null }
  })
  return { Warnings: host.warnings() }
}

async function prune({ control, query }: Context): Promise<object> {
  const { bytes, ids } = await pruneTasks(control, pruneSpecOf(parseFilters(query, ['until', 'label', 'label!'])))
  return { ContainersDeleted: ids, SpaceReclaimed: bytes }
}

const post = (path: string, status: 200 | 201 | 204, summary: string, handle: Route['handle']): Route => (
  { method: 'POST', path: `/containers/${path}`, reads: false, slow: true, status, summary, handle }
)

export const CONTAINER_LIFECYCLE_ROUTES: readonly Route[] = [
  post('create', 201, 'Create a container', create),
  post('prune', 200, 'Remove the stopped containers and standalone tasks of this node', prune),
  post(':id/start', 204, 'Start a container', start),
  post(':id/restart', 204, 'Restart a container, or stop a service task so that it is replaced', restart),
  post(':id/pause', 204, 'Freeze the processes of a task',
    context => context.control.tasks.pause(containerOf(context))),
  post(':id/unpause', 204, 'Resume a paused task', unpause),
  post(':id/rename', 204, 'Rename a container', rename),
  post(':id/update', 200, 'Change the limits or the restart policy of a container', update),
]
