// This node's part in passing services from one system to the other: it confirms that the old tasks have exited and
// released their ports, and copies volumes.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { waitFor } from '../wait.ts'
import { hasProcess, type Host, listContainers, nameOf, type Port, SERVICE_ID_LABEL } from './host.ts'
import { copyVolumes, type VolumeCopy } from './volumes.ts'

/** Other nodes may need long for their volumes. The command ends this wait when one of them fails. */
const OTHER_NODES_MS_MAX = 7 * 86_400_000

export type TakeOverRequest = Readonly<{
  node: string
  /** IDs in Swarm. */
  services: readonly string[]
  ports: readonly Port[]
  /** Of all nodes. */
  copies: readonly VolumeCopy[]
  /** Those that were made before the stop. */
  copied: readonly Pick<VolumeCopy, 'node' | 'to'>[]
}>

export async function takeOver(host: Host,
  { copied, copies, node, ports, services }: TakeOverRequest): Promise<void> {
  await waitFor(async () => {
    const running = (await listContainers(host.engine))
      .find(container => hasProcess(container) && services.includes(container.Labels?.[SERVICE_ID_LABEL] ?? ''))
    return running && `container ${nameOf(running)} still runs`
  })
  await copyVolumes(host, { copies: copies.filter(one => one.node === node) })
  await waitForPorts(ports)
  // Each node places tasks by what it knows. One that has not learned of a copy would start that slot empty.
  await waitFor(async () => {
    const known = await host.client.clusterVolumes(true)
    const missing = [...copied, ...copies].find(copy =>
      !known.some(one => one.name === copy.to && one.node.id === copy.node)
    )
    return missing && `volume "${missing.to}" is still unknown`
  }, OTHER_NODES_MS_MAX)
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
