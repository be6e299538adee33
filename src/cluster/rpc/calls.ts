// Every call that one node can make to another: who may make it, its request and its response. Released nodes reject
// unknown fields, so a new field needs a flag in the hello.
import { z } from 'zod'
import { MESSAGE_BYTES_MAX, replyShape, requestShape } from '../agreement/messages.ts'
import { RING_TEXT_LENGTH_MAX, ringNotice } from '../identity/keyring.ts'
import { NODE_NAME, OBJECT_ID, ROLES } from '../identity/member.ts'
import { STREAM_RESULTS } from '../identity/reach.ts'
import { networkKey } from '../sealing/keys.ts'
import { CONTENT_KINDS, CONTENT_OCTETS_MAX } from '../secrets/limits.ts'
import { CONTENT_NAME, contentRow } from '../secrets/rows.ts'
import { addresses, ip, ipv6, port, REQUEST_OCTETS_MAX } from './protocol.ts'

/** Of a task's output in one response, which is a third longer in base64. */
export const LOG_OCTETS_MAX = 45_000
export const OBSERVED_OCTETS_MAX = 4 * 2 ** 20
export const REVOCATIONS_SENT_MAX = 1024
/** Flows behind one response to `moved-connections`. */
export const MOVED_FLOWS_MAX = 1024
const REVOCATION_LENGTH_MAX = 2048

export type Call = Readonly<{
  /**
   * - `token`: managers serve anyone, and the handler checks the join token
   * - `member`: managers serve nodes with a valid certificate
   * - `manager`: every node serves managers with a valid certificate
   * - `peer`: every node serves nodes with a valid certificate
   */
  access: 'token' | 'member' | 'manager' | 'peer'
  /** The response has the gossip keys. */
  givesKeys?: true
  /** Completes "only managers can". */
  action?: (request: { subject?: string }) => string
  /** Check the certificate again after the handler, because the client may be removed while it waits. */
  isCheckedAgain?: true
  /** A node that is still listed may make it with an expired certificate. */
  acceptsExpired?: true
  /** The connection stays open for another request. */
  isRepeatable?: true
  /** Such a connection then ends only when it is idle for LASTING_IDLE_MS. */
  isLasting?: true
  request: z.ZodRawShape
  response: z.ZodRawShape
  /** The `type` of the response, if it is not the name of the call. */
  responseType?: string
  responseOctetsMax?: number
}>

const base64Length = (octets: number): number => 4 * Math.ceil(octets / 3)
const bytes = (octetsMax: number) => z.base64().max(base64Length(octetsMax))
  .transform((text): Uint8Array => Buffer.from(text, 'base64'))
const count = z.int().min(0)
const path = z.string().max(REQUEST_OCTETS_MAX).nullable()
const secret = z.string().regex(/^[0-9a-z]{25}$/)
/** `publicKey` is SPKI, and `proof` its signature over proofOctets(). */
const certificateRequest = { publicKey: bytes(64), proof: bytes(64), address: ip, port }
const keys = {
  ring: z.string().max(RING_TEXT_LENGTH_MAX),
  /** Join secrets in base 36; null for workers. */
  secrets: z.strictObject({ worker: z.string().length(25), manager: z.string().length(25) }).nullable(),
}
const ipAndPort = z.strictObject({ host: ip, port })
/** The digest of a node's gossip keys, and its gossip addresses, the advertised one first. */
const keySummary = { keys: ringNotice, addresses: z.array(ipAndPort).min(1).max(3) }
const keyCall = {
  givesKeys: true, request: { revocationsMax: count.max(REVOCATIONS_SENT_MAX).optional() },
  responseOctetsMax: (REVOCATIONS_SENT_MAX + 4) * REVOCATION_LENGTH_MAX,
} as const
/** Signed rows, the newest first. */
const revocations = z.array(z.base64().max(REVOCATION_LENGTH_MAX)).max(REVOCATIONS_SENT_MAX).optional()
/** See identity/reach.ts. */
const callBack = {
  address: ip, localAddress: ip.optional(), port, word: z.string().regex(/^[0-9a-f]{32}$/),
}
const reached = {
  stream: z.enum(STREAM_RESULTS), datagram: z.boolean(),
  isLocal: z.boolean().optional(), datagramSource: ipAndPort.optional(),
}

