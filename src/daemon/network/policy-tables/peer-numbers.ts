// A number for each endpoint in the forwarding tables. Packet workers put it in their reports, so a report names the
// task that had the address at the time, even if that task is gone or another one has the address when it is read.
import { randomInt } from 'node:crypto'
import { putLast } from '../../../base/lru.ts'
import type { TaskIdentity } from '../../../cluster/policy/select.ts'

export type KnownPeer = Readonly<{ name: string; identity: TaskIdentity }>

/** Reports about endpoints that were removed before these have no name. */
export const REMOVED_PEERS_MAX = 4096

const SIGN = 1 << 31

export class PeerNumbers {
  /** Random, because the workers may still have the previous daemon's tables. */
  readonly #first = randomInt(2 ** 31)
  #count = 0
  readonly #present = new Map<number, KnownPeer | null>()
  readonly #removed = new Map<number, KnownPeer | null>()

  /** A new negative number. */
  take(): number {
    return (this.#first + this.#count++) | SIGN
  }

  /** A task keeps its service, whose rows may be removed before those of its endpoints. @param peer null: a host */
  set(number: number, peer: KnownPeer | null): void {
    if (peer?.identity.service != null || this.#present.get(number)?.identity.service == null)
      this.#present.set(number, peer)
  }

  remove(number: number): void {
    putLast(this.#removed, number, this.get(number), REMOVED_PEERS_MAX)
    this.#present.delete(number)
  }

  /** Whether take() returned it. */
  has(number: number): boolean {
    return number < 0 && ((number - this.#first) & ~SIGN) < this.#count
  }

  get(number: number): KnownPeer | null {
    return this.#present.get(number) ?? this.#removed.get(number) ?? null
  }
}
