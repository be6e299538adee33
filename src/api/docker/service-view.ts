// A service as the Docker Engine API shows it. Clients send the spec back with their changes, so it has only Docker's
// fields, and omits empty ones as Docker does.
import { isDeepStrictEqual } from 'node:util'
import { present } from '../../base/present.ts'
import { redact } from '../../base/redact.ts'
import { networkIdOf } from '../../cluster/networks/network-id.ts'
import { INGRESS_NETWORK } from '../../cluster/networks/subnets.ts'
import { contentId } from '../../cluster/secrets/rows.ts'
import { withDockerApiLabel } from '../../cluster/services/spec/docker-socket.ts'
import { serviceInput } from '../../cluster/services/spec/requests.ts'
import { inheritedLabels } from '../../cluster/services/spec/stack-label.ts'
import type { MountInput, PublishedPort, ServiceSpec, ServiceView } from '../client.ts'
import type { Access } from './route.ts'
import { NS_PER_MS, serviceInspection, specInspection } from './views/service.ts'

type Json = Record<string, any>
export type ViewOptions = Readonly<{ access: Access; insertDefaults?: boolean; status?: boolean }>

export const INGRESS_ID = networkIdOf(INGRESS_NETWORK)
const DEFAULTS = serviceInput.parse({})
/** The fields of ContainerSpec that need no change. Any other field of the inspection is tapmesh's own. */
const CONTAINER_FIELDS = ['Image', 'Command', 'Args', 'Hostname', 'Dir', 'User', 'Groups', 'Init', 'StopSignal',
  'TTY', 'ReadOnly', 'Hosts', 'DNSConfig', 'Sysctls', 'CapabilityAdd', 'CapabilityDrop', 'Ulimits']

export function dockerService(service: ServiceView, options: ViewOptions): Json {
  const { LostChange: _, Endpoint, ServiceStatus, UpdateStatus, ...fields } = serviceInspection(service)
  const Spec = dockerSpec(service.spec, options)
  return present({
    ...fields, Spec,
    PreviousSpec: service.previous && dockerSpec(service.previous, options),
    Endpoint: { Spec: Spec['EndpointSpec'], ...withoutEmpty({ Ports: service.spec.ports.map(dockerPort),
      VirtualIPs: Endpoint.VirtualIPs.filter(({ NetworkID }) => isNetworkShown(NetworkID, service.spec)) }) },
    UpdateStatus: UpdateStatus && isUpdateCurrent(service)
      ? present({ ...UpdateStatus, Message: shownReason(UpdateStatus.Message, options.access) }) : undefined,
    ServiceStatus: options.status === true ? ServiceStatus : undefined,
  })
}

/** The error of a task, and an update message that quotes one, may end with health output or a template's text. */
export function shownReason(reason: string, access: Access): string {
  return access === 'full' ? reason : String(redact(reason))
}

/** Host-mode ports also use the ingress network here, but not in Docker. Prometheus would find a second target. */
export function isNetworkShown(id: string, { ports }: ServiceSpec): boolean {
  return id !== INGRESS_ID || ports.some(({ mode }) => mode === 'ingress')
}

/** Docker clears the status at every change. Its CLI stops waiting for tasks as soon as it sees "completed". */
function isUpdateCurrent({ generation, update, updatedAt }: ServiceView): boolean {
  return update?.generation === generation && (update.finishedAt === null || update.finishedAt >= updatedAt)
}

