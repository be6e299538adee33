// What tests of the cluster ask of a lab: who sees whom, and whether all tables are equal.
import type { Client } from '../../src/api/client.ts'
import type {
  ClusterView, NodeView, PeerView, TableRowView, TokenView,
} from '../../src/daemon/orchestrator/membership/views.ts'
import { DEADLINE_MS, until } from './wait.ts'

/** The part of a `Lab` that these functions need. lab.ts imports them to reset a shared lab. */
export type LabApi = Readonly<{
  nodes: readonly string[]
  client: (node: string) => Client
  api: <T>(node: string, path: string) => Promise<T>
}>
export type TableDigest = { table: string; rows: number; hidden: number; digest: string }

/** For a wait until a node is declared dead: a node that is starved of CPU probes up to 8 times more slowly. */
export const DEATH_DEADLINE_MS = 3 * DEADLINE_MS

export const clusterOf = (lab: LabApi, node: string) => lab.api<ClusterView | null>(node, 'cluster')
export const nodesOf = (lab: LabApi, node: string) => lab.api<NodeView[]>(node, 'nodes')
export const peersOf = (lab: LabApi, node: string) => lab.api<PeerView[]>(node, 'peers')
export const digestsOf = (lab: LabApi, node: string) =>
  lab.api<TableDigest[]>(node, 'cluster/tables')
export const rowsOf = (lab: LabApi, node: string, table: string) =>
  lab.api<TableRowView[]>(node, `cluster/tables/${table}`)

export async function tokenOf(lab: LabApi, node: string, role: 'worker' | 'manager'): Promise<string> {
  return (await lab.api<TokenView>(node, `cluster/tokens/${role}`)).token
}

/** How many of the others `node` sees alive. */
export async function aliveFor(lab: LabApi, node: string): Promise<number> {
  return (await peersOf(lab, node)).filter(peer => peer.state === 'alive').length
}

/** Waits until every one of `nodes` sees all the others alive. */
export async function untilWhole(lab: LabApi, nodes = lab.nodes, timeoutMs?: number): Promise<void> {
  for (const node of nodes) {
    await until(`${node} sees all others alive`, async () =>
      await aliveFor(lab, node) === nodes.length - 1, timeoutMs)
  }
}

/**
 * Waits until the tables of all `nodes` have one digest, those that a release lacks excepted, and until the packet
 * workers have applied them.
 * @returns the milliseconds until the digests were equal
 */
export async function untilEqual(lab: LabApi, nodes = lab.nodes, timeoutMs?: number): Promise<number> {
  const beganMs = performance.now()
  await until(`${nodes.join(', ')} have equal tables`, async () => {
    const seen = await Promise.all(nodes.map(node => digestsOf(lab, node)))
    const [first = []] = seen
    const shared = first.filter(({ table }) => seen.every(all => all.some(one => one.table === table)))
    return shared.length > 0 && shared.every(({ digest, table }) =>
      seen.every(all => all.some(one => one.table === table && one.digest === digest)))
  }, timeoutMs)
  const elapsedMs = performance.now() - beganMs
  // Each worker answers this request after the table updates that were sent to it earlier.
  await Promise.all(nodes.map(node => until(`the packet workers of ${node} respond`, () =>
    lab.client(node).learned().catch(() => null))))
  return elapsedMs
}

/** Cuts `node` off from all the others, until that is undone or its daemon stops. */
export async function cut(lab: LabApi, node: string, isCut: boolean): Promise<void> {
  const client = lab.client(node)
  await (isCut ? client.addFault({ partition: true }) : client.removeFaults())
}

/** Joins `node` to the cluster through `manager`, at that manager's gossip address. */
export async function joinThrough(lab: LabApi, manager: string, node: string, role: 'worker' | 'manager'): Promise<void> {
  const { address } = (await clusterOf(lab, manager))!
  await lab.client(node).joinCluster({ token: await tokenOf(lab, manager, role), seeds: [address] })
}

/** The state of `peer` as `node` sees it; undefined if it does not know the peer. */
export async function stateOf(lab: LabApi, node: string, peer: string): Promise<PeerView['state'] | undefined> {
  return (await peersOf(lab, node)).find(({ name }) => name === peer)?.state
}
