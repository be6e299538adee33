// One service as `docker service inspect` shows it: its JSON, and the lines of --pretty.
import { givenHealth } from '../../../cluster/services/given-health.ts'
import { withDigest } from '../../../cluster/services/image-names.ts'
import { optionsOf, taskOptions } from '../../../cluster/services/task-options.ts'
import { present } from '../../../base/present.ts'
import { octetsText, printableLine } from '../../../base/text.ts'
import type {
  ContentFile, MountInput, PublishedPort, ServiceSpec, ServiceView, UpdatePolicy,
} from '../../client.ts'
import { agoText } from '../text.ts'
import { imageText } from './text.ts'

const NS_PER_MS = 1_000_000

/** Docker's names and nesting. Image is the program; Args is what follows it. */
export function serviceInspection(service: ServiceView): Record<string, unknown> {
  const { id, version, createdAt, updatedAt, spec, previous, vips, update, lostChange: lost } = service
  return {
    ID: id,
    Version: { Index: version },
    CreatedAt: createdAt,
    UpdatedAt: updatedAt,
    Spec: specInspection(spec),
    ...previous === null ? {} : { PreviousSpec: specInspection(previous) },
    Endpoint: {
      Spec: endpointInspection(spec),
      Ports: spec.ports.map(portInspection),
      VirtualIPs: vips.map(({ network, address }) => ({ NetworkID: network, Addr: address })),
    },
    ...update === null ? {} : { UpdateStatus: {
      State: update.state, StartedAt: update.startedAt, CompletedAt: update.finishedAt,
      Message: update.message,
    } },
    ...lost === undefined ? {} : { LostChange: {
      Version: lost.version, UpdatedAt: lost.at, Node: lost.node, ReplacedBy: lost.winner, Fields: lost.fields,
    } },
    ServiceStatus: { RunningTasks: service.running, DesiredTasks: service.wanted,
      CompletedTasks: service.completed },
  }
}

function specInspection(spec: ServiceSpec): Record<string, unknown> {
  const { name, labels, mode, replicas, task } = spec
  return {
    Name: name,
    Labels: labels,
    TaskTemplate: {
      ContainerSpec: containerInspection(spec),
      Resources: resourcesInspection(spec.resources),
      RestartPolicy: { Condition: task.restart.condition,
        Delay: task.restart.delayMs * NS_PER_MS, MaxAttempts: task.restart.maxAttempts ?? 0,
        ...task.restartWindowMs && { Window: task.restartWindowMs * NS_PER_MS } },
      Placement: present({ Constraints: task.constraints, MaxReplicas: task.maxReplicasPerNode,
        Preferences: task.placementPrefs
          ?.map(one => ({ Spread: { SpreadDescriptor: one.slice('spread='.length) } })) }),
      Networks: task.networks.map(({ id, aliases }) => ({ Target: id, Aliases: aliases })),
      ForceUpdate: task.force,
      Runtime: task.runtime,
    },
    Mode: mode === 'global' ? { Global: {} } : { Replicated: { Replicas: replicas } },
    UpdateConfig: policyInspection(spec.update),
    RollbackConfig: policyInspection(spec.rollback),
    EndpointSpec: endpointInspection(spec),
  }
}

function containerInspection(spec: ServiceSpec): Record<string, unknown> {
  const { configs, health, image, mounts, readOnly, resources, secrets, task, tty } = spec
  return present({
    Image: wholeImage(spec), Command: image?.entrypoint, Args: task.command.slice(1), Env: task.env,
    Dir: task.workdir ?? '', User: task.user ?? '', Hostname: task.hostname ?? '',
    StopGracePeriod: task.stopGraceMs * NS_PER_MS, Rootfs: task.rootfs ?? '', TTY: tty,
    Healthcheck: health === undefined ? image?.noHealthcheck && { Test: ['NONE'] } : healthInspection(health),
    Ulimits: resources?.ulimits?.map(({ name, soft, hard }) => ({ Name: name, Soft: soft, Hard: hard })),
    Secrets: secrets?.map(file => fileInspection('Secret', file)),
    Configs: configs?.map(file => fileInspection('Config', file)),
    Mounts: mounts?.map(mountInspection), ReadOnly: readOnly,
    ...optionsInspection(task),
  })
}

/** Docker's name of most options is the capitalized name of the field. */
function optionsInspection(task: ServiceSpec['task']): Record<string, unknown> {
  const { capAdd, capDrop, containerLabels, dns, dnsSearch, hosts, ...others } = optionsOf(taskOptions, task)
  return present({
    ...Object.fromEntries(Object.entries(others)
      .map(([name, value]) => [name[0]!.toUpperCase() + name.slice(1), value])),
    CapabilityAdd: capAdd, CapabilityDrop: capDrop, Labels: containerLabels,
    Hosts: hosts?.map(entry => entry.replace(/^(.*?):(.*)$/, '$2 $1')),
    DNSConfig: (dns ?? dnsSearch) && present({ Nameservers: dns, Search: dnsSearch }),
  })
}

/** Docker's shows the digest, too. */
function wholeImage({ image, task }: ServiceSpec): string {
  const name = imageText(task.command)
  return image === undefined ? name : withDigest(name, image)
}