export function dockerSpec(spec: ServiceSpec, { access, insertDefaults = false }: ViewOptions): Json {
  const { TaskTemplate: template, UpdateConfig, RollbackConfig, ...fields } = specInspection(spec)
  const { task } = spec
  const unlessDefault = <T>(shown: T, value: unknown, standard: unknown): T | undefined =>
    insertDefaults || !isDeepStrictEqual(value, standard) ? shown : undefined
  return present({
    ...fields, Labels: dockerLabels(spec),
    TaskTemplate: present({
      ...template,
      ContainerSpec: present({ ...dockerContainer(spec, template.ContainerSpec, access),
        StopGracePeriod: unlessDefault(task.stopGraceMs * NS_PER_MS, task.stopGraceMs, DEFAULTS.stopGraceMs) }),
      Resources: withoutEmpty(template.Resources),
      RestartPolicy: unlessDefault({ Window: 0, ...template.RestartPolicy },
        [task.restart, task.restartWindowMs], [DEFAULTS.restart, undefined]),
      Placement: withoutEmpty(template.Placement),
      Networks: undefined,
      // The ingress network follows from the ports, and a request must not name it.
      ...withoutEmpty({ Networks: template.Networks.filter(({ Target }) => Target !== INGRESS_ID).map(withoutEmpty) }),
      Runtime: 'container',
    }),
    UpdateConfig: unlessDefault(UpdateConfig, spec.update, DEFAULTS.update),
    RollbackConfig: unlessDefault(RollbackConfig, spec.rollback, DEFAULTS.rollback),
    EndpointSpec: withoutEmpty({ Mode: spec.endpointMode, Ports: spec.ports.map(dockerPort) }),
  })
}

export function dockerLabels({ labels, task }: ServiceSpec): Readonly<Record<string, string>> {
  return withDockerApiLabel(labels, task)
}

function dockerContainer(spec: ServiceSpec, inspection: Json, access: Access): Json {
  const withIds = (kind: 'Secret' | 'Config') => inspection[`${kind}s`]?.map((file: Json) =>
    ({ ...file, [`${kind}ID`]: contentId(kind === 'Secret' ? 'secret' : 'config', file[`${kind}Name`]) }))
  return withoutEmpty({
    ...Object.fromEntries(CONTAINER_FIELDS.map(name => [name, inspection[name]])),
    Labels: { ...inheritedLabels(spec.labels, spec.task.containerLabels), ...spec.task.containerLabels },
    Env: access === 'full' ? spec.task.env : hiddenEnv(spec.task.env),
    Healthcheck: spec.image?.noHealthcheck ? { Test: ['NONE'] } : dockerHealth(inspection['Healthcheck']),
    Mounts: spec.mounts?.map((mount, n) => dockerMount(mount, inspection['Mounts'][n], access)),
    Secrets: withIds('Secret'), Configs: withIds('Config'),
  })
}

/** The names of the variables, without their values. */
export function hiddenEnv(env: readonly string[]): string[] {
  return env.map(entry => `${entry.split('=', 1)[0]}=`)
}

/** Docker has no TCP check, so only its times are shown. */
function dockerHealth({ Test, ...times }: Json = {}): Json {
  if (Test?.[0] !== 'CMD') return times
  const isShell = Test.length === 4 && Test[1] === '/bin/sh' && Test[2] === '-c'
  return { Test: isShell ? ['CMD-SHELL', Test[3]] : Test, ...times }
}

function dockerMount({ createSource, exec }: MountInput, inspection: Json, access: Access): Json {
  const { BindOptions, TmpfsOptions, VolumeOptions: { DriverConfig, ...volume } = {} } = inspection
  return withoutEmpty({
    ...inspection,
    BindOptions: withoutEmpty({ ...BindOptions, CreateMountpoint: createSource }),
    // Driver options may hold the password of a network file system.
    VolumeOptions: withoutEmpty({ ...volume,
      DriverConfig: access === 'full' ? DriverConfig : DriverConfig && { Name: DriverConfig.Name } }),
    TmpfsOptions: withoutEmpty({ ...TmpfsOptions, Options: exec && [['exec']] }),
  })
}

export function dockerPort({ protocol, target, published, mode }: PublishedPort): Json {
  return { Protocol: protocol, TargetPort: target, PublishedPort: published, PublishMode: mode }
}

/** Whether Go's `omitempty` would omit it, or it is an object without fields. */
function isEmpty(value: unknown): boolean {
  return !value || (typeof value === 'object' && Object.keys(value).length === 0)
}

export function withoutEmpty(fields: object): Json {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => !isEmpty(value)))
}
