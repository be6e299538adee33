// A service in Docker's names and nesting, with tapmesh's own fields: the JSON of `tapmesh service inspect`.
// ../service-view.ts derives the responses of the Docker Engine API from it.
import { present } from '../../../base/present.ts'
import { isJobMode } from '../../../cluster/services/spec/modes.ts'
import type { ServiceView, ShownSpec } from '../../client.ts'
import { isEmpty } from '../../options/codecs.ts'
import type { View } from '../../options/option.ts'
import { type JsonObject, setAt, valueAt } from '../../values/paths.ts'
import { inspectedPort } from '../../options/ports.ts'
import { requestOf } from '../../options/request.ts'
import { OPTIONS } from '../../options/table.ts'

export function serviceInspection(service: ServiceView) {
  const { lostChange: lost, previous, spec } = service
  const { JobStatus, ServiceStatus, UpdateStatus, ...state } = serviceState(service)
  const Spec = specInspection(spec)
  return present({
    ...state,
    Spec,
    PreviousSpec: previous && specInspection(previous),
    Endpoint: { Spec: Spec['EndpointSpec'], Ports: spec.ports.map(inspectedPort), VirtualIPs: virtualIps(service) },
    UpdateStatus,
    LostChange: lost
      && { Version: lost.version, UpdatedAt: lost.at, Node: lost.node, ReplacedBy: lost.winner, Fields: lost.fields },
    JobStatus,
    ServiceStatus,
  })
}

export function serviceState(
  { completed, createdAt, id, job, running, update, updatedAt, version, wanted }: ServiceView,
) {
  return {
    ID: id,
    Version: { Index: version },
    CreatedAt: createdAt,
    UpdatedAt: updatedAt,
    UpdateStatus: update
      && { State: update.state, StartedAt: update.startedAt, CompletedAt: update.finishedAt, Message: update.message },
    JobStatus: job && { JobIteration: { Index: job.iteration }, LastExecution: job.startedAt },
    ServiceStatus: { RunningTasks: running, DesiredTasks: wanted - (job ? completed : 0), CompletedTasks: completed },
  }
}

export function virtualIps({ vips }: ServiceView) {
  return vips.map(({ address, address6, network }) => present({ NetworkID: network, Addr: address, Addr6: address6 }))
}

function specInspection(spec: ShownSpec): JsonObject {
  const TaskTemplate = { ContainerSpec: {}, Resources: { Limits: {}, Reservations: {} } }
  return withOptions({ Name: spec.name, Labels: {}, TaskTemplate }, { spec, isDocker: false })
}

/** Adds these options of a specification to `json`. As in Docker, the Docker API omits those that are empty. */
export function withOptions(json: JsonObject, view: View, options = OPTIONS): JsonObject {
  const request = requestOf(view.spec)
  for (const { codec, dockerPath, field, inspectPath } of options) {
    const path = view.isDocker ? dockerPath : inspectPath
    if (path === undefined || (isJobMode(view.spec.mode) && /^(?:update|rollback)\./.test(field))) continue
    const value = codec.toDocker ? codec.toDocker(valueAt(request, field), view) : valueAt(request, field)
    if (!view.isDocker || !isEmpty(value)) setAt(json, path, value)
  }
  return json
}
