// What a container sees in /sys/fs/cgroup: its own control groups, read-only. Programs read their limits there.
// The shim mounts the groups on a directory of the task, and the runtime mounts that directory in the container.
import { rmSync, symlinkSync } from 'node:fs'
import { basename } from 'node:path'
import { makeDirectory } from '../../../kernel/directory.ts'

export const CGROUP_MOUNT = '/sys/fs/cgroup'

/** A control group of a task. `hierarchy` is the mount point that `path` is below. */
export type TaskGroup = Readonly<{ hierarchy: string; path: string }>

export const cgroupViewIn = (directory: string): string => `${directory}/cgroup`

/**
 * Create the mount points, laid out as on the host: one group with cgroup v2, else a directory for each hierarchy.
 * @param directory of the task
 * @returns the bind mounts to make
 */
export function prepareCgroupView(directory: string, groups: readonly TaskGroup[],
): Readonly<{ source: string; target: string }>[] {
  const view = cgroupViewIn(directory)
  makeDirectory(view, 0o755)
  const only = groups.find(({ hierarchy }) => hierarchy === CGROUP_MOUNT)
  if (only !== undefined) return [{ source: only.path, target: view }]
  return groups.map(({ hierarchy, path }) => {
    const name = basename(hierarchy)
    makeDirectory(`${view}/${name}`, 0o755)
    // "cpu,cpuacct" is also found as "cpu" and as "cpuacct".
    for (const controller of name.split(',').filter(one => one !== name)) {
      rmSync(`${view}/${controller}`, { force: true })
      symlinkSync(name, `${view}/${controller}`)
    }
    return { source: path, target: `${view}/${name}` }
  })
}
