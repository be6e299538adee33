// Tasks of this node that count as running, but have no process or no network.
import { plural } from '../../../../base/text.ts'
import { until } from '../../../../base/until.ts'
import { isProcess } from '../../../../kernel/process/processes.ts'
import { namedByGuest } from '../../../store/network-owner.ts'
import { tasksOf } from '../../../store/records/facts.ts'
import { phaseOf } from '../../../store/task-phase.ts'
import { type Check, described, type DoctorParts, findingsOf, type Problem } from '../check.ts'

const NAME = 'tasks'
/** The row of a task follows the exit of its process. */
const RECHECK = { pollMs: 200, timeoutMs: 5000 }
const NAMES_MAX = 3

type Parts = Pick<DoctorParts, 'clock' | 'state'>

export const tasks: Check = {
  ...described(NAME),
  run: async (parts, signal) => findingsOf(NAME, parts, [...await deadTasks(parts, signal), ...strandedGuests(parts)]),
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
