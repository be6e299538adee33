// Bounds the time and memory that templates take, by counting their work.
import { UsageError } from '../errors.ts'

export class Budget {
  readonly #stepsMax: number
  readonly #charactersMax: number
  #steps = 0
  #characters = 0

  /**
   * @param stepsMax      words parsed, values evaluated and iterations
   * @param charactersMax of the output and of all arguments of functions
   */
  constructor(stepsMax = Infinity, charactersMax = Infinity) {
    this.#stepsMax = stepsMax
    this.#charactersMax = charactersMax
  }

  get isLimited(): boolean {
    return this.#charactersMax < Infinity
  }

  step(): void {
    if (++this.#steps > this.#stepsMax) throw new UsageError(`the template takes more than ${this.#stepsMax} steps`)
  }

  spend(characters: number): void {
    this.#characters += characters
    if (this.#characters > this.#charactersMax) throw new UsageError('the template produces too much text')
  }
}
