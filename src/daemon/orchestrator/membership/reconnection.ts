// Reconnects members that gossip cannot: their keys differ, or neither knows the other's address. One node calls the
// other over mutual TLS, which needs only the CA, and they compare their keys. The outdated one then fetches the newer
// keys, from a manager that the other names if necessary. Keys are never pushed, so their holder always checks access.
import { putLast } from '../../../base/lru.ts'
import { type NodeCertificate, validityFault } from '../../../cluster/identity/certificates.ts'
import { compareNotices, noticeOf } from '../../../cluster/identity/keyring.ts'
import { formatMeshAddress, type MeshAddress, sameAddress, type Target } from '../../../cluster/mesh/address.ts'
import type { Request } from '../../../cluster/rpc/calls.ts'
import type { Line } from '../../../cluster/rpc/dial.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import type { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { meshAddressOf } from '../../store/records/addresses.ts'
import type { NodeRow } from '../../store/records/shapes.ts'
import type { CertificateRenewal } from './certificate-renewal.ts'
import type { KeyRotation } from './key-rotation.ts'
import { isPresent } from './show.ts'
import { countsAsManager, erasesState, type KeyOrder, planMeeting } from './trust-decisions.ts'
import type { TrustParts } from './trust-parts.ts'

/** Between two calls to one address. */
const RETRY_MS = 5000
/** Calls in progress, to listed nodes and to suggested addresses each. */
const CALLS_MAX = 8
const ADDRESSES_MAX = 4096
const COMPARE_MS = 3000
/** A clone that does not respond counts for so long after its last call. */
const CLONE_MS = 30_000

export type Comparison = Readonly<{
  peer: NodeCertificate
  /** What the peer advertises now. An older release reports neither this nor its keys. */
  address?: MeshAddress | undefined
  keys: KeyOrder
}>

type Parts = TrustParts & Readonly<{
  keys: KeyRotation
  renewal: CertificateRenewal
  onRemoved: (by: string) => void
}>

export class Reconnection {
  readonly #parts: Parts
  /** By address: when the last call ended, or Infinity while it is in progress. */
  readonly #calledMs = new Map<string, number>()
  readonly #calls = { listed: 0, suggested: 0 }
  #clone: Readonly<{ address: MeshAddress; atMs: number }> | null = null
  #refusal: string | null = null

