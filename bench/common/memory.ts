// The memory of all the processes that a tunnel or a tapmesh node runs on one host.
import { descends, readOrEmpty, takeSnapshot } from './cpu.ts'
import type { Host, Running } from './hosts.ts'

/**
 * The host's daemons and everything that they started, including detached processes, which process 1 adopts.
 * @param excluded names of programs to omit, with their children
 */
export function processesOf(host: Host, daemons: readonly Running[], excluded: readonly string[] = []): number[] {
  const roots = [host.pid, ...daemons.filter(daemon => daemon.host === host.index).map(daemon => daemon.pid())]
  const snapshot = takeSnapshot()
  return [...snapshot.processes.keys()].filter(pid =>
    pid !== host.pid
    && descends(snapshot, pid, ancestor => roots.includes(ancestor))
    && !descends(snapshot, pid, ancestor => excluded.includes(programName(ancestor)))
  )
}

export function programName(pid: number): string {
  return readOrEmpty(`/proc/${pid}/comm`).trim()
}

/** `privateBytes`: anonymous and shared memory. `fileBytes`: executables and libraries, which the kernel can reclaim. */
export type Memory = Readonly<{ privateBytes: number; fileBytes: number }>

export function memoryOf(pids: readonly number[]): Memory {
  return proportionalMemory(pids.map(pid => readOrEmpty(`/proc/${pid}/smaps`)))
}

export function memoryBytes(pids: readonly number[]): number {
  const { fileBytes, privateBytes } = memoryOf(pids)
  return privateBytes + fileBytes
}

/**
 * The proportional set size that a group of processes would have on a machine of its own. The kernel's Pss also divides
 * the pages of the Node executable among the other hosts and the benchmark, so it falls with each subject of a run. Here
 * each file counts once, for the process that has most of it resident.
 * @param smaps the contents of /proc/PID/smaps for each process
 */
export function proportionalMemory(smaps: readonly string[]): Memory {
  let privateKib = 0
  const largestKib = new Map<string, number>()
  for (const text of smaps) {
    const filesKib = new Map<string, number>()
    for (const mapping of text.split(/^(?=[\da-f]+-[\da-f]+ )/m)) {
      const [, permissions = '', , device, inode] = mapping.split(/\s+/, 5)
      const kib = (field: string): number => Number(new RegExp(`^${field}: +(\\d+) kB`, 'm').exec(mapping)?.[1] ?? 0)
      if (inode === '0' || permissions.endsWith('s')) {
        privateKib += kib('Pss')
        continue
      }
      const file = `${device} ${inode}`
      privateKib += kib('Anonymous')
      filesKib.set(file, (filesKib.get(file) ?? 0) + kib('Rss') - kib('Anonymous'))
    }
    for (const [file, kib] of filesKib) largestKib.set(file, Math.max(kib, largestKib.get(file) ?? 0))
  }
  const fileKib = [...largestKib.values()].reduce((sum, kib) => sum + kib, 0)
  return { privateBytes: privateKib * 1024, fileBytes: fileKib * 1024 }
}
