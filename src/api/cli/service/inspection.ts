// A service as `docker service inspect --pretty` shows it.
import { octetsText, printableLine } from '../../../base/text.ts'
import { HOST_NETWORK } from '../../../cluster/networks/host-network.ts'
import { taskOptions } from '../../../cluster/services/spec/task-options.ts'
import type {
  ContentFile, MountInput, PublishedPort, ServiceView, ShownSpec, UpdatePolicy,
} from '../../client.ts'
import { withOptions } from '../../docker/views/service.ts'
import { placeOf } from '../../options/files.ts'
import { CONTAINER } from '../../options/option.ts'
import { valueAt } from '../../values/paths.ts'
import { wholeImage } from '../../options/request.ts'
import { OPTIONS } from '../../options/table.ts'
import { agoText } from '../../values/text.ts'
import { timeText } from '../../values/words.ts'

/** The lines of `inspect --pretty`, with Docker's tabs and spaces. */
export function servicePretty(service: ServiceView, nowMs: number): string {
  const { id, name, spec, networks } = service
  const { task } = spec
  return [
    '',
    `ID:\t\t${id}`,
    `Name:\t\t${name}`,
    ...labelLines(spec.labels),
    ...modeLines(service, nowMs),
    ...updateLines(service, nowMs),
    ...lostLines(service, nowMs),
    'Placement:',
    ...task.constraints.length === 0 ? [] : [` Constraints:\t[${task.constraints.join(' ')}]`],
    ...task.placementPrefs === undefined ? [] : [` Preferences:\t[${task.placementPrefs.join(' ')}]`],
    ...task.maxReplicasPerNode === undefined ? [] : [` Max Replicas Per Node:\t${task.maxReplicasPerNode}`],
    ...service.job ? [] : ['UpdateConfig:', ...policyLines(spec.update, 'Update'),
      'RollbackConfig:', ...policyLines(spec.rollback, 'Rollback')],
    'ContainerSpec:',
    ...templateLines(spec),
    ...(spec.mounts ?? []).flatMap(mountLines),
    ...fileLines('Config', spec.configs),
    ...fileLines('Secret', spec.secrets),
    ...logLines(task),
    'Resources:',
    ...resourceLines(spec.resources),
    ...task.hostNetwork === true ? [`Networks: ${HOST_NETWORK} `] : networks.length === 0 ? []
      : [`Networks: ${networks.map(one => `${one.name} (${one.id})`).join(', ')} `],
    ...networks.flatMap(network => task.networks.filter(one => one.id === network.id && one.vip !== undefined)
      .map(({ vip }) => `Chosen VIP:\t${vip} (${network.name})`)),
    `Endpoint Mode:\t${spec.endpointMode}`,
    ...spec.ports.length === 0 ? [] : ['Ports:', ...spec.ports.flatMap(portLines)],
  ].join('\n')
}

function logLines({ logDriver, logOptions }: ShownSpec['task']): string[] {
  if ((logDriver ?? logOptions) === undefined) return []
  return ['Log Driver:', ` Name:\t\t${logDriver ?? 'json-file'}`, ...logOptions === undefined ? [] : [' LogOpts:'],
    ...Object.entries(logOptions ?? {}).map(([key, value]) => `  ${key}:\t${value}`)]
}

function fileLines(kind: 'Secret' | 'Config', files: readonly ContentFile[] = []): string[] {
  return files.flatMap((file, n) => [...n === 0 ? [`${kind}s:`] : [],
    ` Target:\t${printableLine(placeOf(kind, file))}`, `  Source:\t${file.name}`])
}

/** "CPU", "Memory" and their units are Docker's. */
function resourceLines(resources: ShownSpec['resources'] = {}): string[] {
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

function modeLines({ completed, job, spec: { maxConcurrent, mode, replicas } }: ServiceView, nowMs: number): string[] {
  const title = `Service Mode:\t${mode.startsWith('global') ? 'Global' : 'Replicated'}`
  if (job === undefined) return [title, ...replicas === null ? [] : [` Replicas:\t${replicas}`]]
  return [`${title} Job`, ...maxConcurrent === undefined ? [] : [` Max Concurrent:\t${maxConcurrent}`],
    'JobStatus:', ` Iteration:\t${job.iteration}`, ` Started:\t${agoText(job.startedAt, nowMs)}`,
    ` Completed:\t${completed}/${job.total}`, ...job.failed === 0 ? [] : [` Failed:\t${job.failed}`]]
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

function templateLines(spec: ShownSpec): string[] {
  const { task, scheduler, weights } = spec
  const [, ...args] = task.command
  const options = withOptions({}, { spec, isDocker: false }, OPTIONS.filter(({ field }) => field in taskOptions.shape))
  const lines: [name: string, value: string][] = [
    ['Image:\t\t', wholeImage(spec)],
    ['Args:\t\t', args.join(' ')],
    ['Env:\t\t', task.env.join(' ')],
    ['Dir:\t\t', task.workdir ?? ''],
    ['User:\t\t', task.user ?? ''],
    ['Hostname:\t', task.hostname ?? ''],
    ['Runtime:\t', task.runtime === 'process' ? '' : task.runtime],
    ['Rootfs:\t', task.rootfs ?? ''],
    ...Object.entries(valueAt(options, CONTAINER) ?? {}).map(([name, value]): [string, string] =>
      [`${name}:\t`, typeof value === 'string' ? value : JSON.stringify(value)]),
    ['On node loss:\t', task.onNodeLoss ?? ''],
    ['Scheduler:\t', scheduler === 'rr' ? '' : scheduler],
    ['Nearest:\t', task.nearest ?? ''],
    ['Weights:\t', Object.entries(weights).map(([slot, weight]) => `${slot}=${weight}`).join(' ')],
  ]
  return lines.filter(([, value]) => value !== '').map(([label, value]) => ` ${label}${printableLine(value)}`)
}

function mountLines({ readOnly = false, source = '', target, type }: MountInput, n: number): string[] {
  return [...n === 0 ? ['Mounts:'] : [], ` Target:\t${printableLine(target)}`, `  Source:\t${printableLine(source)}`,
    `  ReadOnly:\t${readOnly}`, `  Type:\t\t${type}`]
}

function portLines({ published, protocol, target, mode, hostIp, family, allow }: PublishedPort): string[] {
  return [` PublishedPort = ${published}`, `  Protocol = ${protocol}`, `  TargetPort = ${target}`,
    `  PublishMode = ${mode}`, ...hostIp === undefined ? [] : [`  HostIp = ${hostIp}`],
    ...family === undefined ? [] : [`  Family = ${family}`], ...allow === undefined ? [] : [`  Allow = ${allow.join(' ')}`]]
}
