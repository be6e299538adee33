// Moves a server to another port: packets to one port of an address arrive at another, and the replies appear to come
// from the first. So the first port stays free for a program that binds it on all addresses. It takes four nftables
// rules, in the calling thread's network namespace, that only rewrite headers; unlike NAT, they need no connection
// tracking.
//
// This file uses the nf_tables netlink interface directly, because it runs for each task, and nft(8) would cost a
// process each time.
import { AF_INET, AF_NETLINK, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_RAW } from '../constants.ts'
import { checkResult } from '../node-error.ts'
import * as sys from '../syscalls.ts'
import {
  ask, attribute, HEADER_OCTETS, message, nested, NFNL_MSG_BATCH_BEGIN, NFNL_MSG_BATCH_END, NFNL_SUBSYS_NFTABLES, text, u16,
  u32,
} from './nft-messages.ts'

type PortRewrite = Readonly<{
  /** The name of the table. Its previous content is removed. */
  table: string
  /** A local address, in host byte order. */
  address: number
  /** The port that clients see. */
  port: number
  /** The port that the server listens on. */
  served: number
}>

// linux/netlink.h, linux/netfilter/nfnetlink.h
const NETLINK_NETFILTER = 12
const NLM_F_CREATE = 0x400
const NLM_F_APPEND = 0x800

// linux/netfilter/nf_tables.h
const NFT_MSG_NEWTABLE = 0
const NFT_MSG_DELTABLE = 2
const NFT_MSG_NEWCHAIN = 3
const NFT_MSG_NEWRULE = 6
const NFT_MSG_GETGEN = 16
const NFTA_GEN_ID = 1
const NFTA_LIST_ELEM = 1
const NFTA_TABLE_NAME = 1
const NFTA_CHAIN = { name: 3, hook: 4, type: 7 }
const NFTA_HOOK = { number: 1, priority: 2 }
const NFTA_RULE = { chain: 2, expressions: 4 }
const NFTA_EXPR = { name: 1, data: 2 }
const NFTA_DATA_VALUE = 1
const NFTA_PAYLOAD = { to: 1, base: 2, offset: 3, length: 4, from: 5, checksumType: 6, checksum: 7 }
const NFTA_CMP = { register: 1, operator: 2, data: 3 }
const NFTA_META = { to: 1, key: 2 }
const NFTA_IMMEDIATE = { to: 1, data: 2 }
const NFT_CMP_EQ = 0
const NFT_PAYLOAD_NETWORK_HEADER = 1
const NFT_PAYLOAD_TRANSPORT_HEADER = 2
const NFT_PAYLOAD_CSUM_INET = 1
const NFT_META_L4PROTO = 16

// linux/netfilter.h, linux/netfilter_ipv4.h
const NF_INET_LOCAL_IN = 1
const NF_INET_LOCAL_OUT = 3
/** Input is rewritten after every filter, and output before conntrack, so both see the port that clients see. */
const PRIORITY_IN = 300
const PRIORITY_OUT = -450

/** The offsets of addresses, ports and checksums in their headers. */
const IPV4_SOURCE = 12
const IPV4_DESTINATION = 16
const SOURCE_PORT = 0
const DESTINATION_PORT = 2
const PROTOCOLS = [{ number: 17, checksum: 6 }, { number: 6, checksum: 16 }]

/** NFT_REG_1: one expression loads it, and the next compares or writes it. */
const REGISTER = Buffer.of(0, 0, 0, 1)

/**
 * Opens a netfilter socket in the calling thread's network namespace. Closing one right after a change waits for an RCU
 * grace period, tens of milliseconds, so a caller that changes many namespaces keeps them open.
 * @throws KernelError
 */
export function openFilter(): number {
  return checkResult('socket', sys.socket(AF_NETLINK,
    SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_NETFILTER), { protocol: 'netfilter' })
}

/**
 * Creates or replaces the rules, in one transaction.
 * @throws KernelError if the kernel has no nf_tables, or denies access
 */
