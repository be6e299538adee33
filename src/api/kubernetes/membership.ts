// Keeps this node in the tapmesh cluster that the DaemonSet's Secret names.
//
// A node that finds the Secret empty creates a cluster and the pod network, and only then publishes them, by
// compare-and-swap. A node that loses this race leaves its own cluster and joins the winner's. Every pass starts from
// the Secret and the daemon's state, so it can be interrupted anywhere. All nodes are managers: each could read the
// manager token anyway, and address leases then depend on no particular node.
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../base/clock.ts'
import { ConflictError, messageOf, NotFoundError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import type { Client, NetworkView, NodeView } from '../client.ts'
import { tasksOfContainers } from '../engines/containers.ts'
import type { ClusterRecord, Kubernetes } from './api.ts'
import { type AgentOptions, toNodeName } from './options.ts'

export const POD_NETWORK = 'pods'
/** A node that is down and has no DaemonSet pod for this long was deleted. A replaced pod is absent briefly. */
export const ABSENT_MS = 120_000

type Parts = Readonly<{ client: Client; kubernetes: Kubernetes; clock: Clock; log: Log }>
type Options = Pick<AgentOptions, 'nodeName' | 'subnet' | 'subnet6' | 'encrypted'>

export class Membership {
  readonly #parts: Parts
  readonly #options: Options
  /** Since when each node, by ID, or the whole cluster has been absent. */
  #absentSinceMs = new Map<string, number>()
  #joinAttempts = 0

  constructor(parts: Parts, options: Options) {
    this.#parts = parts
    this.#options = options
  }

  /**
   * One pass.
   * @returns whether this node is in the cluster; false: the next pass continues
   * @throws why it cannot serve the pod network now
   */
  async reconcile(): Promise<boolean> {
    const { client, kubernetes } = this.#parts
    const { record, version } = await kubernetes.read()
    const own = await client.cluster()
    if (record === null) {
      // Kubernetes may replace most nodes at once, and new ones must still be able to join.
      if (own === null) await client.initCluster({ name: 'kubernetes', onPartition: 'continue' })
      if (!await this.#publishFirst(version)) return false
    } else if (own?.id === record.id) {
      await this.#maintain(record, version)
    } else {
      if (own !== null) await this.#leave(own.id, record.id)
      if (!await this.#join(record, version)) return false
    }
    this.#checkNetwork(await this.#network())
    return true
  }

  async #publishFirst(version: string): Promise<boolean> {
    const { client, kubernetes, log } = this.#parts
    const { encrypted, subnet, subnet6 } = this.#options
    if (await this.#network() === undefined) {
      await client.createNetwork({ name: POD_NETWORK, subnet, encrypted, ...subnet6 && { ipv6: true, subnet6 } })
    }
    const record = await this.#record()
    const isFirst = await kubernetes.write(record, version)
    if (isFirst) log.info({ cluster: record.id }, 'cluster published in the Secret')
    return isFirst
  }

  async #leave(ownId: string, wantedId: string): Promise<void> {
    const { client } = this.#parts
    // Their addresses may be in use in the other cluster.
    if ((await tasksOfContainers(client)).length > 0) {
      throw new ConflictError(`this node has pods in tapmesh cluster ${ownId}, but the Secret names cluster `
        + `${wantedId}; drain and reboot this node to move it there`)
    }
    await client.leaveCluster(true)
  }

  async #join(record: ClusterRecord, version: string): Promise<boolean> {
    const { client, kubernetes, log } = this.#parts
    const others = record.members.filter(({ name }) => name !== this.#options.nodeName)
    let failure = 'it has no other nodes'
    if (others.length > 0) {
      const { address, name } = others[this.#joinAttempts++ % others.length]!
      try {
        await client.joinCluster({ token: record.token, seeds: [address] })
        return true
      } catch (error) {
        failure = `${name}: ${messageOf(error)}`
      }
    }
    // This node has lost its state. If all nodes have, the list becomes empty.
    if (others.length < record.members.length) {
      await kubernetes.write({ ...record, members: others }, version)
      return false
    }
    // An unreachable node may return with its pods, so only the deletion of all nodes ends a cluster.
    const present = await this.#presentNames()
    if (this.#longAbsent(others.some(({ name }) => present.has(name)) ? [] : [record.id]).length === 0) {
      throw new ConflictError(`cannot join the cluster: ${failure}. If its nodes are gone, delete them from `
        + `Kubernetes; a new cluster then starts after ${ABSENT_MS / 1000} seconds`)
    }
    if (await kubernetes.write(null, version)) log.warn({ cluster: record.id }, 'all nodes of the cluster are gone')
    return false
  }

  /** The leader removes deleted nodes, and keeps the Secret current: each removal rotates the token. */
  async #maintain(record: ClusterRecord, version: string): Promise<void> {
    const { client, kubernetes, log } = this.#parts
    const nodes = await this.#managers()
    if (!nodes.some(({ managerStatus, self }) => self && managerStatus === 'Leader')) return this.#absentSinceMs.clear()
    const down = nodes.filter(({ status }) => status === 'Down')
    const present = down.length === 0 ? new Set() : await this.#presentNames()
    const deleted = this.#longAbsent(down.filter(({ name }) => !present.has(name)).map(({ id }) => id))
    const ready = new Set(nodes.filter(({ status }) => status === 'Ready').map(({ name }) => name))
    // One in each pass, because each removal also replaces the keys.
    const gone = down.find(({ id, name }) => deleted.includes(id) || ready.has(name))
    if (gone !== undefined) {
      await client.removeNode(gone.id)
      log.info({ member: gone.name, id: gone.id }, 'deleted or reinstalled node removed')
    }
    const current = await this.#record()
    if (!isDeepStrictEqual(current, record)) await kubernetes.write(current, version)
  }

  #checkNetwork(network: NetworkView | undefined): void {
    const { encrypted, subnet, subnet6 } = this.#options
    if (network === undefined) {
      throw new NotFoundError(`network "${POD_NETWORK}" has not reached this node; if it was removed, delete Secret `
        + 'tapmesh and apply the manifest again')
    }
    // A dual-stack network that was created by hand has always been accepted without its IPv6 subnet.
    const hasSubnets = network.subnet === subnet && (subnet6 === undefined || network.subnet6 === subnet6)
    if (hasSubnets && (network.encrypted ?? false) === encrypted) return
    const subnets = [network.subnet, network.subnet6 ?? []].flat().join()
    throw new ConflictError(`network "${POD_NETWORK}" exists with TAPMESH_SUBNET=${subnets} and `
      + `TAPMESH_ENCRYPTED=${network.encrypted ?? false}; restore these values, or uninstall tapmesh to change them`)
  }

  async #network(): Promise<NetworkView | undefined> {
    return (await this.#parts.client.networks()).find(({ name, scope }) => name === POD_NETWORK && scope === 'swarm')
  }

  /** Workers were joined by hand, and are left alone. */
  async #managers(): Promise<NodeView[]> {
    return (await this.#parts.client.nodes()).filter(({ role }) => role === 'manager')
  }

  async #record(): Promise<ClusterRecord> {
    const { client } = this.#parts
    const members = (await this.#managers())
      .toSorted((a, b) => Number(a.status === 'Down') - Number(b.status === 'Down'))
      .map(({ mesh, name }) => ({ name, address: mesh }))
    const { token } = await client.joinToken('manager')
    return { id: (await client.cluster())!.id, token, members }
  }

  async #presentNames(): Promise<Set<string>> {
    return new Set((await this.#parts.kubernetes.nodeNames()).map(toNodeName))
  }

  /** Those of the IDs that have been passed to every call for ABSENT_MS. */
  #longAbsent(ids: readonly string[]): string[] {
    const nowMs = this.#parts.clock.nowMs()
    this.#absentSinceMs = new Map(ids.map(id => [id, this.#absentSinceMs.get(id) ?? nowMs]))
    return ids.filter(id => nowMs - this.#absentSinceMs.get(id)! >= ABSENT_MS)
  }
}
