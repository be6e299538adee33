// Rates and drops from counters, including a counter that is reset and a new node.
import test from 'ava'
import { DROPS_SHOWN_MS, type Reading, TrafficMeter } from './traffic.ts'

const reading = (monotonicMs: number, outOctets: number, drops: Record<string, number> = {}, node = 'node1'): Reading =>
  ({ node, monotonicMs, drops, links: [
    { peer: 'node2', inOctets: 0, outOctets }, { peer: 'node2', inOctets: outOctets / 2, outOctets: 0 },
  ] })

test('the first poll has no rates; the second has the sum of all networks, to two significant digits', t => {
  const meter = new TrafficMeter()
  t.is(meter.read([reading(500, 1000)], 0).links.size, 0)
  const { flows, links } = meter.read([reading(1500, 230_499)], 1000)
  t.deepEqual(links, new Map([['node1 node2', { from: 'node1', to: 'node2', bits: 1_800_000 }]]))
  t.deepEqual(flows, new Map([['node1', { in: 920_000, out: 1_800_000 }]]))
})

test('a restarted daemon causes no negative rate', t => {
  const meter = new TrafficMeter()
  meter.read([reading(1000, 5000, { no_vtep: 9 })], 0)
  const { drops, links } = meter.read([reading(2000, 10, { no_vtep: 2 })], 1000)
  t.is(links.size, 0)
  t.is(drops.get('node1 no_vtep')?.frames, 2)
})

test('two polls at the same time, or a clock that steps back, give no rate', t => {
  const meter = new TrafficMeter()
  meter.read([reading(1000, 0)], 0)
  t.is(meter.read([reading(1000, 5000)], 1).flows.size, 0)
  t.is(meter.read([reading(900, 9000)], 2).flows.size, 0)
})

test('drops count from the first poll, and are shown for a minute', t => {
  const meter = new TrafficMeter()
  const at = (ms: number, count: number) => meter.read([reading(ms, 0, { vip_no_backend: count })], ms).drops
  t.is(at(0, 100).size, 0)
  t.deepEqual(at(1000, 103), new Map([['node1 vip_no_backend', { node: 'node1', reason: 'vip_no_backend', frames: 3 }]]))
  t.is(at(2000, 104).get('node1 vip_no_backend')?.frames, 4)
  t.is(at(1000 + DROPS_SHOWN_MS, 104).get('node1 vip_no_backend')?.frames, 1)
  t.is(at(2000 + DROPS_SHOWN_MS, 104).size, 0)
})
