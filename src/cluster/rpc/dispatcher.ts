// Parses a request, checks that its client may make the call, and runs the handler. There are no sockets here.
import { z } from 'zod'
import type { Clock } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { parseJson } from '../../base/parse-json.ts'
import { MESSAGE_BYTES_MAX } from '../agreement/messages.ts'
import { type NodeCertificate, readNodeCertificate, validityFault } from '../identity/certificates.ts'
import type { Identity } from '../identity/identity.ts'
import type { MeshAddress } from '../mesh/address.ts'
import { type Call, type CallName, CALLS, type ResponseType, responseTypeOf } from './calls.ts'
import { isRoutine, type Refusal, REFUSALS } from './error.ts'
import type { RpcHandlers } from './handlers.ts'
import {
  ADDRESSES_MAX, header, type Hello, isRefused, otherProtocolOf, refuse, type Refused, REQUEST_OCTETS_MAX, RPC_PROTOCOL,
} from './protocol.ts'

const NAMES = Object.keys(CALLS) as CallName[]
const anyRequest = z.union(NAMES.map(name =>
  z.strictObject({ type: z.literal(name), ...header, ...CALLS[name].request })))

/** What TLS has established about a client. */
export type Connection = Readonly<{
  source: string
  /** DER; the client has proven that it has the key. null: it presented none. */
  certificate: Uint8Array | null
  exporter: Uint8Array
}>

export type DispatcherOptions = Readonly<{
  clock: Clock
  version: string
  handlers: RpcHandlers
  identity: () => Identity
  /** The live managers. */
  managers: () => readonly MeshAddress[]
  families?: () => Pick<Hello, 'families' | 'needsIpv6'>
  isRemoved: (nodeId: string) => boolean
  /** It has a node row. The revocation of a worker ends some time after its certificate, but that row never returns. */
  isListed?: (nodeId: string) => boolean
  /** Such a node counts as a worker, whatever its certificate states. */
  isDemoted?: (nodeId: string) => boolean
  /** Why a valid member gets no gossip keys now. */
  keyRefusal?: (member: NodeCertificate) => Refused | null
  /** For the log; not called for routine refusals. */
  onRefusal: (source: string, refusal: Readonly<{ reason: Refusal; text: string }>) => void
}>

export type Answer = Refused | Readonly<{ type: ResponseType }>

export class RpcDispatcher {
  readonly counters = Object.fromEntries([...NAMES.map(responseTypeOf), ...REFUSALS].map(name => [name, 0])) as
    Record<ResponseType | Refusal, number>
  readonly #options: DispatcherOptions

  constructor(options: DispatcherOptions) {
    this.#options = options
  }

  hello(): Hello {
    const { clock, families, identity, managers, version } = this.#options
    return {
      type: 'hello', protocol: RPC_PROTOCOL, version, timeMs: Math.floor(clock.wallMs()),
      clusterName: identity().cluster.name, managers: managers().slice(0, ADDRESSES_MAX), hasStoredLogs: true,
      knowsNat: true, repeatsContent: true, knowsPins: true, keepsConnections: true, comparesKeys: true,
      ...families?.(),
    }
  }

  /** Only a manager may send a long request. */
  requestBytesMax(connection: Connection): number {
    const member = connection.certificate === null ? null : this.#authenticate(connection)
    return member !== null && !isRefused(member) && member.role === 'manager' ? MESSAGE_BYTES_MAX : REQUEST_OCTETS_MAX
  }

  /** Responds to any line, and never fails. */
  async answer(line: string, connection: Connection): Promise<Answer> {
    let cause: string | undefined
    const answer = await this.#dispatch(line, connection).catch((error: unknown) => {
      cause = messageOf(error)
      return refuse('failed', 'internal error on the remote node; check its log')
    })
    this.counters[answer.type === 'refused' ? answer.reason : answer.type] += 1
    if (answer.type === 'refused' && !isRoutine(answer.reason)) {
      this.#options.onRefusal(connection.source, { reason: answer.reason, text: cause ?? answer.text })
    }
    return answer
  }

  async #dispatch(line: string, connection: Connection): Promise<Answer> {
    const protocol = otherProtocolOf(line)
    if (protocol !== null) {
      return refuse('other-protocol', `the remote node uses join protocol ${RPC_PROTOCOL} `
        + `(tapmesh ${this.#options.version}), not ${protocol}; run the same tapmesh version on all nodes`)
    }
    const request = parseJson(line, anyRequest)
    if (request === null) return refuse('bad-request', 'malformed request')
    const call: Call = CALLS[request.type]
    const member = this.#authorize(call, request, connection)
    if (isRefused(member)) return member
    const handler = this.#options.handlers.get(request.type)
    if (handler === undefined) return refuse('bad-request', `the remote node does not support ${request.type} requests`)
    const checkAgain = (): Refused | null => {
      const current = this.#authorize(call, request, connection)
      return isRefused(current) ? current : null
    }
    const { exporter, source } = connection
    const caller = { member: member as never, source, version: request.version, exporter, checkAgain }
    const response = await handler(request as never, caller)
    return (call.isCheckedAgain ? checkAgain() : null)
      ?? (isRefused(response) ? response : { type: responseTypeOf(request.type), ...response })
  }

  /** @returns the client; null if the call needs no certificate */
  #authorize({ acceptsExpired, access, action, givesKeys }: Call, request: object, connection: Connection,
  ): NodeCertificate | Refused | null {
    const { authorityKey, certificate, secrets } = this.#options.identity()
    if ((access === 'token' || access === 'member') && (authorityKey === null || secrets === null)) {
      return refuse('not-a-manager', 'the remote node is a worker; send the request to a manager')
    }
    if (access === 'token') {
      return this.#options.isDemoted?.(certificate.nodeId) !== true ? null
        : refuse('not-a-manager', 'the remote node is being demoted; specify the address of another manager')
    }
    const member = this.#authenticate(connection, acceptsExpired)
    if (isRefused(member)) return member
    if (access === 'manager' && member.role !== 'manager') {
      return refuse('not-a-manager', `only managers can ${action?.(request) ?? 'make this request'}`)
    }
    return (givesKeys && this.#options.keyRefusal?.(member)) ?? member
  }

  #authenticate({ certificate }: Connection, acceptsExpired = false): NodeCertificate | Refused {
    if (certificate === null) {
      return refuse('no-certificate', 'this request requires a node certificate; join the cluster with a token first')
    }
    const { clock, identity, isRemoved } = this.#options
    const { authority, cluster } = identity()
    const member = readNodeCertificate(authority, certificate)
    if (typeof member === 'string') {
      return refuse('wrong-cluster', `the certificate was not issued by cluster ${cluster.name}`)
    }
    const { nodeId, nodeName, notAfterMs } = member
    if (isRemoved(nodeId)) {
      return refuse('removed-member', `${nodeName} was removed from the cluster; rejoin with a join token`)
    }
    const fault = validityFault(member, clock.wallMs())
    const mayRenew = acceptsExpired && fault === 'expired-certificate' && this.#options.isListed?.(nodeId) === true
    if (fault === null || mayRenew) return this.#options.isDemoted?.(nodeId) === true ? { ...member, role: 'worker' } : member
    const why = fault === 'expired-certificate'
      ? `expired at ${new Date(notAfterMs).toISOString()}` : 'is not yet valid'
    return refuse('expired-certificate', `the certificate of ${nodeName} ${why}; rejoin with a join token`)
  }
}
