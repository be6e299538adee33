// Keeps the files that tasks have mounted over the host's in place. When a program replaces such a file, as
// NetworkManager, systemd-resolved and `sed -i` do, the kernel removes the mounts on the old one in all namespaces:
// mount_namespaces(7). So the host's files are watched, and the mounts are restored.
import { type FSWatcher, lstatSync, readlinkSync, statSync, watch } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { Worker } from 'node:worker_threads'
import type { Loop } from '../../../base/loop.ts'
import { netnsInode } from '../../../kernel/namespace/netns.ts'
import { NETNS_DIRECTORY } from '../../../kernel/namespace/netns-directory.ts'
import type { Needs } from '../../network/parts.ts'
import type { TaskRecord } from '../../store/state.ts'
import { netnsOf } from '../../network/endpoints/endpoints.ts'
import { sharesNetns } from '../../store/network-owner.ts'
import { isAttached } from '../../store/task-phase.ts'
import { mountedFiles, taskDirectory } from './files.ts'
import { HOST_ROOT, inRoot, LINKS_MAX } from './rootfs.ts'

type Parts = Needs<'config' | 'log' | 'loops' | 'state'>

export type MountedTask = Readonly<{
  name: string
  /** That of its first process, if it has one. */
  pid: number | null
  id: string
  /** null: it shares its network namespace, with the host or with other tasks. */
  netnsInode: number | null
  /** Its file system, as a path of the host. */
  root: string
  /** The task must see the host's `source` at `target`. */
  files: readonly Readonly<{ source: string; target: string }>[]
}>

/** The thread's result: the tasks whose files were restored, and any errors. */
export type MountsHealed = { tasks: string[]; faults: string[] }

export class TaskMounts {
  readonly #parts: Parts
  /** By root: the identity of the mount points when all mounts were last in place. */
  #marks = new Map<string, string>()
  readonly #watchers = new Map<string, FSWatcher>()
  readonly #loop: Loop

  constructor(parts: Parts) {
    this.#parts = parts
    const everyMs = parts.config.timers.reconcileSeconds * 1000
    // A pass also fails if a link is replaced while it is being read, so the first retry comes soon.
    this.#loop = parts.loops.add({ what: "restore the bind mounts that hide the host's files from tasks",
      severity: 'warning', everyMs, backoff: { firstMs: 100, maxMs: everyMs } }, () => this.#look())
  }

  start(): void {
    this.#loop.start()
    this.#loop.run()
  }

  async close(): Promise<void> {
    this.#loop.stop()
    for (const watcher of this.#watchers.values()) watcher.close()
    await this.#loop.settled()
  }

  /** Restores lost mounts if a file of the host, or of a task's root, has been replaced. */
  async #look(): Promise<void> {
    this.#watch()
    // A task in an image has its files mounted on its own layer, which nothing else changes.
    const running = this.#parts.state.tasks.list()
      .filter(task => isAttached(task) && task.image === null)
    const marks = new Map([...new Set([HOST_ROOT, ...running.map(rootOf)])].map(root => [root, markOf(root)]))
    const tasks = running.filter(task => marks.get(rootOf(task)) !== this.#marks.get(rootOf(task)))
    if (tasks.length > 0) this.#report(await this.#heal(tasks.flatMap(task => mountedTask(this.#parts, task))))
    this.#marks = marks
  }

  async #heal(workerData: MountedTask[]): Promise<MountsHealed> {
    const thread = new Worker(new URL('./mounts-thread.ts', import.meta.url), { workerData })
    return new Promise<MountsHealed>((answer, fail) => {
      thread.once('message', answer).once('error', fail)
        .once('exit', code => fail(new Error(`mount thread exited with code ${code}`)))
    })
  }

  /** @throws if a mount is still missing */
  #report({ faults, tasks }: MountsHealed): void {
    if (tasks.length > 0) {
      this.#parts.log.info({ tasks: tasks.length, first: tasks[0] },
        'host files were replaced; restored the bind mounts of tasks')
    }
    if (faults.length > 1) throw new Error(`${faults[0]} (and ${faults.length - 1} more)`)
    if (faults.length > 0) throw new Error(faults[0])
  }

  /** Watches the host directories in which a file may be replaced. */
  #watch(): void {
    const wanted = new Map(mountedFiles(HOST_ROOT, '').flatMap(({ target }) => foldersOf(target))
      .map(folder => [`${folder} ${statSync(folder, { throwIfNoEntry: false })?.ino}`, folder]))
    for (const [key, watcher] of this.#watchers) {
      if (wanted.has(key)) continue
      watcher.close()
      this.#watchers.delete(key)
    }
    for (const [key, folder] of wanted) {
      if (this.#watchers.has(key)) continue
      try {
        const watcher = watch(folder, { persistent: false }, () => this.#loop.run())
        watcher.on('error', () => watcher.close())
        this.#watchers.set(key, watcher)
      } catch {
        // The directory is missing, or no inotify watches are left. The periodic check covers it.
      }
    }
  }
}

const rootOf = ({ rootfs }: Pick<TaskRecord, 'rootfs'>): string => rootfs ?? HOST_ROOT

function mountedTask(parts: Parts, task: TaskRecord): MountedTask[] {
  const isShared = task.hostNetwork === true || sharesNetns(task)
  const inode = isShared ? null : netnsInode(`${NETNS_DIRECTORY}/${netnsOf(task)}`)
  if (inode === null && !isShared) return []
  const root = rootOf(task)
  return [{ id: task.id, name: task.name, pid: task.pid, netnsInode: inode, root,
    files: mountedFiles(root, taskDirectory(parts, task)) }]
}

/** Changes when one of the files is replaced. Inode numbers alone are not enough, because they are reused. */
function markOf(root: string): string {
  return mountedFiles(root, '').map(({ target }) => {
    const path = inRoot(root, target)
    const found = path === null ? undefined
      : statSync(path, { bigint: true, throwIfNoEntry: false })
    return found === undefined ? '-' : `${found.dev}:${found.ino}:${found.birthtimeNs}`
  }).join(' ')
}

/** The directory of a file, and of each file that it links to. */
function foldersOf(path: string): string[] {
  const folders: string[] = []
  for (let links = 0; links < LINKS_MAX; links += 1) {
    folders.push(dirname(path))
    if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== true) break
    path = resolve(dirname(path), readlinkSync(path))
  }
  return folders
}
