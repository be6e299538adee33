// hot: the IPv6 addresses of VTEPs, which the packet path knows only by 32-bit handles
//
// Handles lie in 224.0.0.0/4. No IPv4 VTEP has a multicast address, so the two kinds of number never collide.
// path/vtep-numbers.ts assigns them, and the sockets substitute them.
import { SOCKADDR6_ADDRESS, SOCKADDR6_BYTES } from './message-header.ts'

/** The first ones stand for senders that have no handle: this one plus the index of the message in its batch. */
export const HANDLE_UNKNOWN = 0xe000_0000 | 0
/** Stands for an address that no VTEP can have. Nothing is sent to it or received from it. */
export const HANDLE_INVALID = HANDLE_UNKNOWN + 0xff
export const HANDLE_FIRST = HANDLE_UNKNOWN + 0x100
export const HANDLE_LAST = 0xefff_ffff | 0
export const IPV6_ADDRESS_BYTES = 16

/** Assigns an address to a handle, or removes the handle. */
export type HandleChange = Readonly<{ handle: number; address: Uint8Array | null }>

export function isHandle(vtep: number): boolean {
  return vtep >>> 28 === 0xe
}

export function isUnknownSender(vtep: number): boolean {
  return vtep >= HANDLE_UNKNOWN && vtep < HANDLE_INVALID
}

/** Where the address of an unknown sender is until the next receive. @param names where the batch's socket addresses are */
export function unknownSenderAt(names: number, sender: number): number {
  return names + (sender - HANDLE_UNKNOWN) * SOCKADDR6_BYTES + SOCKADDR6_ADDRESS
}

/** Entries with the same key form a list. */
type Entry = { readonly handle: number; readonly address: DataView; next: Entry | undefined }

/** One packet worker's copy. */
export class Ipv6Vteps {
  readonly #byHandle = new Map<number, Entry>()
  readonly #byKey = new Map<number, Entry>()

  apply(change: HandleChange): void {
    const { address, handle } = change
    this.#remove(handle)
    if (address === null) return
    const entry = makeEntry(handle, address)
    const key = keyOf(entry.address, 0)
    entry.next = this.#byKey.get(key)
    this.#byKey.set(key, entry)
    this.#byHandle.set(handle, entry)
  }

  /** The handle of the address at `at`, or 0. */
  find(view: DataView, at: number): number {
    for (let entry = this.#byKey.get(keyOf(view, at)); entry !== undefined; entry = entry.next) {
      let n = 0
      while (n < IPV6_ADDRESS_BYTES && entry.address.getInt32(n) === view.getInt32(at + n)) n += 4
      if (n === IPV6_ADDRESS_BYTES) return entry.handle
    }
    return 0
  }

  /** Copies the address of a handle to `at`. Returns false if it has none. */
  write(handle: number, view: DataView, at: number): boolean {
    const entry = this.#byHandle.get(handle)
    if (entry === undefined) return false
    for (let n = 0; n < IPV6_ADDRESS_BYTES; n += 4) view.setInt32(at + n, entry.address.getInt32(n))
    return true
  }

  #remove(handle: number): void {
    const entry = this.#byHandle.get(handle)
    if (entry === undefined) return
    this.#byHandle.delete(handle)
    const key = keyOf(entry.address, 0)
    let before = this.#byKey.get(key)!
    if (before !== entry) {
      while (before.next !== entry) before = before.next!
      before.next = entry.next
    } else if (entry.next === undefined) this.#byKey.delete(key)
    else this.#byKey.set(key, entry.next)
  }
}

function makeEntry(handle: number, address: Uint8Array): Entry {
  return { handle, address: new DataView(Uint8Array.from(address).buffer), next: undefined }
}

/** It needs no seed: senders cannot add entries. */
function keyOf(view: DataView, at: number): number {
  let key = 0
  for (let n = 0; n < IPV6_ADDRESS_BYTES; n += 4) key = Math.imul(key, 0x9e3779b1) ^ view.getInt32(at + n)
  return key
}
