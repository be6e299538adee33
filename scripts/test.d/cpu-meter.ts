// Measures the CPU time of a job with a cgroup. The resource usage of its process would miss the daemons of its lab.
import { existsSync, mkdtempSync, readFileSync, rmdirSync } from 'node:fs'
import { join } from 'node:path'

export type CpuMeter = Readonly<{
  /** Put before a command to have it counted. */
  prefix: readonly string[]
  /** @returns the CPU seconds of all counted processes */
  close: () => number
}>

/** Version 1 is preferred: with version 2, tasks move to cgroups of the lab and are no longer counted. */
const HIERARCHIES = [
  { directory: '/sys/fs/cgroup/cpuacct', file: 'cpuacct.usage', usage: /^(\d+)/, perSecond: 1e9 },
  { directory: '/sys/fs/cgroup', file: 'cpu.stat', usage: /^usage_usec (\d+)/m, perSecond: 1e6 },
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

export function openCpuMeter(): CpuMeter {
  const hierarchy = HIERARCHIES.find(({ directory, file }) => existsSync(join(directory, file)))
  if (hierarchy === undefined) throw new Error('no cgroup hierarchy counts CPU time; run this without --save-costs')
  const group = mkdtempSync(join(hierarchy.directory, 'tapmesh-test-'))
  if (groups.push(group) === 1) process.once('exit', removeGroups)
  return {
    prefix: ['sh', '-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', group],
    close: () => {
      const [, usage] = hierarchy.usage.exec(readFileSync(join(group, hierarchy.file), 'utf8'))!
      return Number(usage) / hierarchy.perSecond
    },
  }
}
