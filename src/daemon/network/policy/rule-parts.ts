// The chains and sets of an nftables table, from one plan to the next. A part keeps its name while plans use it, and is
// created only once unless it is volatile, so the cost of a plan depends mostly on what has changed.
import type { NftCommand } from '../../../kernel/firewall/nft.ts'

type Create = (name: string) => readonly NftCommand[]

type Part = {
  readonly name: string
  commands: readonly NftCommand[]
  /** The parts that its commands refer to, by key. */
  readonly uses: Map<string, Create>
  isVolatile: boolean
}

export class RuleParts {
  /** By key, each after those that it uses. */
  #parts = new Map<string, Part>()
  #earlier = new Map<string, Part>()
  #reserved = new Set<string>()
  #nextNumber = 0
  #creating: Part | undefined

  /**
   * Adds a part to the current plan, and returns its name.
   * @param key must determine the result of `create`, unless that calls markVolatile()
   */
  use(key: string, create: Create): string {
    const user = this.#creating
    user?.uses.set(key, create)
    const known = this.#parts.get(key)
    if (known !== undefined) return known.name
    let part = this.#earlier.get(key)
    if (part === undefined || part.isVolatile) {
      part = this.#creating = { name: part?.name ?? this.#freeName(), commands: [], uses: new Map(), isVolatile: false }
      part.commands = create(part.name)
    } else {
      this.#creating = undefined
      for (const used of part.uses) this.use(...used)
    }
    this.#creating = user
    this.#parts.set(key, part)
    return part.name
  }

  /** The part that is being created has to be created again for every plan. */
  markVolatile(): void {
    this.#creating!.isVolatile = true
  }

  /** Ends the current plan, and returns its commands. */
  finish(): NftCommand[] {
    const parts = [...this.#parts.values()]
    this.#earlier = this.#parts
    this.#parts = new Map()
    this.#reserved = new Set(parts.map(({ name }) => name))
    this.#nextNumber = 0
    return parts.flatMap(({ commands }) => commands)
  }

  #freeName(): string {
    while (this.#reserved.has(`check-${this.#nextNumber}`)) this.#nextNumber += 1
    return `check-${this.#nextNumber++}`
  }
}
