// Keeps the nftables table of exposed networks in the kernel.
import { AbsentError } from '../../../base/errors.ts'
import { changeNft, listNft, type NftCommand, nftGeneration, openNftables } from '../../../kernel/firewall/nft.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { EXPOSURE_TABLE, type ExposedNetwork, exposureRules } from './rules.ts'

export class ExposureFilter {
  #nftables: Rtnetlink | undefined
  /** The last transaction, as JSON. */
  #written = ''
  /** Of the ruleset, when the table was last known to be complete. */
  #generation = -1

  async set(networks: readonly ExposedNetwork[], resolverPort: number | null): Promise<void> {
    const commands = exposureRules(networks, resolverPort)
    const text = JSON.stringify(commands)
    if (networks.length === 0) {
      this.#written = ''
      return changeNft(commands).catch(error => { if (!(error instanceof AbsentError)) throw error })
    }
    const generation = await nftGeneration(this.#nftables ??= openNftables())
    // Egress rewrites its table after every foreign change. If this did too, they would trigger each other forever.
    if (text === this.#written && (generation === this.#generation || await isComplete(commands))) {
      this.#generation = generation
      return
    }
    this.#written = ''
    await changeNft(commands)
    this.#written = text
    this.#generation = generation + 1
  }

  close(): void {
    this.#nftables?.close()
  }
}

async function isComplete(commands: readonly NftCommand[]): Promise<boolean> {
  const count = (entries: readonly unknown[]): number => entries.filter(entry => 'rule' in Object(entry)).length
  const listed = await listNft('table', 'ip', EXPOSURE_TABLE).catch(() => [])
  return count(listed) === count(commands.map(({ add }) => add))
}
