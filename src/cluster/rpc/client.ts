// Calls from this node to other nodes of its cluster. Both ends present certificates.
import type { Clock } from '../../base/clock.ts'
import { messageOf, NotFoundError } from '../../base/errors.ts'
import type { Identity } from '../identity/identity.ts'
import { formatMeshAddress, type MeshAddress, type Target } from '../mesh/address.ts'
import { dial, type Line } from './dial.ts'
import { RpcError } from './error.ts'

export type RpcCluster = Readonly<{
  identity: Identity
  addressOf(nodeId: string): MeshAddress | undefined
  /** Where the node with this advertised address is reached now. */
  route?(address: MeshAddress): MeshAddress
  /** @param all include those that are down */
  managers(all?: boolean): readonly Readonly<{ id: string; address: MeshAddress }>[]
  /** Demoted managers that have not handed over yet. They are asked last. */
  steppingDown?(all?: boolean): readonly Readonly<{ id: string; address: MeshAddress }>[]
  isRemoved(nodeId: string): boolean
  /** Its demotion is confirmed. */
  isRetired?(nodeId: string): boolean
}>

type CallOptions = Readonly<{ signal?: AbortSignal; timeoutMs?: number }>
/** Uses a connection, which ends when this settles or after CONNECTION_TIMEOUT_MS. */
type Use<T> = (line: Line) => Promise<T>

export class RpcClient {
  readonly clock: Clock
  readonly #cluster: RpcCluster
  readonly #version: string

  constructor(cluster: RpcCluster, { clock, version }: Readonly<{ clock: Clock; version: string }>) {
    this.clock = clock
    this.#cluster = cluster
    this.#version = version
  }

  /** @throws NotFoundError; RpcError the node is unreachable, or another node has its address */
  async node<T>(nodeId: string, use: Use<T>, options: CallOptions = {}): Promise<T> {
    const target = this.#cluster.addressOf(nodeId)
    if (target === undefined) throw new NotFoundError(`node ${nodeId} not found; run \`tapmesh node ls\` to list nodes`)
    return this.#dial(target, options, line => {
      if (line.peer.nodeId === nodeId) return use(line)
      throw new RpcError('no-answer', `${formatMeshAddress(target)} now belongs to node ${line.peer.nodeName}`)
    })
  }

  /** Calls the node at `target`, which may be unknown, removed, or have an expired certificate. @throws RpcError */
  member<T>(target: Target, use: Use<T>, options: CallOptions = {}): Promise<T> {
    const own = this.#cluster.identity
    return dial({ ...options, target, authorityDigest: own.authority.digest, own, acceptsExpired: true,
      clock: this.clock, version: this.#version }, use)
  }

  /**
   * Tries the other managers in turn, those that are up first, until `use` does not throw an RpcError.
   * @throws RpcError with the reason of each manager
   */
  async anyManager<T>(use: Use<T>, options: CallOptions & Readonly<{ includeDown?: boolean }> = {}): Promise<T> {
    const cluster = this.#cluster
    const ownId = cluster.identity.certificate.nodeId
    const up = new Set(cluster.managers().map(({ id }) => id))
    const managers = [...cluster.managers(options.includeDown), ...cluster.steppingDown?.(options.includeDown) ?? []]
      .filter(({ id }) => id !== ownId).sort((a, b) => Number(up.has(b.id)) - Number(up.has(a.id)))
    const failures: string[] = []
    for (const { address } of managers) {
      try {
        return await this.#dial(address, options, line => {
          const { nodeName, nodeId } = line.peer
          const role = cluster.isRetired?.(nodeId) === true ? 'worker' : line.peer.role
          const at = formatMeshAddress(address)
          if (nodeId === ownId) throw new RpcError('no-manager', `${at} is this node's own address`)
          if (role === 'manager' && !cluster.isRemoved(nodeId)) return use(line)
          const why = role === 'manager' ? 'was removed from the cluster' : 'is a worker'
          throw new RpcError('no-manager', `${nodeName} (${at}) ${why}`)
        })
      } catch (error) {
        if (managers.length === 1 || options.signal?.aborted === true || !(error instanceof RpcError)) throw error
        // A removal is final, even if another manager has not learned of it yet.
        if (error.reason === 'removed-member') throw error
        failures.push(messageOf(error))
      }
    }
    const why = failures.length === 0 ? 'no known managers' : failures.join('; ')
    throw new RpcError('no-manager', `no manager could handle the request: ${why}`)
  }

  #dial<T>(address: MeshAddress, { signal, timeoutMs }: CallOptions, use: Use<T>): Promise<T> {
    const target = this.#cluster.route?.(address) ?? address
    const own = this.#cluster.identity
    return dial({ target, authorityDigest: own.authority.digest, own, signal, timeoutMs,
      clock: this.clock, version: this.#version }, use)
  }
}
