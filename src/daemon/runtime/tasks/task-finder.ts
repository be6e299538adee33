// Finds the task of a process from the task's ID, which is never reused: it is in the path of the task's cgroup, and in
// the sources of the files that are mounted on /etc in the task's mount namespace only.
import { readOrEmpty } from '../../../base/read-file.ts'
import { namespaceOf } from '../../../kernel/process/processes.ts'

const IN_CGROUP = /\/tapmesh-tasks\.service\/([0-9a-f]{64})(?:\/|$)/m
/** The root and the mount point of a line of mountinfo: proc(5). */
const IN_MOUNTS = /\/([0-9a-f]{64})\/(hosts|hostname|resolv\.conf) \/etc\/\2 /

/** For one pass over /proc: the numbers of mount namespaces are reused later. */
export function makeTaskFinder(): (pid: number) => string | undefined {
  const byMounts = new Map<string | null, string | undefined>([[null, undefined], [namespaceOf(process.pid, 'mnt'), undefined]])
  return pid => {
    const namespace = namespaceOf(pid, 'mnt')
    if (!byMounts.has(namespace)) {
      const mounts = readOrEmpty(`/proc/${pid}/mountinfo`)
      if (mounts !== '') byMounts.set(namespace, IN_MOUNTS.exec(mounts)?.[1])
    }
    return IN_CGROUP.exec(readOrEmpty(`/proc/${pid}/cgroup`))?.[1] ?? byMounts.get(namespace)
  }
}
