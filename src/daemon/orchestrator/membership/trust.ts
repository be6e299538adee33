// Which nodes this node trusts: its own identity, the revoked certificates, and the schedule of key rotation and
// certificate renewal.
import type { Cancel } from '../../../base/clock.ts'
import { LogOnce } from '../../../base/log-once.ts'
import type { Loop } from '../../../base/loop.ts'
import { renewalDueMs } from '../../../cluster/identity/certificates.ts'
import { type Identity, joinToken } from '../../../cluster/identity/identity.ts'
import { isRotator } from '../../../cluster/identity/keyring.ts'
import { ROLES } from '../../../cluster/identity/member.ts'
import { makeTrust, signerOf, type Trust } from '../../../cluster/identity/signature.ts'
import { shellWordOf } from '../../../cluster/mesh/address.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import type { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { TABLE_NODE_SPEC } from '../../../cluster/services/rows.ts'
import { decodeOwnerEpoch, EPOCHS_TABLE } from '../../../cluster/tables/epochs.ts'
import type { Change, Write } from '../../../cluster/tables/events.ts'
import { markOf, ownerOfKey, type Row } from '../../../cluster/tables/rows.ts'
import { roleKey } from '../../store/records/cluster-rows.ts'
import { KEY_RING, KEY_SECRETS, removedKey, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import { CertificateRenewal } from './certificate-renewal.ts'
import type { ClusterHost } from './host.ts'
import { KeyRotation } from './key-rotation.ts'
import { OwnIdentity } from './own-identity.ts'
import { Reconnection } from './reconnection.ts'
import { type Gone, Revocations } from './revocations.ts'
import { RoleChanges } from './role-changes.ts'
import { proofOf, rowFault } from './row-verification.ts'
import { type ClusterServer, makeServer } from './server.ts'
import type { ClusterAccess } from './trust-parts.ts'
import type { NodeRole, TokenView } from './views.ts'

/** How often to check for work that is due: a rotation, a renewal, keys that could not be fetched. */
const LOOK_MS = 2000
/** How often the rows of departed nodes are checked for those that can be deleted. */
const SWEEP_EVERY_MS = 60_000

export class ClusterTrust {
  readonly revocations = new Revocations()
  readonly keys: KeyRotation
  readonly reconnection: Reconnection
  readonly roles: RoleChanges
  readonly server: ClusterServer
  readonly #host: ClusterHost
  readonly #cluster: ClusterAccess
  readonly #identity: OwnIdentity
  readonly #renewal: CertificateRenewal
  /** What rows are held to. */
  readonly #held: Trust
  readonly #onRemoved: (by: string) => void
  readonly #out = Promise.withResolvers<void>()
  readonly #once = new LogOnce()
  readonly #closing = new AbortController()
  readonly #looks: Loop
  /** The work that calls other nodes, which must not delay the rest. */
  readonly #calls: Loop
  #cancelSoon: Cancel | undefined
  #sweepAfterMs = 0

  /** @param onRemoved called once, when the cluster reports that this node is no longer a member */
  constructor(host: ClusterHost, identity: Identity, cluster: ClusterAccess, handlers: RpcHandlers,
    onRemoved: (by: string) => void) {
    this.#host = host
    this.#onRemoved = onRemoved
    this.#cluster = cluster
    this.#identity = new OwnIdentity(host, identity, () => cluster.syncRowsInJob())
    this.#held = makeTrust(identity.authority, nodeId => this.revocations.atMs(nodeId),
      nodeId => cluster.records.roles.get(nodeId)?.retiredAt ?? null, (nodeId, end) =>
        markOf(cluster.node.tables.latest(TABLE_CLUSTER, (end === 'removed' ? removedKey : roleKey)(nodeId)) ?? {})
          ?.position ?? -1)
    const parts = { host, cluster, identity: this.#identity, revocations: this.revocations,
      closing: this.#closing.signal }
    this.keys = new KeyRotation(parts)
    this.#renewal = new CertificateRenewal(parts, () => this.server.renew())
    this.reconnection = new Reconnection(
      { ...parts, keys: this.keys, renewal: this.#renewal, onRemoved: by => this.#removed(by) }, handlers)
    this.roles = new RoleChanges(parts, this.keys, () => this.server.renew())
    this.server = makeServer(parts, handlers, this.keys, this.roles.grant)
    for (const name of ['join', 'keys', 'network-key', 'ring'] as const) {
      handlers.holdResponses(name, () => this.savingKeys)
    }
    // A demoted manager erases its keys on this response.
    handlers.holdResponses('role', () => this.saved())
    const schedule = { everyMs: LOOK_MS, backoff: { firstMs: LOOK_MS, maxMs: LOOK_MS }, signal: parts.closing }
    this.#looks = host.loops.add({ ...schedule, what: 'advance the rotation of keys' }, () => {
      this.#advance()
      this.reconnection.poll()
    })
    this.#calls = host.loops.add(
      { ...schedule, what: 'update the keys and the certificate of this node', severity: 'warning', callsPeers: true },
      () => this.#attend().catch((error: Error) => this.#failed(error)))
    this.#looks.start()
    this.#calls.start()
  }

  get identity(): Identity {
    return this.#identity.current
  }

  /** See OwnIdentity. */
  get savingKeys(): Promise<void> | null {
    return this.#identity.savingKeys
  }

  /** Resolves when the identity and the other files that were changed so far are on disk. @throws while it is not */
  async saved(): Promise<void> {
    await this.#host.state.disk.lastJob
    await this.#identity.saved()
  }

  get counters(): Readonly<Record<string, number>> {
    return { ...this.server.counters(), revocationsCut: this.revocations.cut }
  }

  /** Settles when the cluster has reported that this node's certificate is revoked. */
  get isOut(): Promise<void> {
    return this.#out.promise
  }

  faultOf(row: Row): string | null {
    return rowFault(this.#held, row)
  }

  proofOf(row: Row): Uint8Array {
    return proofOf(this.identity, row)
  }

  /** Call when a row of this or another node has changed. */
  follow({ table, key, new: row }: Pick<Change, 'table' | 'key' | 'new'>): void {
    // One that has left is seen to when all changes are taken up, for it may have been a manager.
    if (table === EPOCHS_TABLE) this.followDepartures()
    if (table !== TABLE_CLUSTER) return
    // A void or stale row goes without a tombstone.
    if (row === null) return void (key.startsWith(removedKey('')) && this.revocations.follow(key, null))
    if (key === KEY_RING || key === KEY_SECRETS) {
      if (row.value === null) return
      this.keys.follow()
    } else if (key === roleKey(this.identity.certificate.nodeId)) {
      this.roles.follow()
    } else {
      this.revocations.follow(key, row.value)
      if (key.startsWith(removedKey(''))) this.#cluster.node.tables.noteRemoval()
      if (this.revocations.has(this.identity.certificate.nodeId)) this.#removed(row.stamp.node)
    }
    if (this.keys.isPending) this.#reconcile()
  }

  followDepartures(): void {
    this.#cancelSoon ??= this.#host.clock.after(0, () => this.#endDeparted(false))
  }

  /** @throws ConflictError on a worker */
  token(role: NodeRole): TokenView {
    this.#cluster.checkManager('view join tokens')
    const token = joinToken(this.identity, role)!
    // Nodes behind the same router may reach only the local address.
    const { address, address6, localAddress } = this.#cluster
    const place = [...new Set([address, localAddress, address6 ?? address].map(shellWordOf))].join(' ')
    return { role, token, command: `tapmesh join --token ${token} ${place}` }
  }

  /**
   * The rows by which nothing that a node signs from now on counts. Call expel() once they are written.
   * @throws ConfigError the disk refuses
   */
  revocation(node: Gone): Write[] {
    const { clock } = this.#host
    const latestStampMs = this.#cluster.node.tables.latestStampMs(clock.nowMs())
    return [this.revocations.write(node, clock.wallMs(), null, this.#wasManager(node), latestStampMs),
      ...node.role === 'manager' ? [this.keys.rotateSecrets(ROLES)] : []]
  }

  /** Deletes the rows of a revoked node, and replaces the keys that it has. @param epoch its latest known boot */
  expel(node: Gone, epoch = 0): void {
    this.#cluster.node.remove(node.id, Math.max(epoch, Math.floor(this.#host.clock.wallMs() / 1000)), node.name)
    if (!this.identity.cluster.insecure) this.keys.replace()
  }

  begin(): void {
    this.keys.begin()
    this.roles.begin()
    this.#reconcile()
  }

  close(): void {
    this.#closing.abort()
    this.#cancelSoon?.()
    this.server.close()
    this.#identity.close()
  }

  #reconcile(): void {
    this.#advance()
    this.#calls.run()
  }

  #advance(): void {
    this.keys.advance()
    this.#endDeparted(true)
  }

  async #attend(): Promise<void> {
    const { certificate: { nodeId }, cluster } = this.identity
    const { isManager, replica } = this.#cluster
    if (isManager && replica.may('change alone') && isRotator(nodeId, this.#cluster.records.facts.managers)) {
      this.#forgetEnded(this.#host.clock.wallMs())
      try {
        if (!cluster.insecure) this.keys.rotateIfDue()
      } catch (error) {
        // Perhaps the disk is full. The rotation stays due, and the other work does not wait for it.
        this.#failed(error as Error)
      }
    }
    try {
      await this.keys.synchronize()
    } finally {
      // Fetching keys needs a valid certificate, so its failure must not prevent the renewal.
      await this.#renewal.renewIfDue()
    }
  }

  /** A certificate that is due locks this node out when it expires, so that is logged at once. */
  #failed(error: Error): void {
    const { clock, log } = this.#host
    const { certificate } = this.identity
    // This refusal can come only from a manager that has presented its certificate: see RpcClient.anyManager().
    // Managers that a forced new cluster has deposed may have removed this node on their side.
    const by = error instanceof RpcError && error.reason === 'removed-member' ? String(error.facts['from'] ?? '') : null
    const { nodes } = this.#cluster.records
    if (by !== null && !this.#cluster.steppingDown(true).some(({ id }) => nodes.get(id)?.name === by)) {
      return this.#removed(by)
    }
    this.#calls.fail(error)
    if (clock.wallMs() >= renewalDueMs(certificate) && this.#once.isNew('renewal', error.message)) {
      log.warn({ err: error, until: new Date(certificate.notAfterMs).toISOString() },
        'failed to renew the node certificate')
    }
  }

  #removed(by: string): void {
    this.#out.resolve()
    this.#onRemoved(by)
  }

  /**
   * A node's certificate is revoked when it announces that it leaves. One manager records that; managers of earlier
   * releases do not, so after a while every manager handles the remaining ones.
   */
  #endDeparted(isLate: boolean): void {
    this.#cancelSoon?.()
    this.#cancelSoon = undefined
    const { nodeId } = this.identity.certificate
    if (!this.#cluster.isManager || !this.#cluster.replica.may('repair records')) return
    if (!isLate && !isRotator(nodeId, this.#cluster.records.facts.managers)) return
    try {
      this.#cluster.write([...this.#cluster.node.tables.allRows(EPOCHS_TABLE)].flatMap(({ row }) => this.#endOf(row)))
      const departed = [...this.#cluster.records.nodeSpecs.keys()].filter(id => this.revocations.has(id))
      if (departed.length > 0) this.#cluster.write(departed.map(key => ({ table: TABLE_NODE_SPEC, key, value: null })))
    } catch (error) {
      this.#host.log.debug({ err: error }, 'failed to record departed nodes; will retry')
    }
  }

  /** The row that ends a certificate, when `row` is a goodbye to which there is none yet. */
  #endOf(row: Row): Write[] {
    const id = ownerOfKey(row.key)
    const { nodeId } = this.identity.certificate
    // Where a manager has taken a node out, it has written that row itself.
    const isGoodbye = row.stamp.node === id && decodeOwnerEpoch(row)?.isActive === false
    if (!isGoodbye || id === nodeId || this.revocations.has(id)) return []
    const { nodeName = id, role = null } = signerOf(this.#held, row) ?? {}
    // The goodbye itself is to count.
    const atMs = Math.max(this.#host.clock.wallMs(), row.stamp.ms + 1)
    const node = { id, name: nodeName, role }
    return [this.revocations.write(node, atMs, this.identity.ring, this.#wasManager(node))]
  }

  /** Only a node that was promoted or demoted has a row for its role. */
  #wasManager({ id, role }: Gone): boolean {
    return role === 'manager' || this.#cluster.records.roles.has(id)
  }

  /** Certificates end by themselves, too. */
  #forgetEnded(wallMs: number): void {
    const nowMs = this.#host.clock.nowMs()
    if (nowMs < this.#sweepAfterMs) return
    this.#sweepAfterMs = nowMs + SWEEP_EVERY_MS
    this.roles.sweep()
    const { cut } = this.revocations
    this.#cluster.write(this.revocations.writeEnds(wallMs))
    if (this.revocations.cut === cut) return
    this.#host.log.warn({ nodes: this.revocations.cut - cut },
      'revocation list is full, so certificates of some departed nodes are valid again; rotate the keys')
  }
}
