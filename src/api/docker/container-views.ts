// The responses of container list and inspect, from the view and the record of a task.
import { existsSync } from 'node:fs'
import { constants } from 'node:os'
import { BRIDGE_NETWORK, BRIDGE_NETWORK_ID } from '../../cluster/networks/bridge-network.ts'
import { CONTAINER_NETWORK_PREFIX } from '../../cluster/networks/container-network.ts'
import { HOST_NETWORK } from '../../cluster/networks/host-network.ts'
import { withTag } from '../../cluster/services/spec/image-names.ts'
import { perFamily } from '../../cluster/services/spec/port-claims.ts'
import type { Control } from '../../daemon/control.ts'
import { netnsPathOf } from '../../daemon/runtime/tasks/exec-words.ts'
import type { CheckResult } from '../../daemon/runtime/tasks/health.ts'
import type { TaskView } from '../../daemon/runtime/tasks/views.ts'
import type { TaskRecord } from '../../daemon/store/state.ts'
import { NS_PER_MS } from '../options/codecs.ts'
import { type JsonObject, valueAt } from '../values/paths.ts'
import { OPTIONS } from '../options/table.ts'
import { statusOf, statusText } from '../values/task-status.ts'
import { INTERFACE_OPTION } from './endpoint-spec.ts'
import { inspectedLabels, labelsOf } from './image-labels.ts'
import { containerConfig, containerNetworks, containerState } from './views/container.ts'

export type Container = Readonly<{ view: TaskView; record: TaskRecord; networks: ReturnType<Control['networkNames']> }>

export const NO_NETWORK = 'none'
export const NO_NETWORK_ID = NO_NETWORK.padEnd(25, '0')
const NO_ENDPOINT = { NetworkID: '', IPAMConfig: null, Gateway: '', IPAddress: '', IPPrefixLen: 0, GlobalIPv6Address: '',
  MacAddress: '', Aliases: null, Links: null, DriverOpts: null }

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
    Ports: portsOf(container), Labels: labelsOf(record), State: statusOf(view),
    Status: statusText(view, nowMs),
    HostConfig: { NetworkMode: networkMode(container) }, NetworkSettings: { Networks: networksOf(container) },
    Mounts: mountsOf(container),
  }
}

/** @param checks its latest health checks */
export function containerInspection(container: Container, checks: readonly CheckResult[]) {
  const { record, view } = container
  const { Health: health, ...state } = containerState(view)
  const [path = '', ...args] = view.command
  const bindings = portBindings(container)
  const networks = networksOf(container)
  const { Gateway, IPAddress, IPPrefixLen, MacAddress } = networks[BRIDGE_NETWORK] ?? NO_ENDPOINT
  const { Env: unset = [], Healthcheck: givenCheck, ...submitted } = record.container?.config ?? {}
  return {
    Id: view.id, Created: view.createdAt, Path: path, Args: args,
    State: { ...state, ...health != null && { Health: { ...health, Log: checks.map(healthLogEntry) } } },
    Image: imageIdOf(record), Name: `/${view.name}`, RestartCount: record.container?.restartCount ?? 0,
    // As with Docker's other log drivers: no file has the format of json-file.
    Driver: 'overlay', Platform: 'linux', LogPath: '',
    HostConfig: hostConfig(container, bindings),
    Mounts: mountsOf(container),
    Config: {
      ...containerConfig(view), Image: imageOf(view), Domainname: '', Volumes: null,
      AttachStdin: false, AttachStdout: false, AttachStderr: false,
      Env: [...record.env, ...unset as string[]],
      ...commandOf(record), WorkingDir: record.workdir ?? '',
      ExposedPorts: Object.fromEntries([...exposedOf(record), ...Object.keys(bindings)].map(port => [port, {}])),
      StopSignal: signalName(view.stopSignal), StopTimeout: Math.ceil(view.stopGraceMs / 1000),
      Healthcheck: record.health === null ? givenCheck : { ...healthcheck(record.health), ...givenCheck as object },
      ...submitted, Labels: inspectedLabels(record),
    },
    NetworkSettings: { Ports: bindings, Gateway, IPAddress, IPPrefixLen, MacAddress, Networks: networks,
      SandboxKey: sandboxKeyOf(view) },
  }
}

const signalName = (signal: number | undefined): string | undefined =>
  Object.entries(constants.signals).find(([, number]) => number === signal)?.[0] ?? signal?.toString()

function commandOf({ command, image }: TaskRecord) {
  const [entrypoint, args] = [command.slice(0, image?.entrypointWords ?? 0), command.slice(image?.entrypointWords ?? 0)]
  return entrypoint.length === 0 ? { Cmd: args, Entrypoint: null }
    : { Cmd: args.length === 0 ? null : args, Entrypoint: entrypoint }
}

/** The path of its network namespace, while it has one of its own. */
function sandboxKeyOf(view: TaskView): string {
  return view.netns !== '' && existsSync(netnsPathOf(view)) ? netnsPathOf(view) : ''
}

function healthLogEntry({ endMs, exitCode, output, startMs }: CheckResult) {
  return { Start: new Date(startMs).toISOString(), End: new Date(endMs).toISOString(), ExitCode: exitCode, Output: output }
}

const exposedOf = ({ container, image }: TaskRecord): readonly string[] =>
  container === undefined ? image?.exposedPorts ?? [] : Object.keys(container.config['ExposedPorts'] ?? {})

