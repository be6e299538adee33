// The lines of the join protocol: JSON, one a line, over TLS 1.3. The member that was called says
// hello; the caller asks for one thing; the member answers, and the connection ends; output of
// tasks, and what a member observes, may be asked for again and again. Everything that comes is held to these shapes.
import { isIP } from 'node:net'
import { z } from 'zod'
import { networkKey } from '../sealing/keys.ts'
import { CONTENT_KINDS, CONTENT_OCTETS_MAX } from '../secrets/limits.ts'
import { CONTENT_NAME } from '../secrets/rows.ts'
import { RING_TEXT_LENGTH_MAX } from './keyring.ts'
import { NODE_NAME, OBJECT_ID, ROLES } from './member.ts'
import { REFUSALS } from './join-error.ts'
import { STREAM_RESULTS } from './reach.ts'

/** Of this protocol. Two that differ do not understand each other. */
export const JOIN_PROTOCOL = 1
/** ALPN, RFC 7301: by this a tapmesh knows another before anything is said. */
export const JOIN_ALPN = 'tapmesh-join'
/** RFC 8446 section 7.5: binds a request to its connection, so that no other can repeat it. */
export const EXPORTER_LABEL = 'EXPORTER-tapmesh-join'
export const EXPORTER_OCTETS = 32

export const REQUEST_OCTETS_MAX = 4096
/** Of hello and answer. */
export const ANSWER_OCTETS_MAX = 65_536
/** Of an answer with what a member observes. */
export const OBSERVED_OCTETS_MAX = 4 * 2 ** 20
/** Of a task's output in one answer, which is a third longer in base 64. */
export const LOG_OCTETS_MAX = 45_000
/** Of an answer with the content of a secret or config. */
export const CONTENT_ANSWER_OCTETS_MAX = 4 * Math.ceil(CONTENT_OCTETS_MAX.config / 3) + 1024
export const ADDRESSES_MAX = 64
/** From the connection to the last octet of the answer. */
export const CONNECTION_TIMEOUT_MS = 10_000
export const TEXT_LENGTH_MAX = 500
export const RETRY_MS_MAX = 600_000

/** Printable, since it is shown on terminals. */
const text = (lengthMax: number) => z.string().max(lengthMax).regex(/^[ -~]*$/)
const base64 = (octetsMax: number) => z.base64().max(4 * Math.ceil(octetsMax / 3))
const port = z.int().min(1).max(65_535)
const version = text(64)
const address = z.strictObject({
  host: z.string().max(45).refine(host => isIP(host) !== 0, 'invalid IP address'), port,
})
const addresses = z.array(address).max(ADDRESSES_MAX)
const protocol = z.int().min(0).max(65_535)

const hello = z.object({
  type: z.literal('hello'),
  protocol,
  version,
  /** Milliseconds since 1970, by the clock of the member. */
  timeMs: z.number().min(0).max(Number.MAX_SAFE_INTEGER),
  clusterName: z.string().regex(NODE_NAME),
  /** Whom a worker sends joiners to. */
  managers: addresses,
  /** It accepts `asStored` in a request for a log. Earlier releases refuse that field. */
  hasStoredLogs: z.boolean().optional(),
})

/** Certifies `publicKey`, SPKI; `proof` is its signature over proofOctets. */
const keyRequest = { protocol, version, publicKey: base64(64), proof: base64(64), port }
const join = z.strictObject({
  type: z.literal('join'),
  ...keyRequest,
  secret: z.string().regex(/^[0-9a-z]{25}$/),
  nodeName: z.string().regex(NODE_NAME),
  address: z.ipv4(),
})
const renew = z.strictObject({ type: z.literal('renew'), ...keyRequest, address: z.ipv4() })
const keys = z.strictObject({ type: z.literal('keys'), protocol, version })
/** A piece of a task's output, from octet `from` on, or from its last `tail` lines on. */
const log = z.strictObject({
  type: z.literal('log'), protocol, version,
  container: z.string().regex(/^[0-9a-f]{64}$/),
  from: z.int().min(0).nullable(),
  tail: z.int().min(0).nullable(),
  /** The log's own records, with times and streams, instead of only what the task wrote. */
  asStored: z.boolean().optional(),
})
/** The content of a secret or config, from a manager. */
const content = z.strictObject({
  type: z.literal('content'), protocol, version,
  kind: z.enum(CONTENT_KINDS), name: z.string().regex(CONTENT_NAME),
})
/** The newest key of a sealed network, from a manager. */
const networkKeyRequest = z.strictObject({
  type: z.literal('network-key'), protocol, version, network: z.string().regex(OBJECT_ID),
})
const path = z.string().max(REQUEST_OCTETS_MAX).nullable()
/** Whether a command could be started: with this PATH, in this folder and root, null for the usual ones. */
const programQuestion = { program: z.string().min(1).max(REQUEST_OCTETS_MAX), path, workdir: path, rootfs: path }
const program = z.strictObject({ type: z.literal('program'), protocol, version, ...programQuestion })
/** What a member observes, for managers that show the whole cluster: see observe-client.ts. */
const observe = z.strictObject({
  type: z.literal('observe'), protocol, version,
  subject: z.string().regex(/^[a-z][a-z-]{0,31}$/),
  body: z.unknown(),
})
const secret = z.string().regex(/^[0-9a-z]{25}$/)
/** Call a newcomer back, before it joins: see reach.ts. */
const reach = z.strictObject({
  type: z.literal('reach'), protocol, version, secret,
  address: z.ipv4(), port, tunnelPort: port,
  word: z.string().regex(/^[0-9a-f]{32}$/),
})
const request = z.discriminatedUnion('type', [join, renew, keys, log, content, networkKeyRequest, program, observe, reach])

