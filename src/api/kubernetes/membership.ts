// Keeps this node in the tapmesh cluster that the DaemonSet's Secret names.
//
// A node that finds the Secret empty creates a cluster and the pod network, and only then publishes them, by
// compare-and-swap. A node that loses this race leaves its own cluster and joins the winner's. Every pass starts from
// the Secret and the daemon's state, so it can be interrupted anywhere. Nodes join as workers; managers.ts promotes some.
import { ConflictError, messageOf, NotFoundError } from '../../base/errors.ts'
import { parsePrefix } from '../../base/ip.ts'
import type { NetworkView } from '../client.ts'
import { tasksOfContainers } from '../engines/containers.ts'
import { ABSENT_MS, makeDelay, presentNames } from './absence.ts'
import type { ClusterRecord } from './api.ts'
import { isManager } from './manager-choice.ts'
import { type Parts, seedsOf } from './managers.ts'
import type { AgentOptions } from './options.ts'

export const POD_NETWORK = 'pods'
const NAMES_SHOWN_MAX = 5
/** Failures of a join whose cause is on this node. */
const OWN_FAILURE = /already in use by|cannot listen for gossip/

type Options = Pick<AgentOptions, 'kubernetesName' | 'nodeName' | 'subnet' | 'subnet6' | 'encrypted' | 'checksSubnet'>

export class Membership {
  readonly #parts: Parts
  readonly #options: Options
  readonly #longAbsent: ReturnType<typeof makeDelay>
  #joinAttempts = 0
  #isSubnetChecked = false

  constructor(parts: Parts, options: Options) {
    this.#parts = parts
    this.#options = options
    this.#longAbsent = makeDelay(parts.clock)
  }

