// Volumes on disk: VOLUMES/NAME/_data has the files, and volume.json beside it the metadata. A volume is built
// elsewhere and then renamed, so everything with a name is complete; removal takes the name away first.
import { chmodSync, chownSync, mkdirSync, readdirSync, realpathSync, renameSync, rmSync, type Stats, statSync } from 'node:fs'
import { z } from 'zod'
import { makeDirectoryWith, saveFile, syncPath } from '../../../base/durable-files.ts'
import { LimitError } from '../../../base/errors.ts'
import { makeTaskId } from '../../../base/ids.ts'
import { parseJson } from '../../../base/parse-json.ts'
import { firstNames, readOrEmpty, unlessMissing } from '../../../base/read-file.ts'
import { errnoName, isThere } from '../../../base/storage-error.ts'
import { VOLUME_NAME } from '../../../cluster/services/spec/mounts.ts'
import { volumeOptions } from '../../../cluster/services/spec/volume-options.ts'
import { type VolumeUses, volumeUses } from '../../../cluster/services/volume-rows.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import { mountpointsIn } from '../../../kernel/namespace/mountpoints.ts'
import { removeTree } from '../../../kernel/process/remove-tree.ts'
import { runTreeCommand } from '../../../kernel/process/tree-command.ts'
import { Disk } from '../../store/disk.ts'

/** The most volumes on one node. */
export const VOLUMES_MAX = 4096
/** How long files may be copied into a new volume. */
export const COPY_MS_MAX = 600_000
/** To mount or unmount a volume with options, or to get a response from it. */
export const MOUNT_MS_MAX = 60_000
const DATA = '_data'
const FACTS = 'volume.json'
const USES = 'uses.json'
/** Beside the volumes: a copy of the uses of each, by which its loss is noticed. */
const USED = 'used-volumes'
/** Volumes are built and deleted here. No volume name starts with a dot. */
const WORKSHOP = '.work'

const facts = z.object({
  createdAt: z.string(),
  labels: z.record(z.string(), z.string()).default({}),
  /** An anonymous volume, which is removed with its task. */
  isOwn: z.boolean().default(false),
  /** With these, its data is not here: mounted.ts. */
  options: volumeOptions.optional(),
})
export type VolumeFacts = z.output<typeof facts>

const volumesFolder = (state: string): string => `${state}/volumes`

/**
 * The directory that tasks see.
 * @param state the daemon's state directory
 */
export function volumeData(state: string, name: string): string {
  return dataIn(`${volumesFolder(state)}/${name}`)
}

/** @param folder the directory of a volume, or one that is prepared for a volume */
export const dataIn = (folder: string): string => `${folder}/${DATA}`

export class VolumeStore {
  /** Called when a volume has been created, described or removed. */
  onChange: (name: string) => void = () => {}
  onEvent: (action: 'create' | 'destroy', name: string) => void = () => {}
  readonly #state: string
  readonly #folder: string
  readonly #used: string
  readonly #disk: Disk
  /** The uses that wait for the disk, by volume. */
  readonly #newUses = new Map<string, VolumeUses>()
  /** What expect() has not saved yet. */
  readonly #expected = new Map<string, VolumeUses>()

  constructor(state: string, disk = new Disk()) {
    this.#disk = disk
    this.#state = state
    this.#folder = volumesFolder(state)
    this.#used = `${state}/${USED}`
  }

