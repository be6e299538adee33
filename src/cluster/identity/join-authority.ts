// Serves the calls by which nodes join the cluster, renew their certificates, change their roles and fetch the gossip keys.
import { createPublicKey, type KeyObject, verify } from 'node:crypto'
import type { Clock } from '../../base/clock.ts'
import { makeObjectId } from '../../base/ids.ts'
import { putLast } from '../../base/lru.ts'
import type { MeshAddress } from '../mesh/address.ts'
import type { Request, Response } from '../rpc/calls.ts'
import type { Caller, RpcHandlers } from '../rpc/handlers.ts'
import { ADDRESSES_MAX, isRefused, refuse, type Refused } from '../rpc/protocol.ts'
import { formatBase36, tryBase36 } from './base36.ts'
import { certify } from './ca.ts'
import type { Identity } from './identity.ts'
import { proofOctets } from './join-answers.ts'
import { encodeRing } from './keyring.ts'
import type { Member, Role } from './member.ts'
import type { ReachRequest } from './reach.ts'
import { roleOfSecret, SECRET_OCTETS } from './token.ts'

/** When one that finds its name taken may ask again. */
const NAME_RETRY_MS = 2000
/** Wrong tokens of one source within this time; then it has to wait. */
export const FAILURES_MAX = 5
export const FAILURE_WINDOW_MS = 60_000
/** Of more than these the one that failed first is forgotten. */
export const SOURCES_MAX = 1024
/** So long a name that was given away is held for its owner. */
const RESERVATION_MS = 30_000
export const RESERVATIONS_MAX = 1024

export type Candidate = Member & Readonly<{
  version: string
  /** The second address of a dual-stack node that joins. */
  address6?: string | undefined
  /** From where it called. */
  source: string
  /** It is a member already and wants a new certificate. */
  isRenewal: boolean
}>

/** `retryAfterMs`: it may be let in then, as when a name is still in use; null: no use trying. */
export type Objection = Readonly<{
  reason: 'name-in-use' | 'not-admitted'
  text: string
  retryAfterMs: number | null
}>

/** Decides on a request for another role; null allows it. */
export type RoleGrant = Readonly<{
  prepare: (member: Member, request: Request<'role'>) => Promise<Refused | null>
  /** Called last, in the same turn as the response is made. */
  commit: (member: Member, request: Request<'role'>) => Refused | null
}>

export type JoinAuthorityOptions = Readonly<{
  clock: Clock
  /** As it is now: rings rotate, certificates are renewed. */
  identity: () => Identity
  /** Members whom a new one with this address may meet first. */
  seeds: (address: string) => readonly MeshAddress[]
  /**
   * The last word on who is let in; null lets it in. To be looked at: that no live member has its
   * name or its address (but the same node id when it renews).
   */
  objection: (candidate: Candidate) => Objection | null | Promise<Objection | null>
  isRemoved: (nodeId: string) => boolean
  /** The latest ones, as signed rows. */
  revocations?: (count: number) => string[]
  /** Call a newcomer back where it says that it is. */
  reach: (request: ReachRequest, source: string) => Promise<Response<'reach'> | Refused>
  /** Absent: no role can be changed here. */
  roles?: RoleGrant
  onCertified: (candidate: Candidate) => void
}>

export class JoinAuthority {
  readonly #options: JoinAuthorityOptions
  readonly #failures = new Failures()
  readonly #names = new Reservations()

