// The processes of a task, without the shim and the container runtime.
import { ConflictError, LimitError } from '../../../base/errors.ts'
import { Turns } from '../../../base/turns.ts'
import { pidsBelowCgroup } from '../../../kernel/process/cgroup.ts'
import { type ProcessRow, readProcess } from '../../../kernel/process/process-table.ts'
import { processTree } from '../../../kernel/process/processes.ts'
import type { TaskRecord } from '../../store/state.ts'

export const LISTED_PROCESSES_MAX = 4096
export const PROCESS_LISTS_MAX = 256
/** The command lines of one list share this space, but each gets at least 256 characters. */
export const COMMAND_LINES_LENGTH_MAX = 256 * LISTED_PROCESSES_MAX

/** Reading a command line can block, so only two of Node's four file system threads are used. */
const turns = new Turns(2)
let pending = 0

/** Ordered by PID. @param group one of the task's cgroups */
export async function listProcesses(task: TaskRecord, group: string | undefined,
  signal: AbortSignal): Promise<ProcessRow[]> {
  if (pending >= PROCESS_LISTS_MAX) {
    throw new LimitError(`cannot list the processes of "${task.name}": ${pending} such requests are waiting; try again`)
  }
  pending += 1
  return turns.run(() => readRows(task, group, signal)).finally(() => (pending -= 1))
}

async function readRows({ name, pid: shim, rootfs }: TaskRecord, group: string | undefined,
  signal: AbortSignal): Promise<ProcessRow[]> {
  if (shim === null) throw new ConflictError(`container "${name}" is not running`, { task: name })
  const members = (): Set<number> => new Set(group === undefined ? processTree(shim) : pidsBelowCgroup(group))
  const pids = [...members()].filter(pid => pid !== shim).sort((a, b) => a - b)
  if (pids.length > LISTED_PROCESSES_MAX) {
    throw new LimitError(`task "${name}" has more than ${LISTED_PROCESSES_MAX} processes; run \`ps\` on its node`)
  }
  const rows: ProcessRow[] = []
  for (const pid of pids) {
    signal.throwIfAborted()
    const row = await readProcess(pid)
    if (row === null || rootfs !== null && !row.isContained) continue
    rows.push({ ...row, commandLine: row.commandLine.slice(0, COMMAND_LINES_LENGTH_MAX / pids.length) })
  }
  // A process outside the task may have been given one of the PIDs meanwhile.
  const remaining = members()
  return rows.filter(({ pid }) => remaining.has(pid))
}
