// Keeps the file system of a volume with options mounted while tasks use it. The mount points are in the run directory,
// apart from the volumes, so removing a volume cannot reach the data. Nothing is recorded but the mount point of each
// task: after a restart, whatever no task uses is unmounted.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, realpathSync, rmdirSync } from 'node:fs'
import { basename } from 'node:path'
import { AbsentError, messageOf } from '../../../base/errors.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import { withoutPasswords } from '../../../base/redact.ts'
import { Turns } from '../../../base/turns.ts'
import type { VolumeOptions } from '../../../cluster/services/spec/volume-options.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import { mountCount } from '../../../kernel/namespace/mountpoints.ts'
import type { Needs } from '../../network/parts.ts'
import { hasEnded } from '../../store/task-phase.ts'

type Commands = typeof import('./mount-commands.ts')

/** A mount point that is being changed, or held for tasks that are about to start. */
type Busy = {
  /** Those who hold it or wait for a turn. */
  references: number
  holders: number
  readonly turns: Turns
  /** Shared by the tasks that start together, so that a dead server costs them one timeout. */
  attempt: Promise<void> | null
  /** The holders got a complete mount. */
  isReady: boolean
}

export type MountedVolume = Readonly<{
  point: string
  /** Copies the files of a directory into the volume, unless it has files or running tasks. */
  populate(source: string): Promise<void>
  /** Call it when the task is recorded, or will not start. */
  release(): void
}>

export class MountedVolumes {
  readonly #parts: Needs<'config' | 'log' | 'state'>
  readonly #cgroupOf: (id: string) => string | null
  readonly #commands: () => Promise<Commands>
  readonly #busy = new Map<string, Busy>()

  constructor(parts: Needs<'config' | 'log' | 'state'>, cgroupOf: (id: string) => string | null,
    commands = (): Promise<Commands> => import('./mount-commands.ts')) {
    this.#parts = parts
    this.#cgroupOf = cgroupOf
    this.#commands = commands
    parts.state.tasks.watch((_, after, before) => {
      if (before === undefined || (after !== undefined && !hasEnded(after))) return
      for (const { mountPoint } of before.mounts) if (mountPoint !== undefined) void this.#unmountUnused(mountPoint)
    })
  }

  /** It depends on the options, so that the old and new tasks of an update can run side by side. */
  pointOf(name: string, { device, o = '', type }: VolumeOptions): string {
    const digest = createHash('sha256').update(JSON.stringify([type, device, withoutPasswords(o)])).digest('hex')
    const { run } = this.#parts.config.paths
    return `${existsSync(run) ? realpathSync(run) : run}/volume-mounts/${name}.${digest.slice(0, 12)}`
  }

  /** Mounts a volume, or checks that it still responds. It may take long, so not in a turn. @throws AbsentError */
  async hold(name: string, options: VolumeOptions): Promise<MountedVolume> {
    const point = this.pointOf(name, options)
    const busy = this.#enter(point)
    const release = (): void => {
      busy.holders -= 1
      void this.#unmountUnused(point)
      this.#leave(point)
    }
    busy.holders += 1
    try {
      await (busy.attempt ??= busy.turns.run(() => this.#mount(point, options, busy)).finally(() => {
        busy.attempt = null
      }))
    } catch (error) {
      release()
      throw new AbsentError(`cannot mount volume "${name}" (type ${options.type || 'none'}, device ${options.device}) on `
        + `${this.#parts.config.node.name}: ${messageOf(error)}; check its options, and that the node can reach the `
        + 'device', { name })
    }
    return { point, release, populate: source => busy.turns.run(async () => {
      if (!this.#isUsed(point)) await (await this.#commands()).populateVolume(point, source)
    }) }
  }

  /** Unmounts what an earlier daemon has left. Call it when its tasks are restored. */
  async sweep(): Promise<void> {
    const directory = `${this.#parts.config.paths.run}/volume-mounts`
    if (!existsSync(directory)) return
    await Promise.all(readdirSync(directory).map(name => this.#unmountUnused(`${realpathSync(directory)}/${name}`)))
  }

  async #mount(point: string, options: VolumeOptions, busy: Busy): Promise<void> {
    const commands = await this.#commands()
    if ((busy.isReady || this.#isUsed(point)) && mountCount(point) > 0) await commands.probeVolume(point)
    else {
      await this.#unmount(point) // it may be half made
      makeDirectory(point, 0o700)
      await commands.mountVolume(point, options, this.#cgroupOf(`mount-${basename(point)}`))
    }
    busy.isReady = true
  }

  async #unmountUnused(point: string): Promise<void> {
    const busy = this.#enter(point)
    try {
      await busy.turns.run(async () => {
        if (busy.holders > 0 || this.#isUsed(point)) return
        busy.isReady = false
        await this.#unmount(point)
      })
    } catch (error) {
      this.#parts.log.warn({ path: point, err: error }, 'failed to unmount unused volume')
    } finally {
      this.#leave(point)
    }
  }

  async #unmount(point: string): Promise<void> {
    for (let count = mountCount(point); count > 0; count--) await (await this.#commands()).unmountVolume(point)
    unlessMissing(() => rmdirSync(point))
  }

  #isUsed(point: string): boolean {
    return this.#parts.state.tasks.list()
      .some(task => !hasEnded(task) && task.mounts.some(({ mountPoint }) => mountPoint === point))
  }

  #enter(point: string): Busy {
    const busy = this.#busy.get(point)
      ?? { references: 0, holders: 0, turns: new Turns(1), attempt: null, isReady: false }
    busy.references += 1
    this.#busy.set(point, busy)
    return busy
  }

  #leave(point: string): void {
    if (--this.#busy.get(point)!.references === 0) this.#busy.delete(point)
  }
}