/** Join secrets as digits of base 36; null for workers. */
const secrets = z.strictObject({
  worker: z.string().length(25), manager: z.string().length(25),
}).nullable()
const ring = z.string().max(RING_TEXT_LENGTH_MAX)
const joined = z.strictObject({
  type: z.literal('joined'),
  certificate: base64(2048),
  role: z.enum(ROLES),
  ring,
  secrets,
  /** PKCS 8, DER; null for workers. */
  authorityKey: base64(128).nullable(),
  insecure: z.boolean(),
  seeds: addresses,
})
const renewed = z.strictObject({
  type: z.literal('renewed'), certificate: base64(2048), ring, secrets,
})
const keysAnswer = z.strictObject({ type: z.literal('keys'), ring, secrets })
const logAnswer = z.strictObject({
  type: z.literal('log'),
  octets: base64(LOG_OCTETS_MAX),
  next: z.int().min(0),
  /** Its task has ended, and no more will come. */
  isOver: z.boolean(),
  /** Only in the answer to `asStored`: see StoredPart in daemon/tasks/log-files.ts. */
  stored: z.object({ end: z.int().min(0), skipped: z.int().min(0), isPlain: z.boolean() }).optional(),
})
const contentAnswer = z.strictObject({
  type: z.literal('content'), octets: base64(CONTENT_OCTETS_MAX.config),
})
const networkKeyAnswer = z.strictObject({ type: z.literal('network-key'), key: networkKey })
const programAnswer = z.strictObject({ type: z.literal('program'), isThere: z.boolean() })
const observeAnswer = z.strictObject({ type: z.literal('observe'), body: z.unknown() })
const reachAnswer = z.strictObject({
  type: z.literal('reach'), stream: z.enum(STREAM_RESULTS), datagram: z.boolean(),
})
const refused = z.strictObject({
  type: z.literal('refused'),
  reason: z.enum(REFUSALS),
  text: text(TEXT_LENGTH_MAX),
  /** It may be different then. */
  retryAfterMs: z.int().min(0).max(RETRY_MS_MAX).nullable(),
})
const answer = z.discriminatedUnion('type', [joined, renewed, keysAnswer, logAnswer,
  contentAnswer, networkKeyAnswer, programAnswer, observeAnswer, reachAnswer, refused])

export type Hello = z.output<typeof hello>
export type JoinRequest = z.output<typeof join>
export type ReachQuestion = z.output<typeof reach>
export type ContentRequest = z.output<typeof content>
export type LogRequest = z.output<typeof log>
export type ObserveRequest = z.output<typeof observe>
export type ProgramRequest = z.output<typeof program>
export type ProgramQuestion = Omit<ProgramRequest, 'type' | 'protocol' | 'version'>
export type RenewRequest = z.output<typeof renew>
export type Request = z.output<typeof request>
export type Answer = z.output<typeof answer>
export type AnswerOf<T extends Answer['type']> = Extract<Answer, { type: T }>

export function readHello(line: string): Hello | null {
  return read(line, hello)
}

/** Null, too, when the protocol is another: see protocolOf. */
export function readRequest(line: string): Request | null {
  return read(line, request)
}

export function readAnswer(line: string): Answer | null {
  return read(line, answer)
}

/** Which protocol a line is of, so that what a later version sends can be told from rubbish. */
export function protocolOf(line: string): number | null {
  return read(line, z.object({ protocol }))?.protocol ?? null
}

export function writeLine(message: Hello | Request | Answer): string {
  return `${JSON.stringify(message)}\n`
}

/** What the owner of a new key signs: that it has it, on this very connection. */
export function proofOctets(exporter: Uint8Array, publicKey: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from('tapmesh join 1\n'), exporter, publicKey])
}

function read<T>(line: string, schema: z.ZodType<T>): T | null {
  try {
    return schema.safeParse(JSON.parse(line)).data ?? null
  } catch {
    return null
  }
}
