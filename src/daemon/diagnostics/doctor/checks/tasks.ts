// Tasks of this node that count as running, but are paused, or have no process, network, storage or listener.
import { plural } from '../../../../base/text.ts'
import { until } from '../../../../base/until.ts'
import { shortList } from '../../../../cluster/services/placement/minority.ts'
import { isProcess } from '../../../../kernel/process/processes.ts'
import { openPorts } from '../../../../kernel/socket/port-holders.ts'
import { mayShareInterfaces } from '../../../network/networks/plugs.ts'
import { bindSourcesOf, findHungSource } from '../../../runtime/tasks/bind-sources.ts'
import { namedByGuest } from '../../../store/network-owner.ts'
import { tasksOf } from '../../../store/records/facts.ts'
import type { TaskRecord } from '../../../store/state.ts'
import { hasEnded, isAttached, phaseOf } from '../../../store/task-phase.ts'
import { sharedNetworkOf } from '../../../store/task-record.ts'
import { type Check, described, type DoctorParts, findingsOf, type Problem } from '../check.ts'

const NAME = 'tasks'
/** The row of a task follows the exit of its process. */
const RECHECK = { pollMs: 200, timeoutMs: 5000 }
const NAMES_MAX = 3
const SOURCE_TIMEOUT_MS = 3000
/** A task without a health check has been waited for already when it counts as running. */
const LISTEN_MS = 15_000
/** Listing the sockets of a task takes milliseconds, so one task of each service is examined, of at most this many. */
const SERVICES_MAX = 32

type Parts = Pick<DoctorParts, 'clock' | 'state'>

export const tasks: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const [dead, blocked] = await Promise.all([deadTasks(parts, signal), blockedTasks(parts)])
    return findingsOf(NAME, parts, [...dead, ...blocked, ...brokenTasks(parts), ...strandedGuests(parts),
      ...pausedTasks(parts), ...deafTasks(parts), ...newerTasks(parts)])
  },
}

/** A bind source of these tasks that would block the daemon. */
export function hungSourceOf(all: readonly TaskRecord[]): Promise<string | null> {
  return findHungSource(all.flatMap(({ mounts }) => bindSourcesOf(mounts)), SOURCE_TIMEOUT_MS)
}

async function blockedTasks({ state }: Parts): Promise<Problem[]> {
  const running = state.tasks.list().filter(task => !hasEnded(task))
  const source = await hungSourceOf(running)
  if (source === null) return []
  const same = running.filter(({ mounts }) => bindSourcesOf(mounts).includes(source))
  return [{
    severity: 'warning',
    text: `task ${same[0]!.name}${same.length > 1 ? `, like ${same.length - 1} more,` : ''} mounts ${source}, `
      + `which has not responded for ${SOURCE_TIMEOUT_MS / 1000} s`,
    mend: 'findmnt   # shows which file system contains that path; check its server',
  }]
}

async function deadTasks(parts: Parts, signal: AbortSignal): Promise<Problem[]> {
  let names = withoutProcess(parts)
  if (names.length === 0) return []
  await until(parts.clock, () => {
    const current = new Set(withoutProcess(parts))
    names = names.filter(name => current.has(name))
    return names.length === 0
  }, { ...RECHECK, signal })
  signal.throwIfAborted()
  if (names.length === 0) return []
  const shown = names.sort().slice(0, NAMES_MAX).join(', ') + (names.length > NAMES_MAX ? ', …' : '')
  return [{
    text: `the cluster counts ${plural(names.length, 'task')} without a process as running: ${shown}`,
    mend:
      'wait for a long command on this node, such as `tapmesh image load`; otherwise run: systemctl restart tapmesh',
  }]
}

/** The check of leftovers reports tasks without a record, and that of the tables a node that may not run tasks yet. */
function withoutProcess({ state: { link, tasks: records } }: Parts): string[] {
  if (link === null || !link.replica.may('run tasks')) return []
  return [...tasksOf(link.records, link.nodeId).values()].flatMap(({ container, desired, state }) => {
    const record = records.get(container ?? '')
    if (state !== 'running' || desired !== 'running' || record === undefined) return []
    return record.pid !== null && isProcess(record.pid, record.pidStart ?? '') ? [] : record.name
  })
}

