// The stop command of tapmesh-tasks.service. It stops all tasks in parallel, each as `tapmesh stop` would. It does not
// use the daemon, which may be stopped or hung, or its configuration, which may be invalid.
import { readFileSync, writeFileSync } from 'node:fs'
import type { Clock } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { listOrEmpty } from '../../../base/read-file.ts'
import { until } from '../../../base/until.ts'
import { nodeErrorCode } from '../../../kernel/node-error.ts'
import { untilEnded } from '../../../kernel/process/adopted.ts'
import { thawCgroups } from '../../../kernel/process/cgroup-freezer.ts'
import { isProcess } from '../../../kernel/process/processes.ts'
import { cgroupsOf, KILL_TIMEOUT_MS, killRest, signalTask } from './processes.ts'
import { interruptedPath, type StopOrder } from './tasks-unit.ts'

const POLL_MS = 250

type Parts = Readonly<{
  clock: Clock
  /** Writes one line to the journal. */
  report: (line: string) => void
  /** Called repeatedly while tasks are stopping. */
  onWait: () => void
}>

/**
 * A failure with one task is reported, and does not affect the others. systemd then signals whatever is left.
 * @param directory see tasks-unit.ts
 */
export async function stopAllTasks(directory: string, parts: Parts): Promise<void> {
  const seen = new Set<string>()
  let stopping = 0
  await until(parts.clock, () => {
    // Listed again, because a task that was being set up appears later.
    for (const file of listOrEmpty(directory).filter(name => name.endsWith('.json') && !seen.has(name))) {
      seen.add(file)
      stopping += 1
      void stopTask(`${directory}/${file}`, parts).catch(error => {
        if (nodeErrorCode(error) !== 'ENOENT') parts.report(`cannot stop the task in ${file}: ${messageOf(error)}`)
      }).finally(() => stopping -= 1)
    }
    if (stopping > 0) parts.onWait()
    return stopping === 0
  }, { pollMs: POLL_MS, timeoutMs: Infinity })
}

async function stopTask(path: string, { clock, report }: Parts): Promise<void> {
  const task = JSON.parse(readFileSync(path, 'utf8')) as StopOrder
  const { home, name, pid, pidStart, stopGraceMs } = task
  if (pid === null || pidStart === null) return
  if (isProcess(pid, pidStart)) {
    try {
      writeFileSync(interruptedPath(home.directory), '', { mode: 0o600 })
    } catch (error) {
      report(`cannot mark task "${name}" as interrupted, so its restart policy applies: ${messageOf(error)}`)
    }
    const ended = untilEnded(pid, pidStart)
    // Many servers take a second signal as a request to skip their cleanup.
    if (!task.isSignaled) signalTask(task, home.directory, task.stopSignal)
    thawCgroups(cgroupsOf(home))
    if (!await settlesWithin(ended, stopGraceMs, clock)) {
      report(`task "${name}" did not exit within its grace period of ${stopGraceMs / 1000} seconds; killing it`)
      signalTask(task, home.directory, 'SIGKILL')
      await settlesWithin(ended, KILL_TIMEOUT_MS, clock)
    }
  }
  await killRest(home, false, clock)
}
