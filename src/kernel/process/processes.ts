// Processes as /proc shows them: whether one still is the one that was meant, and who lives in a
// namespace. A pid alone names nobody for long, so it goes with the time at which it was started.
import { readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs'
import { assert } from '../../base/assert.ts'
import { listOrEmpty, readOrEmpty } from '../../base/read-file.ts'

/** Start of a process in clock ticks since boot (proc(5), stat field 22), or null: no such one. */
export function processStart(pid: number): string | null {
  return statusOf(pid)[19] ?? null
}

/** Id of its process group. */
export function groupOf(pid: number): number | null {
  return Number(statusOf(pid)[2] ?? 0) || null
}

/** Of a process with one thread. */
export function childrenOf(pid: number): number[] {
  try {
    return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').map(Number).filter(child => child > 0)
  } catch { // the kernel lacks CONFIG_PROC_CHILDREN
    return readdirSync('/proc').map(Number).filter(child => child > 0 && statusOf(child)[1] === String(pid))
  }
}

/** A process and its descendants. The children of each are listed after the caller has seen it. */
export function* processTree(pid: number): Generator<number> {
  const found = new Set([pid])
  for (const parent of found) {
    yield parent
    for (const thread of listOrEmpty(`/proc/${parent}/task`)) {
      const children = thread === String(parent) ? childrenOf(parent)
        : readOrEmpty(`/proc/${parent}/task/${thread}/children`).split(' ').map(Number)
      for (const child of children) if (child > 0) found.add(child)
    }
  }
}

/** Whether a signal such as SIGSTOP has stopped it. */
export function isStopped(pid: number): boolean {
  return statusOf(pid)[0] === 'T'
}

/** From the third field of proc(5), stat, on; none for one that is gone, or that nobody has reaped yet. */
function statusOf(pid: number): string[] {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8')
    // The command's name may hold blanks and brackets; what follows its last bracket is regular.
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
    return fields[0] === 'Z' ? [] : fields
  } catch {
    return []
  }
}

/** What it has open. */
export function filesOf(pid: number): { fd: number; path: string }[] {
  try {
    return readdirSync(`/proc/${pid}/fd`)
      .map(name => ({ fd: Number(name), path: readlinkSync(`/proc/${pid}/fd/${name}`) }))
  } catch {
    return [] // it has ended, or has closed one of them this moment
  }
}

/** Whether `pid` is alive and the process that it was at `start`. */
export function isProcess(pid: number, start: string): boolean {
  return processStart(pid) === start
}

/** Pids whose network namespace is the one at `path` (such as /run/netns/tm-web); not our own. */
export function pidsInNetns(path: string): number[] {
  let wanted: string
  try {
    wanted = `net:[${statSync(path).ino}]`
  } catch {
    return []
  }
  return readdirSync('/proc').filter(name => /^\d+$/.test(name)).map(Number)
    .filter(pid => pid !== process.pid && namespaceOf(pid, 'net') === wanted)
}

/** For example "net:[4026531840]", or null when the process is gone or not ours to look at. */
export function namespaceOf(pid: number, kind: 'net' | 'uts' | 'mnt'): string | null {
  try {
    return readlinkSync(`/proc/${pid}/ns/${kind}`)
  } catch {
    return null
  }
}

/**
 * Send a signal; a process that is gone already is no error. A negative `pid` names a group. To
 * kill(2), 0 is the group of the daemon itself, -1 is everybody, and 1 is nobody's task.
 */
export function signalProcess(pid: number, signal: NodeJS.Signals | number): void {
  assert(Math.abs(pid) > 1, "a signal targets one process or group other than the caller's own")
  try {
    process.kill(pid, signal)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

/** What a process has read and written until now, octets: proc(5). null: it has ended. */
export function octetsMovedBy(pid: number): number | null {
  try {
    const text = readFileSync(`/proc/${pid}/io`, 'utf8')
    return [...text.matchAll(/^[rw]char: (\d+)$/gm)].reduce((sum, [, octets]) => sum + Number(octets), 0)
  } catch {
    return null
  }
}
