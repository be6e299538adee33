// What the default qdiscs of a network namespace have dropped. A TAP with backpressure drops nothing itself.
import { AF_NETLINK, SOCK_CLOEXEC, SOCK_DGRAM, SOCK_NONBLOCK } from '../constants.ts'
import { parseAttributes } from '../netlink/message.ts'
import { close, ioctl, recvfrom, send, socket } from '../syscalls.ts'

// linux/rtnetlink.h, linux/pkt_sched.h, linux/sockios.h
const NETLINK_ROUTE = 0
const RTM_NEWQDISC = 36
const RTM_GETQDISC = 38
const REQUEST_DUMP = 0x301
const TC_H_ROOT = 0xffff_ffff
const TCA_STATS = 3
const STATS_DROPS = 12
const SIOCGIFNAME = 0x8910
/** Offsets in struct nlmsghdr and the struct tcmsg behind it. */
const AT = { type: 4, flags: 6, device: 20, handle: 24, parent: 28, attributes: 36 } as const

const reply = Buffer.alloc(32 << 10)

/** By device, in the namespace of the calling thread. A qdisc that the user added has a handle, and is left out. */
export function readQdiscDrops(): Map<string, number> {
  const drops = new Map<string, number>()
  const fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE)
  if (fd < 0) return drops
  try {
    for (const qdisc of dumpQdiscs(fd)) {
      if (qdisc.readUInt32LE(AT.handle) !== 0 || qdisc.readUInt32LE(AT.parent) !== TC_H_ROOT) continue
      const dropped = parseAttributes(qdisc.subarray(AT.attributes)).get(TCA_STATS)?.readUInt32LE(STATS_DROPS) ?? 0
      if (dropped > 0) drops.set(deviceName(fd, qdisc.readUInt32LE(AT.device)), dropped)
    }
    return drops
  } finally {
    close(fd)
  }
}

/** The kernel writes each part of a dump within our system calls, so none has to be waited for. */
function* dumpQdiscs(fd: number): Generator<Buffer> {
  const request = Buffer.alloc(AT.attributes)
  request.writeUInt32LE(request.length)
  request.writeUInt16LE(RTM_GETQDISC, AT.type)
  request.writeUInt16LE(REQUEST_DUMP, AT.flags)
  send(fd, request, 0)
  for (let bytes = 1; bytes > 0;) {
    bytes = recvfrom(fd, reply, 0, request)
    for (let at = 0; at < bytes; at += reply.readUInt32LE(at) + 3 & ~3) {
      if (reply.readUInt16LE(at + AT.type) !== RTM_NEWQDISC) return
      yield reply.subarray(at, at + reply.readUInt32LE(at))
    }
  }
}

function deviceName(fd: number, index: number): string {
  const request = Buffer.alloc(40) // struct ifreq
  request.writeUInt32LE(index, 16)
  ioctl(fd, SIOCGIFNAME, request)
  return request.toString('utf8', 0, request.indexOf(0))
}