  constructor(parts: Parts, handlers: RpcHandlers) {
    this.#parts = parts
    handlers.register('compare-keys', (theirs, { member }) => {
      const own = this.#summary()
      if (member.nodeId === this.#nodeId) this.#noteClone(theirs.addresses[0]!)
      else if (theirs.reconnects && compareNotices(theirs.keys, own.keys) > 0 && this.#isResponsible) {
        this.#callSome('suggested', theirs.addresses)
      }
      return own
    })
  }

  /** See ClusterNode. */
  get nameHolder(): MeshAddress | null {
    return this.#parts.cluster.node.nameHolder
  }

  /** The address of another running daemon that has this node's identity. */
  async findClone(): Promise<MeshAddress | null> {
    const { cluster, host: { clock } } = this.#parts
    const address = this.nameHolder ?? this.#clone?.address
    if (address === undefined) return null
    const isClone = await this.compare(cluster.route(address)).then(({ peer }) => peer.nodeId === this.#nodeId,
      (error: unknown) =>
        error instanceof RpcError && error.reason === 'no-answer'
        && clock.nowMs() - (this.#clone?.atMs ?? -Infinity) < CLONE_MS)
    if (isClone && !sameAddress(address, cluster.address)) return address
    this.#clone = null
    return null
  }

  /** Why a node last refused this one its keys or a certificate, with the fix. */
  get refusal(): string | null {
    return this.#refusal
  }

  /** Calls the listed nodes that gossip does not reach. */
  poll(): void {
    const { cluster, revocations } = this.#parts
    const { nameHolder } = this
    if (nameHolder !== null) return this.#callSome('suggested', [cluster.route(nameHolder)])
    if (this.#refusal !== null && this.#hasManager()) this.#refusal = null
    if (!this.#isResponsible) return
    const present = this.#present()
    const missing = [...cluster.records.nodes]
      .filter(([id]) => id !== this.#nodeId && !present.has(id) && !revocations.has(id))
    this.#callSome('listed', missing.flatMap(([, node]) => this.#addressesOf(node)))
  }

  /** Changes nothing on either node. @throws RpcError */
  compare(target: Target, signal?: AbortSignal): Promise<Comparison> {
    return this.#parts.cluster.rpc.member(target, line => this.#compare(line, false), { signal, timeoutMs: COMPARE_MS })
  }

  /**
   * Takes the next step toward gossip with the node at `target`.
   * @param isNamed by the user
   * @throws RpcError
   */
  async reconnect(target: Target, isNamed = false): Promise<Comparison> {
    const { closing, cluster, keys } = this.#parts
    const { address, comparison, mayGossip } = await cluster.rpc.member(target, async line => {
      if (isNamed) keys.handout.confirm(line.peer.nodeId)
      return { ...await this.#exchange(line), address: line.address }
    }, { signal: closing })
    if (!mayGossip) return comparison
    await keys.untilSwitched()
    if (!closing.aborted && !this.isConnected(comparison)) cluster.node.meet(address)
    return comparison
  }

  /** For some seconds after a node has moved, gossip still lists it at its old address. */
  isConnected({ address, peer }: Comparison): boolean {
    return this.#parts.cluster.node.members().some(member =>
      member.id === peer.nodeId && member.state === 'alive' && sameAddress(member.address, address ?? member.address)
    )
  }

  async #exchange(line: Line): Promise<{ comparison: Comparison; mayGossip: boolean }> {
    const { cluster, host: { clock }, identity, keys, renewal, revocations } = this.#parts
    const { hello, peer } = line
    if (revocations.has(peer.nodeId)) {
      throw new RpcError('not-admitted', `${peer.nodeName} was removed from the cluster; specify another node`)
    }
    const isValid = (certificate: NodeCertificate): boolean => validityFault(certificate, clock.wallMs()) === null
    const isPeerManager = countsAsManager(peer, cluster.records.roles.get(peer.nodeId)?.retiredAt, clock.wallMs())
    try {
      const comparison = await this.#compare(line, true)
      if (peer.nodeId === this.#nodeId) return { comparison, mayGossip: false }
      const { mayGossip, request } = planMeeting({ keys: comparison.keys, isManager: cluster.isManager, isPeerManager,
        isCertificateValid: isValid(identity.current.certificate), isPeerCertificateValid: isValid(peer) })
      if (request === 'certificate') await renewal.renewIfDue(line)
      if (request === 'announced keys') await keys.fetchAnnounced(line)
      if (request === 'keys') {
        await keys.fetch(line)
        this.#refusal = null
      }
      if (comparison.keys !== 'equal' && !isPeerManager) this.#callSome('suggested', hello.managers)
      return { comparison, mayGossip }
    } catch (error) {
      if (!(error instanceof RpcError)) throw error
      if (error.reason === 'not-admitted') this.#refusal = error.message
      if (error.reason === 'removed-member' && this.#erasesState(peer, isPeerManager))
        this.#parts.onRemoved(peer.nodeName)
      else this.#callSome('suggested', hello.managers)
      throw error
    }
  }

  async #compare(line: Line, reconnects: boolean): Promise<Comparison> {
    const { hello, peer } = line
    if (hello.comparesKeys !== true) return { peer, keys: 'unknown' }
    const theirs = await line.call('compare-keys', { ...this.#summary(), reconnects })
    if (peer.nodeId === this.#nodeId) this.#noteClone(theirs.addresses[0]!)
    const order = compareNotices(theirs.keys, this.#summary().keys)
    return { peer, address: theirs.addresses[0], keys: order === 0 ? 'equal' : order > 0 ? 'newer' : 'older' }
  }

  /** Where a node was last seen, and there at this node's port too: all nodes may have changed mesh.port at once. */
  #addressesOf(node: NodeRow): MeshAddress[] {
    const { cluster } = this.#parts
    const own = [cluster.address, cluster.localAddress]
    const known = [cluster.route(meshAddressOf(node))]
    // A local address behind NAT is found by probes that need the keys.
    if (node.localMeshAddress !== undefined && !sameAddress(cluster.address, cluster.localAddress)) {
      known.push({ host: node.localMeshAddress, port: node.meshPort })
    }
    const { port } = cluster.address
    const guessed = node.meshPort === port ? [] : known.map(({ host }) => ({ host, port }))
    return [...known, ...guessed.filter(address => !own.some(one => sameAddress(one, address)))]
  }

  /** Those that have waited longest come first. */
  #callSome(kind: 'listed' | 'suggested', addresses: readonly MeshAddress[]): void {
    const { closing, cluster: { node }, host: { clock, log } } = this.#parts
    if (closing.aborted || node.tables.hasLeft || !node.transport.isListening) return
    const calledMs = (address: MeshAddress): number => this.#calledMs.get(formatMeshAddress(address)) ?? -RETRY_MS
    for (const address of addresses.toSorted((a, b) => calledMs(a) - calledMs(b))) {
      if (this.#calls[kind] >= CALLS_MAX || clock.nowMs() - calledMs(address) < RETRY_MS) continue
      const place = formatMeshAddress(address)
      putLast(this.#calledMs, place, Infinity, ADDRESSES_MAX)
      this.#calls[kind] += 1
      void this.reconnect(address)
        .catch((err: unknown) => log.debug({ err, mesh: place }, 'failed to reconnect to a node; will retry'))
        .finally(() => {
          this.#calls[kind] -= 1
          putLast(this.#calledMs, place, clock.nowMs(), ADDRESSES_MAX)
        })
    }
  }

  /** A worker leaves this to its managers, because only they can announce new keys to the rest of their side. */
  get #isResponsible(): boolean {
    return this.#parts.cluster.isManager || !this.#hasManager()
  }

  #hasManager(): boolean {
    const present = this.#present()
    return this.#parts.cluster.managers().some(({ id }) => present.has(id))
  }

  #erasesState({ nodeId }: NodeCertificate, isPeerManager: boolean): boolean {
    const { cluster } = this.#parts
    return erasesState({
      isPeerManager,
      isPeerListed: cluster.managers(true).some(({ id }) => id === nodeId),
      isOtherSteppingDown: cluster.steppingDown(true).some(({ id }) => id !== this.#nodeId),
      isManager: cluster.isManager,
      hasManager: this.#hasManager(),
    })
  }

  /** A node reaches itself if it has taken over the address of another. */
  #noteClone(address: MeshAddress): void {
    const { cluster, host: { clock } } = this.#parts
    if (!sameAddress(address, cluster.address)) this.#clone = { address, atMs: clock.nowMs() }
  }

  #summary(): Omit<Request<'compare-keys'>, 'reconnects'> {
    const { cluster: { address, address6, localAddress }, identity } = this.#parts
    return { keys: noticeOf(identity.current.ring), addresses: [address, localAddress, address6 ?? address] }
  }

  #present(): Set<string | null> {
    return new Set(this.#parts.cluster.node.members().filter(isPresent).map(({ id }) => id))
  }

  get #nodeId(): string {
    return this.#parts.identity.current.certificate.nodeId
  }
}
