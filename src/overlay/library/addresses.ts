// Chooses the address of an endpoint, without a coordinator. A host first reserves a free address, and then asks its
// peers whether they have claimed or reserved it. Of two hosts that reserve the same one, at least the later is refused,
// and chooses again.
import { randomInt } from 'node:crypto'
import { type Clock, sleep } from '../../base/clock.ts'
import { ConflictError, LimitError } from '../../base/errors.ts'
import type { Prefix } from '../../base/ip.ts'

export const ATTEMPTS_MAX = 32
/** A random pause of up to this length separates hosts that compete for the last addresses. */
const PAUSE_MS_MAX = 100

type Parts = Readonly<{
  subnet: Prefix
  clock: Clock
  /** By what this host knows. */
  isFree: (address: string) => boolean
  /** Reserves it instead of the previous one, and returns whether no peer objects. */
  reserve: (address: string) => Promise<boolean>
  release: () => void
}>

/** What the peers have reserved, for those that have just joined and do not know each other yet. */
export class PeerReservations {
  /** By peer. Each reserves one address at a time. */
  readonly #addresses = new Map<string, string>()

  /** Returns whether no other peer has reserved it. A reservation refuses only once, so none needs a timeout. */
  reserve(peer: string, address: string): boolean {
    this.#addresses.delete(peer)
    const [rival] = [...this.#addresses].find(([, reserved]) => reserved === address) ?? []
    if (rival === undefined) this.#addresses.set(peer, address)
    else this.#addresses.delete(rival)
    return rival === undefined
  }
}

/** The result stays reserved. @throws LimitError if the subnet is full */
export async function chooseAddress({ clock, isFree, release, reserve, subnet }: Parts): Promise<string> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const address = findFree(subnet, isFree)
    if (await reserve(address) && isFree(address)) return address
    release()
    await sleep(clock, randomInt(PAUSE_MS_MAX))
  }
  throw new ConflictError(
    `attach: other hosts took each of ${ATTEMPTS_MAX} addresses that this host chose in ${subnet}; try again`,
  )
}

/** The upper half comes first, which leaves the lower for addresses that the program sets later. */
function findFree(subnet: Prefix, isFree: (address: string) => boolean): string {
  const half = Number(subnet.size) / 2
  // Without the network address, the gateway and the broadcast address.
  for (const [first, count] of [[half, half - 1], [2, half - 2]] as const) {
    const start = randomInt(count)
    for (let step = 0; step < count; step += 1) {
      const address = String(subnet.first.plus(first + (start + step) % count))
      if (isFree(address)) return address
    }
  }
  throw new LimitError(`attach: subnet ${subnet} has no free address; detach a namespace, or use a larger subnet`)
}
