// Keeps tasks from inheriting the daemon's priority and CPU affinity, which an administrator may have set for low
// packet latency.
import { readFileSync } from 'node:fs'

/** The indices of fields of /proc/PID/stat after the name: proc_pid_stat(5). */
const FIELD_NICE = 19 - 3
const FIELD_POLICY = 41 - 3

/** The command prefix that restores default scheduling; empty if the daemon already has that. */
export function ordinarySchedule(): string[] {
  const text = (path: string) => readFileSync(path, 'utf8')
  return scheduleWords(text('/proc/self/stat'), text('/proc/self/status'),
    text('/sys/devices/system/cpu/online'), text('/proc/self/limits'))
}

/**
 * nice(1), chrt(1), taskset(1) and prlimit(1), as far as they are needed.
 * @param stat /proc/self/stat
 * @param status /proc/self/status
 * @param online the machine's CPUs, such as "0-3"
 * @param limits /proc/self/limits
 */
export function scheduleWords(stat: string, status: string, online: string, limits: string): string[] {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const nice = Number(fields[FIELD_NICE])
  const allowed = /^Cpus_allowed_list:\s*(\S+)$/m.exec(status)?.[1]
  const processors = online.trim()
  return [
    ...fields[FIELD_POLICY] === '0' ? [] : ['chrt', '--other', '0'],
    ...nice === 0 ? [] : ['nice', '-n', String(-nice)],
    ...allowed === processors ? [] : ['taskset', '--cpu-list', processors],
    .../^Max realtime priority +0 +0\b/m.test(limits) ? [] : ['prlimit', '--rtprio=0'],
  ]
}