/** What is not limited is left out, as Docker does it. */
function resourcesInspection(resources: ServiceSpec['resources'] = {}) {
  const { limitMemoryOctets, limitNanoCpus, limitPids, reserveMemoryOctets, reserveNanoCpus } = resources
  return { Limits: present({ NanoCPUs: limitNanoCpus, MemoryBytes: limitMemoryOctets, Pids: limitPids }),
    Reservations: present({ NanoCPUs: reserveNanoCpus, MemoryBytes: reserveMemoryOctets }) }
}

/** A port stands in the place of the command: Docker has no such check. */
function healthInspection(health: NonNullable<ServiceSpec['health']>) {
  const { command, tcpPort, intervalMs, timeoutMs, retries, startPeriodMs } = givenHealth(health)
  const ns = (ms: number | undefined): number | undefined => ms === undefined ? undefined : ms * NS_PER_MS
  const test = tcpPort == null ? command && ['CMD', ...command] : ['TCP', String(tcpPort)]
  return present({
    Test: test, Interval: ns(intervalMs), Timeout: ns(timeoutMs), Retries: retries, StartPeriod: ns(startPeriodMs),
  })
}

function fileInspection(kind: 'Secret' | 'Config', file: ContentFile) {
  const { name, uid = 0, gid = 0, mode = 0o444 } = file
  return { File: { Name: placeOf(kind, file), UID: String(uid), GID: String(gid), Mode: mode }, [`${kind}Name`]: name }
}

function endpointInspection({ endpointMode, ports, scheduler, weights }: ServiceSpec) {
  return { Mode: endpointMode, Ports: ports.map(portInspection), Scheduler: scheduler,
    Weights: weights }
}

function portInspection({ protocol, target, published, mode, source, hostIp }: PublishedPort) {
  return { Protocol: protocol, TargetPort: target, PublishedPort: published, PublishMode: mode,
    Source: source, ...hostIp === undefined ? {} : { HostIp: hostIp } }
}

function mountInspection({ type, source, target, readOnly, propagation, noCopy, labels, sizeOctets, mode }: MountInput) {
  return {
    Type: type, ...source === undefined ? {} : { Source: source }, Target: target,
    ...readOnly === true ? { ReadOnly: true } : {},
    ...propagation === undefined ? {} : { BindOptions: { Propagation: propagation } },
    ...noCopy === undefined && labels === undefined ? {} : { VolumeOptions: { NoCopy: noCopy, Labels: labels } },
    ...sizeOctets === undefined && mode === undefined ? {} : { TmpfsOptions: { SizeBytes: sizeOctets, Mode: mode } },
  }
}

function policyInspection(policy: UpdatePolicy): Record<string, unknown> {
  return {
    Parallelism: policy.parallelism, Delay: policy.delayMs * NS_PER_MS,
    FailureAction: policy.failureAction, Monitor: policy.monitorMs * NS_PER_MS,
    MaxFailureRatio: policy.maxFailureRatio ?? 0, Order: policy.order,
  }
}

/** The lines of `inspect --pretty`, with Docker's tabs and spaces. */
export function servicePretty(service: ServiceView, nowMs: number): string {
  const { id, name, spec, networks } = service
  const { task } = spec
  return [
    '',
    `ID:\t\t${id}`,
    `Name:\t\t${name}`,
    ...labelLines(spec.labels),
    `Service Mode:\t${spec.mode === 'global' ? 'Global' : 'Replicated'}`,
    ...spec.mode === 'global' ? [] : [` Replicas:\t${spec.replicas ?? 1}`],
    ...updateLines(service, nowMs),
    ...lostLines(service, nowMs),
    'Placement:',
    ...task.constraints.length === 0 ? [] : [` Constraints:\t[${task.constraints.join(' ')}]`],
    ...task.placementPrefs === undefined ? [] : [` Preferences:\t[${task.placementPrefs.join(' ')}]`],
    ...task.maxReplicasPerNode === undefined ? [] : [` Max Replicas Per Node:\t${task.maxReplicasPerNode}`],
    'UpdateConfig:',
    ...policyLines(spec.update, 'Update'),
    'RollbackConfig:',
    ...policyLines(spec.rollback, 'Rollback'),
    'ContainerSpec:',
    ...templateLines(spec),
    ...(spec.mounts ?? []).flatMap(mountLines),
    ...fileLines('Config', spec.configs),
    ...fileLines('Secret', spec.secrets),
    'Resources:',
    ...resourceLines(spec.resources),
    ...networks.length === 0 ? []
      : [`Networks: ${networks.map(one => `${one.name} (${one.id})`).join(', ')} `],
    `Endpoint Mode:\t${spec.endpointMode}`,
    ...spec.ports.length === 0 ? [] : ['Ports:', ...spec.ports.flatMap(portLines)],
  ].join('\n')
}

function placeOf(kind: 'Secret' | 'Config', { name, target }: ContentFile): string {
  return target ?? (kind === 'Secret' ? name : `/${name}`)
}