  names(): string[] {
    return unlessMissing(() => readdirSync(this.#folder))?.filter(name => VOLUME_NAME.test(name)).sort() ?? []
  }

  /** The directory of all volumes, which is created if there is none yet. */
  directory(): string {
    makeDirectory(this.#folder, 0o700)
    return this.#folder
  }

  dataOf(name: string): string {
    return volumeData(this.#state, name)
  }

  /** Returns null if there is no such volume. */
  find(name: string): VolumeFacts | null {
    const found = VOLUME_NAME.test(name) ? statSync(`${this.#folder}/${name}`, { throwIfNoEntry: false }) : undefined
    if (found === undefined) return null
    // A directory without valid metadata was created by hand.
    return parseJson(readOrEmpty(`${this.#folder}/${name}/${FACTS}`), facts)
      ?? { createdAt: found.birthtime.toISOString(), labels: {}, isOwn: false }
  }

  /** The slots of services that have used a volume. */
  usesOf(name: string): VolumeUses {
    return this.#newUses.get(name) ?? parseJson(readOrEmpty(`${this.#folder}/${name}/${USES}`), volumeUses)
      ?? this.#expected.get(name) ?? parseJson(readOrEmpty(`${this.#used}/${name}`), volumeUses) ?? {}
  }

  /** They count at once, and the row that publishes them waits for the disk. */
  setUses(name: string, uses: VolumeUses): Promise<void> {
    this.#newUses.set(name, uses)
    return this.#disk.run(async () => {
      if (this.find(name) === null) return // removed meanwhile
      await saveFile(`${this.#folder}/${name}`, { name: USES, text: JSON.stringify(uses), mode: 0o600 })
      if (this.find(name)?.options === undefined) await this.#markUsed(name, uses)
    }).finally(() => {
      if (this.#newUses.get(name) === uses) this.#newUses.delete(name)
    })
  }

  /** Resolves when the changes so far have ended. */
  async settled(): Promise<void> {
    await this.#disk.lastJob
  }

  /** Whether the volume had data that counts, and its directory is gone although the volume was never removed. */
  isLost(name: string): boolean {
    return VOLUME_NAME.test(name) && this.find(name) === null
      && (this.#expected.has(name) || isThere(`${this.#used}/${name}`))
  }

  lostNames(): string[] {
    const used = new Set([...unlessMissing(() => readdirSync(this.#used)) ?? [], ...this.#expected.keys()])
    return [...used].filter(name => this.isLost(name))
  }

  /** Whether this disk has no record of the volumes that the node had, so that only the cluster's tables know them. */
  get isNewDisk(): boolean {
    return !isThere(this.#used)
  }

  /** The cluster's tables list a volume with data on this node. @param uses undefined: they no longer do */
  expect(name: string, uses: VolumeUses | undefined): void {
    if (uses === undefined || !VOLUME_NAME.test(name)) this.#expected.delete(name)
    else this.#expected.set(name, uses)
  }

  /** Call it once those tables have every change. Afterwards the disk is not new. */
  async saveExpected(): Promise<void> {
    if (this.#expected.size === 0) return makeDirectory(this.#used, 0o700)
    await this.#disk.run(() => this.#saveExpected())
  }

  async #saveExpected(): Promise<void> {
    // A volume that was imported meanwhile takes the place of the lost one.
    const marked = [...this.#expected].filter(([name, uses]) => {
      const found = this.find(name)
      return found === null || (found.options === undefined && Object.keys(uses).length > 0)
    })
    if (this.isNewDisk) {
      await makeDirectoryWith(this.#used, marked.map(([name, uses]) => ({ name, text: JSON.stringify(uses), mode: 0o600 })))
    } else if (marked.length > 0) {
      for (const [name, uses] of marked) await this.#writeMark(name, uses)
      await syncPath(this.#used)
    }
    this.#expected.clear()
  }

  /** From now on, their absence does not count as a loss. */
  forget(...names: string[]): Promise<void> {
    return this.#change(names, () => this.#forget(names))
  }

  #change(names: readonly string[], job: () => Promise<void>): Promise<void> {
    return this.#disk.run(job).finally(() => names.forEach(name => this.onChange(name)))
  }

  async #forget(names: readonly string[]): Promise<void> {
    for (const name of names) this.#expected.delete(name)
    const used = names.map(name => `${this.#used}/${name}`).filter(isThere)
    for (const path of used) rmSync(path)
    if (used.length > 0) await syncPath(this.#used)
  }

  async #markUsed(name: string, uses: VolumeUses): Promise<void> {
    // The directory must not appear without the others, or their loss would go unnoticed after a crash.
    if (this.isNewDisk && this.#expected.size > 0) return void this.#expected.set(name, uses)
    makeDirectory(this.#used, 0o700)
    await this.#writeMark(name, uses)
  }

  async #writeMark(name: string, uses: VolumeUses): Promise<void> {
    // The usual temporary name, NAME.new, could be that of another volume.
    await saveFile(this.#used, { name: '.next', text: JSON.stringify(uses), mode: 0o600 })
    renameSync(`${this.#used}/.next`, `${this.#used}/${name}`)
  }

  /** By volume: a file system that a user has mounted in it. Removing the volume would move that mount. */
  mountsInside(): Map<string, string> {
    const folder = `${unlessMissing(() => realpathSync.native(this.#folder)) ?? this.#folder}/`
    const points = mountpointsIn(readOrEmpty('/proc/self/mountinfo')).filter(point => point.startsWith(folder))
    return new Map(points.map(point => [point.slice(folder.length).split('/')[0]!, point]))
  }

  isEmpty(name: string): boolean {
    return !unlessMissing(() => firstNames(this.dataOf(name), 1))?.length
  }

  /**
   * Prepares an unnamed, empty volume directory with this owner and mode.
   * @returns its path
   */
  prepare({ gid, mode, uid }: Pick<Stats, 'gid' | 'mode' | 'uid'>): string {
    const at = this.#makeWorkFolder()
    mkdirSync(dataIn(at))
    chownSync(dataIn(at), uid, gid)
    chmodSync(dataIn(at), mode & 0o7777)
    return at
  }

  /**
   * Prepares one with all files of `source`.
   * @throws Error if cp(1) fails or times out
   */
  async copy(source: string): Promise<string> {
    const at = this.#makeWorkFolder()
    for (const command of ['cp -aT -- "$1" "$2"', 'sync -f -- "$2"']) {
      const { exitCode, output } = await runTreeCommand(command, [source, dataIn(at)], { timeoutMs: COPY_MS_MAX })
      if (exitCode === 0) continue
      this.#dropQuietly(at)
      throw new Error(exitCode === null ? `copy timed out after ${COPY_MS_MAX / 60_000} minutes` : output.trim())
    }
    return at
  }

  /**
   * Creates a volume, or fills an empty one. One that has files is unchanged.
   * @param prepared from prepare() or copy()
   * @throws LimitError if there are already VOLUMES_MAX
   */
  settle(name: string, about: VolumeFacts, prepared: string): Promise<void> {
    return this.#change([name], () => this.#settle(name, about, prepared))
  }

  async #settle(name: string, about: VolumeFacts, prepared: string): Promise<void> {
    if (this.find(name) !== null) {
      try {
        renameSync(dataIn(prepared), this.dataOf(name))
        await syncPath(`${this.#folder}/${name}`)
      } catch (error) {
        // It has files, or has been given these already.
        if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(errnoName(error) ?? '')) throw error
      }
      return
    }
    if (this.names().length >= VOLUMES_MAX) {
      throw new LimitError(`limit of ${VOLUMES_MAX} volumes on this node reached; `
        + 'run `tapmesh volume prune --all` to remove unused volumes', { name })
    }
    await saveFile(prepared, { name: FACTS, text: JSON.stringify(about), mode: 0o600 })
    renameSync(prepared, `${this.#folder}/${name}`)
    await syncPath(this.#folder)
    this.onEvent('create', name)
  }

  /** Replaces the facts of an existing volume. */
  describe(name: string, about: VolumeFacts): Promise<void> {
    return this.#change([name], () =>
      saveFile(`${this.#folder}/${name}`, { name: FACTS, text: JSON.stringify(about), mode: 0o600 }))
  }

  /** Takes their names away, with one sync for all. @returns their directories, for drop() */
  async remove(...names: string[]): Promise<string[]> {
    const gone: string[] = []
    if (names.length === 0) return gone
    await this.#change(names, async () => {
      await this.#forget(names)
      makeDirectory(`${this.#folder}/${WORKSHOP}`, 0o700)
      for (const name of names) {
        const at = `${this.#folder}/${WORKSHOP}/${makeTaskId()}`
        renameSync(`${this.#folder}/${name}`, at)
        gone.push(at)
        this.onEvent('destroy', name)
      }
      await syncPath(this.#folder)
    }).catch((error: unknown) => {
      for (const at of gone) this.#dropQuietly(at)
      throw error
    })
    return gone
  }

  /** Deletes an unnamed directory. */
  drop(prepared: string): Promise<void> {
    return removeTree(prepared)
  }

  /** After another error. If this fails too, the next sweep reports it. */
  #dropQuietly(at: string): void {
    this.drop(at).catch(() => {})
  }

  /** Deletes the unfinished directories of an earlier daemon. */
  async sweep(): Promise<void> {
    const workshop = `${this.#folder}/${WORKSHOP}`
    await Promise.all((unlessMissing(() => readdirSync(workshop)) ?? []).map(name => this.drop(`${workshop}/${name}`)))
  }

  #makeWorkFolder(): string {
    const at = `${this.#folder}/${WORKSHOP}/${makeTaskId()}`
    makeDirectory(at, 0o700)
    return at
  }
}
