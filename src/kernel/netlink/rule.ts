// Rules that say which routing table is asked for a packet, in which order: ip-rule(8).
import netlink from 'netlink'
import type { Family } from '../../base/ip.ts'
import { AF_INET, AF_INET6, EAFNOSUPPORT, EEXIST, ENOENT } from '../constants.ts'
import { ignoring } from '../node-error.ts'
import { ipOfOctets, octetsOfIp } from '../ip-octets.ts'
import { type Attribute, type Attributes, formatBody, parseAttributes, text, textOf, u32, u32Of } from './message.ts'
import type { Rtnetlink } from './rtnetlink.ts'

export type Rule = Readonly<{
  /** Absent: IPv4. Each family has its own list of rules. */
  family?: Family
  /** The lowest is asked first. */
  priority: number
  table: number
  /** Of IP: 6 for TCP, 17 for UDP; null: any. */
  protocol: number | null
  /** The only destination port that it is for, or the first one; null: any. */
  port: number | null
  /** The last one, of several; else null. */
  lastPort: number | null
  /** The only source port that it is for; null: any, and with `isPlain` false several. */
  sourcePort: number | null
  /** The only source address that it is for; null: any. */
  source: string | null
  /** The prefix length, if `source` is a subnet. */
  sourceLength?: number
  /** The only destination address that it is for; null: any. */
  destination: string | null
  /** Routes of the table with a prefix as short as this do not count; null: all count. */
  suppressedPrefix: number | null
  /** Routes through the devices of this group do not count. Such a rule is not plain. */
  suppressedGroup?: number
  /** The only input device that it is for; absent: any. Such a rule is not plain. */
  inputDevice?: string
  /** Who made it, of linux/rtnetlink.h: RULE_OF_KERNEL, 3 for ip-rule(8), … */
  origin: number
  /** Nothing else is asked of a packet than what stands here. */
  isPlain: boolean
}>

export type RuleSpec = Pick<Rule, 'priority' | 'table'>
  & Partial<Pick<Rule, 'family' | 'suppressedGroup' |
    'protocol' | 'port' | 'lastPort' | 'sourcePort' | 'source' | 'destination' | 'suppressedPrefix' | 'inputDevice'>>
  & Readonly<{
    /** It is only for packets that have none of these bits in their mark. */
    withoutMark?: number
    /** It is only for packets that have all of these bits in their mark. */
    withMark?: number
    /** The prefix length, if `destination` is a subnet. */
    destinationLength?: number
  }>

/** RTPROT_KERNEL. What systemd-networkd did not make itself it removes, but not such rules. */
const RULE_OF_KERNEL = 2

// linux/fib_rules.h
const FRA_DST = 1
const FRA_SRC = 2
const FRA_IIFNAME = 3
const FRA_PRIORITY = 6
const FRA_FWMARK = 10
const FRA_SUPPRESS_IFGROUP = 13
const FRA_SUPPRESS_PREFIXLEN = 14
const FRA_TABLE = 15
const FRA_FWMASK = 16
const FRA_PROTOCOL = 21
const FRA_IP_PROTO = 22
const FRA_SPORT_RANGE = 23
const FRA_DPORT_RANGE = 24
/** Told since Linux 6.15, of every rule that has a port. */
const FRA_SPORT_MASK = 28
const FRA_DPORT_MASK = 29
const WHOLE_PORT = 0xffff
const FR_ACT_TO_TBL = 1
const ADDRESS_BITS = { 4: 32, 6: 128 } as const
/** Of FRA_SUPPRESS_…: nothing is. */
const NOT_SUPPRESSED = 0xffffffff
/** What asks nothing of a packet, or what a Rule has a field for. */
const KNOWN = [FRA_DST, FRA_SRC, FRA_PRIORITY, FRA_SUPPRESS_IFGROUP, FRA_SUPPRESS_PREFIXLEN, FRA_TABLE,
  FRA_PROTOCOL, FRA_IP_PROTO, FRA_SPORT_RANGE, FRA_DPORT_RANGE, FRA_SPORT_MASK, FRA_DPORT_MASK]
