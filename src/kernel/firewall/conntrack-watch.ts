// Follows the kernel's connection tracking. As in nflog.ts, the sockets are not in the event loop, and each call does
// a bounded amount of work.
import netlink from 'netlink'
import { AF_NETLINK, ENOBUFS, SO_RCVBUFFORCE, SOL_SOCKET } from '../constants.ts'
import { receiveQueueDrops } from '../io/underlay.ts'
import { octetsOfIp } from '../ip-octets.ts'
import { u32 } from '../netlink/message.ts'
import { openRequestSocket, type RequestSocket } from '../netlink/rtnetlink.ts'
import { checkResult } from '../node-error.ts'
import { attachFilter, conntrackEvents } from '../socket/filter.ts'
import * as sys from '../syscalls.ts'
import { connectionAt, ERROR_AT, IPCTNL_MSG_CT_GET, prefixAt, type TrackedConnection,
  TYPE_AT } from './conntrack-message.ts'
import { ReplyFinder } from './conntrack-replies.ts'

/** NFNLGRP_CONNTRACK_NEW and _DESTROY. */
const GROUPS = 0b101
const BUFFER_BYTES = 2 << 20
const EVENTS_PER_READ_MAX = 4096
/** Of up to 32 KiB, or about 150 entries. */
const DUMP_DATAGRAMS_PER_PART = 6

export type ConntrackWatch = Readonly<{
  /** Adds the connections of this address, and of its neighbors. Other traffic of the host costs little. */
  include(address: string): void
  /**
   * The connections that have started, got their first reply, or ended without one, since the last
   * call. If events were lost, no later call reports a reply for these or earlier connections.
   * @throws KernelError
   */
  read(nowMs: number): Readonly<{ connections: TrackedConnection[]; lost: number }>
  /** The next part of the table. After the last part it starts again. @throws KernelError */
  list(): Readonly<{ connections: TrackedConnection[]; isComplete: boolean }>
  close(): void
}>

/** @throws KernelError */
export function watchConntrack(): ConntrackWatch {
  const sockets: RequestSocket[] = []
  const open = (): ReturnType<typeof openRequestSocket> => {
    const socket = openRequestSocket(netlink.Protocol.NETFILTER)
    sockets.push(socket)
    return socket
  }
  const close = (): void => sockets.splice(0).forEach(socket => socket.close())
  try {
    return { ...watchWith(open(), open(), open()), close }
  } catch (error) {
    close()
    throw error
  }
}

function watchWith(events: ReturnType<typeof openRequestSocket>, lookups: RequestSocket,
  table: RequestSocket): Omit<ConntrackWatch, 'close'> {
  sys.setsockopt(events.fd, SOL_SOCKET, SO_RCVBUFFORCE, u32(BUFFER_BYTES)) // the default size works too
  attachFilter(events.fd, conntrackEvents([]))
  checkResult('bind', sys.bind(events.fd, Buffer.concat([u32(AF_NETLINK), u32(0), u32(GROUPS)])), {})
  const prefixes = new Set<number>()
  const changes: TrackedConnection[] = []
  const replies = new ReplyFinder(lookups, one => changes.push({ ...one, change: 'answered', hasReply: true }))
  let drops = 0
  let isListing = false
  return {
    include(address) {
      const prefix = prefixAt(octetsOfIp(address), 0)
      if (!prefixes.has(prefix)) attachFilter(events.fd, conntrackEvents([...prefixes.add(prefix)]))
    },
    read(nowMs) {
      let isDrained = false
      for (let n = 0; n < EVENTS_PER_READ_MAX && !isDrained; n++) {
        const event = events.receive()
        if (typeof event === 'number') {
          isDrained = event !== -ENOBUFS
          continue
        }
        const connection = connectionAt(event, 0, prefixes)
        if (connection === null) continue
        replies.note(connection, event, nowMs)
        changes.push(connection)
      }
      const before = drops
      drops = receiveQueueDrops(events.fd)
      const lost = drops - before >>> 0
      replies.lookUp(nowMs, isDrained && lost === 0)
      if (lost > 0) replies.clear()
      return { connections: changes.splice(0), lost }
    },
    list() {
      const flags = netlink.Flags.REQUEST | netlink.FlagsGet.DUMP
      const request = netlink.formatMessage({ type: IPCTNL_MSG_CT_GET, flags, seq: 1, port: 0, data: Buffer.alloc(4) })
      if (!isListing) checkResult('send', table.send(Buffer.concat(request)), {})
      isListing = true
      const connections: TrackedConnection[] = []
      for (let n = 0; n < DUMP_DATAGRAMS_PER_PART && isListing; n++) {
        const datagram = table.receive()
        isListing = typeof datagram !== 'number' && parseInto(connections, datagram, prefixes)
      }
      return { connections, isComplete: !isListing }
    },
  }
}

/** False at the end of the dump. */
function parseInto(connections: TrackedConnection[], datagram: Buffer, prefixes: ReadonlySet<number>): boolean {
  for (let at = 0; at < datagram.length; at += datagram.readUInt32LE(at) + 3 & ~3) {
    if (datagram.readUInt16LE(at + TYPE_AT) < netlink.MIN_TYPE) {
      checkResult('conntrack dump', datagram.readInt32LE(at + ERROR_AT), {})
      return false
    }
    const connection = connectionAt(datagram, at, prefixes)
    if (connection !== null) connections.push(connection)
  }
  return true
}