export function rewritePort(filter: number, { address, port, served, table }: PortRewrite): void {
  // Tables, chains and rules name their table by an attribute of the same number.
  const name = attribute(NFTA_TABLE_NAME, text(table))
  const incoming = { chain: 'in', hook: NF_INET_LOCAL_IN, priority: PRIORITY_IN, address,
    addressAt: IPV4_DESTINATION, portAt: DESTINATION_PORT, from: port, to: served }
  const outgoing = { chain: 'out', hook: NF_INET_LOCAL_OUT, priority: PRIORITY_OUT, address,
    addressAt: IPV4_SOURCE, portAt: SOURCE_PORT, from: served, to: port }
  ask(filter, [
    message(NFNL_MSG_BATCH_BEGIN, 0, 0, NFNL_SUBSYS_NFTABLES),
    tableMessage(NFT_MSG_NEWTABLE, NLM_F_CREATE, name),
    tableMessage(NFT_MSG_DELTABLE, 0, name), // with its content; the previous message ensured that it exists
    tableMessage(NFT_MSG_NEWTABLE, NLM_F_CREATE, name),
    ...[incoming, outgoing].flatMap(way => [
      tableMessage(NFT_MSG_NEWCHAIN, NLM_F_CREATE, name,
        attribute(NFTA_CHAIN.name, text(way.chain)),
        nested(NFTA_CHAIN.hook, attribute(NFTA_HOOK.number, u32(way.hook)),
          attribute(NFTA_HOOK.priority, u32(way.priority))),
        attribute(NFTA_CHAIN.type, text('filter'))),
      ...PROTOCOLS.map(protocol => tableMessage(NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND, name,
        attribute(NFTA_RULE.chain, text(way.chain)),
        nested(NFTA_RULE.expressions, ...ruleOf(way, protocol)))),
    ]),
    message(NFNL_MSG_BATCH_END, 0, 0, NFNL_SUBSYS_NFTABLES),
  ])
}

/**
 * Removes the rules. A missing table is not an error.
 * @throws KernelError as rewritePort
 */
export function removeTable(table: string): void {
  const name = attribute(NFTA_TABLE_NAME, text(table))
  const filter = openFilter()
  try {
    ask(filter, [
      message(NFNL_MSG_BATCH_BEGIN, 0, 0, NFNL_SUBSYS_NFTABLES),
      tableMessage(NFT_MSG_NEWTABLE, NLM_F_CREATE, name), // so that there is one to delete
      tableMessage(NFT_MSG_DELTABLE, 0, name),
      message(NFNL_MSG_BATCH_END, 0, 0, NFNL_SUBSYS_NFTABLES),
    ])
  } finally {
    sys.close(filter)
  }
}

/** The nftables generation, which changes with every change to this namespace's rules by any program. */
export function filterGeneration(filter: number): number {
  const [reply] = ask(filter, [tableMessage(NFT_MSG_GETGEN, 0)])
  // One attribute after both headers.
  const isThere = reply !== undefined && reply.length >= HEADER_OCTETS + 12
    && reply.readUInt16LE(HEADER_OCTETS + 6) === NFTA_GEN_ID
  return isThere ? reply.readUInt32BE(HEADER_OCTETS + 8) : -1
}

type Way = Readonly<{ address: number; addressAt: number; portAt: number; from: number; to: number }>

function ruleOf({ address, addressAt, from, portAt, to }: Way,
  { checksum, number }: typeof PROTOCOLS[number]): Buffer[] {
  return [
    ...match(NFT_PAYLOAD_NETWORK_HEADER, addressAt, u32(address)),
    expression('meta', attribute(NFTA_META.to, REGISTER),
      attribute(NFTA_META.key, u32(NFT_META_L4PROTO))),
    equal(Buffer.of(number)),
    ...match(NFT_PAYLOAD_TRANSPORT_HEADER, portAt, u16(from)),
    expression('immediate', attribute(NFTA_IMMEDIATE.to, REGISTER),
      nested(NFTA_IMMEDIATE.data, attribute(NFTA_DATA_VALUE, u16(to)))),
    expression('payload', attribute(NFTA_PAYLOAD.from, REGISTER),
      ...place(NFT_PAYLOAD_TRANSPORT_HEADER, portAt, 2),
      attribute(NFTA_PAYLOAD.checksumType, u32(NFT_PAYLOAD_CSUM_INET)),
      attribute(NFTA_PAYLOAD.checksum, u32(checksum))),
  ]
}

/** The rule continues only if the header has `value` at this offset. */
function match(base: number, offset: number, value: Buffer): Buffer[] {
  return [expression('payload', attribute(NFTA_PAYLOAD.to, REGISTER),
    ...place(base, offset, value.length)), equal(value)]
}

function place(base: number, offset: number, length: number): Buffer[] {
  return [attribute(NFTA_PAYLOAD.base, u32(base)), attribute(NFTA_PAYLOAD.offset, u32(offset)),
    attribute(NFTA_PAYLOAD.length, u32(length))]
}

function equal(value: Buffer): Buffer {
  return expression('cmp', attribute(NFTA_CMP.register, REGISTER),
    attribute(NFTA_CMP.operator, u32(NFT_CMP_EQ)),
    nested(NFTA_CMP.data, attribute(NFTA_DATA_VALUE, value)))
}

function expression(name: string, ...data: Buffer[]): Buffer {
  return nested(NFTA_LIST_ELEM, attribute(NFTA_EXPR.name, text(name)),
    nested(NFTA_EXPR.data, ...data))
}

function tableMessage(type: number, flags: number, ...attributes: Buffer[]): Buffer {
  return message(NFNL_SUBSYS_NFTABLES << 8 | type, flags, AF_INET, 0, ...attributes)
}
