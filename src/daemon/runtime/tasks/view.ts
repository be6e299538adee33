// How tasks are shown.
import { constants } from 'node:os'
import { HOSTNAME_DIGITS } from '../../../base/ids.ts'
import type { ServiceRow } from '../../../cluster/services/rows.ts'
import { optionsOf } from '../../../cluster/services/spec/task-options.ts'
import { plugView } from '../../network/networks/gateway.ts'
import { routedView } from '../../network/routed/show.ts'
import type { NetworkRecord, TaskRecord, WayOutRecord } from '../../store/state.ts'
import { hasEnded, phaseOf } from '../../store/task-phase.ts'
import { recordedOptions } from '../../store/task-record.ts'
import type { TaskView } from './views.ts'
import { endpointView, netnsOf } from '../../network/endpoints/endpoints.ts'
import type { TaskHealth } from './health.ts'
import { ownMount } from './own-mounts.ts'

export const hostnameOf = (task: Pick<TaskRecord, 'hostname' | 'id'>): string =>
  task.hostname ?? task.id.slice(0, HOSTNAME_DIGITS)

/** What does not stand in its record. */
type Now = Readonly<{
  /** Where log and files of the task are kept. */
  directory: string
  health: TaskHealth | null
  /** Folders of its control groups. */
  cgroups: readonly string[]
  /** Where the files of a volume are. */
  dataOf: (volume: string) => string
}>

/** @param services of the cluster, by id */
export function taskView(task: TaskRecord, networks: readonly NetworkRecord[], wayOut: WayOutRecord | null,
  { cgroups, dataOf, directory, health }: Now, services: ReadonlyMap<string, Pick<ServiceRow, 'spec'>> = new Map(),
): TaskView {
  const phase = phaseOf(task)
  const routedIn = task.routed === true ? networks.find(({ id }) => id === task.endpoints[0]?.network) : undefined
  return {
    id: task.id,
    name: task.name,
    state: task.state,
    phase,
    ...task.paused === true && { paused: true },
    ...phase === 'restarting' && { restarting: true },
    error: task.error,
    pid: task.pid,
    exitCode: task.exitCode,
    hostname: hostnameOf(task),
    netns: task.hostNetwork === true ? '' : netnsOf(task),
    givenNetns: task.givenNetns?.path ?? null,
    ...task.networkContainer !== undefined && { networkContainer: task.networkContainer },
    directory,
    command: task.command,
    user: task.user,
    runtime: task.runtime,
    rootfs: task.image === null ? task.rootfs : null,
    image: task.image?.name ?? null,
    mounts: task.mounts.map(mount => ({
      type: mount.type, name: mount.type === 'volume' ? mount.source ?? null : null,
      source: ownMount(mount, dataOf).source ?? '', target: mount.target, readOnly: mount.readOnly === true,
    })),
    readOnly: task.readOnly,
    ...optionsOf(recordedOptions, task),
    ...task.stopSignal !== constants.signals.SIGTERM && { stopSignal: task.stopSignal },
    stopGraceMs: task.stopGraceMs,
    health,
    resources: task.resources,
    oomKilled: task.oomKilled,
    cgroups: [...cgroups],
    tty: task.tty,
    stdin: task.stdin,
    labels: task.labels,
    service: task.service,
    ports: hasEnded(task) ? [] : services.get(task.service?.service ?? '')?.spec.ports
      ?? task.boundPorts?.map(port => ({ ...port, mode: 'host', source: 'preserve', family: 'ipv4' })) ?? [],
    createdAt: task.createdAt,
    startedAt: task.startedAt,
    finishedAt: task.finishedAt,
    promiscuous: task.promiscuous,
    remove: task.container?.autoRemove ?? task.remove,
    endpoints: task.endpoints.flatMap(endpoint => {
      const network = networks.find(one => one.id === endpoint.network)
      return network === undefined ? [] : [endpointView(task, endpoint, network)]
    }),
    wayOut: task.wayOut === null || wayOut === null ? null : plugView(task.wayOut, wayOut,
      networks.filter(({ id }) => task.endpoints.some(({ network }) => network === id))),
    ...routedIn !== undefined && { routed: routedView(task, routedIn) },
  }
}
