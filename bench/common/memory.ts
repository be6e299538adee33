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

export function memoryBytes(pids: readonly number[]): number {
  return proportionalBytes(pids.map(pid => readOrEmpty(`/proc/${pid}/smaps`)))
}

/**
 * The proportional set size that a group of processes would have on a machine of its own. The kernel's Pss also divides
 * the pages of the Node executable among the other hosts and the benchmark, so it falls with each subject of a run. Here
 * each file counts once, for the process that has most of it resident.
 * @param smaps the contents of /proc/PID/smaps for each process
 */
export function proportionalBytes(smaps: readonly string[]): number {
  let totalKib = 0
  const largestKib = new Map<string, number>()
  for (const text of smaps) {
    const filesKib = new Map<string, number>()
    for (const mapping of text.split(/^(?=[\da-f]+-[\da-f]+ )/m)) {
      const [, , , device, inode] = mapping.split(/\s+/, 5)
      const kib = (field: string): number => Number(new RegExp(`^${field}: +(\\d+) kB`, 'm').exec(mapping)?.[1] ?? 0)
      if (inode === '0') {
        totalKib += kib('Pss')
        continue
      }
      const file = `${device} ${inode}`
      totalKib += kib('Anonymous')
      filesKib.set(file, (filesKib.get(file) ?? 0) + kib('Rss') - kib('Anonymous'))
    }
    for (const [file, kib] of filesKib) largestKib.set(file, Math.max(kib, largestKib.get(file) ?? 0))
  }
  for (const kib of largestKib.values()) totalKib += kib
  return totalKib * 1024
}
