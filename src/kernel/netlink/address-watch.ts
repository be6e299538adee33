// Notifies listeners at once when a device gains or loses an address, through the multicast groups of rtnetlink(7).
import netlink from 'netlink'
import type { MessageInfo, RawNetlinkSocket } from 'netlink'
import { type Address, parseAddress } from './address.ts'
import { openNetlinkSocket } from './netlink-socket.ts'

/** `isThere` is false if the address has just been removed. */
export type AddressChange = Address & Readonly<{ isThere: boolean }>

const { NEWADDR, DELADDR } = netlink.rt.MessageType
const { IPV4_IFADDR, IPV6_IFADDR } = netlink.rt.MulticastGroups

/**
 * Open it with `watchAddresses`. An existing address is reported again when its lifetime or a flag changes, and
 * notifications that overflow the socket are lost silently. So a listener must read the current state, and also do so
 * periodically without a notification.
 */
export class AddressWatch {
  readonly #socket: Pick<RawNetlinkSocket, 'close' | 'on'>
  readonly #listeners = new Set<(change: AddressChange) => void>()
  #isClosed = false

  constructor(socket: Pick<RawNetlinkSocket, 'close' | 'on'>) {
    this.#socket = socket
    socket.on('message', (datagram, from) => this.#receive(datagram, from))
    // An error on this socket must not end the process. Polling finds what was lost.
    socket.on('error', () => {})
  }

  /** @returns a function that removes the listener */
  listen(onChange: (change: AddressChange) => void): () => void {
    this.#listeners.add(onChange)
    return () => this.#listeners.delete(onChange)
  }

  /** A second call does nothing. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#listeners.clear()
    this.#socket.close()
  }

  #receive(datagram: Buffer, from: MessageInfo): void {
    if (from.port !== 0) return // not the kernel
    const changes = changesIn(datagram)
    // An exception inside a callback of the package would abort the process.
    setImmediate(() => {
      for (const change of changes) for (const tell of this.#listeners) tell(change)
    })
  }
}

/**
 * Listens in the calling thread's current network namespace. It does not keep the process alive.
 * @throws KernelError
 */
export function watchAddresses(): AddressWatch {
  const socket = openNetlinkSocket()
  socket.unref()
  for (const group of [IPV4_IFADDR, IPV6_IFADDR]) socket.addMembership(group)
  return new AddressWatch(socket)
}

function changesIn(datagram: Buffer): AddressChange[] {
  const changes: AddressChange[] = []
  try {
    for (const { type, data } of netlink.parseMessages(datagram)) {
      if (type !== NEWADDR && type !== DELADDR) continue
      const address = parseAddress(data)
      if (address !== null) changes.push(Object.freeze({ ...address, isThere: type === NEWADDR }))
    }
  } catch {
    // Polling finds the changes after an unreadable message.
  }
  return changes
}
