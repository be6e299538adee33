// Whom this node believes, and by which keys it speaks: rows are checked and signed here, the key
// ring follows what managers made, and certificates are renewed in time.
import type { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import type { Clock } from '../../base/clock.ts'
import { ConflictError } from '../../base/errors.ts'
import { LogOnce } from '../../base/log-once.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import { certify } from '../../cluster/identity/ca.ts'
import { makeKeyPair, renewalDueMs } from '../../cluster/identity/certificates.ts'
import {
  identityDirectory, saveCluster, saveIdentity, saveRing,
} from '../../cluster/identity/files.ts'
import {
  type Identity, joinToken, makeGossipKey, makeGossipKeys,
} from '../../cluster/identity/identity.ts'
import {
  type Candidate, type JoinAuthorityOptions, JoinAuthority, type Objection, type ReadNetworkKey,
} from '../../cluster/identity/join-authority.ts'
import { JoinError } from '../../cluster/identity/join-error.ts'
import { JOIN_CONNECTIONS_MAX, JoinServer } from '../../cluster/identity/join-server.ts'
import {
  adopt, compareNotices, decodeNotice, encodeNotice, EPOCH_GRACE_MS, EPOCH_SWITCH_MS, forgetFormer,
  isReplacementDue, isRotator, type KeyRing, keysForMesh, keysWhileSwitching, nextLamport,
  noticeOf, replaceKeys, rotate, rotationDueMs, rotationWaitMs,
} from '../../cluster/identity/keyring.ts'
import {
  fetchKeys, type MemberCall, renewCertificate, type SharedKeys,
} from '../../cluster/identity/member-client.ts'
import type { ReachCaller } from '../../cluster/identity/reach.ts'
import {
  checkOwner, makeTrust, signerOf, signRow, type Trust, verifyRow,
} from '../../cluster/identity/signature.ts'
import { digestOfSecrets, type JoinSecrets, rotateSecret } from '../../cluster/identity/token.ts'
import { formatMeshAddress, type MeshAddress } from '../../cluster/mesh/address.ts'
import type { MeshKeys } from '../../cluster/mesh/events.ts'
import { TABLE_SEALING } from '../../cluster/sealing/rows.ts'
import { SIGNED_CONTENT_TABLES } from '../../cluster/secrets/rows.ts'
import { SIGNED_SERVICE_TABLES } from '../../cluster/services/rows.ts'
import { decodeOwnerEpoch, EPOCHS_TABLE } from '../../cluster/tables/epochs.ts'
import type { Change, Write } from '../../cluster/tables/events.ts'
import { ownerOfKey, type Row } from '../../cluster/tables/rows.ts'
import type { Tables } from '../../cluster/tables/tables.ts'
import {
  decodeRow, encodeRow, KEY_RING, KEY_SECRETS, nodeRow, secretsRow, TABLE_CLUSTER, TABLE_NETWORK,
  TABLE_NODE,
} from '../records/shapes.ts'
import { Saver } from '../storage/saver.ts'
import type { ClusterHost } from './host.ts'
import type { ClusterNode } from './node.ts'
import { type Gone, Revocations } from './revocations.ts'
import { isPresent, withoutReturn } from './show.ts'
import type { NodeRole, TokenView } from './views.ts'

/** How often what is due is looked for: a rotation, a renewal, keys that could not be fetched. */
const LOOK_MS = 2000
/** Between two calls to managers who may not answer. */
const FETCH_EVERY_MS = 5000
/** How often rows of nodes that are gone are looked through for those that may go, too. */
const SWEEP_EVERY_MS = 60_000
/** Between two requests for a certificate: who refused the last one does so for some time. */
const RENEW_EVERY_MS = 10_000
/** A timer may end a little before the clock says so. */
const TIMER_SLACK_MS = 20
const JOIN_CROWD = 'join connection limit reached, mostly by one source address'

/** What it needs to know of the cluster, and to do in it: ClusterLife has it. */
interface ClusterAccess {
  readonly node: Pick<ClusterNode,
    'members' | 'remove' | 'setKeys' | 'tables' | 'transport' | 'write'>
  /** Where this node's gossip arrives. */
  readonly address: MeshAddress
  readonly isCaughtUp: boolean
  readonly sealing: Readonly<{ give: ReadNetworkKey }>
  readonly reachCaller: Pick<ReachCaller, 'reach'>
  /** Managers that are here, this node perhaps among them. @param all also those that are not */
  managers(all?: boolean): { id: string; address: MeshAddress }[]
  /** Where gossip of this node and of the others that are here arrives. */
  places(): MeshAddress[]
  /** @throws ConflictError on a worker */
  checkManager(what: string): void
}

export class ClusterTrust {
  readonly #host: ClusterHost
  readonly #cluster: ClusterAccess
  /** What rows are held to. */
  readonly #held: Trust
  readonly joinAuthority: JoinAuthority
  readonly #server: JoinServer
  readonly #timer: NodeJS.Timeout
  readonly #rollover: KeyRollover
  readonly revocations = new Revocations()
  readonly #isOut = (id: string): boolean => this.revocations.has(id)
  readonly #onRemoved: (by: string) => void
  readonly #refused: RateLimitedLog
  readonly #crowded: RateLimitedLog
  readonly #out = Promise.withResolvers<void>()
  readonly #once = new LogOnce()
  readonly #saver: Saver
  #identity: Identity
  /** As it is on disk. */
  #saved: Identity
  #mustFetch = true
  #mustAnnounce = false
  #isBusy = false
  #fetchAfterMs = 0
  #sweepAfterMs = 0
  #hasCaughtUp = false
  #soon: NodeJS.Immediate | undefined
  #renewAfterMs = 0

  /** @param onRemoved the cluster says that this node is none of it any more; said once */
  constructor(host: ClusterHost, identity: Identity, cluster: ClusterAccess,
    onRemoved: (by: string) => void) {
    this.#host = host
    this.#onRemoved = onRemoved
    this.#cluster = cluster
    this.#identity = identity
    this.#saved = identity
    const { clock, core, log } = host
    this.#saver = new Saver({ path: identityDirectory(core.config.paths.state), clock, log,
      unsaved: core.unsaved, write: () => this.#save() })
    this.#rollover = new KeyRollover(host.clock)
    this.#held = makeTrust(identity.authority, nodeId => this.revocations.atMs(nodeId))
    this.#refused = new RateLimitedLog(host.log, host.clock, 'join request rejected')
    this.#crowded = new RateLimitedLog(host.log, host.clock, JOIN_CROWD)
    this.joinAuthority = new JoinAuthority(
      joinOptions(host, cluster, () => this.#identity, this.#isOut, this.#refused, () => this.#untilSwitched()))
    this.#server = new JoinServer({ joinAuthority: this.joinAuthority, identity,
      onCrowd: source => this.#crowded.warn(source, { limit: JOIN_CONNECTIONS_MAX }) })
    this.#timer = setInterval(() => this.#reconcile(), LOOK_MS)
  }

  get identity(): Identity {
    return this.#identity
  }

  meshKeys(): MeshKeys {
    if (this.#identity.cluster.insecure) return { primary: null, all: [] }
    return this.#rollover.keysOf(this.#identity.ring)
  }

  /** Of those who asked to be let in, or for keys. */
  get counters(): Readonly<Record<string, number>> {
    return {
      ...this.joinAuthority.counters, ...this.#server.counters,
      revocationsCut: this.revocations.cut,
    }
  }

  accept(socket: Socket): void {
    this.#server.accept(socket)
  }

  /** Why a row that came from elsewhere is not taken; null when it is. */
  faultOf(row: Row): string | null {
    return rowFault(this.#held, row)
  }

  /** What goes beside a row of this node, so that the others take it. */
  proofOf(row: Row): Uint8Array {
    return proofOf(this.#identity, row)
  }

  /** A row of ours or of others has changed. */
  follow({ table, key, new: row }: Pick<Change, 'table' | 'key' | 'new'>): void {
    // One that has left is seen to when all changes are taken up, for it may have been a manager.
    if (table === EPOCHS_TABLE) this.#soon ??= setImmediate(() => this.#endDeparted(false))
    if (table !== TABLE_CLUSTER || row === null) return
    const { tables } = this.#cluster.node
    if (key === KEY_RING || key === KEY_SECRETS) {
      if (row.value === null) return
      // A split may have left the older notice: whoever has the newer ring says so again.
      if (announcedOrder(tables, this.#identity.ring) < 0) this.#mustAnnounce = true
      if (lacksKeys(tables, this.#identity)) {
        this.#mustFetch = true
        this.#fetchAfterMs = 0
      }
    } else {
      this.revocations.follow(key, row.value)
      if (this.revocations.has(this.#identity.certificate.nodeId)) this.#removed(row.stamp.node)
    }
    if (this.#mustFetch || this.#mustAnnounce) this.#reconcile()
  }

  /** @throws ConflictError on a worker */
  token(role: NodeRole): TokenView {
    this.#cluster.checkManager('view join tokens')
    const token = joinToken(this.#identity, role)!
    const place = formatMeshAddress(this.#cluster.address)
    return { role, token, command: `tapmesh join --token ${token} ${place}` }
  }

  rotateToken(role: NodeRole): TokenView {
    this.#cluster.checkManager('rotate join tokens')
    this.#changeSecrets(rotateSecret(this.#identity.secrets!, role))
    return this.token(role)
  }

  #rotationGapMs(): number {
    return this.#host.core.config.timers.keyRotationGapSeconds * 1000
  }

  /** @throws ConflictError on a worker, in an insecure cluster, too soon after the last time */
  rotateKeys(): void {
    this.#cluster.checkManager('rotate keys')
    const { cluster, ring } = this.#identity
    if (cluster.insecure) throw new ConflictError('this cluster was created with --insecure and has no keys to rotate')
    const wallMs = this.#host.clock.wallMs()
    const waitMs = rotationWaitMs(ring, wallMs, this.#rotationGapMs())
    if (waitMs > 0) {
      throw new ConflictError('the previous key rotation is still propagating to all nodes; '
        + `try again in ${Math.ceil(waitMs / 1000)} s`, { waitMs })
    }
    this.#beginRing(rotate(ring, makeGossipKey(), nextLamport(ring), wallMs))
    this.#announceRing()
  }

  /**
   * Nothing that a node says counts any more, and it cannot read what the others say.
   * @param epoch its latest boot that is known
   */
  revoke(node: Gone, epoch = 0): void {
    const wallMs = this.#host.clock.wallMs()
    this.#cluster.node.write([this.revocations.write(node, wallMs, null)])
    this.#cluster.node.remove(node.id, Math.max(epoch, Math.floor(wallMs / 1000)), node.name)
    if (node.role === 'manager') {
      this.#changeSecrets(rotateSecret(rotateSecret(this.#identity.secrets!, 'worker'), 'manager'))
    }
    if (!this.#identity.cluster.insecure) this.#replaceKeys()
  }

  /** The first manager of a cluster says which keys are in use. */
  begin(): void {
    const { cluster, certificate } = this.#identity
    if (certificate.role === 'manager' && !cluster.insecure
      && this.#cluster.node.tables.get(TABLE_CLUSTER, KEY_RING) === null) this.#announceRing()
    this.#reconcile()
  }

  /** Settles when the cluster has said that the certificate of this node counts no more. */
  get isOut(): Promise<void> {
    return this.#out.promise
  }

  close(): void {
    clearInterval(this.#timer)
    clearImmediate(this.#soon)
    this.#refused.close()
    this.#crowded.close()
    this.#server.close()
    this.#saver.close()
  }

  /** Right after a node was removed an old key still seals, which a newcomer does not get. */
  async #untilSwitched(): Promise<void> {
    const waitMs = this.#rollover.switchInMs()
    if (waitMs > 0) await delay(waitMs + TIMER_SLACK_MS, undefined, { ref: false })
    if (waitMs > -EPOCH_GRACE_MS) this.#cluster.node.setKeys(this.meshKeys())
  }

  #announceRing(): void {
    this.#cluster.node.write([{ table: TABLE_CLUSTER, key: KEY_RING,
      value: encodeNotice(this.#identity.ring) }])
  }

  #save(): void {
    saveIdentity(this.#host.core.config.paths.state, this.#saved, this.#identity)
    this.#saved = this.#identity
  }

  /**
   * Keys that were made here are nowhere else: they are on disk before anybody speaks by them.
   * @throws ConfigError the disk refuses, and nothing has changed
   */
  #beginRing(ring: KeyRing): void {
    saveRing(this.#host.core.config.paths.state, ring)
    this.#saved = { ...this.#saved, ring }
    this.#keepRing(ring)
  }

  /** Keys that others have, too, are in use also while the disk is full. */
  #keepRing(ring: KeyRing): void {
    if (ring.epoch !== this.#identity.ring.epoch) this.#rollover.begin()
    this.#identity = { ...this.#identity, ring }
    this.#saver.saveSurely()
    this.#cluster.node.setKeys(this.meshKeys())
  }

  /** The other managers fetch them. @throws ConfigError the disk refuses, and nothing has changed */
  #changeSecrets(secrets: JoinSecrets): void {
    saveCluster(this.#host.core.config.paths.state, this.#identity.cluster, secrets)
    this.#saved = { ...this.#saved, secrets }
    this.#keepSecrets(secrets)
    this.#cluster.node.write([{ table: TABLE_CLUSTER, key: KEY_SECRETS,
      value: encodeRow({ digest: digestOfSecrets(secrets) }) }])
  }

  #keepSecrets(secrets: JoinSecrets): void {
    this.#identity = { ...this.#identity, secrets }
    this.#saver.saveSurely()
  }

  #reconcile(): void {
    const step = this.#rollover.step()
    if (step === 'over') this.#keepRing(forgetFormer(this.#identity.ring))
    else if (step === 'sealing') this.#cluster.node.setKeys(this.meshKeys())
    this.#endDeparted(true)
    if (this.#isBusy) return
    this.#isBusy = true
    void this.#attend()
      .catch(error => this.#failed(error as Error))
      .finally(() => { this.#isBusy = false })
  }

  /** Only a manager that has shown its certificate is believed to have said it: member-client.ts. */
  #failed(error: Error): void {
    const isOut = error instanceof JoinError && error.reason === 'removed-member'
    if (isOut) this.#removed(String(error.facts['from'] ?? ''))
    else this.#notRenewed(error)
  }

  /**
   * Keys and certificates are asked for again by themselves, so most failures are no news. But a
   * certificate that is due shuts this node out when it ends: that is said, once for each reason.
   */
  #notRenewed(error: Error): void {
    const { clock, log } = this.#host
    const { certificate } = this.#identity
    if (clock.wallMs() < renewalDueMs(certificate) || !this.#once.isNew('renewal', error.message)) {
      log.debug({ err: error }, 'failed to fetch keys; will retry')
      return
    }
    log.warn({ err: error, until: new Date(certificate.notAfterMs).toISOString() },
      'failed to renew the node certificate')
  }

  #removed(by: string): void {
    this.#out.resolve()
    this.#onRemoved(by)
  }

  /**
   * The certificate of a node ends when it says that it leaves. One manager writes that down; those
   * of earlier versions do not, so every manager sees to what is still left after a while.
   */
  #endDeparted(isLate: boolean): void {
    this.#soon = undefined
    const { nodeId, role } = this.#identity.certificate
    // Before that others may have written it down already.
    this.#hasCaughtUp ||= this.#cluster.isCaughtUp
    if (role !== 'manager' || !this.#hasCaughtUp) return
    if (!isLate && !isRotator(nodeId, this.#cluster.managers().map(({ id }) => id))) return
    try {
      const { node } = this.#cluster
      node.write([...node.tables.allRows(EPOCHS_TABLE)].flatMap(({ row }) => this.#endOf(row)))
    } catch (error) {
      this.#host.log.debug({ err: error }, 'failed to record departed nodes; will retry')
    }
  }

  /** The row that ends a certificate, when `row` is a goodbye to which there is none yet. */
  #endOf(row: Row): Write[] {
    const id = ownerOfKey(row.key)
    const { nodeId } = this.#identity.certificate
    // Where a manager has taken a node out, it has written that row itself.
    const isGoodbye = row.stamp.node === id && decodeOwnerEpoch(row)?.isActive === false
    if (!isGoodbye || id === nodeId || this.revocations.has(id)) return []
    const { nodeName = id, role = null } = signerOf(this.#held, row) ?? {}
    // The goodbye itself is to count.
    const atMs = Math.max(this.#host.clock.wallMs(), row.stamp.ms + 1)
    return [this.revocations.write({ id, name: nodeName, role }, atMs, this.#identity.ring)]
  }

  /** Certificates end by themselves, too. */
  #forgetEnded(wallMs: number): void {
    const nowMs = this.#host.clock.nowMs()
    if (nowMs < this.#sweepAfterMs) return
    this.#sweepAfterMs = nowMs + SWEEP_EVERY_MS
    const { cut } = this.revocations
    this.#cluster.node.write(this.revocations.writeEnds(wallMs))
    if (this.revocations.cut === cut) return
    this.#host.log.warn({ nodes: this.revocations.cut - cut },
      'revocation list is full, so certificates of some departed nodes are valid again; rotate the keys')
  }

  async #attend(): Promise<void> {
    const wallMs = this.#host.clock.wallMs()
    const { certificate, cluster } = this.#identity
    const managers = this.#cluster.managers()
    const isManager = certificate.role === 'manager'
    if (isManager && isRotator(certificate.nodeId, managers.map(({ id }) => id))) {
      this.#forgetEnded(wallMs)
      if (!cluster.insecure) this.#rotateWhenDue(wallMs)
    }
    if (this.#mustAnnounce && isManager) this.#announceRing()
    this.#mustAnnounce = false
    // Alone although others are known: perhaps they have keys that this node has missed.
    if (!this.#cluster.node.members().some(isPresent)) this.#mustFetch = true
    const others = this.#cluster.managers(true).filter(({ id }) => id !== certificate.nodeId)
    if (this.#mustFetch && others.length > 0 && this.#host.clock.nowMs() >= this.#fetchAfterMs) {
      this.#fetchAfterMs = this.#host.clock.nowMs() + FETCH_EVERY_MS
      await this.#fetch(others.map(one => one.address))
    }
    // It names the address of this node, which may be another one since.
    const isElsewhere = this.#cluster.node.transport.isListening
      && certificate.address !== this.#cluster.address.host
    const isDue = isElsewhere || wallMs >= renewalDueMs(certificate)
    if (!isDue || this.#host.clock.nowMs() < this.#renewAfterMs) return
    this.#renewAfterMs = this.#host.clock.nowMs() + RENEW_EVERY_MS
    await this.#renew(managers.map(one => one.address))
  }

  #rotateWhenDue(wallMs: number): void {
    const { ring } = this.#identity
    try {
      if (isReplacementDue(ring, this.revocations.removedMembers)) return this.#replaceKeys()
      const isDue = wallMs >= rotationDueMs(ring) || this.revocations.isOpenToAny(ring)
      if (isDue && rotationWaitMs(ring, wallMs, this.#rotationGapMs()) === 0) this.rotateKeys()
    } catch (error) {
      // Perhaps the disk is full. It stays due, and what else is to be done does not wait for it.
      this.#notRenewed(error as Error)
    }
  }

  #replaceKeys(): void {
    this.#beginRing(replaceKeys(this.#identity.ring, makeGossipKeys(),
      this.revocations.removedMembers, this.#host.clock.wallMs()))
    this.#announceRing()
  }

  async #fetch(managers: readonly MeshAddress[]): Promise<void> {
    await fetchKeys({ ...this.#calling(), managers }, keys => this.#take(keys))
    this.#mustFetch = lacksKeys(this.#cluster.node.tables, this.#identity)
  }

  /** False when these are old: a manager may have heard of new ones just now, as this node has. */
  #take({ ring: theirs, secrets }: SharedKeys): boolean {
    const { tables } = this.#cluster.node
    const ring = adopt(this.#identity.ring, theirs)
    if (ring.current !== this.#identity.ring.current) this.#keepRing(ring)
    if (secrets !== null && areInForce(tables, secrets)) this.#keepSecrets(secrets)
    return !lacksKeys(tables, this.#identity)
  }

  async #renew(managers: readonly MeshAddress[]): Promise<void> {
    const renewed = await renewIdentity({ ...this.#calling(), managers }, this.#cluster.address)
    this.#identity = { ...this.#identity, ...renewed }
    this.#saver.saveSurely()
    this.#server.renew(this.#identity)
    this.#host.log.info({ until: new Date(renewed.certificate.notAfterMs).toISOString() },
      'certificate renewed')
  }

  #calling() {
    const { clock, version } = this.#host
    return { identity: this.#identity, clock, version, isRemoved: this.#isOut }
  }
}

// ---- who may join: what this node's tables say against a newcomer ----

/** A node that went without a word counts as alive for some seconds more. */
const NAME_RETRY_MS = 2000

/** @param refused whom nobody let in */
function joinOptions({ clock, core, hasProgram, log, readContent, readLog, version }: ClusterHost, cluster: ClusterAccess,
  identity: () => Identity, isRemoved: (nodeId: string) => boolean,
  refused: RateLimitedLog, untilSwitched: () => Promise<void>): JoinAuthorityOptions {
  return {
    clock, version, identity, isRemoved, readContent, readLog, hasProgram,
    managers: () => cluster.managers().map(({ address }) => address),
    readNetworkKey: (network, member) => cluster.sealing.give(network, member),
    seeds: () => cluster.places(),
    observe: async (subject, body) => core.observers.get(subject)?.(body),
    reach: request => cluster.reachCaller.reach(request),
    objection: async candidate => {
      if (!candidate.isRenewal) await untilSwitched()
      return objectionTo(candidate, cluster, identity(), isRemoved)
    },
    onEvent: event => {
      if (event.type === 'refused') {
        const { reason, source, text } = event
        refused.warn(source, { reason, text })
      } else {
        const { nodeName, role, source } = event.candidate
        log.info({ member: nodeName, role, source }, `node ${event.type}`)
      }
    },
  }
}

/**
 * No two live nodes have one name, or one underlay address. A removed node holds neither, although the mesh lists it
 * as alive until failure detection ends.
 */
function objectionTo(candidate: Candidate, { address: own, node }: ClusterAccess,
  { certificate }: Identity, isRemoved: (nodeId: string) => boolean): Objection | null {
  const here = node.members().map(member => withoutReturn(member, isRemoved)).filter(isPresent)
    .map(({ address, id, name }) => ({ id, name, address: address.split(':')[0] }))
  here.push({ id: certificate.nodeId, name: certificate.nodeName, address: own.host })
  for (const { address, id, name } of here) {
    if (id === candidate.nodeId) continue
    if (name === candidate.nodeName) {
      return { reason: 'name-in-use', retryAfterMs: NAME_RETRY_MS,
        text: `the name ${name} is already in use by a live node; change node.name on one of the two nodes` }
    }
    if (address === candidate.address) {
      return { reason: 'not-admitted', retryAfterMs: NAME_RETRY_MS,
        text: `the address ${address} is already in use by live node ${name}` }
    }
  }
  return null
}

// ---- a new certificate before the old one ends ----

/**
 * A worker asks managers. A manager has the key that certifies, and may be the only one.
 * @param own where this node's mesh is now
 * @throws JoinError no manager gives one, and why not
 */
async function renewIdentity(
  call: MemberCall, own: MeshAddress,
): Promise<Pick<Identity, 'certificate' | 'privateKey'>> {
  const { authority, authorityKey, certificate: before } = call.identity
  if (authorityKey === null) {
    const { certificate, privateKey } = await renewCertificate(call,
      { address: own.host, port: own.port })
    return { certificate, privateKey }
  }
  const { publicKey, privateKey } = makeKeyPair()
  const { nodeId, nodeName, role } = before
  const certificate = await certify(authority, authorityKey,
    { nodeId, nodeName, role, address: own.host }, publicKey, call.clock.wallMs())
  return { certificate, privateKey }
}

// ---- what the shared rows say of the keys, held against those that this node has ----
// A row tells that there are others, never the keys themselves; managers hand those over.

type Rows = Pick<Tables, 'get'>

/** Above zero when a newer ring than this was announced, below when the row is the older one. */
export function announcedOrder(rows: Rows, ring: KeyRing): number {
  const value = rows.get(TABLE_CLUSTER, KEY_RING)?.value ?? null
  const notice = value === null ? null : decodeNotice(value)
  return notice === null ? 0 : compareNotices(notice, noticeOf(ring))
}

/** Whether these are the join secrets in force: those that were announced last, or the first. */
export function areInForce(rows: Rows, secrets: JoinSecrets): boolean {
  const value = rows.get(TABLE_CLUSTER, KEY_SECRETS)?.value ?? null
  const announced = value === null ? null : decodeRow(secretsRow, value)
  return announced === null || announced.digest === digestOfSecrets(secrets)
}

/** Whether managers are to be asked. A worker has no secrets and needs none. */
export function lacksKeys(
  rows: Rows, { ring, secrets }: Pick<Identity, 'ring' | 'secrets'>,
): boolean {
  return announcedOrder(rows, ring) > 0 || (secrets !== null && !areInForce(rows, secrets))
}

// ---- from old keys to new ones ----

/**
 * All keys of the mesh were replaced: for a while an old one goes on sealing, so that the others
 * hear of it and fetch the new ones, and somewhat longer the old ones still open.
 */
class KeyRollover {
  readonly #clock: Clock
  /** null: nothing is being replaced. */
  #sinceMs: number | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  begin(): void {
    this.#sinceMs = this.#clock.nowMs()
  }

  keysOf(ring: KeyRing): MeshKeys {
    const all = this.#ageMs() < EPOCH_SWITCH_MS ? keysWhileSwitching(ring) : keysForMesh(ring)
    return { primary: all[0]!, all }
  }

  /** Until the new keys seal; below zero: they do. */
  switchInMs(): number {
    return EPOCH_SWITCH_MS - this.#ageMs()
  }

  /** Whether other keys are to be used now than when this was asked last; `over` ends it. */
  step(): 'same' | 'sealing' | 'over' {
    if (this.#sinceMs === null || this.#ageMs() < EPOCH_SWITCH_MS) return 'same'
    if (this.#ageMs() < EPOCH_GRACE_MS) return 'sealing'
    this.#sinceMs = null
    return 'over'
  }

  #ageMs(): number {
    return this.#sinceMs === null ? Infinity : this.#clock.nowMs() - this.#sinceMs
  }
}

// ---- who may write which row of the shared tables ----
// Specs only managers, everything else the node that it is about.

/** What only managers may say. */
const SIGNED = [TABLE_NETWORK, TABLE_CLUSTER, ...SIGNED_SERVICE_TABLES, ...SIGNED_CONTENT_TABLES]
/** Tables in which nobody may speak for another node. */
const PROVEN = [TABLE_NODE, EPOCHS_TABLE, TABLE_SEALING]

/** Why a row that came from elsewhere is not taken; null when it is. */
function rowFault(trust: Trust, row: Row): string | null {
  if (SIGNED.includes(row.table)) return verifyRow(trust, row)
  // Where a node is, and which of its boots counts, must be proven by itself; the many endpoints
  // go by the mesh's sealing.
  const fault = checkOwner(trust, row, PROVEN.includes(row.table))
  return fault ?? (row.table === TABLE_NODE ? claimFault(trust, row) : null)
}

/** Placement and the election of managers go by a node row's role and name, so the certificate must confirm both. */
function claimFault(trust: Trust, row: Row): 'wrong-role' | 'wrong-name' | null {
  const claimed = row.value === null ? null : decodeRow(nodeRow, row.value)
  if (claimed === null) return null // the records ignore it, too
  const signer = signerOf(trust, row)
  if (claimed.role !== signer?.role) return 'wrong-role'
  return claimed.name === signer.nodeName ? null : 'wrong-name'
}

/** What goes beside a row of this node, so that the others take it. */
function proofOf(identity: Identity, row: Row): Uint8Array {
  const isOwn = !SIGNED.includes(row.table)
    && ownerOfKey(row.key) === identity.certificate.nodeId
  return isOwn && !PROVEN.includes(row.table) ? new Uint8Array() : signRow(identity, row)
}
