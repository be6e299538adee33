// Has the nodes that hold secrets pass them to tapmesh: node/secrets.ts.
import type { NodeView } from '../../client.ts'
import type { HeldSecret } from './node/secrets.ts'
import type { Session } from './swarm.ts'

/** @param dryRun only reads them, and compares those that tapmesh has already */
export async function transferSecrets({ nodes }: Session, held: ReadonlyMap<NodeView, readonly HeldSecret[]>,
  dryRun: boolean): Promise<void> {
  const holders = [...held].map(([node, all]) => [node, all.filter(({ isPresent }) => dryRun || !isPresent)] as const)
    .filter(([, secrets]) => secrets.length > 0)
  const { direct = [], relayed = [] } = Object.groupBy(holders,
    ([{ role }, secrets]) =>
      role === 'manager' || (dryRun && !secrets.some(({ isPresent }) => isPresent)) ? 'direct' : 'relayed')
  await nodes.run('copySecrets', new Map(direct.map(([node, secrets]) => [node, { secrets, dryRun }])))
  if (relayed.length === 0) return
  await nodes.withRelay(relayed.flatMap(([, secrets]) => secrets.map(({ name }) => name)),
    (relay, network) =>
      nodes.run('copySecrets', new Map(relayed.map(([node, secrets]) => [node, { secrets, dryRun, relay }])), network))
}
