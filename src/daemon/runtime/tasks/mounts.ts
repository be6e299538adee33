// Keeps the files of tasks in their places. They are mounted upon those of the host, and when
// somebody replaces such a file, as NetworkManager, systemd-resolved and `sed -i` do, the kernel
// takes the mounts upon the old one away in all namespaces: mount_namespaces(7). So the host's files
// are watched, and the mounts are made again.
import { type FSWatcher, lstatSync, readlinkSync, statSync, watch } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { Worker } from 'node:worker_threads'
import type { Cancel, Clock } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { netnsInode } from '../../../kernel/namespace/netns.ts'
import { NETNS_DIRECTORY } from '../../../kernel/namespace/netns-directory.ts'
import type { Needs } from '../../network/parts.ts'
import type { TaskRecord } from '../../store/state.ts'
import { netnsOf } from '../../network/endpoints/endpoints.ts'
import { sharesNetns } from '../../store/network-owner.ts'
import { isAttached } from '../../store/task-phase.ts'
import { mountedFiles, taskDirectory } from './files.ts'
import { HOST_ROOT, inRoot, LINKS_MAX } from './rootfs.ts'

type Parts = Needs<'config' | 'log' | 'state'>

export type MountedTask = Readonly<{
  name: string
  /** Of its first process, if it has one. */
  pid: number | null
  id: string
  /** null: it shares its network namespace, with the host or with other tasks. */
  netnsInode: number | null
  /** Its file system, as a path of the host. */
  root: string
  /** `source` of the host is to be seen as `target` by the task. */
  files: readonly Readonly<{ source: string; target: string }>[]
}>

/** What the thread has done: tasks that have their files again, and what went wrong. */
export type MountsHealed = { tasks: string[]; faults: string[] }

export class TaskMounts {
  readonly #parts: Parts
  /** What the files that are mounted upon looked like when all mounts were there, by root. */
  readonly #marks = new Map<string, string>()
  readonly #watchers = new Map<string, FSWatcher>()
  readonly #clock: Clock
  #cancel: Cancel | undefined
  #healing: Promise<void> | null = null
  #isAsked = false
  #isClosed = false
  readonly #once = new LogOnce()

  constructor(parts: Parts, clock: Clock) {
    this.#clock = clock
    this.#parts = parts
  }

  start(): void {
    this.#cancel = this.#clock.every(this.#parts.config.timers.reconcileSeconds * 1000, () => this.look())
    this.look()
  }

  /** Heal what is lost, if a file of the host or of a task's root is another one now. */
  look(): void {
    try {
      this.#look()
    } catch (error) {
      // A link became something else while it was read, for one; the next look sees what it is.
      this.#tell({ tasks: [], faults: [messageOf(error)] })
    }
  }

  #look(): void {
    if (this.#isClosed) return
    if (this.#healing !== null) {
      this.#isAsked = true
      return
    }
    this.#watch()
    // The files of a task in an image lie upon its own layer, which nobody else changes.
    const running = this.#parts.state.tasks.list()
      .filter(task => isAttached(task) && task.image === null)
    const marks = new Map([...new Set([HOST_ROOT, ...running.map(rootOf)])].map(root => [root, markOf(root)]))
    const tasks = running.filter(task => marks.get(rootOf(task)) !== this.#marks.get(rootOf(task)))
    const done = (): void => {
      this.#marks.clear()
      for (const [root, mark] of marks) this.#marks.set(root, mark)
    }
    if (tasks.length === 0) return done()
    this.#healing = this.#heal(tasks.flatMap(task => mountedTask(this.#parts, task)))
      .catch((error: Error) => ({ tasks: [], faults: [error.message] }))
      .then(healed => {
        this.#tell(healed)
        if (healed.faults.length === 0) done() // else the next look tries again
        this.#healing = null
        if (this.#isAsked) this.look()
      })
    this.#isAsked = false
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#cancel?.()
    for (const watcher of this.#watchers.values()) watcher.close()
    await this.#healing
  }

  async #heal(workerData: MountedTask[]): Promise<MountsHealed> {
    const thread = new Worker(new URL('./mounts-thread.ts', import.meta.url), { workerData })
    return new Promise<MountsHealed>((answer, fail) => {
      thread.once('message', answer).once('error', fail)
        .once('exit', code => fail(new Error(`mount thread exited with code ${code}`)))
    })
  }

  #tell({ faults, tasks }: MountsHealed): void {
    if (tasks.length > 0) {
      this.#parts.log.info({ tasks: tasks.length, first: tasks[0] },
        'host files were replaced; restored the bind mounts of tasks')
    }
    const [fault] = faults
    if (fault === undefined) this.#once.forget('fault')
    else if (this.#once.isNew('fault', fault)) {
      this.#parts.log.warn({ faults: faults.length, first: fault },
        'failed to restore bind mounts; tasks see host files instead of their own')
    }
  }

  /** Folders of the host in which a file may be replaced. */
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
        const watcher = watch(folder, { persistent: false }, () => this.look())
        watcher.on('error', () => watcher.close())
        this.#watchers.set(key, watcher)
      } catch {
        // No such folder, or no watches left: it is looked at from time to time.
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

/** Changes when one of the files below is another one. Numbers of inodes are used again. */
function markOf(root: string): string {
  return mountedFiles(root, '').map(({ target }) => {
    const path = inRoot(root, target)
    const found = path === null ? undefined
      : statSync(path, { bigint: true, throwIfNoEntry: false })
    return found === undefined ? '-' : `${found.dev}:${found.ino}:${found.birthtimeNs}`
  }).join(' ')
}

/** The folder of a file, and of each file that it is a link to. */
function foldersOf(path: string): string[] {
  const folders: string[] = []
  for (let links = 0; links < LINKS_MAX; links += 1) {
    folders.push(dirname(path))
    if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() !== true) break
    path = resolve(dirname(path), readlinkSync(path))
  }
  return folders
}
