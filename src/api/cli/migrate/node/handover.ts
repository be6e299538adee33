// This node's part in passing services from one system to the other: it confirms that the old tasks have exited and
// released their ports, and copies volumes.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { ConflictError } from '../../../../base/errors.ts'
import { octetsText } from '../../../../base/text.ts'
import { SLOTS_LABEL } from '../../../../cluster/services/volume-rows.ts'
import { labelsHeader } from '../../../../daemon/runtime/volumes/archive-labels.ts'
import { pack } from '../../../../daemon/runtime/volumes/archive.ts'
import type { EngineVolume, Labels } from '../engine.ts'
import { MIGRATION_LABEL } from '../record.ts'
import { waitFor } from '../wait.ts'
import { hasProcess, type Host, listContainers, nameOf, type Port, SERVICE_ID_LABEL, volumesOf } from './host.ts'

const PROGRESS_MS = 5000
/** Other nodes may need long for their volumes. The command ends this wait when one of them fails. */
const OTHER_NODES_MS_MAX = 7 * 86_400_000

export type VolumeCopy = Readonly<{
  /** The ID of a tapmesh node. */
  node: string
  /** The names differ if they have a placeholder for an ID. */
  from: string
  to: string
  /** Those that have used it, such as "db.1". */
  slots: readonly string[]
  bytes: number
}>

export type TakeOverRequest = Readonly<{
  migration: string
  node: string
  /** IDs in Swarm. */
  services: readonly string[]
  ports: readonly Port[]
  /** Of all nodes. */
  copies: readonly VolumeCopy[]
}>

export async function takeOver(host: Host,
  { copies, migration, node, ports, services }: TakeOverRequest): Promise<void> {
  await waitFor(async () => {
    const running = (await listContainers(host.engine))
      .find(container => hasProcess(container) && services.includes(container.Labels?.[SERVICE_ID_LABEL] ?? ''))
    return running && `container ${nameOf(running)} still runs`
  })
  for (const copy of copies.filter(one => one.node === node)) await copyVolume(host, copy, migration)
  await waitForPorts(ports)
  // Each node places tasks by what it knows. One that has not learned of a copy would start that slot empty.
  await waitFor(async () => {
    const known = await host.client.clusterVolumes(true)
    const missing = copies.find(copy => !known.some(one => one.name === copy.to && one.node.id === copy.node))
    return missing && `volume "${missing.to}" is still unknown`
  }, OTHER_NODES_MS_MAX)
}

/** An import is atomic and includes the labels, so a volume with the label of this migration is complete. */
async function copyVolume(host: Host, copy: VolumeCopy, migration: string): Promise<void> {
  const { client, engine, progress } = host
  const { from, slots, to } = copy
  await checkUnused(host, from)
  const { Labels: given, Mountpoint, Options } = await engine.json<EngineVolume>(`/volumes/${from}`)
  const labels = { ...given, [MIGRATION_LABEL]: migration, ...slots.length > 0 && { [SLOTS_LABEL]: slots.join() } }
  const { device, o, type = '' } = Options ?? {}
  if (device !== undefined) {
    await client.createVolume({ name: to, labels, options: { type, device, o } })
    return
  }
  await waitFor(async () => {
    const found = (await client.volumes()).find(({ name }) => name === to)
    if (found?.labels[MIGRATION_LABEL] === migration) return undefined
    if (found !== undefined) throw new ConflictError(`tapmesh already has another volume "${to}"`)
    progress(`Copying volume ${to} (${octetsText(copy.bytes)})`)
    try {
      await client.importVolume(to, archiveOf(host, copy, Mountpoint, labels))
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

export type ReleaseRequest = Readonly<{ services: readonly string[]; ports: readonly Port[]; timeoutMs: number }>

/** Waits until this node has learned that these tapmesh services are removed, and their tasks have exited. */
export async function release({ client }: Host, { ports, services, timeoutMs }: ReleaseRequest): Promise<void> {
  await waitFor(async () => {
    const known = (await client.services()).find(({ name }) => services.includes(name))
    if (known !== undefined) return `service ${known.name} still exists`
    const task = (await client.tasks())
      .find(({ name, state }) => state !== 'exited' && services.some(service => name.startsWith(`${service}.`)))
    return task && `task ${task.name} still runs`
  }, timeoutMs)
  await waitForPorts(ports)
}

/** Both systems reserve a published port with a socket. */
async function waitForPorts(ports: readonly Port[]): Promise<void> {
  for (const { protocol, published } of ports) {
    await waitFor(async () => {
      const socket = protocol === 'tcp' ? createServer().listen(published, '0.0.0.0')
        : createSocket('udp4').bind(published)
      const isFree = await once(socket, 'listening').then(() => true, () => false)
      await new Promise<void>(resolve => socket.close(() => resolve()))
      return isFree ? undefined : `port ${published}/${protocol} is still in use`
    })
  }
}
