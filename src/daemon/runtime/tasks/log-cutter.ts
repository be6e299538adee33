// Limits plain logs: those of tasks that an earlier release started. Such a task writes to the file itself, so the end
// is copied to a second file and the log is truncated. Writers append, so they go on at zero.
import { statSync } from 'node:fs'
import { type FileHandle, open, rename, rm, truncate } from 'node:fs/promises'
import { messageOf } from '../../../base/errors.ts'
import type { Loop } from '../../../base/loop.ts'
import { errnoName } from '../../../base/storage-error.ts'
import type { Needs } from '../../network/parts.ts'
import type { TaskRecord } from '../../store/state.ts'
import { taskDirectory } from './files.ts'
import { logPath } from './log-files.ts'
import { isPlain } from './streams.ts'

type Parts = Needs<'config' | 'log' | 'loops' | 'state'>

/** How often the size of logs is checked. A task may write hundreds of MB in a second. */
const LOG_LOOK_MS = 1000
/** How much of a log's end is kept if the disk has no space for the full copy. */
const LOG_REST_OCTETS = 1 << 20
const CHUNK_OCTETS = 1 << 20

export class LogCutter {
  readonly #parts: Parts
  readonly #loop: Loop
  #plain: readonly TaskRecord[] = []

  constructor(parts: Parts) {
    this.#parts = parts
    this.#loop = parts.loops.add({ what: 'rotate the logs of tasks', severity: 'warning', everyMs: LOG_LOOK_MS },
      () => this.#look())
  }

  start(): void {
    this.#plain = this.#parts.state.tasks.list().filter(task => isPlain(taskDirectory(this.#parts, task)))
    if (this.#plain.length > 0) this.#loop.start()
  }

  stop(): void {
    this.#loop.stop()
  }

  async #look(): Promise<void> {
    const { config, log } = this.#parts
    for (const task of this.#plain.filter(({ pid }) => pid !== null)) {
      this.#loop.noteProgress()
      try {
        const octets = await cutLog(logPath(taskDirectory(this.#parts, task)),
          config.tasks.logOctetsMax)
        if (octets > 0) log.info({ task: task.name, bytes: octets, octets }, 'task log rotated')
      } catch (error) {
        const isGone = errnoName(error) === 'ENOENT' // just removed with its task
        if (!isGone) this.#loop.fail(new Error(`task ${task.name}: ${messageOf(error)}`))
      }
    }
  }
}

/**
 * Truncates the log `path` if it is longer than `octetsMax`. That much of its end is then in `path`.1, or only
 * LOG_REST_OCTETS if the disk has no space for more.
 * @returns its previous length in bytes, or 0 if it is unchanged
 */
export async function cutLog(path: string, octetsMax: number): Promise<number> {
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0
  if (size <= octetsMax) return 0
  const log = await open(path, 'r')
  try {
    await copyEnd(log, size - octetsMax, `${path}.new`)
    await rename(`${path}.new`, `${path}.1`)
    await truncate(path)
  } catch (error) {
    await rm(`${path}.new`, { force: true })
    if (!['ENOSPC', 'EDQUOT'].includes(errnoName(error) ?? '')) throw error
    await cutWithoutRoom(path, log)
  } finally {
    await log.close()
  }
  return size
}

/** Copies from offset `from` to the end, including a bounded amount of what is written meanwhile. */
async function copyEnd(log: FileHandle, from: number, target: string): Promise<void> {
  const copy = await open(target, 'w', 0o600)
  try {
    const { size } = await log.stat()
    const chunk = Buffer.allocUnsafe(CHUNK_OCTETS)
    for (let at = from; at < size + CHUNK_OCTETS;) {
      const { bytesRead } = await log.read(chunk, 0, chunk.length, at)
      if (bytesRead === 0) return
      await copy.writeFile(chunk.subarray(0, bytesRead))
      at += bytesRead
    }
  } finally {
    await copy.close()
  }
}

/** Holds the end in memory until truncating the log has freed space for it. */
async function cutWithoutRoom(path: string, log: FileHandle): Promise<void> {
  await rm(`${path}.1`, { force: true })
  const { size } = await log.stat()
  const rest = Buffer.alloc(Math.min(size, LOG_REST_OCTETS))
  const { bytesRead } = await log.read(rest, 0, rest.length, size - rest.length)
  await truncate(path)
  const copy = await open(`${path}.1`, 'w', 0o600)
  try {
    await copy.writeFile(rest.subarray(0, bytesRead))
  } catch (error) {
    // Another writer has filled the disk first. The log is truncated, which is what matters.
    if (errnoName(error) !== 'ENOSPC') throw error
  } finally {
    await copy.close()
  }
}
