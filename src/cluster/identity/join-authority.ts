// Decides who is let into the cluster, and gives out certificates: it takes one request of one
// connection and answers it. No sockets here. Everything that comes is a stranger's until it has
// shown its token or certificate.
import { createPublicKey, type KeyObject, verify } from 'node:crypto'
import type { Clock } from '../../base/clock.ts'
import { TapmeshError } from '../../base/errors.ts'
import { makeObjectId } from '../../base/ids.ts'
import { putLast } from '../../base/lru.ts'
import type { MeshAddress } from '../mesh/address.ts'
import type { NetworkKey } from '../sealing/keys.ts'
import type { ContentKind } from '../secrets/limits.ts'
import { formatBase36, tryBase36 } from './base36.ts'
import { certify } from './ca.ts'
import { type NodeCertificate, readNodeCertificate, validityFault } from './certificates.ts'
import type { Identity } from './identity.ts'
import { reasonText, type Refusal, REFUSALS } from './join-error.ts'
import {
  ADDRESSES_MAX, type Answer, type AnswerOf, type ContentRequest, type Hello, JOIN_PROTOCOL, type JoinRequest,
  type LogRequest, type ObserveRequest, type ProgramQuestion, type ProgramRequest, proofOctets, protocolOf, type ReachQuestion,
  readRequest, type RenewRequest,
  RETRY_MS_MAX, TEXT_LENGTH_MAX,
} from './join-messages.ts'
import { encodeRing } from './keyring.ts'
import type { Member, Role } from './member.ts'
import type { Reached, ReachRequest } from './reach.ts'
import { type JoinSecrets, roleOfSecret, SECRET_OCTETS } from './token.ts'

const JOIN_COUNTERS = ['joined', 'renewed', 'keys', 'log', 'content', 'network-key', 'program', 'observe', 'reach',
  ...REFUSALS] as const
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
  /** Of its mesh. */
  port: number
  version: string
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

/** What the connection says of the caller. */
export type Caller = Readonly<{
  source: string
  /** DER, as shown by TLS, which has made sure that the caller has its key; null: none. */
  certificate: Uint8Array | null
  /** Keying material that only the two ends of this connection know: RFC 8446 section 7.5. */
  exporter: Uint8Array
}>

export type LogPart = Readonly<Omit<AnswerOf<'log'>, 'octets' | 'type'> & { octets: Uint8Array }>

export type ReadContent = (kind: ContentKind, name: string, member: Member) =>
  Promise<Uint8Array | 'no-content' | 'not-entitled'>

export type ReadNetworkKey = (network: string, member: Member) => NetworkKey | 'no-content' | 'not-entitled'

export type JoinAuthorityEvent = Readonly<
  | { type: 'joined' | 'renewed'; candidate: Candidate; certificate: NodeCertificate }
  | { type: 'refused'; reason: Refusal; text: string; source: string }
>

export type JoinAuthorityOptions = Readonly<{
  clock: Clock
  version: string
  /** As it is now: rings rotate, certificates are renewed. */
  identity: () => Identity
  /** Of managers that are alive. */
  managers: () => readonly MeshAddress[]
  /** Members whom a new one may meet first. */
  seeds: () => readonly MeshAddress[]
  /**
   * The last word on who is let in; null lets it in. To be looked at: that no live member has its
   * name or its address (but the same node id when it renews).
   */
  objection: (candidate: Candidate) => Objection | null | Promise<Objection | null>
  isRemoved: (nodeId: string) => boolean
  /** A piece of the output of a task here, for another manager; null: there is no such task. */
  readLog?: (container: string, from: number | null, tail: number | null, asStored: boolean) => Promise<LogPart | null>
  /** The content of a secret or config, for a member; or why it gets none. */
  readContent?: ReadContent
  /** The same of the key of a sealed network. */
  readNetworkKey?: ReadNetworkKey
  /** Whether this host has a program, for a manager that is to make a service of it. */
  hasProgram?: (question: ProgramQuestion) => boolean
  /** What this member observes of a subject, as JSON, for a manager; undefined: it knows no such subject. */
  observe?: (subject: string, body: unknown) => Promise<unknown>
  /** Call a newcomer back where it says that it is. */
  reach?: (request: ReachRequest) => Promise<Reached>
  /** For log and tables. */
  onEvent?: (event: JoinAuthorityEvent) => void
}>

