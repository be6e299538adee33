// Surveys and copies the Docker volumes of this node.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { ConflictError, messageOf } from '../../../../base/errors.ts'
import { withoutPasswords } from '../../../../base/redact.ts'
import { octetsText } from '../../../../base/text.ts'
import { storageProblem } from '../../../../cluster/services/spec/volume-storage.ts'
import { SLOTS_LABEL } from '../../../../cluster/services/volume-rows.ts'
import { labelsHeader } from '../../../../daemon/runtime/volumes/archive-labels.ts'
import { pack } from '../../../../daemon/runtime/volumes/archive.ts'
import { checkVolumeName } from '../../../../daemon/runtime/volumes/volumes.ts'
import { check } from '../../../http/http.ts'
import { volumeCreate } from '../../../schema/schema.ts'
import type { EngineVolume, Labels } from '../engine.ts'
import { MIGRATION_LABEL } from '../record.ts'
import { waitFor } from '../wait.ts'
import { ANONYMOUS_VOLUME, hasProcess, type Host, listContainers, nameOf, volumesOf } from './host.ts'

const PROGRESS_MS = 5000
const BLOCK_BYTES = 512

export type VolumeReport = Readonly<{
  name: string
  /** null: its files are not on this node, or not in Docker's directory. */
  bytes: number | null
  /** The last change of any of its files, in seconds since 1970. */
  changedAt: number
  /** Of one that mounts a file system. They have no password. */
  options?: Readonly<{ type: string; device: string; o: string }> | undefined
  /** Why it cannot be copied, and what to do. */
  fault: string | null
}>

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

export async function surveyVolumes({ engine }: Host, withFiles: boolean): Promise<VolumeReport[]> {
  const { Volumes } = await engine.json<{ Volumes: EngineVolume[] | null }>('/volumes')
  const reports: VolumeReport[] = []
  for (const volume of (Volumes ?? []).filter(({ Name }) => !ANONYMOUS_VOLUME.test(Name))) {
    const options = optionsOf(volume)
    const files = withFiles && volume.Driver === 'local' && options === undefined ? await surveyFiles(volume.Mountpoint)
      : undefined
    const device = files?.hasDevice ? await deviceIn(volume.Mountpoint) : ''
    reports.push({ name: volume.Name, bytes: files?.bytes ?? null, changedAt: files?.changedAt ?? 0,
      options: options && { ...options, o: withoutPasswords(options.o ?? '') },
      fault: faultOf(volume)
        ?? (device === '' ? null : `device files cannot be copied; remove them, such as ${device}`) })
  }
  return reports
}

function optionsOf(
  { Driver, Options }: EngineVolume,
): { type: string; device: string; o?: string | undefined } | undefined {
  const { device, o, type = '' } = Options ?? {}
  return Driver !== 'local' || device === undefined ? undefined : { type, device, o }
}

/** With the checks that the daemon makes when it creates the volume. */
function faultOf(volume: EngineVolume): string | null {
  const { Driver, Name: name } = volume
  if (Driver !== 'local') return `its driver "${Driver}" is not supported; use a local volume or a bind mount`
  const [labels, options] = [volume.Labels ?? {}, optionsOf(volume)]
  try {
    checkVolumeName(name)
    check(volumeCreate, { name, options, labels: { ...labels, [MIGRATION_LABEL]: '', [SLOTS_LABEL]: '' } })
    labelsHeader(labels)
    return storageProblem(options, labels)
  } catch (error) {
    return messageOf(error)
  }
}

/** The exit code of find(1) does not count: it fails if a file disappears meanwhile. */
async function surveyFiles(directory: string): Promise<{ bytes: number; changedAt: number; hasDevice: boolean }> {
  const find = spawn('find', [directory, '-printf', '%y %b %n %C@\\n'], { stdio: ['ignore', 'pipe', 'ignore'] })
  const found = { bytes: 0, changedAt: 0, hasDevice: false }
  createInterface({ input: find.stdout }).on('line', line => {
    const [type, blocks, links, changedAt] = line.split(' ')
    found.bytes += Number(blocks) * BLOCK_BYTES / (type === 'd' ? 1 : Number(links) || 1)
    found.changedAt = Math.max(found.changedAt, Number(changedAt))
    found.hasDevice ||= type === 'b' || type === 'c'
  })
  await once(find, 'close')
  return { ...found, bytes: Math.round(found.bytes) }
}

async function deviceIn(directory: string): Promise<string> {
  const find = spawn('find', [directory, '-type', 'b,c', '-print', '-quit'], { stdio: ['ignore', 'pipe', 'ignore'] })
  return (await text(find.stdout)).trim()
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
