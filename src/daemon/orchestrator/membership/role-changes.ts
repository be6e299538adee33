// Carries out promotions and demotions, on the node concerned and on the manager that it asks. The rules are in
// cluster/identity/roles.ts. Every step follows from the rows and the identity on disk, so a restart resumes it.
import { createHash } from 'node:crypto'
import { ConflictError, TapmeshError } from '../../../base/errors.ts'
import { LONG_STUCK_MS, type Loop } from '../../../base/loop.ts'
import { BACKDATE_MS } from '../../../cluster/identity/ca.ts'
import { requestRole } from '../../../cluster/identity/join-answers.ts'
import type { RoleGrant } from '../../../cluster/identity/join-authority.ts'
import type { Member, Role } from '../../../cluster/identity/member.ts'
import {
  isSteppingDown, isUnconfirmed, mayGrant, mustRemain, pendingRole, type RoleState,
} from '../../../cluster/identity/roles.ts'
import type { Request } from '../../../cluster/rpc/calls.ts'
import { refuse, type Refused } from '../../../cluster/rpc/protocol.ts'
import { CONTENT_KINDS } from '../../../cluster/secrets/limits.ts'
import { TABLE_NODE_SPEC } from '../../../cluster/services/rows.ts'
import { encodeRow, KEY_SECRETS, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import type { KeyRotation } from './key-rotation.ts'
import { roleWrite } from './role-decisions.ts'
import { specVersionOf } from './show.ts'
import type { TrustParts } from './trust-parts.ts'

/** The first attempts may arrive before the decision does. */
const BACKOFF = { firstMs: 100, maxMs: 5000 }
/** The row of another manager may arrive after the decision. */
export const NO_MANAGER_MS = 5000

export class RoleChanges {
  readonly #parts: TrustParts
  readonly #keys: KeyRotation
  readonly #onCertificate: () => void
  readonly #loop: Loop
  #isBegun = false
  #noManagerSinceMs: number | null = null

  constructor(parts: TrustParts, keys: KeyRotation, onCertificate: () => void) {
    this.#parts = parts
    this.#keys = keys
    this.#onCertificate = onCertificate
    this.#loop = parts.host.loops.add({ what: 'change the role of this node', severity: 'warning', backoff: BACKOFF,
      callsPeers: true, signal: parts.closing }, () => this.#look())
  }

  get own(): RoleState {
    const { nodeId, role } = this.#parts.identity.current.certificate
    const { certified, decision, isCopying } = this.#parts.cluster.records.roleOf(nodeId)
    // After a crash, the certificate may be newer than this node's row.
    return { certified: role, decision,
      isCopying: role === 'manager' && decision !== undefined && (isCopying || certified === 'worker') }
  }

  begin(): void {
    this.#isBegun = true
    this.follow()
  }

  /** The decision about this node may have changed. */
  follow(): void {
    if (!this.#isBegun) return
    this.#noManagerSinceMs = null
    this.#loop.resetBackoff()
    this.#loop.request()
  }

  /** Cancels the demotion of this node, which still has everything that a manager needs. */
  remain(): void {
    const { cluster: { node, records }, identity } = this.#parts
    const { nodeId } = identity.current.certificate
    const before = records.nodeSpecs.get(nodeId)
    const spec = { availability: before?.availability ?? 'active', labels: before?.labels ?? {},
      version: specVersionOf(before) + 1 }
    node.write([roleWrite(nodeId, { role: 'manager' }), { table: TABLE_NODE_SPEC, key: nodeId, value: encodeRow(spec) }])
  }

  /** The decisions about nodes that have left or were removed. */
  sweep(): void {
    const { cluster, revocations } = this.#parts
    cluster.write([...cluster.records.roles.keys()].filter(id => revocations.has(id)).map(id => roleWrite(id, null)))
  }

  // ---- on the node that changes its role ----

  async #look(): Promise<void> {
    const role = pendingRole(this.own)
    if (role === undefined) return
    if (this.#isLastManager()) {
      this.remain()
      this.#parts.host.log.warn('demotion canceled, because the cluster has no other manager')
    } else if (role === 'manager' && this.own.certified === 'manager') {
      await this.#copy()
    } else {
      await this.#take(role)
    }
    this.#loop.request(BACKOFF.firstMs) // the decision may have changed meanwhile
  }

  #isLastManager(): boolean {
    const { cluster: { records, replica }, host: { clock }, identity } = this.#parts
    const others = [...records.nodes.keys()].filter(id => id !== identity.current.certificate.nodeId)
    if (!mustRemain(this.own, others.map(id => records.roleOf(id)))) this.#noManagerSinceMs = null
    else this.#noManagerSinceMs ??= clock.nowMs()
    return clock.nowMs() - (this.#noManagerSinceMs ?? Infinity) >= NO_MANAGER_MS && replica.may('repair records')
  }

  async #take(role: Role): Promise<void> {
    const { closing, cluster, host, identity } = this.#parts
    const { nodeId, nodeName } = identity.current.certificate
    const member = { nodeId, nodeName, role, address: cluster.address.host }
    let wasManagerAgain = false
    const unwatch = cluster.records.roles.watch((id, row) => { wasManagerAgain ||= id === nodeId && row?.role !== 'worker' })
    const change = await cluster.rpc.anyManager(line => {
      const handover = isSteppingDown(this.own) ? { digest: this.#digest(), signedUntil: this.#signedUntilMs() } : null
      return requestRole(line, member, cluster.address.port, handover)
    }, { signal: closing }).finally(unwatch)
    // As a manager again, however briefly, this node may have confirmed the demotion of the one that just responded.
    if (closing.aborted || this.own.decision?.role !== role || (role === 'worker' && wasManagerAgain)) return
    identity.update(change)
    this.#onCertificate()
    this.#keys.follow()
    await host.state.disk.lastJob // a promotion must not start while the files of a demotion are erased
    if (closing.aborted) return
    cluster.publishRole(role === 'manager')
    host.log.info({ role }, 'role of this node changed')
    if (role === 'manager') await this.#copy()
  }

  /** Completes a promotion. A client that waits for that may remove the previous manager next. */
  async #copy(): Promise<void> {
    const { closing, cluster, host } = this.#parts
    const { records } = cluster
    const sources = [...records.nodes].filter(([id, { isCopying, role }]) =>
      isCopying !== true && (role === 'manager' || isSteppingDown(records.roleOf(id))))
    const reachable = sources.filter(([, { hidden }]) => !hidden)
    if (reachable.length === 0 && sources.length > 0) throw new ConflictError('no manager with the secrets is reachable')
    this.#loop.noteProgress(LONG_STUCK_MS)
    for (const [id] of reachable) await host.copyContents(id)
    if (!closing.aborted) cluster.publishRole(false)
  }

  /** A time after every row that this node has written, and after its certificate was issued. */
  #signedUntilMs(): number {
    const { cluster: { node: { tables } }, identity: { current: { certificate } } } = this.#parts
    let lastMs = certificate.notBeforeMs + BACKDATE_MS
    for (const table of tables.tableNames()) {
      for (const { row: { stamp } } of tables.allRows(table)) {
        if (stamp.node === certificate.nodeId) lastMs = Math.max(lastMs, stamp.ms)
      }
    }
    return lastMs + 1
  }

  /** Of the rows that describe what only managers store. */
  #digest(): string {
    const { node, records } = this.#parts.cluster
    const contents = CONTENT_KINDS.flatMap(kind => [...records.contents[kind]].map(([id, { digest }]) => id + digest))
    return createHash('sha256').update(contents.sort().join())
      .update(node.tables.get(TABLE_CLUSTER, KEY_SECRETS)?.value ?? '').digest('hex')
  }

  // ---- on the manager that it asks ----

  readonly grant: RoleGrant = {
    prepare: async (member, request) => {
      const refusal = this.#refusal(member, request)
      if (refusal !== null || request.handover === null) return refusal
      if (!this.#needsConfirmation(member) || request.handover.digest !== this.#digest()) {
        return refuse('not-admitted', 'the two nodes do not list the same roles, secrets, configs and join tokens yet')
      }
      try {
        await this.#keys.fetchFrom(member.nodeId)
        await this.#parts.host.copyContents(member.nodeId)
        return null
      } catch (error) {
        if (!(error instanceof TapmeshError)) throw error
        return refuse('not-admitted', `cannot copy the keys and secrets of ${member.nodeName}: ${error.message}`)
      }
    },
    commit: (member, request) => {
      const refusal = this.#refusal(member, request)
      if (refusal !== null || !this.#needsConfirmation(member)) return refusal
      const { cluster, host: { clock } } = this.#parts
      cluster.checkDisk()
      // A node that demoted itself could not replace the token without learning the new one.
      const isOwn = cluster.records.roles.get(member.nodeId)?.writer === member.nodeId
      const token = isOwn ? [this.#keys.rotateSecrets(['manager'])] : []
      const wallMs = clock.wallMs()
      const retiredAt = Math.min(Math.max(wallMs, request.handover?.signedUntil ?? 0), wallMs + BACKDATE_MS)
      cluster.write([...token, roleWrite(member.nodeId, { role: 'worker', retiredAt })])
      return null
    },
  }

  #needsConfirmation({ nodeId }: Member): boolean {
    return isUnconfirmed(this.#parts.cluster.records.roles.get(nodeId))
  }

  #refusal({ nodeId, nodeName }: Member, { role }: Request<'role'>): Refused | null {
    const { node, records } = this.#parts.cluster
    if (!node.tables.hasLeft && mayGrant(this.own, records.roles.get(nodeId), role)) return null
    return records.roles.get(nodeId)?.role === role
      ? refuse('not-a-manager', 'the remote node is no longer a manager; send the request to another manager')
      : refuse('not-entitled', `no manager has made ${nodeName} a ${role}`)
  }
}