export class JoinAuthority {
  readonly counters: Record<(typeof JOIN_COUNTERS)[number], number>
  readonly #options: JoinAuthorityOptions
  readonly #failures = new Failures()
  readonly #names = new Reservations()

  constructor(options: JoinAuthorityOptions) {
    this.#options = options
    const zeros = JOIN_COUNTERS.map(name => [name, 0] as const)
    this.counters = Object.fromEntries(zeros) as typeof this.counters
  }

  hello(): Hello {
    const { clock, version, identity, managers } = this.#options
    return {
      type: 'hello',
      protocol: JOIN_PROTOCOL,
      version,
      timeMs: Math.floor(clock.wallMs()),
      clusterName: identity().cluster.name,
      managers: managers().slice(0, ADDRESSES_MAX),
      hasStoredLogs: true,
    }
  }

  /** A member with this name has left the cluster. */
  freeName(nodeName: string): void {
    this.#names.free(nodeName)
  }

  /** Answers whatever `line` is, and never fails. */
  async answer(line: string, caller: Caller): Promise<Answer> {
    let answer: Answer
    let text: string | undefined
    try {
      answer = await this.#answer(line, caller)
    } catch (error) {
      answer = refuse('failed', 'internal error on the remote node; check its log')
      text = reasonText(error)
    }
    if (answer.type !== 'refused') {
      this.counters[answer.type] += 1
      return answer
    }
    const { reason } = answer
    this.counters[reason] += 1
    const { source } = caller
    // A task that was forgotten, or a copy that this manager still waits for, is nothing to be told.
    if (reason === 'no-log' || reason === 'no-content' || reason === 'not-observed') return answer
    this.#options.onEvent?.({ type: 'refused', reason, text: text ?? answer.text, source })
    return answer
  }

  async #answer(line: string, caller: Caller): Promise<Answer> {
    const protocol = protocolOf(line)
    if (protocol !== null && protocol !== JOIN_PROTOCOL) {
      return refuse('other-protocol', `the remote node uses join protocol ${JOIN_PROTOCOL} `
        + `(tapmesh ${this.#options.version}), not ${protocol}; run the same tapmesh version on all nodes`)
    }
    const request = readRequest(line)
    if (request === null) return refuse('bad-request', 'malformed request')
    if (request.type === 'log') return this.#log(request, caller)
    if (request.type === 'program') return this.#program(request, caller)
    if (request.type === 'observe') return await this.#observe(request, caller)
    const { authorityKey, secrets } = this.#options.identity()
    if (authorityKey === null || secrets === null) {
      return refuse('not-a-manager', 'the remote node is a worker; send the request to a manager')
    }
    if (request.type === 'reach') return await this.#reach(request, caller, secrets)
    if (request.type === 'join') return await this.#join(request, caller, authorityKey, secrets)
    const member = this.#memberOf(caller)
    if ('type' in member) return member
    if (request.type === 'renew') return await this.#renew(request, member, caller, authorityKey)
    if (request.type === 'content') return await this.#content(request, member, caller)
    if (request.type === 'network-key') return this.#networkKey(request.network, member)
    return { type: 'keys', ...this.#sharedWith(member) }
  }

