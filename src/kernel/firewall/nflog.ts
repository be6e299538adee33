// Reads the packets that nftables rules log to a group: linux/netfilter/nfnetlink_log.h. The socket is not in the event
// loop: its buffer bounds the work of each read, and its drop counter shows how many packets did not fit.
import netlink from 'netlink'
import { ENOBUFS, SO_RCVBUFFORCE, SOL_SOCKET } from '../constants.ts'
import { receiveQueueDrops } from '../io/underlay.ts'
import { formatBody, parseAttributes, textOf, u32 } from '../netlink/message.ts'
import { openRequestSocket, Rtnetlink } from '../netlink/rtnetlink.ts'
import * as sys from '../syscalls.ts'

const NFULNL_MSG_PACKET = 4 << 8
const NFULNL_MSG_CONFIG = 4 << 8 | 1
const NFULA_PAYLOAD = 9
const NFULA_PREFIX = 10
const NFULA_CFG_CMD = 1
const NFULA_CFG_MODE = 2
const NFULA_CFG_QTHRESH = 5
const NFULNL_CFG_CMD_BIND = 1
const NFULNL_COPY_PACKET = 2
/** struct nfgenmsg: family, version, group. */
const NFGENMSG_BYTES = 4

const COPIED_BYTES = 128
/** The kernel holds back an incomplete batch until a timer expires, and a reader cannot ask for it. */
const PACKETS_PER_DATAGRAM = 1
const BUFFER_BYTES = 2 << 20
/** More than the buffer holds, so that a read gets all that was logged before it. */
const DATAGRAMS_PER_READ_MAX = 8192

/** `packet` is the beginning of the IP packet. */
export type LoggedPacket = Readonly<{ prefix: string; packet: Buffer }>

export type PacketLog = Readonly<{
  /** What was logged since the last call. */
  read(): Readonly<{ packets: LoggedPacket[]; lost: number }>
  close(): void
}>

/** @throws KernelError EPERM if another program reads the group */
export async function openPacketLog(group: number): Promise<PacketLog> {
  const socket = openRequestSocket(netlink.Protocol.NETFILTER)
  sys.setsockopt(socket.fd, SOL_SOCKET, SO_RCVBUFFORCE, u32(BUFFER_BYTES)) // the default size works too
  try {
    await new Rtnetlink(socket).change(NFULNL_MSG_CONFIG, 0, formatBody(Uint8Array.of(0, 0, group >> 8, group & 0xff), [
      [NFULA_CFG_CMD, Uint8Array.of(NFULNL_CFG_CMD_BIND)],
      [NFULA_CFG_MODE, Uint8Array.of(0, 0, 0, COPIED_BYTES, NFULNL_COPY_PACKET, 0)],
      [NFULA_CFG_QTHRESH, Uint8Array.of(0, 0, 0, PACKETS_PER_DATAGRAM)],
    ]), { group })
  } catch (error) {
    socket.close()
    throw error
  }
  let drops = 0
  const read: PacketLog['read'] = () => {
    const packets: LoggedPacket[] = []
    for (let n = 0; n < DATAGRAMS_PER_READ_MAX; n++) {
      const datagram = socket.receive()
      if (datagram === -ENOBUFS) continue
      if (typeof datagram === 'number') break
      for (const { data, type } of netlink.parseMessages(datagram)) {
        if (type !== NFULNL_MSG_PACKET) continue
        const attributes = parseAttributes(data.subarray(NFGENMSG_BYTES))
        packets.push({ prefix: textOf(attributes, NFULA_PREFIX) ?? '', packet: attributes.get(NFULA_PAYLOAD) ?? Buffer.of() })
      }
    }
    const before = drops
    drops = receiveQueueDrops(socket.fd)
    return { packets, lost: drops - before >>> 0 }
  }
  return { read, close: socket.close }
}
