// The nftables table in the namespace of a task that translates the traffic of its published ports.
import { familyOf } from '../../../base/ip.ts'
import { NftTables } from '../../../kernel/firewall/nft-tables.ts'
import { changeNft, type NftCommand } from '../../../kernel/firewall/nft.ts'
import { startIn } from '../../../kernel/namespace/netns.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { PlugRecord, TaskRecord } from '../../store/state.ts'
import { ingressTranslations } from '../networks/plugs.ts'
import { netnsOf } from '../endpoints/endpoints.ts'
import { type DatagramPort, datagramPorts } from '../endpoints/ingress-routes.ts'
import { device, field, match, NftTable, PRIORITY_DESTINATION_NAT, PRIORITY_SOURCE_NAT } from '../host/nft-rules.ts'

export const PORT_NAT = new NftTable('inet', 'tapmesh_udp')

/** The rules and the fingerprint of the last write, by the task's egress interface. A write starts a process. */
const written = new WeakMap<PlugRecord, string>()

/** It changes when the task changes or flushes the table, as the start scripts of VPN servers do. */
export async function portNatFingerprint(netns: string): Promise<string | undefined> {
  const tables = new NftTables(PORT_NAT.name)
  try {
    return (await startIn(netns, () => tables.read())).get(PORT_NAT.label)?.fingerprint
  } finally {
    tables.close()
  }
}

/** Returns false if the table has these rules already. */
export async function writePortNat(netns: string, plug: PlugRecord, commands: readonly NftCommand[]): Promise<boolean> {
  const current = async (): Promise<string> => JSON.stringify([commands, await portNatFingerprint(netns)])
  if (written.get(plug) === await current()) return false
  await startIn(netns, () => changeNft(commands))
  written.set(plug, await current())
  return true
}

/** The chain "postrouting", in which a conversation that the task starts from a target port gets the published one. */
export function publishedSourceRules(ports: readonly DatagramPort[], egress: string): NftCommand[] {
  return [
    PORT_NAT.chain('postrouting', 'nat', PRIORITY_SOURCE_NAT),
    ...ports.filter(({ published, target }) => published !== target).map(({ published, target }) =>
      PORT_NAT.rule('postrouting', 'use the published port', device('oifname', egress),
        match('==', field('sport', 'udp'), target), { masquerade: { port: published } })
    ),
  ]
}

/** Makes the published ports arrive at the task's egress address: see shared-interface.ts. */
export async function translateIngress(state: NodeState, task: TaskRecord): Promise<void> {
  const plug = task.wayOut!
  await writePortNat(netnsOf(task), plug, [
    ...PORT_NAT.flush(),
    // After the task's own rules, such as those of a proxy that passes a port on: only the first match applies.
    PORT_NAT.chain('prerouting', 'nat', PRIORITY_DESTINATION_NAT + 1),
    ...ingressTranslations(state, task).map(({ from, to }) => {
      const family = familyOf(from) === 4 ? 'ip' : 'ip6'
      return PORT_NAT.rule('prerouting', 'published ports', match('==', field('daddr', family), from),
        { dnat: { family, addr: to } })
    }),
    ...publishedSourceRules(datagramPorts(state, task) ?? [], plug.interface),
  ])
}
