// Hides files of the tree from a job. In its mount namespace, a view of hard links covers parts of the tree.
import { spawnSync } from 'node:child_process'
import { copyFileSync, linkSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'

export type View = Disposable & Readonly<{
  /** Words before a command that runs in the root of the tree. */
  prefix: readonly string[]
}>

const MOUNT = 'while [ "$1" != -- ]; do mount --bind "$0/$1" "$1"; shift; done; shift; exec "$@"'

/** scripts/ itself stays, because the lab of a killed test is removed after its job has ended, and so after its view. */
const mountPointOf = (path: string): string => path.startsWith('scripts/') ? path : path.split('/', 1)[0]!

function makeParents(directory: string, paths: readonly string[]): void {
  for (const parent of new Set(paths.map(dirname))) mkdirSync(join(directory, parent), { recursive: true })
}

export class Hiding {
  readonly #paths: readonly string[]
  readonly #directory: string
  /** A link to a file of the tree itself would change its ctime, which fails a job that archives the tree meanwhile. */
  readonly #copy: string
  /**
   * A device file without a driver replaces each hidden file. Opening it fails even for root, so a test cannot pass
   * because it finds a page empty or missing. The overlay of a guest takes this device for a deleted file.
   */
  readonly #device: string

  private constructor(root: string, paths: readonly string[], directory: string) {
    this.#paths = paths
    this.#directory = directory
    this.#copy = join(directory, 'copy')
    this.#device = join(directory, 'hidden')
    makeParents(this.#copy, paths)
    for (const path of paths) copyFileSync(join(root, path), join(this.#copy, path))
  }

  /**
   * @param paths every file of the tree
   * @param directory an empty one, which the caller removes
   * @returns null if this process cannot create a device file there, or cannot mount it
   */
  static open(root: string, paths: readonly string[], directory: string): Hiding | null {
    const trial = 'mknod "$0/hidden" c 0 0 && unshare --mount mount --bind "$0/hidden" "$1"'
    const { status } = spawnSync('sh', ['-c', trial, directory, paths[0]!], { cwd: root })
    return status === 0 ? new Hiding(root, paths, directory) : null
  }

  viewOf(readable: readonly string[]): View {
    const shown = new Set(readable)
    const mountPoints = new Set(this.#paths.filter(path => !shown.has(path)).map(mountPointOf))
    const covered = this.#paths.filter(path => mountPoints.has(mountPointOf(path)))
    const view = mkdtempSync(join(this.#directory, 'view-'))
    makeParents(view, covered)
    for (const path of covered) linkSync(shown.has(path) ? join(this.#copy, path) : this.#device, join(view, path))
    return {
      prefix: covered.length === 0 ? []
        : ['unshare', '--mount', '--propagation', 'slave', 'sh', '-ec', MOUNT, view, ...mountPoints, '--'],
      [Symbol.dispose]: () => rmSync(view, { recursive: true, force: true }),
    }
  }
}
