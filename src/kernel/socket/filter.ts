// Classic BPF programs on sockets: what a socket does not want is dropped before it is queued.
import { KernelError } from '../../base/errors.ts'
import { SO_ATTACH_FILTER, SOL_SOCKET } from '../constants.ts'
import { addressOf, setsockopt } from '../syscalls.ts'

const SOCK_FPROG_OCTETS = 16
const SOCK_FILTER_OCTETS = 8
// linux/bpf_common.h, linux/filter.h
const BPF_RET_K = 0x06
const BPF_JMP_JEQ_K = 0x15
const BPF_LD_H_ABS = 0x28
const BPF_LD_B_ABS = 0x30
const BPF_JMP_JGT_K = 0x25
const BPF_LDX_B_MSH = 0xb1
const BPF_LD_B_IND = 0x50
const BPF_LD_H_IND = 0x48
const BPF_LD_IMM = 0x00
const BPF_LDX_IMM = 0x01
const BPF_LD_W_ABS = 0x20
const BPF_LD_W_IND = 0x40
const BPF_JMP_JSET_K = 0x45
const BPF_RSH_K = 0x74
const BPF_TAX = 0x07
/** SKF_AD_OFF + SKF_AD_NLATTR */
const FIND_NETLINK_ATTRIBUTE = 0xfffff00c

/** struct sock_filter, linux/filter.h */
export type Instruction = readonly [code: number, ifTrue: number, ifFalse: number, value: number]

/** Nothing is let in. */
export const REFUSE_ALL: readonly Instruction[] = [[BPF_RET_K, 0, 0, 0]]

/**
 * For a raw ICMP socket, which gets packets from their IPv4 header on: echo replies with this
 * identifier, and "unreachable" or "time exceeded" about somebody's ICMP. Whatever else comes to
 * the host, a flood for one, does not wake its reader.
 */
export function echoAnswers(identifier: number): readonly Instruction[] {
  return [
    [BPF_LDX_B_MSH, 0, 0, 0], // X = length of the IPv4 header
    [BPF_LD_B_IND, 0, 0, 0], // ICMP type
    [BPF_JMP_JEQ_K, 0, 2, 0], // echo reply?
    [BPF_LD_H_IND, 0, 0, 4], // its identifier
    [BPF_JMP_JEQ_K, 4, 5, identifier],
    [BPF_JMP_JEQ_K, 1, 0, 3], // unreachable?
    [BPF_JMP_JEQ_K, 0, 3, 11], // time exceeded?
    [BPF_LD_B_IND, 0, 0, 17], // protocol of the packet that it quotes
    [BPF_JMP_JEQ_K, 0, 1, 1], // ICMP?
    [BPF_RET_K, 0, 0, 0xffff],
    [BPF_RET_K, 0, 0, 0],
  ]
}

/** The same for a raw ICMPv6 socket, which gets messages without their IPv6 header. */
export function echoAnswers6(identifier: number): readonly Instruction[] {
  return [
    [BPF_LD_B_ABS, 0, 0, 0], // ICMPv6 type
    [BPF_JMP_JEQ_K, 0, 2, 129], // echo reply?
    [BPF_LD_H_ABS, 0, 0, 4], // its identifier
    [BPF_JMP_JEQ_K, 3, 4, identifier],
    [BPF_JMP_JGT_K, 3, 0, 3], // not "unreachable", "packet too big" or "time exceeded"?
    [BPF_LD_B_ABS, 0, 0, 14], // next header of the packet that it quotes
    [BPF_JMP_JEQ_K, 0, 1, 58], // ICMPv6?
    [BPF_RET_K, 0, 0, 0xffff],
    [BPF_RET_K, 0, 0, 0],
  ]
}

/** As echoAnswers(): "fragmentation needed", which a router says of a packet that is too long for it. */
export function narrowPaths(): readonly Instruction[] {
  return [
    [BPF_LDX_B_MSH, 0, 0, 0],
    [BPF_LD_B_IND, 0, 0, 0], // ICMP type
    [BPF_JMP_JEQ_K, 0, 3, 3], // unreachable?
    [BPF_LD_B_IND, 0, 0, 1], // its code
    [BPF_JMP_JEQ_K, 0, 1, 4], // fragmentation needed?
    [BPF_RET_K, 0, 0, 0xffff],
    [BPF_RET_K, 0, 0, 0],
  ]
}

/** For a raw ICMPv6 socket: Packet Too Big. */
export function narrowPaths6(): readonly Instruction[] {
  return [[BPF_LD_B_ABS, 0, 0, 0], [BPF_JMP_JEQ_K, 0, 1, 2], [BPF_RET_K, 0, 0, 0xffff], [BPF_RET_K, 0, 0, 0]]
}

/** For a packet socket: ARP, and neighbor advertisements. */
export function addressClaims(): readonly Instruction[] {
  return [
    [BPF_LD_H_ABS, 0, 0, 12], // EtherType
    [BPF_JMP_JEQ_K, 5, 0, 0x0806],
    [BPF_JMP_JEQ_K, 0, 5, 0x86dd],
    [BPF_LD_B_ABS, 0, 0, 20], // next header
    [BPF_JMP_JEQ_K, 0, 3, 58],
    [BPF_LD_B_ABS, 0, 0, 54], // ICMPv6 type
    [BPF_JMP_JEQ_K, 0, 1, 136],
    [BPF_RET_K, 0, 0, 0xffff],
    [BPF_RET_K, 0, 0, 0],
  ]
}

