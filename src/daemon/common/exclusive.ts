// Runs changes one at a time, in the order in which they were requested. What a change waits for must not itself wait
// for a turn, or both wait forever. A caller with many changes, such as the starts of a large service, queues only a
// few at a time, so that others do not wait for all of them.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { LimitError, TapmeshError } from '../../base/errors.ts'
import { LONG_STUCK_MS, type Loop } from '../../base/loop.ts'

/** Commands that may wait for their turn. */
export const WAITING_MAX = 1024

export class Exclusive {
  #last: Promise<unknown> = Promise.resolve()
  #commands = 0
  #isClosed = false

  /**
   * A change that a user requested.
   * @throws LimitError when WAITING_MAX wait already, TapmeshError TM_STOPPING after close()
   */
  async run<T>(change: () => Promise<T> | T): Promise<T> {
    if (this.#commands >= WAITING_MAX) {
      throw new LimitError(`${WAITING_MAX} changes are already queued; try again later`)
    }
    this.#commands += 1
    try {
      return await this.runSurely(change)
    } finally {
      this.#commands -= 1
    }
  }

  /**
   * A change that the daemon makes by itself. There is no limit: the caller bounds their number.
   * @throws TapmeshError TM_STOPPING after close()
   */
  runSurely<T>(change: () => Promise<T> | T): Promise<T> {
    if (this.#isClosed) return Promise.reject(new TapmeshError('TM_STOPPING', 'the daemon is shutting down'))
    const result = this.#last.then(change)
    // A change may hold the thread from beginning to end, so the event loop gets a turn after each.
    this.#last = result.catch(() => {}).then(() => nextTurn())
    return result
  }

  /** runSurely() in a pass of `loop`, which is not stuck merely because a long command is ahead of it. */
  runInPass<T>(loop: Pick<Loop, 'noteProgress'>, change: () => Promise<T> | T): Promise<T> {
    loop.noteProgress(LONG_STUCK_MS)
    return this.runSurely(() => {
      loop.noteProgress()
      return change()
    })
  }

  /** The last change of all; those that wait already come before it. */
  close<T>(change: () => Promise<T> | T): Promise<T> {
    const result = this.runSurely(change)
    this.#isClosed = true
    return result
  }

  get isClosed(): boolean {
    return this.#isClosed
  }
}
