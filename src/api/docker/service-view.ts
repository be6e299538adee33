// A service as the Docker Engine API shows it. Clients send the spec back with their changes, so it has only Docker's
// fields, and omits empty ones as Docker does.
import { isDeepStrictEqual } from 'node:util'
import { present } from '../../base/present.ts'
import type { ServiceSpec } from '../../cluster/services/rows.ts'
import { shownSpec } from '../../cluster/services/shown-spec.ts'
import { serviceInput } from '../../cluster/services/spec/requests.ts'
import type { ServiceView, ShownSpec } from '../client.ts'
import { withoutEmpty } from '../options/codecs.ts'
import { type JsonObject, setAt, valueAt } from '../values/paths.ts'
import { dockerPort } from '../options/ports.ts'
import { INGRESS_ID } from '../options/request.ts'
import { OPTIONS } from '../options/table.ts'
import { FORCE_UPDATE, shownForceUpdate } from './force-update.ts'
import { applyDifferences } from './submitted.ts'
import { serviceState, virtualIps, withOptions } from './views/service.ts'

export type ViewOptions = Readonly<{ insertDefaults?: boolean; status?: boolean }>
type Specs = Readonly<{ current: ServiceSpec; previous: ServiceSpec | undefined }>

const DEFAULTS = serviceInput.parse({})

export function dockerService(service: ServiceView, { current, previous }: Specs, options: ViewOptions): object {
  const { ServiceStatus, UpdateStatus, ...state } = serviceState(service)
  const shown = (spec: ServiceSpec): JsonObject => {
    const json = submittedSpec(spec, options.insertDefaults)
    setAt(json, FORCE_UPDATE, shownForceUpdate(valueAt(json, FORCE_UPDATE)))
    return json
  }
  const Spec = shown(current)
  const VirtualIPs = virtualIps(service).filter(({ NetworkID }) => isNetworkShown(NetworkID, service.spec))
  return present({
    ...state,
    Spec,
    PreviousSpec: previous && shown(previous),
    Endpoint: withoutEmpty({ Spec: Spec['EndpointSpec'], Ports: namedPorts(service.spec, Spec), VirtualIPs }),
    UpdateStatus: UpdateStatus && isUpdateCurrent(service) ? present(UpdateStatus) : undefined,
    ServiceStatus: options.status === true ? ServiceStatus : undefined,
  })
}

/** The ports with their assigned numbers, and the names that the client gave them. */
function namedPorts({ ports }: ShownSpec, json: JsonObject): object[] {
  const submitted = (valueAt(json, 'EndpointSpec.Ports') ?? []) as JsonObject[]
  return ports.map(dockerPort).map((port, n) =>
    submitted[n]?.['TargetPort'] === port.TargetPort ? present({ Name: submitted[n]['Name'], ...port }) : port
  )
}

/** Host-mode ports also use the ingress network here, but not in Docker. Prometheus would find a second target. */
export function isNetworkShown(id: string, { ports }: ShownSpec): boolean {
  return id !== INGRESS_ID || ports.some(({ mode }) => mode === 'ingress')
}

/** Docker clears the status at every change. Its CLI stops waiting for tasks as soon as it sees "completed". */
function isUpdateCurrent({ generation, update, updatedAt }: ServiceView): boolean {
  return update?.generation === generation && (update.finishedAt === null || update.finishedAt >= updatedAt)
}

/** The spec in Docker's format, however it was submitted. */
export function canonicalSpec(spec: ShownSpec, insertDefaults = false): JsonObject {
  const { restart, restartWindowMs, stopGraceMs } = spec.task
  const isDefault = insertDefaults ? {} : {
    StopGracePeriod: stopGraceMs === DEFAULTS.stopGraceMs,
    RestartPolicy: isDeepStrictEqual(restart, DEFAULTS.restart) && restartWindowMs === undefined,
    UpdateConfig: isDeepStrictEqual(spec.update, DEFAULTS.update),
    RollbackConfig: isDeepStrictEqual(spec.rollback, DEFAULTS.rollback),
  }
  const omitted = Object.entries(isDefault).flatMap(([name, isOmitted]) => isOmitted ? name : [])
  const options = OPTIONS.filter(({ dockerPath = '' }) => !omitted.some(name => dockerPath.includes(name)))
  const TaskTemplate = { ContainerSpec: {}, Resources: {}, Placement: {}, Runtime: 'container' }
  return withOptions({ Name: spec.name, Labels: {}, TaskTemplate }, { spec, isDocker: true }, options)
}

export function submittedSpec(stored: ServiceSpec, insertDefaults = false): JsonObject {
  const spec = shownSpec(stored)
  const json = canonicalSpec(spec, insertDefaults)
  applyDifferences(json, insertDefaults ? canonicalSpec(spec) : json, stored.submitted)
  return json
}
