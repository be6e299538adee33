// Copies files from and to containers, running or not.
import { ConflictError, LimitError } from '../../../base/errors.ts'
import type { FileView } from '../../../kernel/namespace/confine.ts'
import { isProcess } from '../../../kernel/process/processes.ts'
import type { Needs } from '../../network/parts.ts'
import { hasEnded, phaseOf } from '../../store/task-phase.ts'
import { type TaskRecord } from '../../store/task-record.ts'
import type { Containers } from '../containers/containers.ts'
import { layerOf, overlayOptions, rootIn } from '../images/layers.ts'
import { canCover, mountedFiles, taskDirectory } from '../tasks/files.ts'
import { depthOf, ownMounts } from '../tasks/own-mounts.ts'
import type { Tasks } from '../tasks/tasks.ts'
import { userOf } from '../tasks/user.ts'
import type { TaskSpec } from '../tasks/views.ts'
import type { Operation } from './copy-main.ts'
import { runCopy, type Transfer } from './copy-process.ts'

/** Each one is a process, unless it waits for another copy of the same container. */
export const COPIES_MAX = 64
const KERNEL_DIRECTORIES = ['/dev', '/proc', '/sys']

type Parts = Needs<'config' | 'state'> & Readonly<{ tasks: Tasks; containers: Containers }>
/** `asUser`: the files belong to the container's user, if it has one. */
export type CopyRequest = Omit<Operation, 'owner'> & Readonly<{ asUser?: boolean }>

export class Copies {
  readonly #parts: Parts
  #count = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** The container does not start meanwhile, because its layer must not be mounted twice. */
  async run(task: TaskRecord, request: CopyRequest, transfer: Transfer): Promise<void> {
    if (task.rootfs === null) {
      throw new ConflictError(`task "${task.name}" has no image; copy its files on the host, or with \`tapmesh exec\``)
    }
    if (this.#count >= COPIES_MAX) {
      throw new LimitError(`cannot copy files of "${task.name}": ${COPIES_MAX} copies are in progress; try again later`)
    }
    this.#count += 1
    try {
      await this.#parts.containers.exclusively(task, () => this.#copy(task, request, transfer))
    } finally {
      this.#count -= 1
    }
    if (!this.#parts.state.tasks.has(task)) {
      throw new ConflictError(`task "${task.name}" was removed while its files were copied; the copy is incomplete`)
    }
  }

  async #copy(task: TaskRecord, { asUser, ...request }: CopyRequest, transfer: Transfer): Promise<void> {
    const { tasks } = this.#parts
    const copy = (files: TaskRecord, shim: number | null): Promise<void> => {
      const view = this.#viewOf(files, shim !== null)
      return runCopy(task.name, shim, {
        view: request.kind === 'export' ? { ...view, mounts: [] } : view,
        operation: { ...request, ...asUser === true && task.user !== null && { owner: userOf(files) } },
      }, transfer)
    }
    if (phaseOf(task) === 'starting') throw new ConflictError(`task "${task.name}" is starting; try again`)
    if (!hasEnded(task) && isProcess(task.pid!, task.pidStart!)) return copy(task, task.pid)
    await tasks.ended(task.id)
    await tasks.withFiles(specOfFiles(task),
      ({ mounts = [], rootfs }) => copy({ ...task, mounts, rootfs: rootfs! }, null))
  }

  #viewOf(task: TaskRecord, isMounted: boolean): FileView {
    const rootfs = task.rootfs!
    const directory = taskDirectory(this.#parts, task)
    const layer = task.image === null ? null : layerOf(this.#parts.config.paths.state, task.id)
    // /run/secrets stays read-only here: once the task has ended, its source is a directory on the disk.
    const own = ownMounts(this.#parts, { ...task, readOnly: true }, directory)
    const generated = mountedFiles(rootfs, directory).filter(({ target }) => canCover(rootfs, target, own))
    const standard = [...KERNEL_DIRECTORIES.map(target => ({ source: null, target })), ...generated]
    return {
      root: layer === null ? rootfs : rootIn(layer),
      overlay: layer === null || isMounted ? null : overlayOptions(layer, rootfs),
      isReadonly: task.readOnly,
      mounts: [...standard.map(mount => ({ ...mount, isReadonly: true })), ...own]
        .toSorted((a, b) => depthOf(a.target) - depthOf(b.target)),
    }
  }
}

/** Enough for Tasks.withFiles() to mount the image and the volumes again. */
function specOfFiles({ command, dockerApi, image, labels, mounts, rootfs }: TaskRecord): TaskSpec {
  const files = image === null ? { rootfs: rootfs! } : { image: image.id, imageName: image.name }
  return { ...files, command, dockerApi, labels, mounts, env: [], networks: [], runtime: 'crun', stdin: 'none',
    stopGraceMs: 0, tty: false, awaitsClient: false, promiscuous: false, remove: false }
}