/** Tasks that the daemon fails to repair, or to restart by their policy. */
function brokenTasks({ state }: Parts): Problem[] {
  const broken = state.tasks.list()
    .filter(task => task.error !== null && (isAttached(task) || phaseOf(task) === 'restarting'))
  const causeOf = (task: TaskRecord): string =>
    `${isAttached(task) ? 'cannot be repaired' : 'is down until its next restart'}: ${task.error}`
  return [...Map.groupBy(broken, causeOf)].map(([cause, same]) => ({
    text: `task ${same[0]!.name}${same.length > 1 ? `, like ${same.length - 1} more,` : ''} ${cause}`,
    mend: 'fix the cause, or replace the task; the daemon keeps retrying',
  }))
}

/** As in Docker, a paused task keeps its slot, its health status and its share of the connections. */
function pausedTasks({ state }: Parts): Problem[] {
  const names = state.tasks.list().filter(task => task.service !== null && phaseOf(task) === 'paused')
    .map(({ name }) => name).sort()
  if (names.length === 0) return []
  const others = names.length > 1 ? `, like ${names.length - 1} more,` : ''
  return [{
    severity: 'warning',
    text: `service task ${names[0]}${others} is paused: it counts as running, and connections to it hang`,
    mend: `docker unpause ${names[0]}`,
  }]
}

/** Service tasks that get the connections to published TCP ports, and refuse them all. */
function deafTasks({ clock, state: { link, tasks: records } }: Parts): Problem[] {
  if (link === null) return []
  const candidates = [...tasksOf(link.records, link.nodeId).values()].flatMap(row => {
    const [record, spec] = [records.get(row.container ?? ''), link.records.facts.services.get(row.service)?.spec]
    if (row.state !== 'running' || row.desired !== 'running' || clock.wallMs() - row.stateAt < LISTEN_MS) return []
    if (record === undefined || spec === undefined || !spec.ports.some(({ protocol }) => protocol === 'tcp')) return []
    // An update may have changed the ports, and a task that configures its network may forward them.
    const isCurrent = row.generation === link.records.facts.services.get(row.service)!.generation
    const mayForward = record.capAdd?.some(name => name === 'ALL' || name === 'CAP_NET_ADMIN') === true
    return isCurrent && !mayForward && record.hostNetwork !== true ? [{ record, spec }] : []
  })
  return [...Map.groupBy(candidates, ({ spec }) => spec).values()].slice(0, SERVICES_MAX).flatMap(([first]) => {
    const { record: { name, pid, pidStart }, spec } = first!
    const targets = [...new Set(spec.ports.map(({ protocol, target }) => `${target}/${protocol}`))]
    if (pid === null) return []
    const open = openPorts(pid, targets)
    if (targets.some(port => open.has(port)) || !isProcess(pid, pidStart ?? '')) return []
    return {
      severity: 'warning',
      text: `task ${name} does not listen on ${shortList(targets)}, so the published ports of service ${spec.name} `
        + `refuse connections${open.size === 0 ? '' : `; it listens on ${shortList([...open])}`}`,
      mend:
        'make the program listen on that port of all addresses, not only of 127.0.0.1, or publish another target port',
    }
  })
}

/** Tasks that started before the cluster was held for a downgrade, with interfaces that the older release lacks. */
function newerTasks({ state }: Parts): Problem[] {
  const names = state.tasks.list().filter(task => sharedNetworkOf(task) !== undefined).map(({ name }) => name).sort()
  if (names.length === 0 || mayShareInterfaces(state)) return []
  return [{
    severity: 'warning',
    text: `earlier releases cannot adopt ${shortList(names)}, whose egress interface also carries a network`,
    mend:
      'before you downgrade, run `docker restart` for such a container, and `tapmesh service update --force` for a service',
  }]
}

/** Guests of `--network container:NAME` whose owner has stopped since they joined it. */
function strandedGuests({ state }: Parts): Problem[] {
  return state.tasks.list().flatMap(guest => {
    const isStranded = guest.networkContainer !== undefined && guest.hostNetwork !== true
      && guest.netnsOwner === undefined
    if (!isStranded || phaseOf(guest) !== 'running') return []
    const owner = namedByGuest(state.tasks, guest)
    const lost = `task ${guest.name} has only the loopback interface, because the task whose network it shared`
    if (owner === undefined) {
      return { text: `${lost} was removed`, mend: `recreate ${guest.name} with the network of a running task` }
    }
    const restart = guest.container === undefined ? `recreate ${guest.name}` : `docker restart ${guest.name}`
    return phaseOf(owner) === 'running'
      ? { text: `${lost}, ${owner.name}, was restarted`, mend: restart }
      : { text: `${lost}, ${owner.name}, has stopped`, mend: `start ${owner.name}, then: ${restart}` }
  })
}
