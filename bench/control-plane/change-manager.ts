// One process of change.ts: `change-manager.ts TREE NODES` prints its figures as JSON. A change is one row of a task
// replacement, from its bytes to the tables of one packet worker. Gossip, signatures and the disk are not included.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { assert } from '../../src/base/assert.ts'
import type * as Heap from '../../src/path/fib/heap.ts'
import type { ClusterRecords } from '../../src/daemon/store/records/records.ts'
import { LargeCluster } from './change-cluster.ts'
import type * as Followers from './followers.ts'
import type * as Forwarding from './forwarding-node.ts'
import { applyRow, linkTo } from './forwarding-node.ts'

/** `follow` does what the daemon does after rows have changed. */
type Manager = Readonly<{ records: ClusterRecords; follow: () => unknown; stop?: () => void }>

/** Each round ends after this many task replacements, or this much CPU time. */
const REPLACEMENTS = 1000
const CPU_MAX_US = 2.5e6
/** So many rounds are measured, after as many in which the compiler optimizes the code. */
const ROUNDS = 3

const [tree = '', nodes = ''] = process.argv.slice(2)
const load = (path: string) => import(join(tree, path))
const cluster = new LargeCluster(Number(nodes))

async function currentManager(): Promise<Manager> {
  const { makeForwardingNode } = await load('bench/control-plane/forwarding-node.ts') as typeof Forwarding
  const { startFollowers } = await load('bench/control-plane/followers.ts') as typeof Followers
  const { applyPatch } = await load('src/path/fib/heap.ts') as typeof Heap
  let words: Int32Array = new Int32Array(0)
  const node = makeForwardingNode(cluster.manager, cluster.networks,
    { generation: 0, publish: update => { words = applyPatch(words, structuredClone(update)) } })
  const { settle, stop } = startFollowers(node)
  return { records: node.records, follow: settle, stop }
}

/** Release 3c06d54. Only its forwarding tables are measured, without the orchestrator, the allocator and DNS. */
async function releasedManager(): Promise<Manager> {
  const [{ Publisher }, { TrafficTable }, { byStamp, ClusterRecords: Records }] = await Promise.all(
    ['dataplane/publisher', 'dataplane/traffic', 'records/records'].map(name => load(`src/daemon/${name}.ts`)))
  const records: ClusterRecords = new Records()
  const remotes = new WeakMap<object, object>()
  // As its ClusterLife does, which cannot be created without sockets.
  const imageRows = () => ({
    networks: new Set(records.networks.keys()),
    members: [...records.nodes.values()],
    endpoints: [...records.endpoints.values()].sort(byStamp).map(row => remotes.get(row)
      ?? remotes.set(row, { ...row, vtep: records.nodes.get(row.key.split('/')[0]!)!.address }).get(row)),
  })
  const publisher = new Publisher({ log: { warn() {} }, taps: new Map(), awaited: new Set(), host: null,
    state: { networks: cluster.networks, tasks: [], vteps: [] }, networksInUse: () => cluster.networks,
    link: { ...linkTo(records, cluster.manager), setEndpoints() {}, imageRows },
    datapath: { workers: 1, publish() {} }, traffic: new TrafficTable(1) }, { nowMs: () => 0 })
  return { records, follow: () => publisher.publish() }
}

function cpuUs(): number {
  const { system, user } = process.cpuUsage()
  return system + user
}

function usedMb(): number {
  gc!()
  const { arrayBuffers, heapUsed } = process.memoryUsage()
  return (arrayBuffers + heapUsed) / 1e6
}

let replaced = 0

/** The mean CPU time of a change, including garbage collection. */
async function changeUs({ follow, records }: Manager): Promise<number> {
  // 7919 is prime, so successive replacements visit all services in a scattered order.
  const replacements = Array.from({ length: REPLACEMENTS }, (_, n) => replaced + n)
    .map(n => cluster.replacement(n * 7919 % cluster.services, 1 + Math.floor(n / cluster.services)))
  const beganUs = cpuUs()
  let changes = 0
  for (const rows of replacements) {
    for (const row of rows) {
      applyRow(records, row)
      await follow()
    }
    changes += rows.length
    replaced += 1
    if (cpuUs() - beganUs > CPU_MAX_US) break
  }
  return (cpuUs() - beganUs) / changes
}

const manager = await (existsSync(join(tree, 'src/daemon/dataplane')) ? releasedManager() : currentManager())
const [emptyMb, beganUs] = [usedMb(), cpuUs()]
for (const row of cluster.rows()) applyRow(manager.records, row)
assert(manager.records.misshapen === 0, 'all rows are valid')
await manager.follow()
const LoadMs = (cpuUs() - beganUs) / 1000
const MemoryMb = usedMb() - emptyMb
const ResidentMb = process.memoryUsage.rss() / 1e6
const rounds: number[] = []
while (rounds.length < 2 * ROUNDS) rounds.push(await changeUs(manager))
manager.stop?.()
const ChangeUs = rounds.slice(ROUNDS).reduce((sum, us) => sum + us) / ROUNDS
console.log(JSON.stringify({ ChangeUs, LoadMs, MemoryMb, ResidentMb }))
