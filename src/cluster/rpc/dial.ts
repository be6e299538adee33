// Call a member, and be sure of whom one speaks with before anything is said: its chain must end
// in the authority whose digest is known, and its clock must agree with ours.
import { once } from 'node:events'
import { connect, type TLSSocket } from 'node:tls'
import { z } from 'zod'
import type { Clock } from '../../base/clock.ts'
import { parseJson } from '../../base/parse-json.ts'
import {
  type AuthorityCertificate, CLOCK_TOLERANCE_MS, formatPem, type NodeCertificate, readAuthority, readNodeCertificate,
  validityFault,
} from '../identity/certificates.ts'
import type { Identity } from '../identity/identity.ts'
import { formatMeshAddress, type MeshAddress, type Target } from '../mesh/address.ts'
import { placeOf, whenWhole } from '../mesh/cables.ts'
import { type Call, type CallName, CALLS, type Request, type Response, responseTypeOf } from './calls.ts'
import { DialFaults } from './dial-faults.ts'
import { refusalError, RpcError } from './error.ts'
import { LineReader } from './line-reader.ts'
import {
  ANSWER_OCTETS_MAX, CONNECTION_TIMEOUT_MS, EXPORTER_LABEL, EXPORTER_OCTETS, type Hello, hello as helloSchema,
  isRefused, otherProtocolOf, type Refused, refused, RPC_ALPN, RPC_PROTOCOL, writeLine,
} from './protocol.ts'

const ANSWERS = Object.fromEntries((Object.keys(CALLS) as CallName[]).map(name => [name, z.union([refused,
  z.strictObject({ type: z.literal(responseTypeOf(name)), ...CALLS[name].response })])])) as Record<string, z.ZodType>

type DialOptions = Readonly<{
  target: Target
  /** SHA-256 of the authority's certificate. */
  authorityDigest: Uint8Array
  /** What a member shows; a joiner has nothing. */
  own?: Pick<Identity, 'certificate' | 'privateKey'>
  /** The caller checks the validity period of the server's certificate itself. */
  acceptsExpired?: boolean
  clock: Clock
  version: string
  timeoutMs?: number
  signal?: AbortSignal
}>

/** A member that has been made sure of. */
export type Line = Readonly<{
  authority: AuthorityCertificate
  peer: NodeCertificate
  /** The target, with its host name resolved. */
  address: MeshAddress
  hello: Hello
  exporter: Uint8Array
  /** Lifts the time limit of the connection. @param onClose the other side has ended it, or it has failed */
  keep(onClose: () => void): void
  /** @throws RpcError there is no valid response */
  exchange<K extends CallName>(name: K, request: Request<K>): Promise<Response<K> | Refused>
  /** @throws RpcError also for a refusal */
  call<K extends CallName>(name: K, request: Request<K>): Promise<Response<K>>
  /** The `observe` call. @throws RpcError */
  observe: (subject: string, body: unknown) => Promise<unknown>
  /** For what was answered and does not fit. */
  unclear(): RpcError
}>

/**
 * Call `target`, and talk. The connection ends with `talk`, or after `timeoutMs`.
 * @throws RpcError why it cannot be talked with; whatever `talk` throws
 */
export async function dial<T>(
  options: DialOptions, talk: (line: Line) => Promise<T>,
): Promise<T> {
  const { target, own, timeoutMs = CONNECTION_TIMEOUT_MS, signal } = options
  const faults = new DialFaults(target, timeoutMs)
  if (signal?.aborted === true) throw faults.cancelled()
  const socket = connect({
    ...placeOf(target.host),
    port: target.port,
    minVersion: 'TLSv1.3',
    ALPNProtocols: [RPC_ALPN],
    ...(own === undefined ? {} : {
      cert: formatPem(own.certificate.octets),
      key: own.privateKey.export({ type: 'pkcs8', format: 'pem' }),
    }),
    // OpenSSL would ask the system's authorities and the system's clock. See memberAt.
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  })
  // A busy process runs its timers before it learns that the connection was accepted, so the limit applies after one poll.
  let expiry: NodeJS.Immediate | undefined
  const timer = setTimeout(() => {
    expiry = setImmediate(() => socket.destroy(socket.connecting ? faults.late() : faults.stalled()))
  }, timeoutMs)
  const liftLimit = (): void => {
    clearTimeout(timer)
    clearImmediate(expiry)
  }
  const cancel = () => socket.destroy(faults.cancelled())
  signal?.addEventListener('abort', cancel)
  socket.on('error', error => faults.note(error))
  try {
    const keep: Line['keep'] = onClose => {
      liftLimit()
      if (socket.destroyed) onClose()
      else socket.once('close', onClose)
    }
    return await talk({ ...await greet(socket, options, faults), keep })
  } finally {
    liftLimit()
    signal?.removeEventListener('abort', cancel)
    socket.destroy()
  }
}