/** A container that does not run has its networks without addresses. */
export function networksOf({ networks, record, view }: Container): Record<string, JsonObject & { NetworkID: string }> {
  const { container, endpoints } = record
  const all: ReturnType<typeof networksOf> =
    containerNetworks(view, device => endpoints.find(one => one.interface === device)?.network)
  for (const { address, address6, aliases, interface: device, links, network } of container?.networks ?? []) {
    const name = networks.nameOf(network) ?? network
    all[name] = { ...NO_ENDPOINT, ...all[name], NetworkID: network, Aliases: aliases.length === 0 ? null : aliases,
      DriverOpts: device === undefined ? null : { [INTERFACE_OPTION]: device },
      Links: links ?? null, DNSNames: [...new Set([view.name, ...aliases, view.hostname])],
      IPAMConfig: (address ?? address6) === undefined ? null : { IPv4Address: address, IPv6Address: address6 } }
  }
  if (Object.keys(all).length > 0) return all
  if (container?.isIsolated === true) {
    if (container.hostConfig['NetworkMode'] !== NO_NETWORK) return {}
    return { [NO_NETWORK]: { ...NO_ENDPOINT, NetworkID: NO_NETWORK_ID } }
  }
  const { wayOut: plug } = view
  if (plug === null && container === undefined) return {}
  return { [BRIDGE_NETWORK]: { ...NO_ENDPOINT, NetworkID: BRIDGE_NETWORK_ID,
    ...plug && { Gateway: plug.gateway, IPAddress: plug.address, IPPrefixLen: plug.prefix, MacAddress: plug.mac } } }
}

function networkMode({ record, view: { endpoints, hostNetwork } }: Container): unknown {
  if (record.networkContainer !== undefined) return CONTAINER_NETWORK_PREFIX + record.networkContainer
  if (record.container !== undefined) return record.container.hostConfig['NetworkMode'] ?? 'default'
  return hostNetwork === true ? HOST_NETWORK : endpoints[0]?.network ?? 'default'
}

/** As in Docker, a port of the routing mesh belongs to the service, and has no public port here. */
export function portsOf({ record, view: { pid, ports } }: Container): Port[] {
  if (record.networkContainer !== undefined) return []
  const targets = new Set(ports.map(({ protocol, target }) => `${target}/${protocol}`))
  const exposed = exposedOf(record).filter(key => pid !== null && !targets.has(key))
    .map(key => ({ PrivatePort: Number.parseInt(key, 10), Type: key.split('/')[1]! }))
  return ports.flatMap(port => port.mode === 'host' ? perFamily([port]) : port)
    .map(({ family, hostIp = family === 'ipv6' ? '::' : '0.0.0.0', mode, protocol, published, target }): Port =>
      ({ PrivatePort: target, Type: protocol, ...mode === 'host' && { IP: hostIp, PublicPort: published } }))
    .concat(exposed)
}

type Port = { PrivatePort: number; Type: string; IP?: string; PublicPort?: number }
type Bindings = Record<string, { HostIp: string; HostPort: string }[] | null>

function portBindings(container: Container): Bindings {
  const bindings: Bindings = {}
  for (const { IP, PrivatePort, PublicPort, Type } of portsOf(container)) {
    const key = `${PrivatePort}/${Type}`
    const known = bindings[key] ?? null
    bindings[key] = IP === undefined ? known : [...known ?? [], { HostIp: IP, HostPort: String(PublicPort) }]
  }
  return bindings
}

/** As in Docker, without those of --tmpfs and --shm-size. */
function mountsOf({ record: { container, mounts }, view }: Container) {
  const given = (container?.hostConfig['Mounts'] ?? []) as JsonObject[]
  return view.mounts.map(({ name, readOnly, source, target, type }, n) => ({
    Type: type, ...name !== null && { Name: name, Driver: 'local' }, Source: source, Destination: target, RW: !readOnly,
    Mode: readOnly ? 'ro' : 'rw', Propagation: type === 'bind' ? mounts[n]!.propagation ?? 'rprivate' : '',
  })).filter(({ Destination, Type }) =>
    Type !== 'tmpfs' || container === undefined || given.some(mount => mount['Target'] === Destination))
}

function hostConfig(container: Container, bindings: Bindings) {
  const { record, view } = container
  const { hostConfig: submitted = {}, restart } = record.container ?? {}
  const options = OPTIONS.flatMap(({ field, hostConfig: shown }) =>
    shown === undefined ? [] : [[shown.name, shown.convert(valueAt(view, field))] as const])
  return {
    NetworkMode: networkMode(container), AutoRemove: view.remove, Privileged: false, PublishAllPorts: false, Binds: null,
    PortBindings: Object.fromEntries(Object.entries(bindings).filter(([, hosts]) => hosts !== null)),
    LogConfig: { Type: view.logDriver ?? 'json-file', Config: view.logOptions ?? {} },
    Runtime: view.runtime, ...Object.fromEntries(options),
    ...submitted,
    RestartPolicy: { Name: restart?.policy ?? 'no', MaximumRetryCount: restart?.maxRetries ?? 0 },
  }
}

function healthcheck(check: NonNullable<TaskRecord['health']>) {
  const { command, intervalMs, retries, startPeriodMs, tcpPort, timeoutMs } = check
  const ns = (ms: number): number => Math.round(ms * NS_PER_MS)
  return { Test: tcpPort === null ? ['CMD', ...command] : ['TCP', String(tcpPort)], Interval: ns(intervalMs),
    Timeout: ns(timeoutMs), Retries: retries, StartPeriod: ns(startPeriodMs) }
}
