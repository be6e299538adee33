// How long a change of the cluster's tables takes to rule packets: from rows in the main thread to
// the first datagram that the packet worker judges by them.
//
// A real packet worker listens on a loopback address. In each round one endpoint moves from another
// VTEP to the one that sends, or back, and a datagram from it is sent again and again
// until the worker's verdict changes. The time is taken where the tables are made, so it holds all:
// decoding the rows, editing the tables, handing over, waking up, and the datagram's own way.
import { formatIpv4, macOfAddress, parseIpv4, parseMac } from '../../src/base/text.ts'
import { PacketWorker } from '../../src/overlay/workers/packet-worker.ts'
import { makeArena } from '../../src/kernel/io/arena.ts'
import { makeRoom } from '../../src/kernel/io/ring.ts'
import { UdpPort } from '../../src/kernel/io/udp-port.ts'
import { closeUnderlay, openUnderlay, type UnderlaySockets } from '../../src/kernel/io/underlay.ts'
import { makeFlowMemory } from '../../src/path/conntrack/memory.ts'
import { DROP_UNKNOWN_MAC, DROP_WRONG_VTEP, GAUGE_GENERATION } from '../../src/path/counters.ts'
import { makeTraceControl, makeTraceRing } from '../../src/path/trace/memory.ts'
import { makeTraffic } from '../../src/path/traffic.ts'
import { writeEtherHeader } from '../../src/wire/ether.ts'
import { VXLAN_HEADER_OCTETS, writeVxlan } from '../../src/wire/vxlan.ts'
import { takeLock } from '../common/lock.ts'
import { integerOf, runCommand } from '../common/runner.ts'
import { quantile } from '../common/statistics.ts'
import { applyRow, makeForwardingNode, networkRecord, nodeRow, type Row } from './forwarding-node.ts'

const WORKER = '127.0.83.1'
const SENDER = '127.0.83.2'
const PORT = 24_789
const VNI = 4097
const NODES = 50
const FIRST_ADDRESS = parseIpv4('10.0.0.2')
const FRAME_OCTETS = 60
const ROUND_TIMEOUT_MS = 2000
/** A datagram without a verdict for so long is sent again. */
const LATE_MS = 50
const WARM_UP_ROUNDS = 50
const FLOWS = 1024
const ROUNDS_MAX = 100_000
const ROWS_MAX = 60_000

const COMMAND = {
  name: 'bench/publish',
  summary: 'measure how long a changed endpoint takes to reach the packet worker.',
  options: {
    rounds: { value: 'N', help: 'number of changes (default 500)' },
    rows: { value: 'LIST', help: 'numbers of endpoints (default 100,1000,10000)' },
    json: { help: 'print JSON instead of a table' },
  },
} as const

type Round = { editedMs: number; adoptedMs: number; packetMs: number }

function openSockets(address: string, port: number): UnderlaySockets {
  return openUnderlay({ address, port, ttl: 64, udpChecksum: true, mtu: 1500,
    segment: false, gro: false, receivers: 1, senders: 4 })
}

/** Endpoint 0 is the one that moves. Node 0 is the sender. */
function endpointRow(n: number, node = n % NODES): Row {
  return { table: 'endpoint', key: `n${node}/${n}`, value: { network: 'net', promiscuous: false, interface: 'eth0',
    mac: macOfAddress(FIRST_ADDRESS + n), address: formatIpv4(FIRST_ADDRESS + n), task: `t${n}`, taskId: `t${n}` } }
}

/** Sends one datagram, from the endpoint that moves to a MAC that nobody has. */
function makeProbe(): { send: () => void; close: () => void } {
  const ring = makeArena()
  const port = new UdpPort(ring, openSockets(SENDER, PORT))
  const at = makeRoom(ring, VXLAN_HEADER_OCTETS + FRAME_OCTETS)
  writeVxlan(ring.view, at, VNI)
  writeEtherHeader(ring.view, at + VXLAN_HEADER_OCTETS, 0x0642, 1,
    ...parseMac(macOfAddress(FIRST_ADDRESS)), 0x88b5)
  port.setDestination(0, parseIpv4(WORKER), PORT)
  return {
    send: () => {
      port.queue(0, 0, 0, at, VXLAN_HEADER_OCTETS, at + VXLAN_HEADER_OCTETS, FRAME_OCTETS)
      port.flush()
    },
    close: () => port.close(),
  }
}

