// What an idle node sends, and what a join costs, in a simulated cluster with the real membership and tables.
import { ok } from 'node:assert/strict'
import { pathProbeBytesPerSecond, tunnelProbeBytesPerSecond } from '../../path-probing/idle-probes.test-kit.ts'
import { pushPullIntervalMs } from '../../swim/formulas.ts'
import { LAN_TIMINGS } from '../../swim/timings.ts'
import type { TableSpec } from '../../tables/events.ts'
import { DATAGRAM_OVERHEAD_BYTES, MeshWorld, type Traffic } from './mesh-world.test-kit.ts'

/** Each digest names all tables of a daemon. */
const TABLES: readonly TableSpec[] = [
  ...['cluster', 'network', 'lease', 'service', 'rollout', 'node-spec', 'secret', 'config', 'policy']
    .map(name => ({ name, owned: false })),
  ...['node', 'endpoint', 'task', 'request', 'subnets', 'ports', 'sealing', 'volume', 'restarts']
    .map(name => ({ name, owned: true })),
]
const SETTLE_MS_MAX = 300_000
/** For the quick comparisons of the tables to end. */
const CALM_MS = 3000
/** A join is compared with an idle period of this length. */
const JOIN_MS = 10_000
const ROW_BYTES = 370

/** In bytes a second on the wire. */
export type IdleCost = Readonly<{ gossip: number; paths: number; tunnels: number; total: number }>

export function idleCost(nodes: number): IdleCost {
  const world = new MeshWorld(1, nodes, TABLES, 0)
  world.start(...world.nodes)
  settle(world)
  // The longest interval.
  const forMs = pushPullIntervalMs(LAN_TIMINGS, nodes)
  const gossip = mean(sentDuring(world, () => world.runFor(forMs))).bytes / forMs * 1000
  const paths = pathProbeBytesPerSecond(nodes)
  const tunnels = tunnelProbeBytesPerSecond(nodes, DATAGRAM_OVERHEAD_BYTES)
  return { gossip, paths, tunnels, total: gossip + paths + tunnels }
}

/** Traffic is in addition to that of an idle node. */
export type JoinCost = Readonly<{
  seconds: number
  /** Of the keys and values. */
  tableBytes: number
  /** Of the table messages that the new node has received. */
  receivedBytes: number
  sent: Traffic
  /** By the median one of the other nodes. */
  sentByOther: Traffic
}>

/** One node joins so many others, which have so many rows. */
export function joinCost(nodes: number, rows: number, seed = 1): JoinCost {
  const world = new MeshWorld(seed, nodes + 1, TABLES, 0)
  const [first, ...others] = world.nodes.slice(0, nodes)
  const joiner = world.nodes[nodes]!
  const writes = Array.from({ length: rows },
    (_, n) => ({ table: n % 2 === 0 ? 'lease' : 'service', key: String(n).padStart(50, '0'),
      value: new Uint8Array(ROW_BYTES - 50) }))
  world.start(first!)
  world.step(first!, { type: 'write', writes })
  for (const node of others) node.disk = { meta: first!.disk.meta, rows: new Map(first!.disk.rows) }
  world.start(...others)
  settle(world)
  const idle = mean(sentDuring(world, () => world.runFor(JOIN_MS)).slice(0, nodes))
  const startMs = world.nowMs
  let seconds = Infinity
  const sent = sentDuring(world, () => {
    world.start(joiner)
    // It takes in rows more slowly than they arrive.
    world.shareCores(1, [joiner])
    if (world.mesh.time.runUntil(() => haveSameTables(world), JOIN_MS)) seconds = (world.nowMs - startMs) / 1000
    world.run(startMs + JOIN_MS)
    settle(world)
  })
  const periods = (world.nowMs - startMs) / JOIN_MS
  const lessIdle = ({ bytes, messages }: Traffic): Traffic => ({ bytes: Math.round(bytes - periods * idle.bytes),
    messages: Math.round(messages - periods * idle.messages) })
  return {
    seconds,
    tableBytes: rows * ROW_BYTES,
    receivedBytes: joiner.tables!.counters.octetsIn,
    sent: lessIdle(sent.pop()!),
    sentByOther: lessIdle(sent.sort((a, b) => a.messages - b.messages)[nodes >> 1]!),
  }
}

function settle(world: MeshWorld): void {
  ok(world.mesh.time.runUntil(() => world.isSettled && haveSameTables(world), SETTLE_MS_MAX, 500),
    'the cluster settles')
  world.runFor(CALM_MS)
}

function haveSameTables(world: MeshWorld): boolean {
  const all = world.running().map(({ tables }) => tables!)
  return all[0]!.tableNames().every(name => all.every(tables => tables.digest(name) === all[0]!.digest(name)))
}

/** By node. */
function sentDuring(world: MeshWorld, run: () => void): Traffic[] {
  const before = structuredClone(world.sent)
  run()
  return world.sent.map(({ bytes, messages }, n) => ({ bytes: bytes - before[n]!.bytes,
    messages: messages - before[n]!.messages })
  )
}

function mean(all: readonly Traffic[]): Traffic {
  const of = (key: keyof Traffic): number => all.reduce((sum, one) => sum + one[key], 0) / all.length
  return { bytes: of('bytes'), messages: of('messages') }
}
