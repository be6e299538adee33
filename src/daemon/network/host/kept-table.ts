// Keeps one nftables table in the kernel, and restores it when another program has changed it.
import { AbsentError } from '../../../base/errors.ts'
import { changeNft, listNft, type NftCommand, nftGeneration, openNftables } from '../../../kernel/firewall/nft.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import type { NftTable } from './nft-rules.ts'

export class KeptTable {
  readonly #table: NftTable
  #nftables: Rtnetlink | undefined
  /** The last transaction, as JSON. */
  #written = ''
  /** Of the ruleset, when the table was last known to be complete. */
  #generation = -1

  constructor(table: NftTable) {
    this.#table = table
  }

  /** @param commands replace the table */
  async set(commands: readonly NftCommand[]): Promise<void> {
    const text = JSON.stringify(commands)
    const generation = await nftGeneration(this.#nftables ??= openNftables())
    // If tables were rewritten after every change of the ruleset, two of them would trigger each other forever.
    if (text === this.#written && (generation === this.#generation || await this.#isComplete(commands))) {
      this.#generation = generation
      return
    }
    this.#written = ''
    await changeNft(commands)
    this.#written = text
    this.#generation = generation + 1
  }

  /** Without nft there is no table either. */
  async remove(): Promise<void> {
    this.#written = ''
    await changeNft(this.#table.removal()).catch(error => { if (!(error instanceof AbsentError)) throw error })
  }

  close(): void {
    this.#nftables?.close()
  }

  async #isComplete(commands: readonly NftCommand[]): Promise<boolean> {
    const count = (entries: readonly unknown[]): number => entries.filter(entry => 'rule' in Object(entry)).length
    const listed = await listNft('table', this.#table.family, this.#table.name).catch(() => [])
    return count(listed) === count(commands.map(({ add }) => add))
  }
}
