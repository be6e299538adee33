// The details of a trace record match what the packet path did.
import test from 'ava'
import { parseIpv4 } from '../../base/text.ts'
import { SCHEDULERS } from '../fib/rows.ts'
import { station } from '../frames.test-kit.ts'
import type { LabHost } from '../lab.test-kit.ts'
import { datagram, endsOf, MARK, serviceLab, serviceRow, VIP } from '../lb/services.test-kit.ts'
import { makePrivatePeers } from '../private-peers.ts'
import { DETAIL_NUMBER } from './memory.ts'
import { type PacketFilter, TraceFilters, TraceReader } from './reader.ts'

function watch({ plane: { trace } }: LabHost, kind: PacketFilter['kind'] = 'trace') {
  new TraceFilters(trace.control.buffer as SharedArrayBuffer).add({ kind })
  const reader = new TraceReader(trace.records.buffer as SharedArrayBuffer, 0, false, String, {
    socketsOf: () => ({ address: 'local', port: 4789, sourcePorts: [50_000] }),
    serviceOf: mark => ({ mark, service: 'web' }),
  })
  return () => reader.read().records
}

for (const scheduler of SCHEDULERS) {
  test(`${scheduler}: the recorded turn is that of the backend that got the packet`, t => {
    const { client, lab, one, serve, two } = serviceLab()
    const backends = Array.from({ length: 12 }, (_, id) => ({ id, address: `10.0.1.${20 + id}`, weight: 1 + id % 2 }))
    for (const { address } of backends) two.addEndpoint(address)
    serve(serviceRow(backends, scheduler))
    const read = watch(one)
    const round = scheduler === 'wrr' ? 18 : 12
    const used = new Set<number>()
    for (let port = 1; port <= round; port++) {
      client.send(datagram(client, VIP, [port, 53]))
      lab.run()
      const { details, head } = read()[1]!
      const choice = details!.balancer!.choice!
      t.like(choice, { scheduler, turns: round })
      t.is(endsOf(head), `${client.address}:${port} > ${choice.backends[choice.turn - choice.first]}:53`)
      used.add(choice.turn)
    }
    if (scheduler.endsWith('rr')) t.is(used.size, round)
  })
}

test('no scheduler runs for an existing flow, and a direct packet inherits nothing', t => {
  const { beyond, client, lab, one } = serviceLab()
  const read = watch(one)
  client.send(...[VIP, VIP, beyond].map(to => datagram(client, to, [5000, 53])))
  lab.run()
  t.deepEqual(read().filter(({ hop }) => hop === 'to-tunnel').slice(1).map(({ details }) => details!.balancer),
    [{ mark: MARK, service: 'web' }, undefined])
})

test('a dropped datagram has the source address of its header, not the advertised one', t => {
  const { client, lab, there, two } = serviceLab()
  two.plane.privatePeers = makePrivatePeers(
    [{ advertised: parseIpv4('203.0.113.1'), local: parseIpv4('192.168.56.11'), isUsed: false }],
  )
  two.rows.members.length = 0
  two.adopt()
  const read = watch(two, 'dropped')
  client.send(datagram(client, there, [5000, 53]))
  lab.run()
  t.like(read(), [{ vtep: '203.0.113.1', details: { outer: { from: '192.168.56.11' } } }, { reason: 'unknown_vtep' }])
})

test('a capture has no details, and a record never gets those of another', t => {
  for (const kind of ['capture', 'trace'] as const) {
    const { client, lab, one } = serviceLab()
    const read = watch(one, kind)
    client.send(datagram(client, station('10.0.1.9'), [5000, 53]))
    lab.run()
    one.plane.trace.details[DETAIL_NUMBER]! += 1
    t.deepEqual(read()[1]!.details, kind === 'trace' ? {} : undefined)
  }
})
