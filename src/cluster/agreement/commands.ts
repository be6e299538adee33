// The commands that wait for the agreement on this manager, and how they become entries.
import { LimitError } from '../../base/errors.ts'
import type { Write } from '../tables/events.ts'
import type { ChangeOptions, Plan, Planned } from '../tables/plan.ts'
import { type Entry, ENTRY_BYTES_MAX, type Head, type VotersRow } from './messages.ts'
import { type AgreementParts, randomId } from './parts.ts'
import { entryBytes, joinRows } from './rows.ts'

export const CHANGES_WAITING_MAX = 1024
/** Plans that run for one entry, during which the event loop does nothing else. */
const BATCH_MAX = 64

export type Command = Readonly<{
  plan: Plan<unknown>
  serial: number
  mayShare: boolean
  resolve: (value: unknown) => void
  reject: (error: unknown) => void
}>

/** An entry whose position is not decided yet. It is proposed again, unchanged, until it is. */
export type Proposal = Readonly<{ base: Head; entry: Entry; plans: ReadonlyMap<Command, Planned<unknown>> }>

/** The voters row that must go with these writes; null if it stays. @throws if they are not allowed */
type NextRow = (base: Head, writes: readonly Write[]) => VotersRow | null

export class Commands {
  /** How many have ended with a result. */
  ended = 0
  readonly #parts: AgreementParts
  readonly #nextRow: NextRow
  readonly #waiting = new Set<Command>()
  #serial = 0
  /** Since the commands up to this one started, a majority has confirmed that this node has every chosen entry. */
  #confirmed = 0

  constructor(parts: AgreementParts, nextRow: NextRow) {
    this.#parts = parts
    this.#nextRow = nextRow
  }

  get size(): number {
    return this.#waiting.size
  }

  add<T>(plan: Plan<T>, { mayShare = false }: ChangeOptions): Promise<T> {
    if (this.#waiting.size >= CHANGES_WAITING_MAX) {
      return Promise.reject(new LimitError(`${CHANGES_WAITING_MAX} changes are already queued; try again later`))
    }
    return new Promise<unknown>((resolve, reject) => {
      this.#waiting.add({ plan, serial: ++this.#serial, mayShare, resolve, reject })
    }) as Promise<T>
  }

  /** Call it before a round. @returns what to call if that round shows that this node is current */
  confirmation(): () => void {
    const serial = this.#serial
    return () => this.#confirmed = Math.max(this.#confirmed, serial)
  }

  /** Removes all commands. */
  take(): Command[] {
    const all = [...this.#waiting]
    this.#waiting.clear()
    return all
  }

  /** Its entry was chosen. */
  complete({ plans }: Proposal): void {
    for (const [command, planned] of plans) this.#resolve(command, planned)
  }

  /**
   * Runs the plans on the rows of `base`. A refusal or an empty plan is a result too, so it waits for a confirmation.
   * @returns null if no command has anything to write
   */
  propose(base: Head): Proposal | null {
    const { checkManager, node, random, rows, votersWrite } = this.#parts
    const plans = new Map<Command, Planned<unknown>>()
    const encoded: string[] = []
    const claimed = new Set<string>()
    let { voters } = base
    let [bytes, runs] = [0, 0]
    for (const command of this.#waiting) {
      if (plans.size > 0 && !command.mayShare) continue
      if (plans.size > 0 && runs >= BATCH_MAX) break
      runs += 1
      const isConfirmed = command.serial <= this.#confirmed
      try {
        const planned = command.plan()
        const { claims = [], isPreliminary = false, writes } = planned
        const own = [...claims, ...writes.map(({ key, table }) => `${table}/${key}`)]
        bytes += entryBytes(writes)
        if (plans.size > 0 && (bytes > ENTRY_BYTES_MAX || own.some(claim => claimed.has(claim)))) break
        const row = plans.size > 0 ? null : this.#nextRow(base, writes)
        if (writes.length > 0 || row !== null) checkManager()
        const part = rows.encode(row === null ? writes : [votersWrite(row), ...writes], base.position + 1)
        if (part === '') {
          if (isConfirmed || isPreliminary) this.#resolve(command, planned)
          continue
        }
        encoded.push(part)
        plans.set(command, planned)
        for (const claim of own) claimed.add(claim)
        voters = row?.voters ?? voters
        if (row !== null || !command.mayShare) break
      } catch (error) {
        if (isConfirmed) this.#end(command).reject(error)
      }
    }
    return plans.size === 0 ? null
      : { base, plans, entry: { id: randomId(random), proposer: node, voters, rows: joinRows(encoded) } }
  }

  #end(command: Command): Command {
    this.#waiting.delete(command)
    this.ended += 1
    return command
  }

  #resolve(command: Command, { result }: Planned<unknown>): void {
    this.#end(command)
    try {
      command.resolve(result?.())
    } catch (error) {
      command.reject(error)
    }
  }
}
