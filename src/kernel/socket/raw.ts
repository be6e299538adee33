// Raw ICMP sockets, by the package `raw-socket`. It is compiled where a compiler is, and absent
// elsewhere. Main thread only: its socket lives on the default event loop, and in a worker it would
// silently never be called back.
import { readdirSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { AbsentError, TapmeshError } from '../../base/errors.ts'
import type { Family } from '../../base/ip.ts'
import { F_SETFD, FD_CLOEXEC, SO_TYPE, SOCK_RAW, SOL_SOCKET } from '../constants.ts'
import { loadNativePackage } from '../native-package.ts'
import * as sys from '../syscalls.ts'

const RECEIVE_OCTETS = 65_536

export type RawSocket = {
  on(event: 'message', handler: (packet: Buffer, from: string) => void): void
  on(event: 'error', handler: (error: Error) => void): void
  on(event: 'close', handler: () => void): void
  send(octets: Buffer, at: number, length: number, address: string,
    before: () => void, after: (error: Error | null) => void): void
  setOption(level: number, option: number, value: number): void
  close(): void
}
type RawSocketPackage = {
  createSocket(options: object): RawSocket
  Protocol: { ICMP: number; ICMPv6: number }
  AddressFamily: { IPv4: number; IPv6: number }
}

/**
 * Opened in the network namespace in which the calling thread is now.
 * @param what it is for, to begin a sentence with
 * @param family ICMPv6 messages arrive without their IP header, and the kernel computes and checks their checksums
 * @throws AbsentError  no package `raw-socket`, or no right to use raw sockets
 */
export function openRawIcmp(what: string, family: Family = 4): { socket: RawSocket; fd: number } {
  assert(isMainThread, 'raw sockets are opened on the main thread')
  const before = new Set(rawDescriptors())
  const socket = openSocket(loadNativePackage('raw-socket', what) as RawSocketPackage, what, family)
  const fd = rawDescriptors().find(other => !before.has(other))
  if (fd !== undefined) {
    // The package does not set this, and tasks would inherit the socket.
    sys.fcntl(fd, F_SETFD, FD_CLOEXEC)
    return { socket, fd }
  }
  socket.close()
  throw new TapmeshError('TM_ECHO', 'cannot find the file descriptor of a new raw socket')
}

function openSocket(raw: RawSocketPackage, what: string, family: Family): RawSocket {
  try {
    return raw.createSocket({ bufferSize: RECEIVE_OCTETS, addressFamily: raw.AddressFamily[`IPv${family}`],
      protocol: family === 4 ? raw.Protocol.ICMP : raw.Protocol.ICMPv6 })
  } catch (error) {
    throw new AbsentError(`${what} requires root or CAP_NET_RAW: ${(error as Error).message}`, {},
      error)
  }
}

/** The process's raw sockets. The package does not say which descriptor it opened. */
function rawDescriptors(): number[] {
  return readdirSync('/proc/thread-self/fd').map(Number).filter(fd => {
    const type = new Uint8Array(4)
    return sys.getsockopt(fd, SOL_SOCKET, SO_TYPE, type) === 4 && type[0] === SOCK_RAW
  })
}