function fileLines(kind: 'Secret' | 'Config', files: readonly ContentFile[] = []): string[] {
  return files.flatMap((file, n) => [...n === 0 ? [`${kind}s:`] : [],
    ` Target:\t${printableLine(placeOf(kind, file))}`, `  Source:\t${file.name}`])
}

/** "CPU", "Memory" and their units are Docker's. */
function resourceLines(resources: ServiceSpec['resources'] = {}): string[] {
  const part = (title: string, nanoCpus = 0, octets = 0) => nanoCpus + octets === 0 ? [] : [` ${title}:`,
    ...nanoCpus === 0 ? [] : [`  CPU:\t\t${nanoCpus / 1e9}`],
    ...octets === 0 ? [] : [`  Memory:\t${octetsText(octets).replace(' ', '')}`]]
  return [...part('Reservations', resources.reserveNanoCpus, resources.reserveMemoryOctets),
    ...part('Limits', resources.limitNanoCpus, resources.limitMemoryOctets)]
}

function labelLines(labels: Readonly<Record<string, string>>): string[] {
  const entries = Object.entries(labels).sort(([a], [b]) => a < b ? -1 : 1)
  if (entries.length === 0) return []
  return ['Labels:', ...entries.map(([key, value]) => printableLine(` ${key}${value === '' ? '' : `=${value}`}`))]
}

function updateLines({ update }: ServiceView, nowMs: number): string[] {
  if (update === null) return []
  const { state, startedAt, finishedAt, message } = update
  return [
    'UpdateStatus:', ` State:\t\t${state}`, ` Started:\t${agoText(startedAt, nowMs)}`,
    ...finishedAt === null ? [] : [` Completed:\t${agoText(finishedAt, nowMs)}`],
    ` Message:\t${printableLine(message)}`,
  ]
}

function lostLines({ lostChange }: ServiceView, nowMs: number): string[] {
  if (lostChange === undefined) return []
  const { at, fields, node, version, winner } = lostChange
  return ['LostChange:', ` Version:\t${version}, made on ${printableLine(node)} ${agoText(at, nowMs)}`,
    ` Replaced by:\ta concurrent change on ${printableLine(winner)}`, ` Differences:\t${printableLine(fields.join(', '))}`]
}

function policyLines(policy: UpdatePolicy, kind: string): string[] {
  return [
    ` Parallelism:\t${policy.parallelism}`,
    ...policy.delayMs === 0 ? [] : [` Delay:\t\t${timeText(policy.delayMs)}`],
    ` On failure:\t${policy.failureAction}`,
    ` Monitoring Period: ${timeText(policy.monitorMs)}`,
    ` Max failure ratio: ${policy.maxFailureRatio ?? 0}`,
    ` ${`${kind} order:`.padEnd(18)} ${policy.order}`,
  ]
}

function templateLines(spec: ServiceSpec): string[] {
  const { task, scheduler, weights } = spec
  const [, ...args] = task.command
  const lines: [name: string, value: string][] = [
    ['Image:\t\t', wholeImage(spec)],
    ['Args:\t\t', args.join(' ')],
    ['Env:\t\t', task.env.join(' ')],
    ['Dir:\t\t', task.workdir ?? ''],
    ['User:\t\t', task.user ?? ''],
    ['Hostname:\t', task.hostname ?? ''],
    ['Runtime:\t', task.runtime === 'process' ? '' : task.runtime],
    ['Rootfs:\t', task.rootfs ?? ''],
    ...Object.entries(optionsInspection(task)).map(([name, value]): [string, string] =>
      [`${name}:\t`, typeof value === 'string' ? value : JSON.stringify(value)]),
    ['Scheduler:\t', scheduler === 'rr' ? '' : scheduler],
    ['Weights:\t', Object.entries(weights).map(([slot, weight]) => `${slot}=${weight}`).join(' ')],
  ]
  return lines.filter(([, value]) => value !== '').map(([label, value]) => ` ${label}${printableLine(value)}`)
}

function mountLines({ readOnly = false, source = '', target, type }: MountInput, n: number): string[] {
  return [...n === 0 ? ['Mounts:'] : [], ` Target:\t${printableLine(target)}`, `  Source:\t${printableLine(source)}`,
    `  ReadOnly:\t${readOnly}`, `  Type:\t\t${type}`]
}

function portLines({ published, protocol, target, mode, hostIp }: PublishedPort): string[] {
  return [` PublishedPort = ${published}`, `  Protocol = ${protocol}`, `  TargetPort = ${target}`,
    `  PublishMode = ${mode}`, ...hostIp === undefined ? [] : [`  HostIp = ${hostIp}`]]
}

/** 90000 -> "1m30s", 500 -> "500ms", as Go writes a duration. */
export function timeText(timeMs: number): string {
  if (timeMs === 0) return '0s'
  if (timeMs < 1000) return `${timeMs}ms`
  const hours = Math.floor(timeMs / 3_600_000)
  const minutes = Math.floor(timeMs / 60_000) % 60
  const seconds = `${timeMs % 60_000 / 1000}s`
  if (hours > 0) return `${hours}h${minutes}m${seconds}`
  return minutes > 0 ? `${minutes}m${seconds}` : seconds
}
