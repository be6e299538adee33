// Deletes directory trees of any size and depth with rm(1). One process runs at a time, for all trees that are waiting.
import { lstatSync, realpathSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { TapmeshError } from '../../base/errors.ts'
import { printableLine } from '../../base/text.ts'
import { mountpointsIn } from '../namespace/mountpoints.ts'
import { runTreeCommand } from './tree-command.ts'

export const REMOVE_MS_MAX = 12 * 3_600_000
/** They must fit on a command line. */
const TREES_PER_PROCESS_MAX = 256
/** A process that was killed may still be adding files. */
const RETRY_AFTER_MS = 1000
const RM = 'nice rm -rf --one-file-system -- "$@"'

type Removal = PromiseWithResolvers<void> & Readonly<{ path: string }>

/** Each is a directory on the disk, which limits their number. */
const waiting: Removal[] = []
let isRunning = false
/** By path: why the last attempt left files. */
const failures = new Map<string, string>()

const exists = (path: string): boolean => lstatSync(path, { throwIfNoEntry: false }) !== undefined

/**
 * Nothing may use the tree any more, or reuse its path. A tree in which a file system is mounted is left as it is.
 * @throws TapmeshError files are left
 */
export async function removeTree(path: string): Promise<void> {
  if (!exists(path)) return
  // Mount points are listed without symbolic links.
  const removal = { ...Promise.withResolvers<void>(), path: join(realpathSync.native(dirname(path)), basename(path)) }
  waiting.push(removal)
  if (!isRunning) void removeWaiting()
  return removal.promise
}

/** The trees that this process could not delete and that still exist, each with the cause and the next step. */
export function undeletedTrees(): [path: string, cause: string][] {
  for (const path of failures.keys()) if (!exists(path)) failures.delete(path)
  return [...failures]
}

async function removeWaiting(): Promise<void> {
  isRunning = true
  while (waiting.length > 0) {
    await Promise.resolve() // the caller may add more
    const batch = waiting.splice(0, TREES_PER_PROCESS_MAX)
    try {
      const causes = await removeAll(batch.map(({ path }) => path))
      for (const [path, cause] of causes) failures.set(path, cause)
      for (const { path, reject, resolve } of batch) {
        if (causes.has(path))
          reject(new TapmeshError('TM_STORE', `cannot delete ${path}: ${causes.get(path)}`, { path }))
        else resolve()
      }
    } catch (error) {
      for (const { reject } of batch) reject(error)
    }
  }
  isRunning = false
}

/** @returns for each tree that is left, the cause and the next step */
async function removeAll(paths: readonly string[]): Promise<Map<string, string>> {
  // --one-file-system compares device numbers, so it does not notice a bind mount from the same file system.
  const points = mountpointsIn(await readFile('/proc/self/mountinfo', 'utf8'))
  const causes = new Map<string, string>()
  for (const path of paths) {
    const inside = `${path}/`
    const point = points.find(one => one === path || one.startsWith(inside))
    if (point === undefined) continue
    causes.set(path, `a file system is mounted at ${printableLine(point)}; unmount it, then delete the directory`)
  }
  const unmounted = paths.filter(path => !causes.has(path))
  if (unmounted.length === 0) return causes
  // Without output at first, so that the errors in one tree do not stop the removal of the others.
  await runTreeCommand(`${RM} 2>/dev/null`, unmounted, { timeoutMs: REMOVE_MS_MAX })
  const left = unmounted.filter(exists)
  if (left.length === 0) return causes
  await pause(RETRY_AFTER_MS)
  const { exitCode, output } = await runTreeCommand(RM, left, { timeoutMs: REMOVE_MS_MAX })
  const cause = exitCode === null ? 'rm timed out'
    : printableLine(output.split('\n')[0]!) || `rm exited with code ${exitCode}`
  for (const path of left.filter(exists)) causes.set(path, `${cause}; fix that, then delete the directory`)
  return causes
}
