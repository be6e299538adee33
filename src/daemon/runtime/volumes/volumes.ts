// The volumes of this node: which tasks use them, and the API operations on them.
import { ConflictError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { makeTaskId } from '../../../base/ids.ts'
import { hasLabel } from '../../../base/labels.ts'
import { present } from '../../../base/present.ts'
import { withoutPasswords } from '../../../base/redact.ts'
import { printableLine } from '../../../base/text.ts'
import { shortList } from '../../../cluster/services/placement/minority.ts'
import { VOLUME_NAME, VOLUME_NAME_MAX } from '../../../cluster/services/spec/mounts.ts'
import type { VolumeOptions } from '../../../cluster/services/spec/volume-options.ts'
import { STORAGE_LABEL, storageOf, storageProblem, withoutStorage } from '../../../cluster/services/spec/volume-storage.ts'
import { lostVolumeText, volumeKey } from '../../../cluster/services/volume-rows.ts'
import type { Needs } from '../../network/parts.ts'
import type { TaskRecord } from '../../store/state.ts'
import { hasEnded } from '../../store/task-phase.ts'
import { directorySizes, type Sizes } from '../disk/directory-sizes.ts'
import { checkHasLatestServices, checkKnowsServices, serviceVolumes } from '../disk/service-needs.ts'
import { MountedVolumes } from './mounted.ts'
import { dataIn, type VolumeFacts, VolumeStore } from './store.ts'
import type { VolumePruneSpec, VolumeSpec, VolumeView } from './views.ts'

type Parts = Needs<'config' | 'log' | 'state'>

type Transfer = 'exported' | 'imported' | 'removed'

/** Docker's owner and mode for a volume without initial content. */
export const EMPTY_FOLDER = { uid: 0, gid: 0, mode: 0o755 }

export class Volumes {
  onPrune: (reclaimedBytes: number) => void = () => {}
  readonly #parts: Parts
  readonly store: VolumeStore
  readonly mounted: MountedVolumes
  /** The volumes of each task that is being prepared. */
  readonly #reserved = new Set<readonly string[]>()
  /** The volumes that are being exported, imported or removed. */
  readonly #transfers = new Map<string, Transfer>()
  /** The names of the tasks that mount each volume. */
  readonly #users = new Map<string, Set<string>>()

  /** @param cgroupOf the path of a cgroup beside those of the tasks */
  constructor(parts: Parts, cgroupOf: (id: string) => string | null = () => null) {
    this.#parts = parts
    this.mounted = new MountedVolumes(parts, cgroupOf)
    this.store = new VolumeStore(parts.config.paths.state, parts.state.disk)
    this.#clear(this.store.sweep())
    parts.state.tasks.watch((_, after, before) => {
      if (after?.name === before?.name && after?.mounts === before?.mounts) return
      for (const name of before === undefined ? [] : volumesOf(before)) this.#release(name, before!.name)
      for (const name of after === undefined ? [] : volumesOf(after)) {
        this.#users.getOrInsertComputed(name, () => new Set()).add(after!.name)
      }
    })
  }

  #release(volume: string, task: string): void {
    const users = this.#users.get(volume)
    users?.delete(task)
    if (users?.size === 0) this.#users.delete(volume)
  }

  list(): VolumeView[] {
    const servicesOf = this.#services()
    return this.store.names().flatMap(name => this.#viewOf(name, servicesOf) ?? [])
  }

  get(name: string): VolumeView {
    const view = this.#viewOf(name)
    if (view === null) throw new NotFoundError(`no such volume on this node: ${name}${this.#whereElse(name)}`, { name })
    return view
  }

  #whereElse(name: string): string {
    const { link } = this.#parts.state
    const nodes = [...link?.records.facts.nodes.values() ?? []].filter(({ id }) =>
      id !== link!.nodeId && link!.records.facts.volumes.get(volumeKey(id, name)) !== undefined)
    return nodes.length === 0 ? '' : `; it is on ${shortList(nodes.map(node => node.name).sort())}`
  }

  /** Where a volume's files are. Until it has its name, they are in the prepared directory. */
  dataOf(name: string, prepared?: string): string {
    return prepared === undefined ? this.store.dataOf(name) : dataIn(prepared)
  }

  /** Whether it has no files, and no task that could be about to write some. */
  isNew(name: string): boolean {
    return this.store.find(name) === null || !this.#users.has(name) && this.store.isEmpty(name)
  }

  /**
   * The options with which a task mounts a volume. A volume with options has no data of its own, so a service may
   * change them: otherwise it would have to be removed on every node first.
   * @throws UsageError the volume exists with other options
   */
  optionsFor(name: string, wanted: VolumeOptions | undefined, isOfService: boolean): VolumeOptions | undefined {
    const found = this.store.find(name)
    if (found === null || wanted === undefined) return wanted ?? found?.options
    if (isSame(found.options, wanted) || (isOfService && found.options !== undefined)) return wanted
    throw new UsageError(this.#otherOptions(name, found), { name })
  }

  #otherOptions(name: string, { options }: VolumeFacts): string {
    return `volume "${name}" already exists on ${this.#parts.config.node.name} ${options === undefined
      ? 'without driver options' : 'with other driver options'}; choose another name, or run \`tapmesh volume rm ${name}\` `
      + `on that node${options === undefined ? ', which deletes its files: copy them first' : ''}`
  }

  /**
   * Creates the volumes of a task that is about to start, unless they exist. Runs in the change that records the task.
   * @param prepared directories by volume
   */
  async settleFor(task: TaskRecord, prepared: ReadonlyMap<string, string>): Promise<void> {
    for (const { driverOptions: options, isOwn = false, labels = {}, source = '', type } of task.mounts) {
      if (type !== 'volume') continue
      const found = this.store.find(source)
      // "shared" is a fact about the storage. "disposable" holds only as long as the service's mount declares it.
      const isShared = labels[STORAGE_LABEL] === 'shared'
      const kept = task.service === null || isShared ? labels : withoutStorage(labels)
      if (found !== null && (!isSame(found.options, options) || (isShared && storageOf(options, found.labels) !== 'shared'))) {
        // It may have been created since optionsFor().
        if (found.options === undefined || options === undefined) throw new UsageError(this.#otherOptions(source, found))
        const declared = isShared && { [STORAGE_LABEL]: 'shared' }
        await this.store.describe(source, { ...found, options, labels: { ...withoutStorage(found.labels), ...declared } })
      }
      const isReplaced = prepared.has(source) && this.usersOf(source).every(name => name === task.name)
      if (found !== null && !isReplaced) continue
      // The cluster's rows may have arrived since reserve().
      if (!isOwn && labels[STORAGE_LABEL] !== 'disposable') this.#checkNotLost(source)
      await this.settle(source, { labels: kept, isOwn, options, createdAt: task.createdAt }, prepared.get(source) ?? null)
    }
  }

  /** Keeps a starting task's volumes from being removed: it would get empty ones. @returns the release */
  reserve(mounts: TaskRecord['mounts']): () => void {
    const names = volumesOf({ mounts })
    for (const name of names) this.#checkNoTransfer(name)
    const needed = mounts.filter(({ isOwn, labels }) => isOwn !== true && labels?.[STORAGE_LABEL] !== 'disposable')
    for (const name of volumesOf({ mounts: needed })) this.#checkNotLost(name)
    this.#reserved.add(names)
    return () => void this.#reserved.delete(names)
  }

  /** An empty volume would hide the loss, also from the services that have used the name. */
  #checkNotLost(name: string): void {
    const { config: { node }, state: { link } } = this.#parts
    if (this.store.isLost(name)) throw new NotFoundError(lostVolumeText(name, node.name), { name })
    if (link?.replica.state !== 'restored' || this.store.find(name) !== null) return
    throw new NotFoundError(`volume "${name}" does not exist on ${node.name}, which was restored and does not know yet `
      + 'whether it had data there; try again when it has reached another node, or create an empty volume with '
      + `\`tapmesh volume create ${name}\``, { name })
  }

  /**
   * Keeps tasks from starting on a volume, and others from creating or removing it.
   * @returns the release
   * @throws ConflictError
   */
  lock(name: string, transfer: Transfer): () => void {
    this.#checkNoTransfer(name)
    if (this.#isReserved(name)) {
      throw new ConflictError(`volume "${name}" is in use by a task that is starting; stop that task first`, { name })
    }
    this.#transfers.set(name, transfer)
    return () => void this.#transfers.delete(name)
  }

  #checkNoTransfer(name: string): void {
    const transfer = this.#transfers.get(name)
    if (transfer === undefined) return
    throw new ConflictError(`volume "${name}" is being ${transfer}; try again when that has finished`, { name })
  }

  /** The names of the tasks that have the volume mounted now. */
  runningUsersOf(name: string, access: 'any' | 'write'): string[] {
    return this.#parts.state.tasks.list()
      .filter(task => !hasEnded(task) && task.mounts.some(({ readOnly, source, type }) =>
        type === 'volume' && source === name && (access === 'any' || readOnly !== true)))
      .map(task => task.name)
  }

  #isReserved(name: string): boolean {
    return [...this.#reserved].some(names => names.includes(name))
  }

  /** The names of the tasks that use the volume, including exited ones. */
  usersOf(name: string): string[] {
    return [...this.#users.get(name) ?? []]
  }

  async create({ labels, name = makeTaskId(), options }: VolumeSpec, isOwn: boolean, wallMs: number): Promise<VolumeView> {
    checkVolumeName(name)
    const found = this.store.find(name)
    const problem = storageProblem(options ?? found?.options, labels)
    if (problem !== null) throw new UsageError(`volume "${name}": ${problem}`, { name })
    if (found === null) this.#checkNoTransfer(name)
    const wasLost = this.store.isLost(name)
    if (found === null) await this.settle(name, { labels, isOwn, options, createdAt: new Date(wallMs).toISOString() }, null)
    else if (options !== undefined && !isSame(found.options, options)) {
      throw new ConflictError(this.#otherOptions(name, found), { name })
    } else if (STORAGE_LABEL in labels && labels[STORAGE_LABEL] !== found.labels[STORAGE_LABEL]) {
      // The volume of a running service cannot be created again, so this label alone applies to an existing one.
      await this.store.describe(name, { ...found, labels: { ...found.labels, [STORAGE_LABEL]: labels[STORAGE_LABEL]! } })
    }
    if (!wasLost) return this.get(name)
    const { config: { node }, log } = this.#parts
    log.warn({ volume: name }, 'replaced a volume whose data is missing with a new one')
    const warning = `the data of volume "${name}" was missing on ${node.name}, and tasks now start without it; to restore `
      + `it, stop them and run \`tapmesh volume rm ${name}\` and \`tapmesh volume import ${name} FILE\``
    return { ...this.get(name), warnings: [warning] }
  }

  /** @param prepared null for an empty volume */
  async settle(name: string, about: VolumeFacts, prepared: string | null): Promise<void> {
    const folder = prepared ?? this.store.prepare(EMPTY_FOLDER)
    try {
      await this.store.settle(name, about, folder)
    } finally {
      this.drop(folder)
    }
  }

  async remove(name: string): Promise<void> {
    this.#checkNoTransfer(name)
    if (this.store.isLost(name)) return this.store.forget(name)
    const { tasks } = this.get(name)
    if (tasks.length > 0) {
      throw new ConflictError(`volume "${name}" is in use by ${listOf(tasks)}; remove the tasks that use it first, `
        + 'including stopped ones, or wait if their service is removing them', { name })
    }
    if (this.#isReserved(name)) {
      throw new ConflictError(`volume "${name}" is in use by a task that is starting; remove that task first`, { name })
    }
    const point = this.store.mountsInside().get(name)
    if (point !== undefined) {
      throw new ConflictError(`volume "${name}" has a file system mounted at ${printableLine(point)}; unmount it first`, { name })
    }
    await this.#remove(name)
  }

  /** A task that started meanwhile would get an empty volume. */
  async #remove(...names: string[]): Promise<void> {
    for (const name of names) this.#transfers.set(name, 'removed')
    try {
      for (const directory of await this.store.remove(...names)) this.drop(directory)
    } finally {
      for (const name of names) this.#transfers.delete(name)
    }
  }

  /** Removes the task's anonymous volumes. */
  async removeOwn(task: Pick<TaskRecord, 'mounts'>): Promise<void> {
    const own = task.mounts.filter(({ isOwn, type }) => type === 'volume' && isOwn === true)
    for (const { source = '' } of own) {
      if (this.#transfers.has(source)) continue // left for `volume prune`
      if (this.store.find(source) !== null && !this.#users.has(source)) await this.#remove(source)
    }
  }

  /** @throws ConflictError */
  prunable({ all, labels, labelsNot }: VolumePruneSpec): VolumeView[] {
    checkKnowsServices(this.#parts, 'volumes')
    const mounted = this.store.mountsInside()
    const unused = this.list().filter(volume => volume.tasks.length === 0 && volume.services === undefined
      && !mounted.has(volume.name) && (all || volume.isOwn) && !this.#isReserved(volume.name) && !this.#transfers.has(volume.name)
      && labels.every(label => hasLabel(volume.labels, label)) && !labelsNot.some(label => hasLabel(volume.labels, label)))
    const former = unused.find(({ name }) => Object.keys(this.store.usesOf(name)).length > 0)
    if (former !== undefined) checkHasLatestServices(this.#parts, former.name)
    return unused
  }

  async prune(spec: VolumePruneSpec, isChosen: (name: string) => boolean = () => true): Promise<string[]> {
    const names = this.prunable(spec).map(({ name }) => name).filter(isChosen)
    await this.#remove(...names)
    return names
  }

  /** The sizes of the volumes that store their data here. */
  sizesOf(volumes: readonly VolumeView[]): Promise<Sizes> {
    return directorySizes(volumes.filter(({ options }) => options === undefined).map(({ name }) => name),
      name => this.store.dataOf(name))
  }

  #services(): (volume: string) => string[] {
    return serviceVolumes(this.#parts, name => this.store.usesOf(name))
  }

  #viewOf(name: string, servicesOf = this.#services()): VolumeView | null {
    const found = this.store.find(name)
    if (found === null) return null
    const services = servicesOf(name)
    const { options, ...about } = { ...found, ...services.length > 0 && { services } }
    return { name, ...about, tasks: this.usersOf(name), ...options === undefined ? { mountpoint: this.store.dataOf(name) }
      : { mountpoint: this.mounted.pointOf(name, options),
        options: present({ ...options, o: options.o && withoutPasswords(options.o) }) } }
  }

  /** Deletes a prepared directory, unless it has become a volume. */
  drop(prepared: string): void {
    this.#clear(this.store.drop(prepared))
  }

  /** If deleting unnamed files fails, the next daemon tries again. */
  #clear(going: Promise<void>): void {
    going.catch(error => this.#parts.log.warn({ err: error }, 'failed to delete data of removed volume'))
  }
}

/** @throws UsageError */
export function checkVolumeName(name: string): void {
  if (VOLUME_NAME.test(name)) return
  throw new UsageError(`invalid volume name "${name}": use 1 to ${VOLUME_NAME_MAX} letters, digits, "_", "." `
    + 'and "-", starting with a letter or digit; for a host directory, use an absolute path', { name })
}

function isSame(a: VolumeOptions | undefined, b: VolumeOptions | undefined): boolean {
  return a?.type === b?.type && a?.device === b?.device && (a?.o ?? '') === (b?.o ?? '')
}

function volumesOf({ mounts }: Pick<TaskRecord, 'mounts'>): string[] {
  return mounts.flatMap(({ source, type }) => type === 'volume' && source !== undefined ? [source] : [])
}

const TOLD_MAX = 3

export function listOf(tasks: readonly string[]): string {
  const told = tasks.slice(0, TOLD_MAX).map(name => `"${name}"`).join(', ')
  return `task ${told}${tasks.length > TOLD_MAX ? ` and ${tasks.length - TOLD_MAX} more` : ''}`
}
