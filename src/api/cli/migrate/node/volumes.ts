// Copies the Docker volumes of this node.
import { ConflictError } from '../../../../base/errors.ts'
import { octetsText } from '../../../../base/text.ts'
import { SLOTS_LABEL } from '../../../../cluster/services/volume-rows.ts'
import { labelsHeader } from '../../../../daemon/runtime/volumes/archive-labels.ts'
import { pack } from '../../../../daemon/runtime/volumes/archive.ts'
import type { EngineVolume, Labels } from '../engine.ts'
import { MIGRATION_LABEL } from '../record.ts'
import { waitFor } from '../wait.ts'
import { hasProcess, type Host, listContainers, nameOf, volumesOf } from './host.ts'

const PROGRESS_MS = 5000

export type VolumeCopy = Readonly<{
  /** The ID of a tapmesh node. */
  node: string
  /** The names differ if they have a placeholder for an ID. */
  from: string
  to: string
  /** Those that have used it, such as "db.1". */
  slots: readonly string[]
  bytes: number
  /** The value of its label MIGRATION_LABEL, which shows that a volume is this copy. */
  mark: string
}>

export function optionsOf(
  { Driver, Options }: EngineVolume,
): { type: string; device: string; o?: string | undefined } | undefined {
  const { device, o, type = '' } = Options ?? {}
  return Driver !== 'local' || device === undefined ? undefined : { type, device, o }
}

export async function copyVolumes(host: Host, { copies }: Readonly<{ copies: readonly VolumeCopy[] }>): Promise<void> {
  for (const copy of copies) await copyVolume(host, copy)
}

/** An import is atomic and includes the labels, so a volume with the mark of this copy is complete. */
async function copyVolume(host: Host, copy: VolumeCopy): Promise<void> {
  const { client, engine, progress } = host
  const { from, mark, slots, to } = copy
  const volume = await engine.json<EngineVolume>(`/volumes/${from}`)
  const labels = { ...volume.Labels, [MIGRATION_LABEL]: mark, ...slots.length > 0 && { [SLOTS_LABEL]: slots.join() } }
  const options = optionsOf(volume)
  await checkUnused(host, from)
  if (options !== undefined) {
    await client.createVolume({ name: to, labels, options })
    return
  }
  await waitFor(async () => {
    const found = (await client.volumes()).find(({ name }) => name === to)
    if (found?.labels[MIGRATION_LABEL] === mark) return undefined
    if (found !== undefined) throw new ConflictError(`tapmesh already has another volume "${to}"`)
    progress(`Copying volume ${to} (${octetsText(copy.bytes)})`)
    try {
      await client.importVolume(to, archiveOf(host, copy, volume.Mountpoint, labels))
      return undefined
    } catch (error) {
      // The job of an interrupted run has not ended yet.
      if (error instanceof ConflictError && error.message.includes('is being imported')) return error.message
      throw error
    }
  })
}

/** The daemon keeps nothing of an archive that ends with an error. */
async function* archiveOf(host: Host, { bytes, from, to }: VolumeCopy, directory: string,
  labels: Labels): AsyncGenerator<Buffer> {
  yield labelsHeader(labels)
  let sentBytes = 0
  let shownMs = performance.now()
  for await (const chunk of pack(directory, false, new AbortController().signal)) {
    yield chunk
    sentBytes += chunk.length
    if (performance.now() - shownMs < PROGRESS_MS) continue
    shownMs = performance.now()
    host.progress(`Copied ${octetsText(sentBytes)} of ${octetsText(Math.max(bytes, sentBytes))} of volume ${to}`)
  }
  await checkUnused(host, from)
}

async function checkUnused({ engine }: Host, volume: string): Promise<void> {
  const user = (await listContainers(engine)).find(one => hasProcess(one) && volumesOf(one).includes(volume))
  if (user !== undefined) throw new ConflictError(`container ${nameOf(user)} uses volume "${volume}"; stop it`)
}