  constructor(handlers: RpcHandlers, options: JoinAuthorityOptions) {
    this.#options = options
    handlers.register('join', (request, caller) => this.#join(request, caller))
    handlers.register('renew', (request, caller) => this.#certify(request, caller.member, caller, true))
    const { roles } = options
    if (roles !== undefined) handlers.register('role', (request, caller) => this.#changeRole(roles, request, caller))
    handlers.register('keys', ({ revocationsMax }, { member }) =>
      ({ ...this.#sharedWith(member),
        ...revocationsMax !== undefined && { revocations: options.revocations?.(revocationsMax) } }))
    // Only the holder of a token can make this node connect somewhere.
    handlers.register('reach', (request, { source }) => {
      const role = this.#roleOf(request.secret, source)
      return isRefused(role) ? role : options.reach(request, source)
    })
  }

  /** A member with this name has left the cluster. */
  freeName(nodeName: string): void {
    this.#names.free(nodeName)
  }

  async #join(request: Request<'join'>, caller: Caller<'join'>): Promise<Response<'join'> | Refused> {
    const role = this.#roleOf(request.secret, caller.source)
    if (isRefused(role)) return role
    const checkAgain = (): Refused | null => {
      const current = caller.checkAgain() ?? this.#roleOf(request.secret, caller.source)
      return isRefused(current) ? current : null
    }
    // The id is made here: who joins could take that of another.
    const member = { nodeId: makeObjectId(), nodeName: request.nodeName, role }
    const answer = await this.#certify(request, member, { ...caller, checkAgain }, false)
    if (isRefused(answer)) return answer
    const { cluster } = this.#options.identity()
    return {
      ...answer, role, insecure: cluster.insecure,
      seeds: this.#options.seeds(request.address).slice(0, ADDRESSES_MAX),
      authorityKey: this.#authorityKeyFor(role),
    }
  }

  async #changeRole(roles: RoleGrant, request: Request<'role'>, caller: Caller<'role'>,
  ): Promise<Response<'role'> | Refused> {
    const { member } = caller
    const refusal = await roles.prepare(member, request)
    if (refusal !== null) return refusal
    const checkAgain = (): Refused | null => caller.checkAgain() ?? roles.commit(member, request)
    const answer = await this.#certify(request, { ...member, role: request.role }, { ...caller, checkAgain }, true)
    return isRefused(answer) ? answer : { ...answer, authorityKey: this.#authorityKeyFor(request.role) }
  }

  #authorityKeyFor(role: Role): Uint8Array | null {
    return role === 'manager' ? this.#options.identity().authorityKey!.export({ type: 'pkcs8', format: 'der' }) : null
  }

  /** What the secret of a token makes of its owner, or why it is not taken. */
  #roleOf(secret: string, source: string): Role | Refused {
    const nowMs = this.#options.clock.nowMs()
    const waitMs = this.#failures.waitMs(source, nowMs)
    if (waitMs > 0) {
      return refuse('too-many-failures',
        `too many invalid join tokens from ${source}; try again in ${Math.ceil(waitMs / 1000)} s`, waitMs)
    }
    const role = roleOfSecret(this.#options.identity().secrets!, tryBase36(secret, SECRET_OCTETS) ?? new Uint8Array())
    if (role !== null) return role
    this.#failures.record(source, nowMs)
    return refuse('wrong-token', 'invalid join token: it was mistyped or has been rotated; '
      + 'run `tapmesh join-token worker` on a manager to get the current token')
  }

  async #certify(
    request: Request<'renew'> & Pick<Candidate, 'address6'>, { nodeId, nodeName, role }: Omit<Member, 'address'>,
    { checkAgain, exporter, source, version }: Omit<Caller<'renew'>, 'member'>, isRenewal: boolean,
  ): Promise<Response<'renew'> | Refused> {
    const publicKey = provenKey(request, exporter)
    if (publicKey === null) return refuse('bad-proof', 'the request signature does not match its public key')
    const member = { nodeId, nodeName, role, address: request.address }
    const candidate = { ...member, source, version, isRenewal, ...request.address6 && { address6: request.address6 } }
    const refusal = await this.#refusal(candidate, isRenewal ? nodeId : Buffer.from(request.publicKey).toString('hex'))
    if (refusal !== null) return refusal
    const { authority, authorityKey } = this.#options.identity()
    if (authorityKey === null) return refuse('not-a-manager', 'the remote node has been demoted; try another manager')
    const certificate = await certify(authority, authorityKey, member, publicKey, this.#options.clock.wallMs())
    // The response contains the current keys, so a token rotated or a member removed during the wait must count.
    const revoked = checkAgain()
    if (revoked !== null) {
      if (!isRenewal) this.#names.free(nodeName)
      return revoked
    }
    this.#options.onCertified(candidate)
    return { certificate: certificate.octets, ...this.#sharedWith(member) }
  }

  /** Null also holds the name for `holder`: of two that ask at once one gets it. */
  async #refusal(candidate: Candidate, holder: string): Promise<Refused | null> {
    const { nodeName } = candidate
    const nowMs = this.#options.clock.nowMs()
    const objection = await this.#options.objection(candidate)
    if (objection !== null) {
      return refuse(objection.reason, objection.text, objection.retryAfterMs)
    }
    if (this.#names.holdersOf(nodeName).some(this.#options.isRemoved)) this.#names.free(nodeName)
    if (!this.#names.isFree(nodeName, holder, nowMs)) {
      return refuse('name-in-use', `another node just joined as ${nodeName}`, NAME_RETRY_MS)
    }
    this.#names.hold(nodeName, [holder, candidate.nodeId], nowMs)
    return null
  }

  /** What every member knows, and the join secrets, which managers know besides. */
  #sharedWith({ role }: Member): Response<'keys'> {
    const { ring, secrets } = this.#options.identity()
    const isShared = role === 'manager' && secrets !== null
    return {
      ring: encodeRing(ring),
      secrets: isShared
        ? { worker: formatBase36(secrets.worker), manager: formatBase36(secrets.manager) } : null,
    }
  }
}

/** The key that a request asks to be certified, or null when the caller has not shown it has it. */
function provenKey({ proof, publicKey }: Request<'renew'>, exporter: Uint8Array): KeyObject | null {
  try {
    const key = createPublicKey({ key: Buffer.from(publicKey), format: 'der', type: 'spki' })
    if (key.asymmetricKeyType !== 'ed25519') return null
    return verify(null, proofOctets(exporter, publicKey), key, proof) ? key : null
  } catch {
    return null
  }
}

/** How often each source failed of late: who guesses join tokens has to wait. */
export class Failures {
  /** Times of the latest failures of each source, oldest first. */
  readonly #times = new Map<string, number[]>()

