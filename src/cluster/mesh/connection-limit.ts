// Places for connections of callers who are not known yet. One address may have all of them while
// nobody else comes, for there may be many machines behind it. When all are taken, the address that
// has most gives one up: so nobody keeps the others out. An IPv6 /64 counts as one address.
import { familyOf, Prefix } from '../../base/ip.ts'

type Seat = { readonly source: string; isSettled: boolean }

type Offer<T> = Readonly<{
  /** Whether the caller has a place. */
  isTaken: boolean
  /** Its connection has to be closed: it lost its place. */
  loser: T | null
  /** The address that has most places, when all were taken. */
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
    // It would only be the other way round then; but who is silent gives way to who may speak.
    const isEven = crowd === source || most <= own + 1
    const loser = this.#oldest(isEven ? source : crowd, false)
      ?? (isEven ? null : this.#oldest(crowd, true))
    if (loser === null) return { isTaken: false, loser, crowd }
    this.#seats.delete(loser)
    this.#seats.set(caller, { source, isSettled: false })
    return { isTaken: true, loser, crowd }
  }

  /** The caller has said what it wants. */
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
