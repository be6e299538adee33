// Sends Ethernet frames on any interface of the host, and receives ARP and neighbor advertisements: packet(7).
import { close } from 'node:fs'
import { AF_PACKET, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_RAW } from '../constants.ts'
import { checkResult } from '../node-error.ts'
import * as sys from '../syscalls.ts'
import { addressClaims, attachFilter } from './filter.ts'

// struct sockaddr_ll, linux/if_packet.h
const SOCKADDR_LL_BYTES = 20
const PROTOCOL_AT = 2
const INDEX_AT = 4
const ETH_P_ALL = 3
/** Enough for the headers. */
const RECEIVED_BYTES = 128

export type LinkSocket = Readonly<{
  /** @throws KernelError ENETDOWN, ENXIO */
  send(linkIndex: number, frame: Uint8Array): void
  /** The next frame that has arrived, or null. */
  receive(): Uint8Array | null
  /** The kernel waits for an RCU grace period, which is long on a busy host, so another thread does it. */
  close(): void
}>

/**
 * @param listensOn the index of an interface; absent: it only sends
 * @param etherType without one, the socket adds work to every packet of the interface
 * @throws KernelError
 */
export function openLinkSocket(listensOn?: number, etherType = ETH_P_ALL): LinkSocket {
  const fd = checkResult('socket', sys.socket(AF_PACKET, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), {})
  try {
    if (listensOn !== undefined) {
      attachFilter(fd, addressClaims())
      checkResult('bind', sys.bind(fd, linkAddress(listensOn, etherType)), { link: listensOn })
    }
  } catch (error) {
    sys.close(fd)
    throw error
  }
  return {
    send: (link, frame) => void checkResult('sendto', sys.sendto(fd, frame, 0, linkAddress(link, 0)), { link }),
    receive() {
      const frame = new Uint8Array(RECEIVED_BYTES)
      const length = sys.recvfrom(fd, frame, 0, new Uint8Array(SOCKADDR_LL_BYTES))
      return length < 0 ? null : frame.subarray(0, length)
    },
    close: () => close(fd, () => {}),
  }
}

function linkAddress(index: number, protocol: number): Uint8Array {
  const address = Buffer.alloc(SOCKADDR_LL_BYTES)
  address.writeUInt16LE(AF_PACKET)
  address.writeUInt16BE(protocol, PROTOCOL_AT)
  address.writeInt32LE(index, INDEX_AT)
  return address
}
