// Hides files of the tree from a job. In its mount namespace, hard links stand in for the directories of the tree.
import { spawnSync } from 'node:child_process'
import { linkSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'

export type View = Disposable & Readonly<{
  /** Words before a command that runs in the root of the tree. */
  prefix: readonly string[]
}>

const MOUNT = 'while [ "$1" != -- ]; do mount --bind "$0/$1" "$1"; shift; done; shift; exec "$@"'

/** scripts/ itself stays, because the lab of a killed test is removed after its job has ended, and so after its view. */
const mountPointOf = (path: string): string => path.startsWith('scripts/') ? path : path.split('/', 1)[0]!

export class Hiding {
  readonly #root: string
  readonly #paths: readonly string[]
  readonly #directory: string
  /**
   * A device file without a driver replaces each hidden file. Opening it fails even for root, so a test cannot pass
   * because it finds a page empty or missing. The overlay of a guest takes this device for a deleted file.
   */
  readonly #device: string

  private constructor(root: string, paths: readonly string[], directory: string) {
    this.#root = root
    this.#paths = paths
    this.#directory = directory
    this.#device = join(directory, 'hidden')
  }

  /**
   * @param paths every file of the tree
   * @param directory an empty one, which the caller removes
   * @returns null if this process cannot mount, or cannot link the tree's files into the directory
   */
  static open(root: string, paths: readonly string[], directory: string): Hiding | null {
    const trial = 'mknod "$0/hidden" c 0 0 && ln "$1" "$0/trial" && unshare --mount mount --bind "$0/hidden" "$1"'
    const { status } = spawnSync('sh', ['-c', trial, directory, paths[0]!], { cwd: root })
    return status === 0 ? new Hiding(root, paths, directory) : null
  }

  viewOf(readable: readonly string[]): View {
    const shown = new Set(readable)
    const mountPoints = new Set(this.#paths.filter(path => !shown.has(path)).map(mountPointOf))
    const covered = this.#paths.filter(path => mountPoints.has(mountPointOf(path)))
    const view = mkdtempSync(join(this.#directory, 'view-'))
    for (const [parent, paths] of Map.groupBy(covered, dirname)) {
      mkdirSync(join(view, parent), { recursive: true })
      for (const path of paths) linkSync(shown.has(path) ? join(this.#root, path) : this.#device, join(view, path))
    }
    return {
      prefix: covered.length === 0 ? []
        : ['unshare', '--mount', '--propagation', 'slave', 'sh', '-ec', MOUNT, view, ...mountPoints, '--'],
      [Symbol.dispose]: () => rmSync(view, { recursive: true, force: true }),
    }
  }
}