/** So that every jump of conntrackEvents() fits into a byte. */
const PREFIXES_MAX = 100

/**
 * For conntrack's netlink events: those of entries that have had no reply, and in which the source address of either
 * direction starts with one of these 24-bit prefixes. With too many prefixes, any address passes.
 */
export function conntrackEvents(prefixes: readonly number[]): readonly Instruction[] {
  /** Loads the word at `offset` of an attribute. Every event has these. */
  const load = (type: number, offset: number): Instruction[] => [
    [BPF_LD_IMM, 0, 0, 20], // after struct nlmsghdr and struct nfgenmsg
    [BPF_LDX_IMM, 0, 0, type],
    [BPF_LD_W_ABS, 0, 0, FIND_NETLINK_ATTRIBUTE],
    [BPF_TAX, 0, 0, 0],
    [BPF_LD_W_IND, 0, 0, offset],
  ]
  // CTA_TUPLE_ORIG and CTA_TUPLE_REPLY start with CTA_TUPLE_IP, and that with the source.
  const tests = [1, 2].flatMap((tuple): Instruction[] => [...load(tuple, 12), [BPF_RSH_K, 0, 0, 8],
    ...prefixes.map((prefix): Instruction => [BPF_JMP_JEQ_K, 0, 0, prefix])])
    .map(([code, , , value], n, { length }): Instruction => [code, code === BPF_JMP_JEQ_K ? length - n : 0, 0, value])
  return [
    ...prefixes.length > PREFIXES_MAX ? [] : [...tests, ...DROP_ALL],
    ...load(3, 4), // CTA_STATUS
    [BPF_JMP_JSET_K, 1, 0, 2], // IPS_SEEN_REPLY?
    [BPF_RET_K, 0, 0, 0xffff],
    [BPF_RET_K, 0, 0, 0],
  ]
}

/**
 * For rtnetlink's notifications: drops those that a routing daemon causes all the time. Of the routes with a prefix
 * longer than `widePrefixMax`, only those pass that the kernel or an administrator attaches directly to an interface.
 */
export function withoutLearnedRoutes(widePrefixMax: number): readonly Instruction[] {
  const pass: Instruction = [BPF_RET_K, 0, 0, 0xffffffff]
  const drop: Instruction = [BPF_RET_K, 0, 0, 0]
  return [
    [BPF_LD_B_ABS, 0, 0, 4], // nlmsg_type
    [BPF_JMP_JEQ_K, 2, 0, 24], // RTM_NEWROUTE?
    [BPF_JMP_JEQ_K, 1, 0, 25], // RTM_DELROUTE?
    pass,
    [BPF_LD_B_ABS, 0, 0, 17], // rtm_dst_len
    [BPF_JMP_JGT_K, 1, 0, widePrefixMax],
    pass,
    [BPF_LD_B_ABS, 0, 0, 21], // rtm_protocol
    [BPF_JMP_JGT_K, 2, 0, 4], // above RTPROT_STATIC?
    [BPF_LD_B_ABS, 0, 0, 23], // rtm_type
    [BPF_JMP_JGT_K, 0, 1, 5], // blackhole, unreachable, prohibit or throw?
    drop,
    // RTA_GATEWAY, RTA_MULTIPATH, RTA_VIA and RTA_NH_ID
    ...[5, 9, 18, 30].flatMap((type): Instruction[] => [
      [BPF_LD_IMM, 0, 0, 28], // after struct nlmsghdr and struct rtmsg
      [BPF_LDX_IMM, 0, 0, type],
      [BPF_LD_W_ABS, 0, 0, FIND_NETLINK_ATTRIBUTE],
      [BPF_JMP_JEQ_K, 1, 0, 0],
      drop,
    ]),
    pass,
  ]
}

export const DROP_ALL: readonly Instruction[] = [[BPF_RET_K, 0, 0, 0]]

/** @throws KernelError */
export function attachFilter(fd: number, program: readonly Instruction[], option = SO_ATTACH_FILTER): void {
  // struct sock_fprog and its instructions in one memory: what only an address refers to could be
  // collected before the kernel reads it.
  const octets = new Uint8Array(SOCK_FPROG_OCTETS + program.length * SOCK_FILTER_OCTETS)
  const view = new DataView(octets.buffer)
  view.setUint16(0, program.length, true)
  view.setBigUint64(8, BigInt(addressOf(octets) + SOCK_FPROG_OCTETS), true)
  program.forEach(([code, ifTrue, ifFalse, value], n) => {
    const at = SOCK_FPROG_OCTETS + n * SOCK_FILTER_OCTETS
    view.setUint16(at, code, true)
    view.setUint8(at + 2, ifTrue)
    view.setUint8(at + 3, ifFalse)
    view.setUint32(at + 4, value, true)
  })
  const head = octets.subarray(0, SOCK_FPROG_OCTETS)
  const result = setsockopt(fd, SOL_SOCKET, option, head)
  if (result < 0) throw new KernelError('setsockopt SO_ATTACH_FILTER', -result, { option })
}
