// Export and import of a volume. Each locks the volume from its checks to its end.
import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { errnoName, unwritable } from '../../../base/storage-error.ts'
import { labelsHeader, readLabels } from './archive-labels.ts'
import { ArchiveError, pack, unpack } from './archive.ts'
import { dataIn } from './store.ts'
import type { VolumeView } from './views.ts'
import { checkVolumeName, EMPTY_FOLDER, listOf, type Volumes } from './volumes.ts'

export async function* exportVolume(volumes: Volumes, name: string, force: boolean,
  signal: AbortSignal): AsyncGenerator<Buffer> {
  const { labels } = volumes.get(name)
  checkIsLocal(volumes, name)
  const writers = volumes.runningUsersOf(name, 'write')
  if (writers.length > 0 && !force) {
    throw new ConflictError(
      `volume "${name}" is mounted writable by ${listOf(writers)}, so a copy could be corrupt; `
        + 'stop the task or scale its service to 0, or specify --force',
      { name },
    )
  }
  const unlock = volumes.lock(name, 'exported')
  try {
    // Sent with the first data, so that an early failure can still be the response.
    let header: Buffer | null = labelsHeader(labels)
    for await (const chunk of pack(volumes.dataOf(name), force, signal)) {
      yield header === null ? chunk : Buffer.concat([header, chunk])
      header = null
    }
  } catch (error) {
    throw error instanceof ArchiveError ? new ArchiveError(`cannot export volume "${name}": ${error.message}`) : error
  } finally {
    unlock()
  }
}

export async function importVolume(volumes: Volumes, name: string, source: AsyncIterable<Buffer>, wallMs: () => number,
  signal: AbortSignal): Promise<VolumeView> {
  checkVolumeName(name)
  checkIsFillable(volumes, name)
  const unlock = volumes.lock(name, 'imported')
  let prepared: string | null = null
  try {
    const { archive, labels } = await readLabels(source)
    // podman's archives omit the top directory, which then keeps the owner and mode of the empty volume.
    prepared = volumes.store.prepare(statSync(volumes.dataOf(name), { throwIfNoEntry: false }) ?? EMPTY_FOLDER)
    await unpack(archive, dataIn(prepared), labels === null, signal)
    await volumes.store.settled() // its creation may have started before the lock
    checkIsFillable(volumes, name)
    const found = volumes.store.find(name)
    const about = { createdAt: new Date(wallMs()).toISOString(), isOwn: false, ...found }
    const facts = { ...about, labels: { ...labels, ...found?.labels } }
    if (found !== null) await volumes.store.describe(name, facts)
    await volumes.settle(name, facts, prepared)
    return volumes.get(name)
  } catch (error) {
    if (prepared !== null) volumes.drop(prepared)
    if (/^(?:ENOSPC|EDQUOT)$/.test(errnoName(error) ?? '')) throw unwritable(dirname(volumes.dataOf(name)), error)
    throw error instanceof ArchiveError ? new ArchiveError(`cannot import volume "${name}": ${error.message}`) : error
  } finally {
    unlock()
  }
}

function checkIsLocal(volumes: Volumes, name: string): void {
  const options = volumes.store.find(name)?.options
  if (options === undefined) return
  throw new UsageError(
    `volume "${name}" has driver options, so tapmesh does not store its data; copy the files of ${options.device} `
      + 'directly, or through a task that mounts the volume',
    { name },
  )
}

function checkIsFillable(volumes: Volumes, name: string): void {
  checkIsLocal(volumes, name)
  if (!volumes.store.isEmpty(name)) {
    throw new ConflictError(
      `volume "${name}" already has data on this node; import under another name, or delete that data with `
        + `\`tapmesh volume rm ${name}\``,
      { name },
    )
  }
  const users = volumes.runningUsersOf(name, 'any')
  if (users.length > 0) {
    throw new ConflictError(`volume "${name}" is in use by ${listOf(users)}; stop the task first`, { name })
  }
}
