// Formats and sends netlink messages for nf_tables: linux/netlink.h, linux/netfilter/nfnetlink.h.
import { KernelError } from '../../base/errors.ts'
import { EAGAIN } from '../constants.ts'
import { checkResult } from '../node-error.ts'
import * as sys from '../syscalls.ts'

const NLM_F_REQUEST = 1
const NLMSG_ERROR = 2
const NLA_F_NESTED = 0x8000
export const NFNL_MSG_BATCH_BEGIN = 0x10
export const NFNL_MSG_BATCH_END = 0x11
export const NFNL_SUBSYS_NFTABLES = 10
export const HEADER_OCTETS = 16
const REPLY_OCTETS = 8192
const REPLIES_MAX = 64

/** struct nlmsghdr in the machine's order, struct nfgenmsg, attributes. */
export function message(type: number, flags: number, family: number, resource: number,
  ...attributes: Buffer[]): Buffer {
  const header = Buffer.alloc(HEADER_OCTETS + 4)
  const whole = Buffer.concat([header, ...attributes])
  whole.writeUInt32LE(whole.length, 0)
  whole.writeUInt16LE(type, 4)
  whole.writeUInt16LE(flags | NLM_F_REQUEST, 6)
  whole.writeUInt8(family, HEADER_OCTETS)
  whole.writeUInt16BE(resource, HEADER_OCTETS + 2)
  return whole
}

export function nested(type: number, ...attributes: Buffer[]): Buffer {
  return attribute(type | NLA_F_NESTED, Buffer.concat(attributes))
}

export function attribute(type: number, value: Buffer): Buffer {
  const whole = Buffer.alloc(4 + Math.ceil(value.length / 4) * 4)
  whole.writeUInt16LE(4 + value.length, 0)
  whole.writeUInt16LE(type, 2)
  value.copy(whole, 4)
  return whole
}

export const text = (value: string): Buffer => Buffer.from(`${value}\0`)

export function u32(value: number): Buffer {
  const octets = Buffer.alloc(4)
  octets.writeUInt32BE(value >>> 0)
  return octets
}

export function u16(value: number): Buffer {
  const octets = Buffer.alloc(2)
  octets.writeUInt16BE(value)
  return octets
}

/** The kernel does all of it before send(2) returns, and its replies are queued by then. */
export function ask(fd: number, messages: Buffer[]): Buffer[] {
  checkResult('send', sys.send(fd, Buffer.concat(messages), 0), { protocol: 'netfilter' })
  const replies: Buffer[] = []
  while (replies.length < REPLIES_MAX) {
    const memory = new Uint8Array(REPLY_OCTETS)
    const length = sys.read(fd, sys.addressOf(memory), REPLY_OCTETS)
    if (length === -EAGAIN) break
    replies.push(Buffer.from(memory.buffer, 0, checkResult('read', length, {})))
  }
  // Throw only after all replies are read, so that none is mistaken for a reply to the next request.
  for (const reply of replies) {
    const result = reply.readUInt16LE(4) === NLMSG_ERROR ? reply.readInt32LE(HEADER_OCTETS) : 0
    if (result < 0) throw new KernelError('nf_tables', -result, {})
  }
  return replies
}