// struct fib_rule_hdr { u8 family, dst_len, src_len, tos, table, res1, res2, action; u32 flags; }
const HEADER_OCTETS = 12
const DESTINATION_BITS_AT = 1
const SOURCE_BITS_AT = 2
const TABLE_AT = 4
const ACTION_AT = 7
const FLAGS_AT = 8

const { NEWRULE, DELRULE, GETRULE } = netlink.rt.MessageType
const { CREATE, EXCL } = netlink.FlagsNew

/** Those that lead to a table, in the order in which they are asked. A kernel without the family has none. */
export async function rules(rt: Rtnetlink, family: Family = 4): Promise<Rule[]> {
  const messages = await rt.dump(GETRULE, formatBody(headerOf(family, 0, 0), [])).catch(ignoring(EAFNOSUPPORT)) ?? []
  return messages.map(message => parseRule(message, family)).filter(rule => rule !== null)
    .sort((a, b) => a.priority - b.priority)
}

/** One that is there already is no error. */
export async function addRule(rt: Rtnetlink, spec: RuleSpec): Promise<void> {
  await rt.change(NEWRULE, CREATE | EXCL, formatRule(spec, true), spec).catch(ignoring(EEXIST))
}

/** One that is not there is no error. */
export async function deleteRule(rt: Rtnetlink, spec: RuleSpec): Promise<void> {
  await rt.change(DELRULE, 0, formatRule(spec, false), spec).catch(ignoring(ENOENT))
}

export function isSameRule(rule: Rule, spec: RuleSpec): boolean {
  return rule.suppressedGroup === spec.suppressedGroup && (rule.isPlain || spec.suppressedGroup !== undefined)
    && rule.sourceLength === undefined && rule.priority === spec.priority && rule.table === spec.table
    && rule.protocol === (spec.protocol ?? null) && rule.port === (spec.port ?? null)
    && (rule.lastPort ?? null) === (spec.lastPort ?? null)
    && rule.sourcePort === (spec.sourcePort ?? null) && rule.source === (spec.source ?? null)
    && (rule.destination ?? null) === (spec.destination ?? null)
    && rule.suppressedPrefix === (spec.suppressedPrefix ?? null)
}

function headerOf(family: Family, sourceBits: number, action: number): Buffer {
  const header = Buffer.alloc(HEADER_OCTETS)
  header.writeUInt8(family === 4 ? AF_INET : AF_INET6, 0)
  header.writeUInt8(sourceBits, SOURCE_BITS_AT)
  header.writeUInt8(action, ACTION_AT)
  return header
}

function formatRule(spec: RuleSpec, isNew: boolean): Buffer {
  const { destination, family = 4, port, priority, protocol, source, sourcePort, suppressedPrefix, table } = spec
  const attributes: Attribute[] = [[FRA_PRIORITY, u32(priority)], [FRA_TABLE, u32(table)]]
  if (isNew) attributes.push([FRA_PROTOCOL, Uint8Array.of(RULE_OF_KERNEL)])
  if (source != null) attributes.push([FRA_SRC, octetsOfIp(source)])
  if (destination != null) attributes.push([FRA_DST, octetsOfIp(destination)])
  if (protocol != null) attributes.push([FRA_IP_PROTO, Uint8Array.of(protocol)])
  if (suppressedPrefix != null) attributes.push([FRA_SUPPRESS_PREFIXLEN, u32(suppressedPrefix)])
  if (spec.suppressedGroup !== undefined) attributes.push([FRA_SUPPRESS_IFGROUP, u32(spec.suppressedGroup)])
  if (spec.inputDevice !== undefined) attributes.push([FRA_IIFNAME, text(spec.inputDevice)])
  if (spec.withoutMark !== undefined) attributes.push([FRA_FWMASK, u32(spec.withoutMark)])
  if (spec.withMark !== undefined) attributes.push([FRA_FWMARK, u32(spec.withMark)], [FRA_FWMASK, u32(spec.withMark)])
  // struct fib_rule_port_range { u16 start, end; }, both in it.
  for (const [type, first, last] of [[FRA_SPORT_RANGE, sourcePort, sourcePort],
    [FRA_DPORT_RANGE, port, spec.lastPort ?? port]] as const) {
    if (first == null || last == null) continue
    attributes.push([type, new Uint8Array(Uint16Array.of(first, last).buffer)])
  }
  const header = headerOf(family, source == null ? 0 : ADDRESS_BITS[family], FR_ACT_TO_TBL)
  header.writeUInt8(destination == null ? 0 : spec.destinationLength ?? ADDRESS_BITS[family], DESTINATION_BITS_AT)
  return formatBody(header, attributes)
}

