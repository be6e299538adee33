// The messages with which a single-label name is resolved from a longer one.
import dnsPacket from 'dns-packet'
import { CLASS_IN, FLAG_TRUNCATED, type NameRecord, type Query, writeReply } from './message.ts'

/** RFC 1035 section 2.3.4, as text without the last dot. */
const NAME_LENGTH_MAX = 253
const HOST_NAME = /^[\w-]{1,63}(?:\.[\w-]{1,63})*$/

/** The label with each of these search domains that gives a valid name. */
export function searchedNames(label: string, search: readonly string[]): string[] {
  return [...new Set(search.map(domain => `${label}.${domain.replace(/\.$/, '').toLowerCase()}`))]
    .filter(name => name.length <= NAME_LENGTH_MAX && HOST_NAME.test(name))
}

/** The same query for another host name and type. */
export function queryFor(query: Query, name: string, type: number): Query {
  const labels = name.split('.').flatMap(label => [label.length, ...Buffer.from(label, 'latin1')])
  return { ...query, name, type, question: Buffer.from([...labels, 0, type >> 8, type & 0xff, 0, CLASS_IN]) }
}

export const isTruncated = (response: Buffer): boolean => (response.readUInt16BE(2) & FLAG_TRUNCATED) !== 0

/** The CNAME and address records of a response. It never throws. */
export function recordsOf(response: Buffer): NameRecord[] {
  try {
    return (dnsPacket.decode(response).answers ?? []).flatMap(record =>
      record.type === 'A' || record.type === 'AAAA' || record.type === 'CNAME'
        ? { type: record.type, data: record.data, name: record.name, ttl: record.ttl ?? 0 }
        : []
    )
  } catch {
    return []
  }
}

/**
 * Replies to `query` with the response for `name`. The CNAME gives the client the canonical name that its own search
 * would. It has no TTL, because a service may take the label at any time.
 */
export function aliasReply(query: Query, name: string, response: Buffer, limitOctets: number): Buffer {
  const records = recordsOf(response)
  const alias: NameRecord[] = name === query.name || records.length === 0 ? [] : [{ type: 'CNAME', data: name, ttl: 0 }]
  const reply = writeReply(query, 'NOERROR', [...alias, ...records], limitOctets)
  if (isTruncated(response)) reply.writeUInt16BE(reply.readUInt16BE(2) | FLAG_TRUNCATED, 2)
  return reply
}
