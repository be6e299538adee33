// Whether a task serves a TCP port, as its health check asks. Nothing connects to it: the kernel knows who
// listens, and would take connections also for a process that is stopped.
import { pidsInCgroup } from '../../../kernel/process/cgroup.ts'
import { isStopped } from '../../../kernel/process/processes.ts'
import { hasSocket, listeners } from '../../../kernel/socket/port-holders.ts'
import type { Verdict } from './health.ts'

/**
 * @param pid    a process in the network namespace of the task
 * @param cgroup of its processes; null: it has none, and those that are stopped are not found
 * @param owners on the host network: the task's processes
 */
export function checkPort(pid: number, cgroup: string | null, port: number, owners?: readonly number[]): Verdict {
  const sockets = listeners(pid, port, owners)
  if (sockets.size === 0) return { isWell: false, output: `not listening on ${port}/tcp` }
  const pids = cgroup === null ? [] : pidsInCgroup(cgroup)
  const running = pids.filter(one => !isStopped(one))
  const isServed = running.length === pids.length || running.some(one => hasSocket(one, sockets))
  return isServed ? { isWell: true, output: '' }
    : { isWell: false, output: `the process listening on ${port}/tcp is stopped` }
}
