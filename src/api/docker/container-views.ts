// The responses of container list and inspect, from the view and the record of a task.
import { HOST_NETWORK } from '../../cluster/networks/host-network.ts'
import { withTag } from '../../cluster/services/spec/image-names.ts'
import { perFamily } from '../../cluster/services/spec/port-claims.ts'
import type { TaskView } from '../../daemon/runtime/tasks/views.ts'
import type { TaskRecord } from '../../daemon/store/state.ts'
import { taskStatus } from '../cli/task/status.ts'
import { NS_PER_MS } from '../options/codecs.ts'
import { hiddenEnv } from '../options/container.ts'
import { valueAt } from '../options/paths.ts'
import { OPTIONS } from '../options/table.ts'
import type { Access } from './route.ts'
import { containerConfig, containerNetworks, containerState, containerStatus } from './views/container.ts'

export type Container = Readonly<{ view: TaskView; record: TaskRecord }>

/** A task without an image shows its program, as in `tapmesh ps`. */
const imageOf = ({ command, image }: TaskView): string => image ?? command[0] ?? ''
const imageIdOf = ({ image }: TaskRecord): string => image === null ? '' : `sha256:${image.id}`

/** Whether `name` is the container's image: with or without its tag, or a prefix of its ID. */
export function hasImage({ record, view }: Container, name: string): boolean {
  const [own = ''] = imageOf(view).split('@')
  return imageOf(view) === name || withTag(own) === withTag(name)
    || /^(?:sha256:)?[0-9a-f]{4,64}$/.test(name) && record.image?.id.startsWith(name.replace('sha256:', '')) === true
}

export function containerSummary(container: Container, nowMs: number) {
  const { record, view } = container
  return {
    Id: view.id, Names: [`/${view.name}`], Image: imageOf(view), ImageID: imageIdOf(record),
    Command: view.command.map((word, n) => n > 0 && word.includes(' ') ? `'${word}'` : word).join(' '),
    Created: Math.floor(Date.parse(view.createdAt) / 1000),
    Ports: portsOf(view), Labels: view.labels, State: containerStatus(view), Status: taskStatus(view, nowMs),
    HostConfig: { NetworkMode: networkMode(view) }, NetworkSettings: { Networks: networksOf(container) },
    Mounts: mountsOf(view),
  }
}

export function containerInspection(container: Container, access: Access) {
  const { record, view } = container
  const { Health: health, ...state } = containerState(view)
  const [path = '', ...args] = view.command
  const bindings = portBindings(view)
  return {
    Id: view.id, Created: view.createdAt, Path: path, Args: args,
    State: { ...state, ...health != null && { Health: access === 'full' ? health : { ...health, Log: [] } } },
    Image: imageIdOf(record), Name: `/${view.name}`, RestartCount: 0, Platform: 'linux',
    HostConfig: hostConfig(view, bindings),
    Mounts: mountsOf(view),
    Config: {
      ...containerConfig(view), Image: imageOf(view), Env: access === 'full' ? record.env : hiddenEnv(record.env),
      Cmd: view.command, Entrypoint: null, WorkingDir: record.workdir ?? '',
      ExposedPorts: Object.fromEntries(Object.keys(bindings).map(port => [port, {}])),
      StopSignal: view.stopSignal?.toString(), StopTimeout: Math.ceil(view.stopGraceMs / 1000),
      ...record.health !== null && { Healthcheck: healthcheck(record.health) },
    },
    NetworkSettings: { Ports: bindings, IPAddress: '', Networks: networksOf(container) },
  }
}

export function networksOf({ record, view }: Container) {
  return containerNetworks(view, device => record.endpoints.find(one => one.interface === device)?.network)
}

function networkMode({ endpoints, hostNetwork }: TaskView): string {
  return hostNetwork === true ? HOST_NETWORK : endpoints[0]?.network ?? 'default'
}

/** As in Docker, a port of the routing mesh belongs to the service, and has no public port here. */
export function portsOf({ ports }: TaskView) {
  return ports.flatMap(port => port.mode === 'host' ? perFamily([port]) : port)
    .map(({ family, hostIp = family === 'ipv6' ? '::' : '0.0.0.0', mode, protocol, published, target }) =>
      ({ PrivatePort: target, Type: protocol, ...mode === 'host' && { IP: hostIp, PublicPort: published } }))
}

type Bindings = Record<string, { HostIp: string; HostPort: string }[] | null>

function portBindings(view: TaskView): Bindings {
  const bindings: Bindings = {}
  for (const { IP, PrivatePort, PublicPort, Type } of portsOf(view)) {
    const key = `${PrivatePort}/${Type}`
    const known = bindings[key] ?? null
    bindings[key] = IP === undefined ? known : [...known ?? [], { HostIp: IP, HostPort: String(PublicPort) }]
  }
  return bindings
}

function mountsOf({ mounts }: TaskView) {
  return mounts.map(({ name, readOnly, source, target, type }) =>
    ({ Type: type, ...name !== null && { Name: name, Driver: 'local' }, Source: source, Destination: target, RW: !readOnly }))
}

function hostConfig(view: TaskView, bindings: Bindings) {
  const options = OPTIONS.flatMap(({ field, hostConfig: shown }) =>
    shown === undefined ? [] : [[shown.name, shown.convert(valueAt(view, field))] as const])
  return {
    NetworkMode: networkMode(view), AutoRemove: view.remove, ReadonlyRootfs: view.readOnly, Privileged: false,
    PortBindings: Object.fromEntries(Object.entries(bindings).filter(([, hosts]) => hosts !== null)),
    RestartPolicy: { Name: 'no', MaximumRetryCount: 0 },
    LogConfig: { Type: view.logDriver ?? 'json-file', Config: view.logOptions ?? {} },
    Runtime: view.runtime, ...Object.fromEntries(options),
  }
}

function healthcheck(check: NonNullable<TaskRecord['health']>) {
  const { command, intervalMs, retries, startPeriodMs, tcpPort, timeoutMs } = check
  const ns = (ms: number): number => Math.round(ms * NS_PER_MS)
  return { Test: tcpPort === null ? ['CMD', ...command] : ['TCP', String(tcpPort)], Interval: ns(intervalMs),
    Timeout: ns(timeoutMs), Retries: retries, StartPeriod: ns(startPeriodMs) }
}
