// Measures the CPU time of a job with a cgroup. The resource usage of its process would miss the daemons of its lab.
import { existsSync, mkdtempSync, readFileSync, rmdirSync } from 'node:fs'
import { join } from 'node:path'

export type CpuMeter = Readonly<{
  /** Put before a command to have it counted. */
  prefix: readonly string[]
  readSeconds: () => number
}>

/** Version 1 is preferred: with version 2, tasks move to cgroups of the lab and are no longer counted. */
const HIERARCHIES = [
  { mount: '/sys/fs/cgroup/cpuacct', own: /\bcpuacct\b[^:]*:(.*)/, file: 'cpuacct.usage', usage: /^(\d+)/,
    perSecond: 1e9 },
  { mount: '/sys/fs/cgroup', own: /^0::(.*)/m, file: 'cpu.stat', usage: /^usage_usec (\d+)/m, perSecond: 1e6 },
]

const groups: string[] = []

/** Not earlier, because the last processes of a lab exit shortly after its job. */
function removeGroups(): void {
  for (const group of groups) {
    try {
      rmdirSync(group)
    } catch (error) {
      console.error(`test: note: cgroup ${group} remains (${(error as Error).message}); remove it with rmdir`)
    }
  }
}

/** The group is below that of this process, whose limits therefore still apply. */
function newGroup(mount: string, own: RegExp, file: string): string | null {
  try {
    const path = own.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1]
    if (path === undefined || !existsSync(join(mount, path, file))) return null
    return mkdtempSync(join(mount, path, 'tapmesh-test-'))
  } catch {
    return null
  }
}

/** @returns null if this process cannot create a cgroup that counts CPU time */
export function openCpuMeter(): CpuMeter | null {
  for (const { file, mount, own, perSecond, usage } of HIERARCHIES) {
    const group = newGroup(mount, own, file)
    if (group === null) continue
    if (groups.push(group) === 1) process.once('exit', removeGroups)
    return {
      prefix: ['sh', '-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', group],
      readSeconds: () => Number(usage.exec(readFileSync(join(group, file), 'utf8'))![1]) / perSecond,
    }
  }
  return null
}