  async #content({ kind, name }: ContentRequest, member: NodeCertificate, caller: Caller): Promise<Answer> {
    const found = await this.#options.readContent?.(kind, name, member) ?? 'no-content'
    const current = this.#memberOf(caller) // it may have been removed meanwhile
    if ('type' in current) return current
    if (found === 'no-content') return refuse(found, `${kind} ${name} not found on this manager`)
    if (found === 'not-entitled') {
      return refuse(found, `${member.nodeName} runs no task of a service that uses ${kind} ${name}`)
    }
    return { type: 'content', octets: base64(found) }
  }

  #networkKey(network: string, member: NodeCertificate): Answer {
    const key = this.#options.readNetworkKey?.(network, member) ?? 'no-content'
    if (key === 'no-content') return refuse(key, `encrypted network ${network} not found on this manager`)
    if (key === 'not-entitled') return refuse(key, `${member.nodeName} has no task on encrypted network ${network}`)
    return { type: 'network-key', key }
  }

  /** Any member answers that, but only to managers: what tasks say may be secret. */
  async #log({ asStored = false, container, from, tail }: LogRequest, caller: Caller): Promise<Answer> {
    const refusal = this.#notManaging(caller, 'read task logs from other nodes')
    if (refusal !== null) return refusal
    const part = await this.#options.readLog?.(container, from, tail, asStored) ?? null
    if (part === null) return refuse('no-log', 'the task no longer exists on this node')
    return { type: 'log', ...part, octets: base64(part.octets) }
  }

  #program({ path, program, rootfs, workdir }: ProgramRequest, caller: Caller): Answer {
    const refusal = this.#notManaging(caller, 'look up executables on other nodes')
    if (refusal !== null) return refusal
    const { hasProgram } = this.#options
    if (hasProgram === undefined) return refuse('bad-request', 'the remote node does not support executable lookups')
    return { type: 'program', isThere: hasProgram({ path, program, rootfs, workdir }) }
  }

  async #observe({ body, subject }: ObserveRequest, caller: Caller): Promise<Answer> {
    const refusal = this.#notManaging(caller, `query other nodes for ${subject}`)
    if (refusal !== null) return refusal
    try {
      const observed = await this.#options.observe?.(subject, body)
      if (observed === undefined) return refuse('bad-request', `the remote node does not support ${subject} queries`)
      return { type: 'observe', body: observed }
    } catch (error) {
      // Not for the log: the asker is told what was wrong with its question.
      if (error instanceof TapmeshError) return refuse('not-observed', error.message)
      throw error
    }
  }

  #notManaging(caller: Caller, what: string): AnswerOf<'refused'> | null {
    const member = this.#memberOf(caller)
    if ('type' in member) return member
    return member.role === 'manager' ? null : refuse('not-a-manager', `only managers can ${what}`)
  }

  /** Only who may join can have this node call somebody. */
  async #reach(request: ReachQuestion, caller: Caller, secrets: JoinSecrets): Promise<Answer> {
    const role = this.#roleOf(request.secret, caller, secrets)
    if (typeof role !== 'string') return role
    const { reach } = this.#options
    if (reach === undefined) return refuse('bad-request', 'the remote node does not support reachability checks')
    return { type: 'reach', ...await reach(request) }
  }

  async #join(
    request: JoinRequest, caller: Caller, authorityKey: KeyObject, secrets: JoinSecrets,
  ): Promise<Answer> {
    const role = this.#roleOf(request.secret, caller, secrets)
    if (typeof role !== 'string') return role
    // The id is made here: who joins could take that of another.
    const member = { ...request, nodeId: makeObjectId(), role }
    const answer = await this.#certify(request, member, caller, authorityKey)
    if (answer.type === 'refused') return answer
    const key = role !== 'manager' ? null : authorityKey.export({ type: 'pkcs8', format: 'der' })
    return {
      ...answer,
      type: 'joined',
      role,
      authorityKey: key === null ? null : base64(key),
      insecure: this.#options.identity().cluster.insecure,
      seeds: this.#options.seeds().slice(0, ADDRESSES_MAX),
    }
  }

  /** What the secret of a token makes of its owner, or why it is not taken. */
  #roleOf(secret: string, caller: Caller, secrets: JoinSecrets): Role | AnswerOf<'refused'> {
    const nowMs = this.#options.clock.nowMs()
    const waitMs = this.#failures.waitMs(caller.source, nowMs)
    if (waitMs > 0) {
      return refuse('too-many-failures',
        `too many invalid join tokens from ${caller.source}; try again in ${Math.ceil(waitMs / 1000)} s`, waitMs)
    }
    const role = roleOfSecret(secrets, tryBase36(secret, SECRET_OCTETS) ?? new Uint8Array())
    if (role !== null) return role
    this.#failures.record(caller.source, nowMs)
    return refuse('wrong-token', 'invalid join token: it was mistyped or has been rotated; '
      + 'run `tapmesh join-token worker` on a manager to get the current token')
  }

  #renew(
    request: RenewRequest, member: Member, caller: Caller, authorityKey: KeyObject,
  ): Promise<AnswerOf<'renewed' | 'refused'>> {
    return this.#certify(request, { ...member, address: request.address }, caller, authorityKey)
  }

  async #certify(
    request: JoinRequest | RenewRequest, member: Member, caller: Caller, authorityKey: KeyObject,
  ): Promise<AnswerOf<'renewed' | 'refused'>> {
    const publicKey = provenKey(request, caller.exporter)
    if (publicKey === null) return refuse('bad-proof', 'the request signature does not match its public key')
    const { nodeId, nodeName, role, address } = member
    const { port, version, type } = request
    const isRenewal = type === 'renew'
    const source = caller.source
    const candidate = { nodeId, nodeName, role, address, port, version, source, isRenewal }
    const refusal = await this.#refusal(candidate, isRenewal ? nodeId : request.publicKey)
    if (refusal !== null) return refusal
    const { authority } = this.#options.identity()
    const nowMs = this.#options.clock.wallMs()
    const certificate = await certify(
      authority, authorityKey, { nodeId, nodeName, role, address }, publicKey, nowMs)
    const revoked = this.#revoked(request, caller)
    if (revoked !== null) {
      if (!isRenewal) this.#names.free(nodeName)
      return revoked
    }
    this.#options.onEvent?.({ type: isRenewal ? 'renewed' : 'joined', candidate, certificate })
    return {
      type: 'renewed', certificate: base64(certificate.octets), ...this.#sharedWith(member),
    }
  }

  /** The response contains the current keys, so a token rotated or a member removed during the wait must count. */
  #revoked(request: JoinRequest | RenewRequest, caller: Caller): AnswerOf<'refused'> | null {
    const found = request.type === 'renew' ? this.#memberOf(caller)
      : this.#roleOf(request.secret, caller, this.#options.identity().secrets!)
    return typeof found !== 'string' && 'type' in found ? found : null
  }

  /** Null also holds the name for `holder`: of two that ask at once one gets it. */
  async #refusal(candidate: Candidate, holder: string): Promise<AnswerOf<'refused'> | null> {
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

  /** Who called, by its certificate; or why it is none of us. */
  #memberOf({ certificate }: Caller): NodeCertificate | AnswerOf<'refused'> {
    if (certificate === null) {
      return refuse('no-certificate', 'this request requires a node certificate; join the cluster with a token first')
    }
    const { clock, identity, isRemoved } = this.#options
    const { authority, cluster } = identity()
    const member = readNodeCertificate(authority, certificate)
    if (typeof member === 'string') {
      return refuse('wrong-cluster', `the certificate was not issued by cluster ${cluster.name}`)
    }
    const { nodeName, notAfterMs } = member
    if (isRemoved(member.nodeId)) {
      return refuse('removed-member',
        `${nodeName} was removed from the cluster; rejoin with a join token`)
    }
    const fault = validityFault(member, clock.wallMs())
    if (fault === null) return member
    const why = fault === 'expired-certificate'
      ? `expired at ${new Date(notAfterMs).toISOString()}` : 'is not yet valid'
    return refuse('expired-certificate',
      `the certificate of ${nodeName} ${why}; rejoin with a join token`)
  }

  /** What every member knows, and the join secrets, which managers know besides. */
  #sharedWith({ role }: Member): Readonly<{ ring: string; secrets: AnswerOf<'keys'>['secrets'] }> {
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
function provenKey(
  request: Readonly<{ publicKey: string; proof: string }>, exporter: Uint8Array,
): KeyObject | null {
  try {
    const octets = Buffer.from(request.publicKey, 'base64')
    const key = createPublicKey({ key: octets, format: 'der', type: 'spki' })
    if (key.asymmetricKeyType !== 'ed25519') return null
    const proof = Buffer.from(request.proof, 'base64')
    return verify(null, proofOctets(exporter, octets), key, proof) ? key : null
  } catch {
    return null
  }
}

function refuse(
  reason: Refusal, text: string, retryAfterMs: number | null = null,
): AnswerOf<'refused'> {
  const printable = text.replaceAll(/[^ -~]/g, '?').slice(0, TEXT_LENGTH_MAX)
  const retryMs = retryAfterMs === null ? null : Math.min(Math.ceil(retryAfterMs), RETRY_MS_MAX)
  return { type: 'refused', reason, text: printable, retryAfterMs: retryMs }
}

function base64(octets: Uint8Array): string {
  return Buffer.from(octets).toString('base64')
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
