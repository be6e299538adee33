// --detach-keys: the key sequence that detaches from a task and leaves it running.
import { UsageError } from '../../base/errors.ts'

export const DETACH_KEYS = 'ctrl-p,ctrl-q'

const CONTROL = /^ctrl-([a-z@[\\\]^_])$/
/** In ASCII, Ctrl clears the top three bits. */
const CONTROL_MASK = 0x1f

/**
 * "ctrl-p,ctrl-q" or "ctrl-a,d" -> the bytes that these keys send
 * @throws UsageError
 */
export function parseDetachKeys(text: string): Uint8Array {
  return Uint8Array.from(text.split(','), key => {
    if (/^[\x21-\x7e]$/.test(key)) return key.charCodeAt(0)
    const letter = CONTROL.exec(key)?.[1]
    if (letter !== undefined) return letter.toUpperCase().charCodeAt(0) & CONTROL_MASK
    throw new UsageError(`--detach-keys "${text}": invalid key "${key}"; expected a comma-separated list such as `
      + 'ctrl-p,ctrl-q, where each key is a character, or ctrl- followed by one of a-z @ [ \\ ] ^ _')
  })
}

/** Detects the sequence in the input. */
export class DetachKeys {
  readonly #keys: Uint8Array
  /** How many keys of the sequence have matched so far. They are withheld until it completes or fails. */
  #held = 0

  constructor(keys: Uint8Array) {
    this.#keys = keys
  }

  /** Returns the input for the task, and whether the sequence is complete. Input after the sequence is discarded. */
  read(typed: Uint8Array): { passed: Uint8Array; isOver: boolean } {
    const passed: number[] = []
    for (const octet of typed) {
      while (this.#held > 0 && octet !== this.#keys[this.#held]) this.#giveBack(passed)
      if (octet === this.#keys[this.#held]) this.#held += 1
      else passed.push(octet)
      if (this.#held === this.#keys.length) return { passed: Uint8Array.from(passed), isOver: true }
    }
    return { passed: Uint8Array.from(passed), isOver: false }
  }

  /** After a mismatch, releases withheld bytes up to the next one that could still start the sequence. */
  #giveBack(passed: number[]): void {
    const held = this.#keys.subarray(0, this.#held)
    let from = 1
    while (from < held.length && !held.subarray(from).every((octet, n) => octet === this.#keys[n])) from += 1
    passed.push(...held.subarray(0, from))
    this.#held -= from
  }
}
