// The gossip keys and join secrets: a manager rotates them and announces that in a row, and the others fetch them.
import { type Clock, sleep } from '../../../base/clock.ts'
import { ConflictError, messageOf } from '../../../base/errors.ts'
import { type Identity, makeGossipKey, makeGossipKeys } from '../../../cluster/identity/identity.ts'
import { keysIn, type SharedKeys } from '../../../cluster/identity/join-answers.ts'
import {
  adopt, compareNotices, decodeRing, encodeNotice, EPOCH_GRACE_MS, EPOCH_SWITCH_MS, forgetFormer, isPlaceholder,
  isReplacementDue, keepKeysInUse, type KeyRing, keysForMesh, keysWhileSwitching, nextLamport, noticeOf, replaceKeys,
  rotate, rotationDueMs, rotationWaitMs,
} from '../../../cluster/identity/keyring.ts'
import type { Role } from '../../../cluster/identity/member.ts'
import { makeTrust } from '../../../cluster/identity/signature.ts'
import { digestOfSecrets, type JoinSecrets, makeJoinSecrets, rotateSecret } from '../../../cluster/identity/token.ts'
import { sameOctets } from '../../../cluster/mesh/address.ts'
import type { MeshKeys } from '../../../cluster/mesh/events.ts'
import type { Line } from '../../../cluster/rpc/dial.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { Tables } from '../../../cluster/tables/tables.ts'
import { decodeRow, encodeRow, KEY_RING, KEY_SECRETS, secretsRow, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import { SAVE_AGAIN_MS } from '../../store/saver.ts'
import { announcedNotice, verifiedRing } from './announced-ring.ts'
import { KeyHandout } from './key-handout.ts'
import { isPresent } from './show.ts'
import type { TrustParts } from './trust-parts.ts'

/** Between two calls to managers that may not respond. */
const FETCH_EVERY_MS = 5000
/** A timer may end a little early, as measured by the clock. */
const TIMER_SLACK_MS = 20
const RING_CALL_LEVEL = 4
/** Limits what an unverified epoch from another node can do to this node's. */
const EPOCH_STEP_MAX = 65_536

export class KeyRotation {
  readonly handout: KeyHandout
  readonly #parts: TrustParts
  readonly #clock: Clock
  /**
   * When all keys were replaced. For a while an old key still encrypts, so that the other nodes learn of the new ones
   * and fetch them; the old keys decrypt for somewhat longer.
   */
  #replacedAtMs = -Infinity
  /**
   * Not null while the announcement of keys that this node has replaced waits for its disk. No other node can learn of
   * them meanwhile, so that time does not count.
   */
  #announcing: Promise<void> | null = null
  #mustFetch = true
  #mustAnnounce = false
  #fetchAfterMs = 0
  /** The join secrets before the last rotateSecrets(), whose plan may run again. */
  #replaced: JoinSecrets | null = null
  #workerTurn = 0
  /** Both sides of a partition have rotated their keys. That of this side encrypts until its nodes have the others. */
  #interim: Readonly<{ key: Uint8Array; untilMs: number }> | null = null

  constructor(parts: TrustParts) {
    this.#parts = parts
    this.#clock = parts.host.clock
    this.handout = new KeyHandout(parts)
  }

  get isPending(): boolean {
    return this.#mustFetch || this.#mustAnnounce
  }

  meshKeys(): MeshKeys {
    const { cluster, ring } = this.#identity
    if (cluster.insecure) return { primary: null, all: [] }
    const all = this.#ageMs < EPOCH_SWITCH_MS ? keysWhileSwitching(ring) : keysForMesh(ring)
    const key = this.#interim?.key
    return key === undefined ? { primary: all[0]!, all } : { primary: key, all: [key, ...all] }
  }

  /** The first manager of a cluster announces the keys in use. */
  begin(): void {
    if (!this.#parts.cluster.isManager || this.#identity.cluster.insecure) return
    if (this.#node.tables.get(TABLE_CLUSTER, KEY_RING) === null) this.#announceAgain()
  }

  /** The row KEY_RING or KEY_SECRETS has changed. */
  follow(): void {
    const { tables } = this.#node
    // A partition may have left the older notice: a node that has the newer ring announces it again.
    if (announcedOrder(tables, this.#identity.ring) < 0) this.#mustAnnounce = true
    if (!lacksKeys(tables, this.#identity)) return
    this.#mustFetch = true
    this.#fetchAfterMs = 0
  }

  /** @throws ConflictError on a worker, in an insecure cluster, too soon after the last time */
  rotate(): void {
    this.#parts.cluster.checkManager('rotate keys')
    const { cluster, ring } = this.#identity
    if (cluster.insecure) throw new ConflictError('this cluster was created with --insecure and has no keys to rotate')
    if (isPlaceholder(ring)) return this.replace()
    const waitMs = this.#rotationWaitMs()
    if (waitMs > 0) {
      throw new ConflictError('the previous key rotation is still propagating to all nodes; '
        + `try again in ${Math.ceil(waitMs / 1000)} s`, { waitMs })
    }
    this.#beginRing(rotate(ring, makeGossipKey(), nextLamport(ring), this.#clock.wallMs()))
  }

  /** Replaces all keys, because a removed node has them or this node has lost them. */
  replace(aboveEpoch = 0): void {
    const { ring } = this.#identity
    const lostEpoch = isPlaceholder(ring) ? announcedNotice(this.#node.tables)?.epoch ?? 0 : 0
    const epoch = Math.max(this.#parts.revocations.removedMembers, lostEpoch, aboveEpoch)
    this.#beginRing(replaceKeys(ring, makeGossipKeys(), epoch, this.#clock.wallMs()))
    const announcing: Promise<void> = this.#announcing = this.#untilSaved().then(() => {
      if (this.#announcing !== announcing) return
      this.#announcing = null
      this.#replacedAtMs = this.#clock.nowMs()
    })
  }

  rotateIfDue(): void {
    const { ring } = this.#identity
    const { revocations } = this.#parts
    // Lost keys come from another node, unless there is none.
    if (isPlaceholder(ring)) return this.#parts.cluster.records.nodes.size > 1 ? undefined : this.replace()
    if (isReplacementDue(ring, revocations.removedMembers)) return this.replace()
    // After a restore, the other nodes may have rotated these keys already.
    const isCurrent = this.#parts.cluster.replica.may('rotate keys') && announcedOrder(this.#node.tables, ring) <= 0
    const isDue = (isCurrent && this.#clock.wallMs() >= rotationDueMs(ring)) || revocations.isOpenToAny(ring)
    if (isDue && this.#rotationWaitMs() === 0) this.rotate()
  }

  /**
   * Stores new join secrets for these roles, and returns the row that puts them in force; the other managers then fetch
   * them. A manager that lacks the secrets in force replaces both, since it could otherwise bring back a rotated token.
   * @throws ConfigError the disk refuses, and nothing has changed
   */
  rotateSecrets(roles: readonly Role[]): Write {
    const known = [this.#identity.secrets!, this.#replaced].find(one => one !== null && areInForce(this.#node.tables, one))
    const secrets = known == null ? makeJoinSecrets() : roles.reduce((next, role) => rotateSecret(next, role), known)
    this.#parts.identity.saveNewKeys('cluster.json')
    this.#parts.identity.update({ secrets })
    this.#replaced = known ?? null
    return { table: TABLE_CLUSTER, key: KEY_SECRETS, value: encodeRow({ digest: digestOfSecrets(secrets) }) }
  }

  /** The row of the last rotateSecrets() will never be written. */
  undoRotation(): void {
    const secrets = this.#replaced
    if (secrets !== null && areInForce(this.#node.tables, secrets)) this.#parts.identity.update({ secrets })
  }

  /** After a replacement, switches to the new keys and later forgets the old ones. */
  advance(): void {
    if (this.#interim !== null && this.#clock.nowMs() >= this.#interim.untilMs) {
      this.#interim = null
      this.#node.setKeys(this.meshKeys())
    }
    if (this.#replacedAtMs === -Infinity || this.#ageMs < EPOCH_SWITCH_MS) return
    if (this.#ageMs < EPOCH_GRACE_MS) return this.#node.setKeys(this.meshKeys())
    this.#replacedAtMs = -Infinity
    this.#keepRing(forgetFormer(this.#identity.ring))
  }

  /** Right after a node was removed an old key still encrypts, which a joining node does not get. */
  async untilSwitched(): Promise<void> {
    while (this.#announcing !== null) await this.#announcing
    const waitMs = EPOCH_SWITCH_MS - this.#ageMs
    if (waitMs > 0) await sleep(this.#clock, waitMs + TIMER_SLACK_MS, this.#parts.closing)
    if (waitMs > -EPOCH_GRACE_MS && !this.#parts.closing.aborted) this.#node.setKeys(this.meshKeys())
  }

  /** Announces or fetches keys if that is pending. @throws RpcError */
  async synchronize(): Promise<void> {
    const { cluster } = this.#parts
    const { nodeId } = this.#identity.certificate
    if (this.#mustAnnounce) this.#announceAgain()
    if (!this.#mustFetch || this.#clock.nowMs() < this.#fetchAfterMs) return
    if ([...cluster.managers(true), ...cluster.steppingDown(true)].every(({ id }) => id === nodeId)) {
      // The join tokens were rotated after the backup from which the only manager was restored.
      const isOutdated = (): boolean => !areInForce(this.#node.tables, this.#identity.secrets!)
      if (cluster.isManager && cluster.replica.may('repair records') && isOutdated()) {
        await cluster.change(() => ({ writes: isOutdated() ? [this.rotateSecrets([])] : [] }))
      }
      return this.#fetchFromWorker()
    }
    this.#fetchAfterMs = this.#clock.nowMs() + FETCH_EVERY_MS
    await cluster.rpc.anyManager(async line => {
      await this.#fetch(line)
      // That manager may have learned of the new keys just now, as this node has.
      if (this.#lacksKeys()) throw new RpcError('no-manager', `${line.peer.nodeName} has no newer keys yet`)
    }, { includeDown: true }).catch(async error => {
      await this.#fetchFromWorker().catch(() => {}) // the managers' failure is the one to report
      throw error
    })
    this.#mustFetch = this.#lacksKeys()
  }

  /** Takes what is newer on a manager that steps down. @throws RpcError */
  fetchFrom(nodeId: string): Promise<void> {
    return this.#parts.cluster.rpc.node(nodeId, line => this.fetch(line))
  }

  /** Takes what is newer on a manager. @throws RpcError */
  async fetch(line: Line): Promise<void> {
    await this.#fetch(line)
    this.#spread()
  }

  /** On a manager, takes newer keys from a worker if a manager has announced them. @throws RpcError */
  async fetchAnnounced(line: Line): Promise<void> {
    const { revocations } = this.#parts
    const answer = await line.call('ring', this.handout.request(line))
    if (this.#supersede(line, answer)) return
    const ring = verifiedRing(makeTrust(this.#identity.authority, node => revocations.atMs(node), undefined, () => Infinity),
      answer)
    if (ring === null || compareNotices(noticeOf(ring), noticeOf(this.#identity.ring)) <= 0) return
    this.#take({ ring, secrets: null }, answer.revocations)
    this.#spread()
  }

  /** The announcement is not sent after a failed sync, so no node could follow a switch to the new keys. */
  async #untilSaved(): Promise<void> {
    const { closing, cluster, identity } = this.#parts
    while (!closing.aborted) {
      try {
        await identity.savingKeys
        return await cluster.save()
      } catch {
        await sleep(this.#clock, SAVE_AGAIN_MS, closing)
      }
    }
  }

  async #fetch(line: Line): Promise<void> {
    const answer = await line.call('keys', this.handout.request(line))
    if (!this.#supersede(line, answer)) this.#take(keysIn(answer, line), answer.revocations)
  }

  /** Instead of taking newer keys that a removed node may have, a manager creates still newer ones for both sides. */
  #supersede({ peer }: Line, answer: Readonly<{ ring: string; revocations?: string[] | undefined }>): boolean {
    const { closing, cluster } = this.#parts
    const [own, theirs] = [this.#identity.ring, decodeRing(answer.ring)]
    if (closing.aborted || !cluster.isManager || theirs === null) return false
    if (compareNotices(noticeOf(theirs), noticeOf(own)) <= 0) return false
    return this.handout.ifExposed(peer, answer.revocations, () => {
      this.handout.takeRevocations(answer.revocations)
      this.replace(Math.min(theirs.epoch, own.epoch + EPOCH_STEP_MAX))
    })
  }

  /** The nodes on this side of a partition must learn of newer keys while an old one still encrypts. */
  #spread(): void {
    if (this.#parts.closing.aborted) return
    this.follow()
    if (this.#mustAnnounce && this.#node.members().some(isPresent)) this.#announceAgain()
  }

  /** For a manager that no other manager can help. It asks one worker each time. */
  async #fetchFromWorker(): Promise<void> {
    const { isManager, records, rpc } = this.#parts.cluster
    if (!isManager || announcedOrder(this.#node.tables, this.#identity.ring) <= 0) return
    const workers = [...records.nodes].filter(([, { level = 0, role }]) => role === 'worker' && level >= RING_CALL_LEVEL)
    if (workers.length === 0) return
    const [id, { name }] = workers[this.#workerTurn++ % workers.length]!
    await rpc.node(id, line => this.fetchAnnounced(line)).catch((error: unknown) => {
      // No RpcError, because a worker's refusal must never count as the removal of this node.
      throw new ConflictError(`cannot fetch the newer gossip keys from ${name}: ${messageOf(error)}`)
    })
  }

  get #identity(): Identity {
    return this.#parts.identity.current
  }

  get #node(): TrustParts['cluster']['node'] {
    return this.#parts.cluster.node
  }

  get #ageMs(): number {
    return this.#announcing === null ? this.#clock.nowMs() - this.#replacedAtMs : 0
  }

  #lacksKeys(): boolean {
    return lacksKeys(this.#node.tables, this.#identity)
  }

  #rotationWaitMs(): number {
    const gapMs = this.#parts.host.config.timers.keyRotationGapSeconds * 1000
    return rotationWaitMs(this.#identity.ring, this.#clock.wallMs(), gapMs)
  }

  #take({ ring: theirs, secrets }: SharedKeys, revocations?: readonly string[]): void {
    if (this.#parts.closing.aborted) return
    const ring = adopt(this.#identity.ring, theirs)
    if (ring.current !== this.#identity.ring.current) this.#keepRing(ring, revocations)
    if (secrets === null || this.#identity.authorityKey === null) return
    if (areInForce(this.#node.tables, secrets)) this.#parts.identity.update({ secrets })
  }

  #beginRing(ring: KeyRing): void {
    this.#parts.identity.saveNewKeys('keyring')
    this.#keepRing(ring)
    this.#announceRing()
  }

  /** @param revocations that came with the keys */
  #keepRing(next: KeyRing, revocations?: readonly string[]): void {
    const before = this.#identity.ring
    const isNewEpoch = next.epoch !== before.epoch
    const ring = isNewEpoch && this.#ageMs < EPOCH_GRACE_MS
      ? keepKeysInUse(next, before, this.#ageMs < EPOCH_SWITCH_MS) : next
    if (isNewEpoch) this.#replacedAtMs = this.#clock.nowMs()
    const isUnrelated = !before.current.some(({ octets }) => sameOctets(octets, ring.current[1]!.octets))
    if (isUnrelated && this.#ageMs >= EPOCH_GRACE_MS && this.#node.members().some(isPresent)) {
      this.#interim ??= { key: before.current[1]!.octets, untilMs: this.#clock.nowMs() + EPOCH_SWITCH_MS }
    }
    // With the old keys in effect, the revocations would make a manager replace them once more.
    this.#parts.identity.update({ ring }, () => {
      this.#node.setKeys(this.meshKeys())
      this.handout.takeRevocations(revocations)
      if (isNewEpoch) this.#node.step({ type: 'flush' })
    })
  }

  /** It waits while this node lacks revocations, because KeyHandout takes the announcement as evidence of them. */
  #announceAgain(): void {
    const { tables } = this.#node
    this.#mustAnnounce = this.#parts.cluster.isManager
      && (announcedNotice(tables) === null || announcedOrder(tables, this.#identity.ring) < 0)
    if (!this.#mustAnnounce || !this.handout.knowsRemovals) return
    this.#mustAnnounce = false
    this.#announceRing()
  }

  #announceRing(): void {
    this.#node.write([{ table: TABLE_CLUSTER, key: KEY_RING, value: encodeNotice(this.#identity.ring) }])
  }
}

// ---- the shared rows about the keys, compared with the keys that this node has ----
// A row announces that there are other keys, and never contains them; managers hand those over.

type Rows = Pick<Tables, 'get'>

/** Above zero when a newer ring than this was announced, below when the row is the older one. */
export function announcedOrder(rows: Rows, ring: KeyRing): number {
  const notice = announcedNotice(rows)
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
