// The wire format of calls between nodes: one JSON object per line, over TLS 1.3 on the gossip port. The server sends
// a hello, the client a request, and the server a response or a refusal. calls.ts defines the requests and responses.
import { isIP } from 'node:net'
import { z } from 'zod'
import { canonicalIp, ipv6Problem } from '../../base/ip.ts'
import { parseJson } from '../../base/parse-json.ts'
import { NODE_NAME } from '../identity/member.ts'
import { type Refusal, REFUSALS } from './error.ts'

/** Nodes with different protocol numbers refuse each other. */
export const RPC_PROTOCOL = 1
/** ALPN, RFC 7301. The names on the wire date from when joining was the only call. */
export const RPC_ALPN = 'tapmesh-join'
/** RFC 8446 section 7.5: binds a request to its connection, so that it cannot be replayed on another. */
export const EXPORTER_LABEL = 'EXPORTER-tapmesh-join'
export const EXPORTER_OCTETS = 32

export const REQUEST_OCTETS_MAX = 4096
/** Of a hello, and of a response unless its call sets another limit. */
export const ANSWER_OCTETS_MAX = 65_536
export const ADDRESSES_MAX = 64
/** From connecting to the last byte of the last response. */
export const CONNECTION_TIMEOUT_MS = 10_000
export const LASTING_IDLE_MS = 70_000
const TEXT_LENGTH_MAX = 500
const RETRY_MS_MAX = 600_000

/** Printable, since it is shown on terminals. */
const text = (lengthMax: number) => z.string().max(lengthMax).regex(/^[ -~]*$/)
export const port = z.int().min(1).max(65_535)
/** Addresses are compared as text, so only the canonical form is valid. */
export const ipv6 = z.ipv6().refine(text => ipv6Problem(text) === null && canonicalIp(text) === text)
export const ip = z.union([z.ipv4(), ipv6])
export const addresses = z.array(z.strictObject({
  host: z.string().max(45).refine(host => isIP(host) !== 0, 'invalid IP address'), port,
})).max(ADDRESSES_MAX)
/** The fields that a hello and every request have. */
export const header = { protocol: z.int().min(0).max(65_535), version: text(64) }
const anyProtocol = z.object({ protocol: header.protocol })

export const hello = z.object({
  type: z.literal('hello'),
  ...header,
  /** Milliseconds since 1970, by the server's clock. */
  timeMs: z.number().min(0).max(Number.MAX_SAFE_INTEGER),
  clusterName: z.string().regex(NODE_NAME),
  /** Where a worker redirects joining nodes. */
  managers: addresses,
  /** The server accepts `asStored` in a log request. Earlier releases refuse that field. */
  hasStoredLogs: z.boolean().optional(),
  /** The server accepts the optional fields of a reach request. */
  knowsNat: z.boolean().optional(),
  /** The server keeps the connection open after a content request. */
  repeatsContent: z.boolean().optional(),
  /** The server accepts `digest` in a content request. */
  knowsPins: z.boolean().optional(),
  /** The server does not limit the age of a connection for a call with `isLasting`. */
  keepsConnections: z.boolean().optional(),
  /** The server has the call `compare-keys`, and accepts `revocationsMax`. */
  comparesKeys: z.boolean().optional(),
  /** The address families of the server, which accepts IPv6 addresses in requests. Earlier releases have only IPv4. */
  families: z.array(z.literal([4, 6])).max(2).optional(),
  /** The cluster has an IPv6-only node. */
  needsIpv6: z.boolean().optional(),
})
export type Hello = z.output<typeof hello>

export const refused = z.strictObject({
  type: z.literal('refused'),
  reason: z.enum(REFUSALS),
  text: text(TEXT_LENGTH_MAX),
  /** A later attempt may succeed. */
  retryAfterMs: z.int().min(0).max(RETRY_MS_MAX).nullable(),
})
export type Refused = z.output<typeof refused>

export function refuse(reason: Refusal, message: string, retryAfterMs: number | null = null): Refused {
  const printable = message.replaceAll(/[^ -~]/g, '?').slice(0, TEXT_LENGTH_MAX)
  const retryMs = retryAfterMs === null ? null : Math.min(Math.ceil(retryAfterMs), RETRY_MS_MAX)
  return { type: 'refused', reason, text: printable, retryAfterMs: retryMs }
}

export function isRefused(value: unknown): value is Refused {
  return (value as Partial<Refused> | null)?.type === 'refused'
}

/**
 * The protocol number of a line if it is not this release's, which distinguishes a later version from invalid input.
 */
export function otherProtocolOf(line: string): number | null {
  const protocol = parseJson(line, anyProtocol)?.protocol ?? RPC_PROTOCOL
  return protocol === RPC_PROTOCOL ? null : protocol
}

/** Top-level fields that hold bytes are sent as base64. */
export function writeLine(message: object): string {
  const fields = Object.entries(message)
    .map(([name, value]) => [name, value instanceof Uint8Array ? Buffer.from(value).toString('base64') : value])
  return `${JSON.stringify(Object.fromEntries(fields))}\n`
}
