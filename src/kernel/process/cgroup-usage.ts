// The CPU time, memory, threads and block I/O of a task, from its cgroups of either version (cgroup-v2.rst and
// cgroup-v1/ in the kernel's admin guide). What no controller counts is summed over its processes (proc(5)).
import { existsSync } from 'node:fs'
import { readOrEmpty } from '../../base/read-file.ts'
import type { ReadFile } from './counter-files.ts'
import { pageBytes, statFields, TICKS_PER_SECOND } from './process-table.ts'
import { processTree } from './processes.ts'

const TICK_NS = 1e9 / TICKS_PER_SECOND

export type Usage = Readonly<{
  cpu: { totalNs: number; userNs: number; systemNs: number }
  throttling: { periods: number; throttledPeriods: number; throttledNs: number }
  memory: { usageBytes: number; workingSetBytes: number; isEstimate: boolean; details: Record<string, number> }
  pids: number
  blockDevices: { major: number; minor: number; readBytes: number; writtenBytes: number }[]
}>

/**
 * Locates the files once; each call of the result reads them.
 * @param groups one for each hierarchy
 * @param leader without any cgroup, this process and its descendants are measured
 */
export function makeUsageReader(groups: readonly string[], leader: number): (read: ReadFile) => Usage {
  const groupWith = (file: string): string | undefined => groups.find(group => existsSync(`${group}/${file}`))
  /** The path of `file` in the cgroup that has `marker`. */
  const find = (file: string, marker = file): string | undefined => groupWith(marker)?.concat('/', file)
  const cpuStat = find('cpu.stat', 'cgroup.events')
  const cpuacct = cpuStat === undefined ? groupWith('cpuacct.usage') : undefined
  const v1CpuStat = find('cpu.stat', 'cpu.cfs_quota_us')
  const memoryUsage = find('memory.current') ?? find('memory.usage_in_bytes')
  const memoryStat = find('memory.stat')
  const pidsCurrent = find('pids.current')
  const ioStat = find('io.stat') ?? find('blkio.throttle.io_service_bytes_recursive')
  const procs = find('cgroup.procs', 'cgroup.events')
  const v1Procs = procs === undefined ? find('cgroup.procs') : undefined

  function processes(read: ReadFile): number[] {
    // Version 1 caches the list while the file is open.
    const text = procs !== undefined ? read(procs) : v1Procs !== undefined ? readOrEmpty(v1Procs) : null
    return text === null ? [...processTree(leader)] : text.split('\n').map(Number).filter(pid => pid > 0)
  }

  return read => {
    const cpu = cpuStat === undefined ? {} : parseCounters(read(cpuStat))
    const quota = v1CpuStat === undefined ? cpu : parseCounters(read(v1CpuStat))
    const usec = (name: string): number => (cpu[name] ?? 0) * 1000
    let summed: Pick<Usage, 'cpu' | 'pids'> | undefined
    const sum = () => summed ??= sumProcesses(processes(read), read)
    return {
      cpu: cpuStat !== undefined
        ? { totalNs: usec('usage_usec'), userNs: usec('user_usec'), systemNs: usec('system_usec') }
        : cpuacct !== undefined ? readCpuacct(cpuacct, read) : sum().cpu,
      throttling: { periods: quota['nr_periods'] ?? 0, throttledPeriods: quota['nr_throttled'] ?? 0,
        throttledNs: quota['throttled_time'] ?? usec('throttled_usec') },
      memory: memoryUsage === undefined || memoryStat === undefined ? estimateMemory(processes(read), read)
        : memoryOf(Number(read(memoryUsage)), parseCounters(read(memoryStat))),
      pids: pidsCurrent === undefined ? sum().pids : Number(read(pidsCurrent)),
      blockDevices: ioStat === undefined ? [] : parseBlockDevices(read(ioStat)),
    }
  }
}

/** Lines of "NAME VALUE". */
function parseCounters(text: string): Record<string, number> {
  const counters: Record<string, number> = {}
  for (let start = 0, end; (end = text.indexOf('\n', start)) > start; start = end + 1) {
    const space = text.indexOf(' ', start)
    counters[text.slice(start, space)] = Number(text.slice(space + 1, end))
  }
  return counters
}

function readCpuacct(group: string, read: ReadFile): Usage['cpu'] {
  const { system = 0, user = 0 } = parseCounters(read(`${group}/cpuacct.stat`))
  return { totalNs: Number(read(`${group}/cpuacct.usage`)), userNs: user * TICK_NS, systemNs: system * TICK_NS }
}

/** The working set is what `docker stats` shows. */
function memoryOf(usageBytes: number, details: Record<string, number>): Usage['memory'] {
  const inactiveBytes = details['total_inactive_file'] ?? details['inactive_file'] ?? 0
  return { usageBytes, workingSetBytes: inactiveBytes < usageBytes ? usageBytes - inactiveBytes : usageBytes,
    isEstimate: false, details }
}

/** The processes of a task mostly map the same files and shared memory, so only the largest such share counts. */
function estimateMemory(pids: readonly number[], read: ReadFile): Usage['memory'] {
  let anon = 0
  let file = 0
  for (const pid of pids) {
    const [, resident = 0, shared = 0] = read(`/proc/${pid}/statm`).split(' ', 3).map(Number)
    anon += (resident - shared) * pageBytes()
    file = Math.max(file, shared * pageBytes())
  }
  const details = { anon, file, inactive_file: 0 }
  return { usageBytes: anon + file, workingSetBytes: anon + file, isEstimate: true, details }
}

/** Includes the CPU time of children that have exited. */
function sumProcesses(pids: readonly number[], read: ReadFile): Pick<Usage, 'cpu' | 'pids'> {
  const rows = pids.map(pid => statFields(read(`/proc/${pid}/stat`)))
  const sum = (field: number): number => rows.reduce((total, row) => total + Number(row[field] ?? 0), 0)
  const [userNs, systemNs] = [(sum(14) + sum(16)) * TICK_NS, (sum(15) + sum(17)) * TICK_NS]
  return { cpu: { totalNs: userNs + systemNs, userNs, systemNs }, pids: sum(20) }
}

/** "8:0 rbytes=1 wbytes=2 …" in version 2; the lines "8:0 Read 1" and "8:0 Write 2" in version 1. */
function parseBlockDevices(text: string): Usage['blockDevices'] {
  if (!text.includes(':')) return []
  return [...text.matchAll(/(\d+):(\d+) (?:rbytes=|Read )(\d+)(?: wbytes=|\n\S+ Write )(\d+)/g)]
    .map(([, major, minor, read, written]) => ({ major: Number(major), minor: Number(minor), readBytes: Number(read),
      writtenBytes: Number(written) })
    )
}
