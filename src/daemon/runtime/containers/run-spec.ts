// What has to be prepared and checked again for each run of a container.
import { type Stats, statSync } from 'node:fs'
import { posix } from 'node:path'
import { UsageError } from '../../../base/errors.ts'
import type { TaskRecord } from '../../store/state.ts'
import { searchPathOf } from '../tasks/processes.ts'
import { type Covering, inRoot, resolveProgram, withoutLinks } from '../tasks/rootfs.ts'
import type { TaskSpec } from '../tasks/views.ts'

/** For Tasks.withFiles() and planEndpoints(). The process itself is started from the record. */
export function specOfRun(task: TaskRecord): TaskSpec {
  const { command, devices, dockerApi, env, hostNetwork, hosts, labels, mounts, name, stdin, stopGraceMs, tty } = task
  const { isIsolated, networks, window } = task.container!
  return { command, devices, dockerApi, env, hostNetwork, hosts, labels, mounts, name, stdin, stopGraceMs, tty, window,
    image: task.image!.id, imageName: task.image!.name, entrypoint: [], resources: task.resources ?? undefined,
    networks: [...networks], isIsolated: isIsolated && networks.length === 0, runtime: 'crun', awaitsClient: false,
    promiscuous: false, remove: false }
}

/**
 * Refuses the first start if neither the image nor the layer has the program. After a run, the layer may have changed
 * any link on its path, so only the runtime can find out.
 * @throws UsageError in words from which the docker CLI derives the exit code 126 or 127
 */
export function checkProgram(task: TaskRecord, { prepared, rootfs = '' }: TaskSpec, layer: string): void {
  if (task.startedAt !== null) return
  const [program = ''] = task.command
  const place = { workdir: task.workdir ?? '/', path: searchPathOf(task), mounts: prepared?.mounts, makesWorkdir: true }
  const isIn = (root: string, path: string): boolean => {
    try {
      resolveProgram(path, { ...place, root })
      return true
    } catch (error) {
      if (error instanceof UsageError) return false
      throw error
    }
  }
  const resolved = program.startsWith('/') ? withoutLinks(rootfs, program) : null
  if (isIn(rootfs, program) || isIn(`${layer}/upper`, resolved ?? program)) return
  const file = program.includes('/') ? withoutLinks(rootfs, posix.resolve(place.workdir, program)) : null
  const found = file === null ? undefined
    : [`${layer}/upper`, rootfs].map(root => statsIn(root, file, place.mounts)).find(stats => stats !== undefined)
  if (found !== undefined) {
    throw new UsageError(`cannot run "${program}" in container "${task.name}": ${
      found.isDirectory()
        ? 'is a directory: permission denied; specify a program' : 'permission denied; make the file executable'
    }`, { program, exitCode: 126 })
  }
  throw new UsageError(`cannot run "${program}" in container "${task.name}": executable file not found; check the `
    + 'command, its permissions and the working directory', { program, exitCode: 127 })
}

function statsIn(root: string, path: string, mounts: readonly Covering[] | undefined): Stats | undefined {
  try {
    return statSync(inRoot(root, path, mounts) ?? '')
  } catch {
    return undefined
  }
}
