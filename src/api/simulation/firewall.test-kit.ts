// The published ports in the nftables of simulated hosts, and an `nft` that fails. Import it before a daemon starts.
import { setTimeout as delay } from 'node:timers/promises'
import { TapmeshError } from '../../base/errors.ts'
import '../../daemon/fake-kernel/kernel.test-kit.ts'
import { extendReplacements, importCopy } from '../../daemon/fake-kernel/loader.test-kit.ts'
import type { Modules } from '../../daemon/fake-kernel/modules.test-kit.ts'
import type { NftCommand } from '../../kernel/firewall/nft.ts'
import type { Rtnetlink } from '../../kernel/netlink/rtnetlink.ts'
import type { Host } from './host.test-kit.ts'

const MODULE = 'daemon/network/host/kernel.ts'
const TABLE = 'tapmesh_ports'

type Ports = number | Readonly<{ range: readonly [first: number, last: number] }>
type Expression = Readonly<{ match?: { right: { set?: readonly Ports[] } } }>
type Rule = Readonly<{ family: string; table: string; comment: string; expr: readonly Expression[] }>
type Table = Readonly<{ family: string; name: string }>

/** By the address of a host: the ports that its last transaction has steered to the packet workers. */
const steered = new Map<string, readonly Ports[]>()
/** By the address of a host: how long each transaction takes to fail. */
export const nftFailuresMs = new Map<string, number>()

/** The rules of a daemon that is down lead nowhere. */
export function servesPort({ address, isUp }: Host, port: number): boolean {
  const covers = (ports: Ports): boolean =>
    typeof ports === 'number' ? ports === port : ports.range[0] <= port && port <= ports.range[1]
  return isUp && (steered.get(address) ?? []).some(covers)
}

export function forgetFirewalls(): void {
  steered.clear()
  nftFailuresMs.clear()
}

async function changeNft(address: string, commands: readonly NftCommand[]): Promise<void> {
  if (nftFailuresMs.has(address)) {
    await delay(nftFailuresMs.get(address))
    throw new TapmeshError('TM_NFT', 'nft failed: exit status SIGKILL')
  }
  const deleted = commands.flatMap(command => (command['delete'] as { table?: Table } | undefined)?.table ?? [])
  if (deleted.some(({ family, name }) => family === 'ip' && name === TABLE)) steered.delete(address)
  const rules = commands.flatMap(({ add }) => (add as { rule?: Rule } | undefined)?.rule ?? [])
    .filter(({ family, table }) => family === 'ip' && table === TABLE)
  if (rules.length === 0) return
  const tests = rules.filter(({ comment }) => comment === 'published').flatMap(({ expr }) => expr)
  steered.set(address, tests.flatMap(({ match }) => match?.right.set ?? []))
}

const { openHostKernel } = await importCopy<Modules[typeof MODULE]>(MODULE)

extendReplacements({
  [MODULE]: {
    openHostKernel: (host, modules) => ({
      ...openHostKernel(host, modules),
      changeNft: commands => changeNft((host as Rtnetlink & { address: string }).address, commands),
    }),
  },
})
