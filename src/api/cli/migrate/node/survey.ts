// Lists the Docker volumes of this node, with their sizes and what would prevent a copy.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { messageOf } from '../../../../base/errors.ts'
import { withoutPasswords } from '../../../../base/redact.ts'
import { storageProblem } from '../../../../cluster/services/spec/volume-storage.ts'
import { SLOTS_LABEL } from '../../../../cluster/services/volume-rows.ts'
import { labelsHeader } from '../../../../daemon/runtime/volumes/archive-labels.ts'
import { checkVolumeName } from '../../../../daemon/runtime/volumes/volumes.ts'
import { check } from '../../../http/http.ts'
import { volumeCreate } from '../../../schema/schema.ts'
import type { EngineVolume } from '../engine.ts'
import { MIGRATION_LABEL } from '../record.ts'
import { ANONYMOUS_VOLUME, type Host } from './host.ts'
import { optionsOf } from './volumes.ts'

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