function parseRule(message: Buffer, family: Family): Rule | null {
  if (message.length < HEADER_OCTETS || message.readUInt8(ACTION_AT) !== FR_ACT_TO_TBL) return null
  const attributes = parseAttributes(message.subarray(HEADER_OCTETS))
  const sourcePort = portsOf(attributes.get(FRA_SPORT_RANGE))
  const port = portsOf(attributes.get(FRA_DPORT_RANGE))
  const suppressed = attributes.get(FRA_SUPPRESS_PREFIXLEN)?.readUInt32LE(0) ?? NOT_SUPPRESSED
  const suppressedGroup = attributes.get(FRA_SUPPRESS_IFGROUP)?.readUInt32LE(0) ?? NOT_SUPPRESSED
  const source = attributes.get(FRA_SRC)
  const sourceLength = message.readUInt8(SOURCE_BITS_AT)
  const destination = attributes.get(FRA_DST)
  const inputDevice = textOf(attributes, FRA_IIFNAME)
  return Object.freeze({
    ...family === 6 && { family },
    ...suppressedGroup !== NOT_SUPPRESSED && { suppressedGroup },
    ...inputDevice !== null && { inputDevice },
    ...source !== undefined && sourceLength !== ADDRESS_BITS[family] && { sourceLength },
    priority: u32Of(attributes, FRA_PRIORITY),
    table: u32Of(attributes, FRA_TABLE) || message.readUInt8(TABLE_AT),
    protocol: attributes.get(FRA_IP_PROTO)?.readUInt8(0) ?? null,
    port: port?.first ?? null,
    lastPort: port?.last ?? null,
    sourcePort: sourcePort?.first ?? null,
    source: source === undefined ? null : ipOfOctets(source),
    destination: destination === undefined ? null : ipOfOctets(destination),
    suppressedPrefix: suppressed === NOT_SUPPRESSED ? null : suppressed,
    origin: attributes.get(FRA_PROTOCOL)?.readUInt8(0) ?? 0,
    isPlain: sourcePort?.last == null && isPlain(message, attributes, ADDRESS_BITS[family]),
  })
}

/** null: there is none; `last` is null where there is only one */
function portsOf(range: Buffer | undefined): { first: number; last: number | null } | null {
  if (range === undefined) return null
  const [first, last] = [range.readUInt16LE(0), range.readUInt16LE(2)]
  return { first, last: first === last ? null : last }
}

function isPlain(message: Buffer, attributes: Attributes, addressBits: number): boolean {
  return [0, addressBits].includes(message.readUInt8(DESTINATION_BITS_AT)) && message.readUInt8(3) === 0
    && [FRA_SPORT_MASK, FRA_DPORT_MASK].every(type =>
      (attributes.get(type)?.readUInt16LE(0) ?? WHOLE_PORT) === WHOLE_PORT)
    && (attributes.get(FRA_SUPPRESS_IFGROUP)?.readUInt32LE(0) ?? NOT_SUPPRESSED) === NOT_SUPPRESSED
    && message.readUInt32LE(FLAGS_AT) === 0
    && [...attributes.keys()].every(type => KNOWN.includes(type))
}
