// A simulated packet takes the same path as a real one, and changes no state.
import test from 'ava'
import { makeRandom } from '../../../base/prng.ts'
import { formatIpv4, parseIpv4, parseMac } from '../../../base/text.ts'
import { BULK_SENDERS } from '../../../kernel/io/port.ts'
import { copyFlows } from '../../../path/conntrack/copy.ts'
import { makeLearnedRows } from '../../../path/fdb/rows.ts'
import { buildTables } from '../../../path/fib/image.test-kit.ts'
import type { Scheduler } from '../../../path/fib/rows.ts'
import type { LabHost } from '../../../path/lab.test-kit.ts'
import { ACK, FIN, RST, serviceLab, serviceRow, SYN, tcpFrame, VIP } from '../../../path/lb/services.test-kit.ts'
import { makeFrame, makeNeighborRequest } from './synthetic-frames.ts'
import { packetOf } from './packet.ts'
import { Simulator } from './simulator.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 4789)
/** One service for each scheduler. */
const FLOWS = 40
const BACKENDS = ['10.0.1.3', '10.0.1.9', '10.0.1.10'].map((address, id) => ({ id, address }))
const SOCKETS = { address: 'local', port: 4789, sourcePorts: [50_000, 50_001, 50_002, 50_003],
  bulkPorts: Array(BULK_SENDERS).fill(51_000) }

function simulatorOn({ address, plane, rows }: LabHost, ...ends: string[]): Simulator {
  return new Simulator({
    tables: buildTables(rows),
    seed: 1,
    underlay: address,
    detailContext: { socketsOf: () => SOCKETS, serviceOf: () => undefined },
    learned: makeLearnedRows(plane.learned, plane.nowSeconds),
    flows: copyFlows(plane.flows.shards, 1, plane.flows.mine, new Set(ends.map(end => parseIpv4(end) | 0))),
  })
}

for (const scheduler of ['rr', 'wrr', 'lc', 'sh', 'maglev'] as const satisfies readonly Scheduler[]) {
  test(`real connections go to the simulated backend: ${scheduler}`, t => {
    const random = makeRandom(SEED)
    t.log(`TAPMESH_SEED=${SEED}`)
    const { client, lab, one, serve, ...ends } = serviceLab(BACKENDS, scheduler)
    serve(serviceRow(BACKENDS.map((backend, n) => ({ ...backend, weight: n + 1 })), scheduler))
    const tasks = [ends.here, ends.there, ends.beyond]
    const open: [port: number, task: number][] = []
    let simulations = 0
    for (let port = 1025; simulations < FLOWS; port += 1 + random() % 50) {
      const packet = { protocol: 'tcp', from: client.address, to: VIP.address, fromPort: port, toPort: 80 } as const
      const simulator = simulatorOn(one, client.address, VIP.address)
      const mac = parseMac(client.mac)
      const { mac: target } = simulator.macOf(client.slot, makeNeighborRequest(mac, packet.from, packet.to))
      t.deepEqual(target, parseMac(VIP.mac))
      const { onward, records } = simulator.fromPort(client.slot, makeFrame(packet, mac, target!))
      const last = records.at(-1)!
      const flowsBefore = one.count('flows.made')
      client.send(tcpFrame(client, VIP, [port, 80], SYN))
      lab.run()
      const at = tasks.findIndex(task => task.take() !== undefined)
      t.is(packetOf(last.head, last.lengthOctets).to, tasks[at]!.address)
      t.is(last.hop, at === 0 ? 'to-task' : 'to-tunnel')
      t.true(last.isNewFlow)
      t.is(last.details?.outer?.fromPort, at === 0 ? undefined : 50_000, 'the source port of light flows')
      t.deepEqual(onward.map(({ vtep }) => vtep), at === 0 ? [] : [formatIpv4(lab.host(1).address)])
      t.is(one.count('flows.made'), flowsBefore + 1, 'the simulation created no flow')
      simulations += 1
      open.push([port, at])
      // Some connections are open, some half open, and some end, so that lc has something to count.
      const [old, task] = open[random() % open.length]!
      if (random() % 3 === 0) continue
      const isOver = random() % 2 === 0
      tasks[task]!.send(tcpFrame(tasks[task]!, client, [80, old], isOver ? RST : SYN | ACK))
      lab.run()
      client.send(tcpFrame(client, VIP, [old, 80], random() % 4 === 0 ? FIN | ACK : ACK))
      lab.run()
      for (const end of [client, ...tasks]) end.takeAll()
    }
  })
}

test('the next node continues the simulation', t => {
  const { client, lab, one, there, two } = serviceLab()
  const mac = parseMac(client.mac)
  const packet = { protocol: 'icmp', from: client.address, to: there.address, fromPort: 0, toPort: 0 } as const
  const { onward } = simulatorOn(one, client.address).fromPort(client.slot,
    makeFrame(packet, mac, parseMac(there.mac)))
  const { records } = simulatorOn(two, client.address).fromTunnel(one.address, onward[0]!.datagram)
  t.deepEqual(records.map(({ hop }) => hop), ['from-tunnel', 'to-task'])
  lab.run()
  t.is(there.take(), undefined, 'nobody has got anything')
})

test('the ARP request for an unassigned address is dropped with a reason', t => {
  const { client, one } = serviceLab()
  const { mac, result } = simulatorOn(one).macOf(client.slot,
    makeNeighborRequest(parseMac(client.mac), client.address, '10.0.1.77'))
  t.is(mac, null)
  t.is(result.records.at(-1)?.reason, 'unknown_address')
})