class Bench {
  /** The endpoint that moves is not behind the sender. */
  isAway = true
  readonly #worker: PacketWorker
  readonly #probe = makeProbe()
  readonly #node = makeForwardingNode('me', [networkRecord('net', VNI, '10.0.0.0/8', '10.0.0.1')],
    { generation: 0, publish: update => this.#worker.publish(update, { detached: [], closed: [], attached: [] }) })
  #endpoints = 1

  constructor(worker: PacketWorker) {
    this.#worker = worker
    for (let n = 0; n < NODES; n++) {
      applyRow(this.#node.records, nodeRow(`n${n}`, formatIpv4(parseIpv4(SENDER) + n), PORT))
    }
  }

  /** One endpoint more than `count`, so that the sender stays a VTEP while the one that moves is away. */
  growTo(count: number): void {
    for (; this.#endpoints <= count; this.#endpoints++) applyRow(this.#node.records, endpointRow(this.#endpoints))
  }

  /** Apply `rows`, and send until the datagram is counted as `wanted`. */
  round(rows: readonly Row[], wanted: number, other: number): Round {
    const { publisher, records } = this.#node
    const { counters } = this.#worker
    const count = counters[wanted]!
    let sent = counters[other]!
    const begin = performance.now()
    for (const row of rows) applyRow(records, row)
    publisher.publish()
    const editedMs = performance.now() - begin
    let adoptedMs = NaN
    let lateMs = LATE_MS
    this.#probe.send()
    for (;;) {
      const nowMs = performance.now() - begin
      if (Number.isNaN(adoptedMs) && counters[GAUGE_GENERATION] === publisher.generation) {
        adoptedMs = nowMs
      }
      if (counters[wanted]! > count) {
        return { editedMs, adoptedMs, packetMs: nowMs }
      }
      if (nowMs > ROUND_TIMEOUT_MS) throw new Error('timed out waiting for a datagram to use the new forwarding tables')
      // The first tables of all judge nothing, and a datagram may be lost.
      const isLate = nowMs > lateMs
      if (counters[other]! === sent && !isLate) continue
      if (isLate) lateMs = nowMs + LATE_MS
      sent = counters[other]!
      this.#probe.send()
    }
  }

  async close(): Promise<void> {
    this.#probe.close()
    await this.#worker.stop()
  }
}

function measure(bench: Bench, rowCount: number, rounds: number): Round[] {
  const [here, away] = [endpointRow(0, 0), endpointRow(0, 1)]
  bench.growTo(rowCount)
  const results: Round[] = []
  for (let n = 0; n < WARM_UP_ROUNDS + rounds; n++) {
    const isHere = bench.isAway
    bench.isAway = !isHere
    const result = isHere ? bench.round([{ ...away, value: null }, here], DROP_UNKNOWN_MAC, DROP_WRONG_VTEP)
      : bench.round([{ ...here, value: null }, away], DROP_WRONG_VTEP, DROP_UNKNOWN_MAC)
    if (n >= WARM_UP_ROUNDS) results.push(result)
  }
  return results
}

function reportOf(results: readonly Round[]): Record<string, string> {
  const of = (key: keyof Round) => {
    const values = results.map(one => one[key]).filter(value => !Number.isNaN(value))
    return [0.5, 0.99, 1].map(share => quantile(values, share).toFixed(3)).join(' / ')
  }
  return { edited: of('editedMs'), adopted: of('adoptedMs'), 'first packet': of('packetMs') }
}

await runCommand(COMMAND, async ({ json, ...values }) => {
const rounds = integerOf('--rounds', values.rounds, 500, ROUNDS_MAX)
const rows = (values.rows ?? '100,1000,10000').split(',').map(text => integerOf('--rows', text, NaN, ROWS_MAX, NODES))
.sort((a, b) => a - b)
const giveBack = await takeLock()
const sockets = openSockets(WORKER, PORT)
const bench = new Bench(await PacketWorker.start({ sockets, spinMicros: 20, nice: 0, realtimePercent: 0,
  inheritDscp: false, uring: { reads: true, writes: true }, offload: { tcp: true, udp: true }, folds: true, seed: 1,
  hasCache: true, worker: 0, workers: 1, directory: null, isResumed: false,
  news: [], traffic: makeTraffic(), trace: { control: makeTraceControl(), ring: makeTraceRing() },
  flows: { memories: [makeFlowMemory(FLOWS)], mine: 0, capacity: FLOWS } }, () => {}))
try {
  const table: Record<string, Record<string, string>> = {}
  for (const count of rows) table[`${count} endpoints`] = reportOf(measure(bench, count, rounds))
  if (json) console.log(JSON.stringify(table))
  else {
    console.log('ms since the change: median / p99 / worst')
    console.table(table)
  }
} finally {
  await bench.close()
  closeUnderlay(sockets)
  await giveBack()
}
return 0
})