async function greet(socket: TLSSocket, options: DialOptions, faults: DialFaults): Promise<Omit<Line, 'keep'>> {
  const { target, authorityDigest, clock, version } = options
  try {
    await once(socket, 'secureConnect')
  } catch (error) {
    throw faults.ofConnection(error)
  }
  const at = formatMeshAddress(target)
  const address = { host: socket.remoteAddress ?? target.host, port: target.port }
  if (socket.alpnProtocol !== RPC_ALPN) throw faults.stranger('TLS handshake did not negotiate the join protocol')
  const lines = new LineReader(socket, ANSWER_OCTETS_MAX)
  const { authority, peer } = memberAt(socket, at, authorityDigest, faults)
  const calledMs = clock.wallMs()
  const name = `${peer.nodeName} (${at})`
  const text = await lines.next()
  if (text === null) throw faults.silent(name)
  const protocol = otherProtocolOf(text)
  if (protocol !== null) {
    throw faults.of('other-protocol', `${name} uses join protocol ${protocol}, but this node uses ${RPC_PROTOCOL}; `
      + 'run the same tapmesh version on all nodes')
  }
  const hello = parseJson(text, helloSchema)
  if (hello === null) throw faults.unclear(name)
  const nowMs = clock.wallMs()
  const wrong = clockFault(hello, peer, calledMs, nowMs)
  if (wrong !== null) throw faults.of('clock', wrong)
  const invalid = options.acceptsExpired === true ? null : peerFault(peer, name, nowMs)
  if (invalid !== null) throw faults.of('expired-certificate', invalid)
  const exporter = socket.exportKeyingMaterial(EXPORTER_OCTETS, EXPORTER_LABEL, Buffer.alloc(0))
  const exchange = async <K extends CallName>(type: K, request: Request<K>): Promise<Response<K> | Refused> => {
    lines.octetsMax = (CALLS[type] as Call).responseOctetsMax ?? ANSWER_OCTETS_MAX
    whenWhole(target.host, () => socket.write(writeLine({ type, protocol: RPC_PROTOCOL, version, ...request })))
    const line = await lines.next()
    if (line === null) throw faults.silent(name)
    const answer = parseJson(line, ANSWERS[type]!)
    if (answer === null) throw faults.unclear(name)
    return answer as Response<K> | Refused
  }
  const call: Line['call'] = async (type, request) => {
    const answer = await exchange(type, request)
    if (isRefused(answer)) throw refusalError(answer, peer.nodeName)
    return answer
  }
  const observe: Line['observe'] = async (subject, body) => {
    const answer = await exchange('observe', { subject, body })
    if (!isRefused(answer)) return answer.body
    if (answer.reason !== 'bad-request') throw refusalError(answer)
    throw new RpcError('bad-request',
      `${peer.nodeName} runs tapmesh ${hello.version}, which does not support ${subject} queries`)
  }
  return { address, authority, peer, hello, exporter, exchange, call, observe, unclear: () => faults.unclear(name) }
}

/** Who answers there. TLS has made sure that it has the key of the certificate that it shows. */
function memberAt(
  socket: TLSSocket, at: string, authorityDigest: Uint8Array, faults: DialFaults,
): { authority: AuthorityCertificate; peer: NodeCertificate } {
  const shown = socket.getPeerX509Certificate()
  const authority = readAuthority(shown?.issuerCertificate?.raw ?? new Uint8Array())
  if (authority === null || Buffer.compare(authority.digest, authorityDigest) !== 0) {
    throw faults.of('wrong-cluster',
      `${at} belongs to a different cluster than the join token; check the address and the token`)
  }
  const peer = readNodeCertificate(authority, shown?.raw ?? new Uint8Array())
  if (typeof peer === 'string') {
    throw faults.of('wrong-cluster', `${at} did not present a valid certificate for this cluster (${peer})`)
  }
  return { authority, peer }
}

/** The member took its time between these two of ours. */
function clockFault(hello: Hello, peer: NodeCertificate, fromMs: number, toMs: number):
  string | null {
  const behindMs = hello.timeMs - toMs
  const aheadMs = fromMs - hello.timeMs
  const byMs = Math.max(behindMs, aheadMs)
  if (byMs <= CLOCK_TOLERANCE_MS) return null
  return `this host's clock is ${formatSpan(byMs)} ${behindMs > aheadMs ? 'behind' : 'ahead of'} the clock of `
    + `${peer.nodeName} (maximum skew: ${CLOCK_TOLERANCE_MS / 1000} s); synchronize the clocks, for example with NTP`
}

function peerFault(peer: NodeCertificate, name: string, nowMs: number): string | null {
  const fault = validityFault(peer, nowMs)
  if (fault === null) return null
  const why = fault === 'expired-certificate'
    ? `expired at ${new Date(peer.notAfterMs).toISOString()}`
    : `is not valid until ${new Date(peer.notBeforeMs).toISOString()}`
  return `the certificate of ${name} ${why}; use another node, and renew that certificate`
}

/** "3 min 12 s", "5 h 0 min", "2 d 3 h": the two greatest parts. */
export function formatSpan(ms: number): string {
  const seconds = Math.round(ms / 1000)
  if (seconds < 60) return `${seconds} s`
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${seconds % 60} s`
  const minutes = Math.floor(seconds / 60)
  if (minutes < 24 * 60) return `${Math.floor(minutes / 60)} h ${minutes % 60} min`
  return `${Math.floor(minutes / 1440)} d ${Math.floor((minutes % 1440) / 60)} h`
}