  /**
   * One pass.
   * @returns whether this node is in the cluster; false: the next pass continues
   * @throws why it cannot serve the pod network now
   */
  async reconcile(): Promise<boolean> {
    const { client, kubernetes } = this.#parts
    // First, so that an unresponsive daemon is noticed also without the API server.
    const own = await client.cluster()
    const { record, version } = await kubernetes.read()
    if (own !== null && record !== null && own.id !== record.id) {
      return this.#leave(`this node has pods in tapmesh cluster ${own.id}, but the Secret names cluster ${record.id}; `
        + 'drain and reboot this node to move it there')
    } else if (own?.role === 'worker') {
      if (this.#longAbsent(await this.#hasManagers(record) ? [] : [own.nodeId]).length > 0) {
        return this.#leave('all managers were deleted, so no pod can get an address; drain and reboot every remaining '
          + 'node, and they form a new cluster')
      }
    } else if (record === null) {
      if (await this.#network() === undefined) await this.#refuseOtherSubnet()
      // Kubernetes may replace most nodes at once, and new ones must still be able to join.
      if (own === null) await client.initCluster({ name: 'kubernetes', onPartition: 'continue' })
      // The emptied Secret may have held it.
      else await client.rotateJoinToken('manager')
      if (!await this.#publishFirst(version)) return false
    } else if (own === null && !await this.#join(record, version)) {
      return false
    }
    this.#checkNetwork(await this.#network())
    if (!this.#isSubnetChecked) await this.#warnOfOtherSubnet()
    return true
  }

  async #refuseOtherSubnet(): Promise<void> {
    const mismatch = await this.#subnetMismatch()
    if (mismatch === null) return
    throw new ConflictError(`${mismatch}; set TAPMESH_SUBNET to the cluster CIDR and apply the manifest again, or set `
      + 'TAPMESH_CHECK_SUBNET to "false" if kube-proxy has this subnet')
  }

  /** The subnet of an existing network cannot change, and its pods may work. */
  async #warnOfOtherSubnet(): Promise<void> {
    const mismatch = await this.#subnetMismatch()
    this.#isSubnetChecked = true
    if (mismatch === null) return
    this.#parts.log.warn(`${mismatch}, so Services may hide the addresses of pods; set kube-proxy's cluster CIDR to `
      + 'that subnet, and TAPMESH_CHECK_SUBNET to "false"')
  }

  /** IPv4 only: each node gets a /64 of the IPv6 cluster CIDR, and the whole pod network needs just one. */
  async #subnetMismatch(): Promise<string | null> {
    const { checksSubnet, kubernetesName, subnet } = this.#options
    const cidrs = checksSubnet ? await this.#parts.kubernetes.podCidrs(kubernetesName) : []
    const cidr = cidrs.find(one => !one.includes(':'))
    return cidr === undefined || parsePrefix(cidr).overlaps(parsePrefix(subnet)) ? null
      : `TAPMESH_SUBNET ${subnet} is not the cluster CIDR: node ${kubernetesName} has the pod CIDR ${cidr}`
  }

  async #publishFirst(version: string): Promise<boolean> {
    const { client, kubernetes, log } = this.#parts
    const { encrypted, subnet, subnet6 } = this.#options
    if (await this.#network() === undefined) {
      await client.createNetwork({ name: POD_NETWORK, subnet, encrypted, ...subnet6 && { ipv6: true, subnet6 } })
    }
    const record = { id: (await client.cluster())!.id, token: (await client.joinToken('worker')).token,
      members: seedsOf((await client.nodes()).filter(isManager)) }
    const isFirst = await kubernetes.write(record, version)
    if (isFirst) log.info({ cluster: record.id }, 'cluster published in the Secret')
    return isFirst
  }

  /** Including those that are down, but may return. */
  async #hasManagers(record: ClusterRecord | null): Promise<boolean> {
    const { client, kubernetes } = this.#parts
    const members = await client.nodes()
    const managers = members.filter(isManager)
    if (managers.some(({ role, status }) => role === 'manager' && status !== 'Down')) return true
    const present = await presentNames(kubernetes)
    // The promotion of a node that is up and still a worker can no longer be completed.
    const workers = members.filter(({ role, status }) => role === 'worker' && status === 'Ready')
    return (record?.members ?? managers)
      .some(({ name }) => present.has(name) && !workers.some(worker => worker.name === name))
  }

  /** @param refusal for a node with pods, whose addresses may be in use in another cluster */
  async #leave(refusal: string): Promise<false> {
    const { client } = this.#parts
    if ((await tasksOfContainers(client)).length > 0) throw new ConflictError(refusal)
    await client.leaveCluster(true)
    return false
  }

  async #join(record: ClusterRecord, version: string): Promise<boolean> {
    const { client, kubernetes, log } = this.#parts
    const others = record.members.filter(({ name }) => name !== this.#options.nodeName)
    let failure = 'it has no managers'
    if (others.length > 0) {
      const { address, name } = others[this.#joinAttempts++ % others.length]!
      try {
        await client.joinCluster({ token: record.token, seeds: [address] })
        return true
      } catch (error) {
        failure = `${name}: ${messageOf(error)}`
      }
    }
    // This node has lost its state. If all nodes have, the lists become empty.
    const nodes = record.nodes?.filter(name => name !== this.#options.nodeName)
    if (others.length < record.members.length || nodes?.length !== record.nodes?.length) {
      await kubernetes.write({ ...record, members: others, nodes }, version)
      return false
    }
    if (OWN_FAILURE.test(failure)) throw new ConflictError(`cannot join the cluster yet: ${failure}`)
    // An unreachable node may return with its pods, so only the deletion of all nodes ends a cluster.
    const present = await presentNames(kubernetes)
    const left = [...new Set([...others.map(({ name }) => name), ...nodes ?? []])].filter(name => present.has(name))
    if (this.#longAbsent(left.length > 0 ? [] : [record.id]).length === 0) {
      const names = left.slice(0, NAMES_SHOWN_MAX).join(', ') + (left.length > NAMES_SHOWN_MAX ? ', …' : '')
      throw new ConflictError(`cannot join the cluster: ${failure}. If its managers are gone, delete them from `
        + `Kubernetes, and drain and reboot its other nodes (left: ${names || 'none'}); a new cluster then starts after `
        + `${ABSENT_MS / 1000} seconds`)
    }
    if (await kubernetes.write(null, version)) log.warn({ cluster: record.id }, 'all nodes of the cluster are gone')
    return false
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
}
