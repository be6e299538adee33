// Decides whether a task's interfaces need a repair, which takes dozens of netlink requests. They need none while their
// wanted state is the same, and the kernel has reported no change in the task's namespace or in the host's.
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { type ChangeCounter, openChangeCounter } from '../../../kernel/netlink/change-counter.ts'

/** Then a repair runs anyway, for the few settings whose changes the kernel does not report, such as accept_ra. */
export const SKIPS_MAX = 30

/** @param netns null: the host's */
type Open = (netns: string | null) => ChangeCounter
type Watched = { readonly inode: number | null; readonly counter: ChangeCounter; repaired: string | null;
  skips: number }

export class Drift {
  readonly #open: Open
  /** By the name of the namespace. */
  readonly #watched = new Map<string, Watched>()
  #host: ChangeCounter | null = null

  constructor(open: Open = netns => netns === null ? openChangeCounter(true) : withNetns(netns, openChangeCounter)) {
    this.#open = open
  }

  /**
   * @param inode of the namespace that has this name now
   * @param wanted everything that `repair` depends on, apart from the kernel
   * @param repair returns whether it was complete
   * @returns whether `repair` has run
   */
  async repairIfNeeded(netns: string, inode: number | null, wanted: unknown,
    repair: () => Promise<boolean>): Promise<boolean> {
    const watched = this.#watch(netns, inode)
    if (watched === null) return repair().then(() => true)
    // Read first, so that a change during the repair causes another one.
    const state = JSON.stringify([this.#host!.read(), watched.counter.read(), wanted])
    if (state === watched.repaired && watched.skips++ < SKIPS_MAX) return false
    watched.repaired = null
    watched.skips = 0
    if (await repair()) watched.repaired = state
    return true
  }

  /** Until then, the namespace cannot disappear. */
  forget(netns: string): void {
    this.#watched.get(netns)?.counter.close()
    this.#watched.delete(netns)
    if (this.#watched.size > 0) return
    this.#host?.close()
    this.#host = null
  }

  stop(): void {
    for (const netns of this.#watched.keys()) this.forget(netns)
  }

  /** null: it cannot be watched, for example for lack of descriptors. */
  #watch(netns: string, inode: number | null): Watched | null {
    const known = this.#watched.get(netns)
    if (known?.inode === inode) return known
    this.forget(netns)
    try {
      this.#host ??= this.#open(null)
      const watched = { inode, counter: this.#open(netns), repaired: null, skips: 0 }
      this.#watched.set(netns, watched)
      return watched
    } catch {
      this.forget(netns)
      return null
    }
  }
}
