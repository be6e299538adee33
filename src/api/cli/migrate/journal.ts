// tapmesh's side of the records of a migration. A label in Swarm is erased by the next `docker stack deploy`, and cannot
// hold the previous specification. Only the holder of the lock writes the journal.
import { NotFoundError } from '../../../base/errors.ts'
import { decodeJournal, encodeJournal, JOURNAL_CONFIG } from '../../../cluster/services/migration-journal.ts'
import type { Client } from '../../client.ts'
import type { SwarmSpec } from './engine.ts'
import type { MigrationRecord } from './record.ts'

export type Entry = Readonly<{
  /** It changes before the label does. */
  record: MigrationRecord
  /** The update that stops the service may not have been made. No volume that it uses has been copied. */
  isStopping?: boolean
  /** As it ran in Swarm, or as a rollback restores it. */
  spec: SwarmSpec
  previous?: SwarmSpec | undefined
  /** Its volumes that mount a file system, and so have the same files in both systems. */
  mounted: readonly string[]
}>

export class Journal {
  readonly #client: Client
  readonly #socket: string
  #entries: ReadonlyMap<string, Entry> = new Map()
  #paused: readonly string[] = []

  private constructor(client: Client, socket: string) {
    this.#client = client
    this.#socket = socket
  }

  /** @param socket of Swarm's engine */
  static async open(client: Client, socket: string): Promise<Journal> {
    const journal = new Journal(client, socket)
    if (!(await client.configs()).some(({ name }) => name === JOURNAL_CONFIG)) return journal
    const { paused, services } = decodeJournal((await client.config(JOURNAL_CONFIG)).data)
    journal.#entries = new Map(Object.entries(services as Record<string, Entry>))
    journal.#paused = paused
    return journal
  }

  /** By the name of the service. */
  get entries(): ReadonlyMap<string, Entry> {
    return this.#entries
  }

  /** The Swarm nodes that a rollback may have paused. */
  get paused(): readonly string[] {
    return this.#paused
  }

  /** All of the changes at once. @param changes null removes an entry */
  async write(changes: Iterable<readonly [string, Entry | null]>, paused = this.#paused): Promise<void> {
    const entries = this.#with(changes)
    if (entries.size + paused.length > 0) await this.#client.createConfig(this.#config(entries, paused))
    else {
      await this.#client.removeConfig(JOURNAL_CONFIG).catch((error: unknown) => {
        if (!(error instanceof NotFoundError)) throw error
      })
    }
    this.#entries = entries
    this.#paused = paused
  }

  /** @throws what write() would */
  async check(changes: Iterable<readonly [string, Entry]>): Promise<void> {
    await this.#client.createConfig({ ...this.#config(this.#with(changes), this.#paused), dryRun: true })
  }

  #with(changes: Iterable<readonly [string, Entry | null]>): Map<string, Entry> {
    return new Map(
      [...new Map([...this.#entries, ...changes])].filter((one): one is [string, Entry] => one[1] !== null),
    )
  }

  #config(entries: ReadonlyMap<string, Entry>, paused: readonly string[]): { name: string; data: string } {
    return { name: JOURNAL_CONFIG,
      data: encodeJournal({ socket: this.#socket, paused: [...paused], services: Object.fromEntries(entries) }) }
  }
}
