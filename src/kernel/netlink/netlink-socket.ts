// A netlink socket in the event loop, from the package `netlink`, that does not abort the process when it overflows.
import netlink from 'netlink'
import type { RawNetlinkSocket } from 'netlink'
import { TapmeshError } from '../../base/errors.ts'
import {
  AF_NETLINK, EPERM, NETLINK_NO_ENOBUFS, O_CLOEXEC, O_RDONLY, SO_RCVBUFFORCE, SOL_NETLINK, SOL_SOCKET,
} from '../constants.ts'
import { checkResult, kernelErrorOf } from '../node-error.ts'
import { attachFilter, type Instruction } from '../socket/filter.ts'
import * as sys from '../syscalls.ts'

const RECEIVE_BUFFER_OCTETS = 4 << 20
/** How often another thread may be in the way. */
const OPEN_TRIES_MAX = 16
// struct sockaddr_nl, linux/netlink.h: family, pad, port, groups.
export const SOCKADDR_NL_BYTES = 12

/**
 * The package does not say which descriptor it opened; but the kernel takes the lowest one that is
 * free. Only another thread that opens something in this moment makes that wrong: then it is tried
 * again.
 * @param filter selects the messages that it receives
 * @throws KernelError as the kernel refuses
 */
export function openNetlinkSocket(protocol: number = netlink.Protocol.ROUTE,
  filter?: readonly Instruction[]): RawNetlinkSocket {
  for (let tries = 0; tries < OPEN_TRIES_MAX; tries += 1) {
    const fd = checkResult('open', sys.open('/', O_RDONLY | O_CLOEXEC), { path: '/' })
    sys.close(fd)
    const socket = openSocket(protocol)
    try {
      if (portOf(fd) === socket.address().port) {
        makeOverflowSafe(fd)
        if (filter !== undefined) attachFilter(fd, filter)
        return socket
      }
    } catch (error) {
      socket.close()
      throw error
    }
    socket.close()
  }
  throw new TapmeshError('TM_NETLINK', 'cannot find the file descriptor of a new netlink socket')
}

function openSocket(protocol: number): RawNetlinkSocket {
  try {
    return new netlink.RawNetlinkSocket(protocol)
  } catch (error) {
    throw kernelErrorOf(error)
  }
}

/** Port of a netlink socket; null when the descriptor is none. */
function portOf(fd: number): number | null {
  const address = Buffer.alloc(SOCKADDR_NL_BYTES)
  if (sys.getsockname(fd, address) < 0) return null
  if (netlink.getU16(address.subarray(0, 2)) !== AF_NETLINK) return null
  return portIn(address)
}

export const portIn = (address: Buffer): number => netlink.getU32(address.subarray(4, 8))

/** Make an overflow a lost message instead of an error on the socket; and rare. */
function makeOverflowSafe(fd: number): void {
  const unreported = sys.setsockopt(fd, SOL_NETLINK, NETLINK_NO_ENOBUFS, netlink.putU32(1))
  checkResult('setsockopt NETLINK_NO_ENOBUFS', unreported, { fd })
  const octets = netlink.putU32(RECEIVE_BUFFER_OCTETS)
  const forced = sys.setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, octets)
  // Who only reads may lack CAP_NET_ADMIN, and does with the usual buffer.
  if (forced !== -EPERM) checkResult('setsockopt SO_RCVBUFFORCE', forced, { fd })
}