  /** Milliseconds until `source` may try again; 0: now. */
  waitMs(source: string, nowMs: number): number {
    const recent = this.#recent(source, nowMs)
    if (recent.length < FAILURES_MAX) return 0
    return recent[0]! + FAILURE_WINDOW_MS - nowMs
  }

  record(source: string, nowMs: number): void {
    const times = [...this.#recent(source, nowMs), nowMs].slice(-FAILURES_MAX)
    putLast(this.#times, source, times, SOURCES_MAX)
  }

  #recent(source: string, nowMs: number): number[] {
    return (this.#times.get(source) ?? []).filter(time => nowMs - time < FAILURE_WINDOW_MS)
  }
}

/**
 * Names that were just given away. Until the mesh knows the new member, only this list can tell the
 * next one with the same name that it is taken.
 */
export class Reservations {
  /** By name, in the order in which they were made. */
  readonly #held = new Map<string, Readonly<{ holders: readonly string[]; untilMs: number }>>()

  isFree(name: string, holder: string, nowMs: number): boolean {
    const held = this.#held.get(name)
    return held === undefined || held.untilMs <= nowMs || held.holders.includes(holder)
  }

  holdersOf(name: string): readonly string[] {
    return this.#held.get(name)?.holders ?? []
  }

  /** Whoever had it is gone. */
  free(name: string): void {
    this.#held.delete(name)
  }

  /** @param holders names of one and the same: a node has a key before it has an id */
  hold(name: string, holders: readonly string[], nowMs: number): void {
    putLast(this.#held, name, { holders, untilMs: nowMs + RESERVATION_MS }, RESERVATIONS_MAX)
  }
}
