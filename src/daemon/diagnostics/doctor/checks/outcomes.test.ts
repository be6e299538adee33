// The checks that compare what should be with what is report a lasting difference, and none that is about to go.
import test from 'ava'
import { systemClock as clock } from '../../../../base/clock.ts'
import { runFileInVirtualTime } from '../../../../base/virtual-time.test-kit.ts'
import { WatchedMap } from '../../../../base/watched-map.ts'
import { networkIdOf } from '../../../store/records/shapes.ts'
import { addresses } from './addresses.ts'
import { unservedProblems } from './ports.ts'

runFileInVirtualTime()

const { signal } = new AbortController()
const config = { node: { name: 'node1' }, addresses: { restSeconds: 60 } }

test('addresses are awaited only while their allocator makes no progress', async t => {
  const leases = new Map()
  const wants = [{ key: 'n/vip/s' }, { key: 'n/slot/s/1' }, { key: 'n/node/away', isAway: true }]
  const records = {
    leases,
    networks: new Map([['n', { name: 'app', vni: 5000 }]]),
    nodes: new Map([['m', { name: 'node3' }]]),
    services: new Map([['s', { spec: { name: 'web' } }]]),
    leaseBook: { factsOf: () => ({ wants }), lacksOf: () => new Map(), allocatorOf: () => 'm',
      usageOf: () => ({ capacity: 253, resting: 0, used: 0 }) },
  }
  const run = async (): Promise<string[]> =>
    (await addresses.run({ clock, config, cluster: { view: () => ({}) }, state: { link: { records } } }, signal))
      .map(({ text }) => text)
  t.deepEqual(await run(),
    ['service web, task web.1 have no address on network app: node3, which allocates them, has not assigned one'])
  setTimeout(() => leases.set('n/vip/s', { address: '10.0.1.2' }), 3000)
  t.deepEqual(await run(), [])
})

test('a port counts as not served once the node has had time for it, or has failed to set it up', async t => {
  const ingressId = networkIdOf('ingress')
  const port = (published: number, more = {}) => ({ published, protocol: 'tcp', mode: 'ingress', family: 'both',
    ...more })
  const ports = [port(80), port(81), port(82), port(83, { hostIp: '192.0.2.9' }), port(84, { mode: 'host' })]
  const service = { id: 's', spec: { name: 'web', ports, task: { networks: [{ id: ingressId }] } } }
  const run = async (ageMs: number, failure: string | null, published = [port(80)]): Promise<string[]> => {
    const records = {
      nodes: new Map([['n', { joinedAt: '2020-01-01T00:00:00Z' }]]),
      networks: new Map([[ingressId, {}]]),
      leases: new Map([[`${ingressId}/node/n`, {}], [`${ingressId}/vip/s`, {}]]),
      facts: { services: new Map([['s', service]]), rows: new Map([['s', { updatedAt: clock.wallMs() - ageMs }]]),
        serviceIndex: { contenders: [] }, tasks: new WatchedMap() },
      tasks: new WatchedMap(),
    }
    const ingress = { failure, published, ports: { refused: new Map([['82/tcp', 'nginx']]) } }
    const state = { host: { portId: 1 }, taps: new Set([1]),
      link: { nodeId: 'n', records, replica: { may: () => true } } }
    return (await unservedProblems({ clock, history: { growth: () => ({}) }, ingress, state }, signal))
      .map(({ text }) => text)
  }
  t.deepEqual(await run(1000, null), [])
  t.deepEqual(await run(60_000, null), ['this node does not serve port 81/tcp of service web'])
  t.deepEqual(await run(1000, 'no TAP'), ['this node does not serve port 81/tcp of service web: no TAP'])
  const published = [port(80)]
  setTimeout(() => published.push(port(81)), 2000)
  t.deepEqual(await run(60_000, null, published), [])
})
