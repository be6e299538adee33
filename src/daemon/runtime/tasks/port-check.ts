// The ports that a task serves, for its health check and its readiness. No connection is made: the kernel knows which
// processes listen, and would accept connections even for a stopped one.
import { pidsInCgroup } from '../../../kernel/process/cgroup.ts'
import { isProcess, isStopped } from '../../../kernel/process/processes.ts'
import { hasSocket, listeners, openPorts, socketCount } from '../../../kernel/socket/port-holders.ts'
import { attachmentOf } from '../../network/attachment/kinds.ts'
import type { DnsServers } from '../../network/dns/servers.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { Verdict } from './health.ts'
import { pidsOfTask } from './host-network.ts'

/** Ports at which the network reaches it, "80/tcp"; null when it has ended. @param served see openPorts() */
export function openPortsOf(task: TaskRecord | undefined, cgroup: string | null, dns: DnsServers,
  served: readonly string[]): ReadonlySet<string> | null {
  if (task === undefined || task.pid === null || !isProcess(task.pid, task.pidStart ?? '')) return null
  // The name server has one socket of each protocol there.
  if (dns.serves(task.id) && socketCount(task.pid) === 2) return new Set()
  return openPorts(task.pid, served, ownersOf(task, cgroup))
}

export function checkTaskPort(task: TaskRecord, cgroup: string | null, port: number): Verdict {
  return checkPort(task.pid ?? 0, cgroup, port, ownersOf(task, cgroup))
}

/** On the host network and in a guest, only the sockets of the task's own processes count. */
function ownersOf(task: TaskRecord, cgroup: string | null): number[] | undefined {
  return ['host', 'shared'].includes(attachmentOf(task).netns) ? pidsOfTask({ id: task.id, cgroup }) : undefined
}

/**
 * @param pid a process in the task's network namespace
 * @param cgroup that of its processes; null if it has none, and then stopped processes are not detected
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
