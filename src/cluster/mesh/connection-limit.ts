// Limits the connections of callers that are not authenticated yet. One address may use all slots while no other needs
// one, because many machines may share it. When all are taken, the address with the most gives one up, so no caller can
// lock the others out. An IPv6 /64 counts as one address.
import { familyOf, Prefix } from '../../base/ip.ts'

type Seat = { readonly source: string; isSettled: boolean }

type Offer<T> = Readonly<{
  /** Whether the caller got a slot. */
  isTaken: boolean
  /** The caller that lost its slot, and whose connection must be closed. */
  loser: T | null
  /** The address with the most slots, if all were taken. */
  crowd: string | null
}>

export class ConnectionLimit<T> {
  readonly #max: number
  /** Oldest first. */
  readonly #seats = new Map<T, Seat>()

  constructor(max: number) {
    this.#max = max
  }

  get size(): number {
    return this.#seats.size
  }

  take(caller: T, address: string): Offer<T> {
    const source = familyOf(address) === 6 ? String(Prefix.tryParse(`${address}/64`) ?? address) : address
    if (this.#seats.size < this.#max) {
      this.#seats.set(caller, { source, isSettled: false })
      return { isTaken: true, loser: null, crowd: null }
    }
    const counts = new Map<string, number>()
    for (const seat of this.#seats.values()) {
      counts.set(seat.source, (counts.get(seat.source) ?? 0) + 1)
    }
    const own = counts.get(source) ?? 0
    const [crowd, most] = [...counts].reduce((a, b) => b[1] > a[1] ? b : a)
    // Between addresses with about equal shares, taking a slot would only swap their roles. Then the new caller can
    // only replace a silent connection from its own address.
    const isEven = crowd === source || most <= own + 1
    const loser = this.#oldest(isEven ? source : crowd, false)
      ?? (isEven ? null : this.#oldest(crowd, true))
    if (loser === null) return { isTaken: false, loser, crowd }
    this.#seats.delete(loser)
    this.#seats.set(caller, { source, isSettled: false })
    return { isTaken: true, loser, crowd }
  }

  /** Records that the caller has sent its request. */
  settle(caller: T): void {
    const seat = this.#seats.get(caller)
    if (seat !== undefined) seat.isSettled = true
  }

  free(caller: T): void {
    this.#seats.delete(caller)
  }

  #oldest(source: string, isSettled: boolean): T | null {
    for (const [caller, seat] of this.#seats) {
      if (seat.source === source && seat.isSettled === isSettled) return caller
    }
    return null
  }
}