export const CALLS = {
  'join': {
    access: 'token', responseType: 'joined',
    /** `address6` is the second address of a dual-stack node. */
    request: { ...certificateRequest, secret, nodeName: z.string().regex(NODE_NAME), address6: ipv6.optional() },
    response: {
      ...keys, certificate: bytes(2048), role: z.enum(ROLES), insecure: z.boolean(), seeds: addresses,
      /** PKCS 8, DER; null for workers. */
      authorityKey: bytes(128).nullable(),
    },
  },
  'renew': {
    access: 'member', responseType: 'renewed', acceptsExpired: true, givesKeys: true,
    request: certificateRequest,
    response: { ...keys, certificate: bytes(2048) },
  },
  /** The certificate and keys for the role that a manager has given the client: see identity/roles.ts. */
  'role': {
    access: 'member', givesKeys: true,
    request: {
      ...certificateRequest, role: z.enum(ROLES),
      /** Of a manager that steps down: a digest of the rows whose contents it holds, and when it last signed a row. */
      handover: z.strictObject({ digest: z.string().regex(/^[0-9a-f]{64}$/), signedUntil: count }).nullable(),
    },
    response: { ...keys, certificate: bytes(2048), authorityKey: bytes(128).nullable() },
  },
  /** The gossip keys and join secrets. */
  'keys': { ...keyCall, access: 'member', response: { ...keys, revocations } },
  /** The gossip keys and the signed row that announced them, for a manager that has missed them. */
  'ring': {
    access: 'manager', action: () => 'fetch the gossip keys from a worker',
    ...keyCall, response: { ring: keys.ring, notice: bytes(2048), revocations },
  },
  /** With `reconnects`, a server whose keys are older calls back to fetch the newer ones. */
  'compare-keys': {
    access: 'peer', acceptsExpired: true, isRepeatable: true,
    request: { ...keySummary, reconnects: z.boolean() }, response: keySummary,
  },
  /** A part of a task's output, from byte `from` or from its last `tail` lines. The output may contain secrets. */
  'log': {
    access: 'manager', action: () => 'read task logs from other nodes', isRepeatable: true,
    request: {
      container: z.string().regex(/^[0-9a-f]{64}$/), from: count.nullable(), tail: count.nullable(),
      /** The log's own records, with times and streams, instead of only what the task wrote. */
      asStored: z.boolean().optional(),
    },
    response: {
      octets: bytes(LOG_OCTETS_MAX), next: count,
      /** The task has ended, and no more will come. */
      isOver: z.boolean(),
      /** Only for `asStored`: see StoredPart in daemon/runtime/tasks/log-files.ts. */
      stored: z.object({ end: count, skipped: count, isPlain: z.boolean() }).optional(),
    },
  },
  /** The content of a secret or config. */
  'content': {
    access: 'member', isCheckedAgain: true, isRepeatable: true,
    responseOctetsMax: base64Length(CONTENT_OCTETS_MAX.config) + 1024,
    request: {
      kind: z.enum(CONTENT_KINDS), name: z.string().regex(CONTENT_NAME),
      /** Of the content that a service has pinned. Default: the one that the server lists. */
      digest: contentRow.shape.digest.optional(),
    },
    response: { octets: bytes(CONTENT_OCTETS_MAX.config) },
  },
  /** The newest key of an encrypted network. */
  'network-key': {
    access: 'member', request: { network: z.string().regex(OBJECT_ID) }, response: { key: networkKey },
  },
  /** Whether a command could be started with this PATH, directory and root; null means the default. */
  'program': {
    access: 'manager', action: () => 'look up executables on other nodes',
    request: { program: z.string().min(1).max(REQUEST_OCTETS_MAX), path, workdir: path, rootfs: path },
    response: { isThere: z.boolean() },
  },
  /** Diagnostics, such as traffic or packets. The subject's observer and its client validate the bodies. */
  'observe': {
    access: 'manager', action: ({ subject }) => `query other nodes for ${subject}`, isRepeatable: true,
    responseOctetsMax: OBSERVED_OCTETS_MAX,
    request: { subject: z.string().regex(/^[a-z][a-z-]{0,31}$/), body: z.unknown() },
    response: { body: z.unknown() },
  },
  /**
   * For the new holder of a floating address: a page of the connections to the server's tasks that may have used it,
   * each with the numbers for a TCP keepalive to its client. `previous` is the former holder, if the client knows it.
   */
  'moved-connections': {
    access: 'peer', isRepeatable: true, responseOctetsMax: OBSERVED_OCTETS_MAX,
    request: { address: ip, previous: z.string().regex(OBJECT_ID).nullable(), from: z.int32().min(0) },
    response: {
      connections: z.array(z.strictObject({
        client: ip, clientPort: count.max(65_535), port, sequence: z.int32(), acknowledgment: z.int32(),
      })),
      next: z.int32().min(0).nullable(),
    },
  },
  /** A vote on a change, or a transfer of rows: see agreement/messages.ts. */
  'agreement': {
    access: 'manager', action: () => 'change the cluster', isRepeatable: true, isLasting: true,
    responseOctetsMax: MESSAGE_BYTES_MAX, request: { message: requestShape }, response: { reply: replyShape.optional() },
  },
  /** Connect back to a node before it joins. The optional fields are only for a request with `localAddress`. */
  'reach': {
    access: 'token',
    request: {
      ...callBack, secret, tunnelPort: port,
      dataAddress: ip.optional(), localDataAddress: ip.optional(), sparePort: port.optional(),
    },
    response: {
      ...reached,
      /** Of the request's connection. */
      source: ip.optional(),
      /** The server's addresses, if it is behind NAT. */
      manager: z.strictObject({ advertised: ipAndPort, local: ip }).optional(),
      /** A node outside the private network that has tested the advertised address. */
      witness: z.strictObject({ name: z.string().regex(NODE_NAME), isReached: z.boolean() }).optional(),
    },
  },
  /** Connect to a joining node, for a manager that is behind the same NAT as that node. */
  'call-back': { access: 'manager', action: () => 'test joining nodes', request: callBack, response: reached },
} as const satisfies Record<string, Call>

type Calls = typeof CALLS
export type CallName = keyof Calls
export type Request<K extends CallName> = z.output<z.ZodObject<Calls[K]['request']>>
export type Response<K extends CallName> = z.output<z.ZodObject<Calls[K]['response']>>
export type ResponseType = { [K in CallName]: Calls[K] extends { responseType: infer T } ? T : K }[CallName]

export function responseTypeOf(name: CallName): ResponseType {
  return ((CALLS[name] as Call).responseType ?? name) as ResponseType
}
