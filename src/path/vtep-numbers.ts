// Converts between the address of a VTEP and the 32-bit number by which the packet path knows it: an IPv4 address
// itself, or the handle of an IPv6 address (kernel/io/ipv6-vteps.ts).
//
// The main thread has one table of handles, and a snapshot passes it on to the next process. Handles are assigned in
// order, so a number that is left in a learned entry or a trace record does not come to mean another VTEP. A handle
// grants nothing: frames are accepted only from the VTEPs in the forwarding tables.
import { addressBytes, readIpv6 } from '../base/ip-bytes.ts'
import { familyOf, IpAddress } from '../base/ip.ts'
import { formatIpv4, tryIpv4 } from '../base/text.ts'
import {
  HANDLE_FIRST, HANDLE_INVALID, HANDLE_LAST, type HandleChange, isHandle,
} from '../kernel/io/port.ts'

/** Unused handles are kept until there are this many, or twice as many as were in use. */
export const HANDLES_KEPT_MIN = 1024
export const UNKNOWN_VTEP = 'an unknown IPv6 address'

/** It is replaced after each change. */
export type SavedHandles = Readonly<{ next: number; addresses: readonly (readonly [handle: number, text: string])[] }>

export class VtepNumbers {
  readonly #handles = new Map<string, number>()
  readonly #addresses = new Map<number, string>()
  readonly #watchers = new Set<(changes: readonly HandleChange[]) => void>()
  #next = HANDLE_FIRST
  #sweepAt = HANDLES_KEPT_MIN
  #saved: SavedHandles | undefined

  /** Undefined until the first IPv6 address. */
  get saved(): SavedHandles | undefined {
    if (this.#next === HANDLE_FIRST && this.#addresses.size === 0) return undefined
    return this.#saved ??= { next: this.#next, addresses: [...this.#addresses] }
  }

  /** Unsigned for IPv4, like parseIpv4(). */
  numberOf(text: string): number {
    const ipv4 = tryIpv4(text)
    if (ipv4 >= 0) return isHandle(ipv4) ? HANDLE_INVALID : ipv4
    const known = this.#handles.get(text)
    if (known !== undefined) return known
    const canonical = canonicalOf(text)
    if (canonical === undefined) return HANDLE_INVALID
    return this.#handles.get(canonical) ?? this.#assign(this.#takeHandle(), canonical)
  }

  textOf(vtep: number): string {
    return isHandle(vtep) ? this.#addresses.get(vtep | 0) ?? UNKNOWN_VTEP : formatIpv4(vtep)
  }

  /** Calls `watcher` with all handles now, and then with each change. @returns a function that stops watching */
  watch(watcher: (changes: readonly HandleChange[]) => void): () => void {
    if (this.#addresses.size > 0) {
      watcher(Array.from(this.#addresses, ([handle, text]) => ({ handle, address: bytesOf(text) })))
    }
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /** Takes over the handles of an earlier process. @throws if this one has assigned some of them differently */
  restore({ addresses, next }: SavedHandles): void {
    const conflicts = addresses.some(([handle, text]) =>
      this.#addresses.has(handle) ? this.#addresses.get(handle) !== text : this.#handles.has(text))
    if (conflicts) throw new Error('its IPv6 VTEPs conflict with those in use')
    this.#next = Math.max(this.#next, next)
    this.#saved = undefined
    for (const [handle, text] of addresses) if (!this.#addresses.has(handle)) this.#assign(handle, text)
  }

  /** Removes unused handles if there are many. @param inUse returns the addresses whose numbers may still be needed */
  sweep(inUse: () => Iterable<string>): void {
    if (this.#addresses.size < this.#sweepAt) return
    const kept = new Set(Array.from(inUse(), canonicalOf))
    const unused = [...this.#addresses].filter(([, text]) => !kept.has(text))
    for (const [handle, text] of unused) {
      this.#addresses.delete(handle)
      this.#handles.delete(text)
    }
    this.#sweepAt = Math.max(HANDLES_KEPT_MIN, 2 * this.#addresses.size)
    this.#notify(unused.map(([handle]) => ({ handle, address: null })))
  }

  #takeHandle(): number {
    for (;;) {
      const handle = this.#next
      this.#next = handle === HANDLE_LAST ? HANDLE_FIRST : handle + 1
      if (!this.#addresses.has(handle)) return handle
    }
  }

  #assign(handle: number, text: string): number {
    this.#handles.set(text, handle)
    this.#addresses.set(handle, text)
    this.#notify([{ handle, address: bytesOf(text) }])
    return handle
  }

  #notify(changes: readonly HandleChange[]): void {
    this.#saved = undefined
    for (const watcher of this.#watchers) watcher(changes)
  }
}

function canonicalOf(text: string): string | undefined {
  return familyOf(text) === 6 ? IpAddress.tryParse(text)?.toString() : undefined
}

/** Not a slice of Node's pool, all of which a message to a worker would copy. */
function bytesOf(text: string): Uint8Array {
  return new Uint8Array(addressBytes(text).buffer)
}

export const vtepNumbers = new VtepNumbers()

/** The number of a VTEP. For a new IPv6 address, the packet workers get the handle before any later message. */
export function vtepNumber(text: string): number {
  return vtepNumbers.numberOf(text)
}

/** @param vtep its number, signed or unsigned, or the bytes of an IPv6 address that has no handle */
export function vtepText(vtep: number | Uint8Array): string {
  return typeof vtep === 'number' ? vtepNumbers.textOf(vtep) : readIpv6(new DataView(vtep.buffer, vtep.byteOffset), 0)
}
