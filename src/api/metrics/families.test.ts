// The metrics: names that Prometheus accepts, each only once, and a bounded number of series.
import test from 'ava'
import { MESH_COUNTERS } from '../../cluster/mesh/mesh.ts'
import { TRANSPORT_COUNTERS } from '../../cluster/mesh/transport.ts'
import { SWIM_COUNTERS } from '../../cluster/swim/context.ts'
import { DNS_COUNTS } from '../../daemon/network/dns/counts.ts'
import { COUNT_NAMES } from '../../path/counters.ts'
import { familiesOf, NAMED_MAX, type Observed } from './families.ts'
import { observeCluster } from './observed.test-kit.ts'
import { counterName } from './text.ts'

let observed: Observed
test.serial('a manager shows its peer', async t => {
  observed = await observeCluster(t)
  t.like(observed.peers, [{ name: 'node2' }])
})

test("each name appears once, and follows Prometheus's rules", t => {
  const families = familiesOf(observed)
  const names = families.map(({ name }) => name)
  t.is(new Set(names).size, names.length)
  for (const { help, name, type } of families) {
    t.regex(name, /^(?:tapmesh|process)_[a-z0-9_]+[a-z0-9]$/)
    t.notRegex(name, /(?:milli|micro|nano)seconds|_ms(?:_|$)/)
    t.is(name.endsWith('_total'), type === 'counter', name)
    t.regex(help, /^[A-Z].*\.$/, name)
  }
})

test('a node that waits for the cluster state reports that', t => {
  const valuesOf = waitsFor =>
    familiesOf({ ...observed, status: { ...observed.status, cluster: { ...observed.status.cluster!, waitsFor } } })
      .find(({ name }) => name === 'tapmesh_cluster_state_waiting')!.samples.map(([, value]) => value)
  t.deepEqual([valuesOf(undefined), valuesOf('another node')], [[0], [1]])
})

test('the majority is lost when half of the voters are down', t => {
  const valuesOf = (voters?: string[], votersDown?: string[]) =>
    familiesOf({ ...observed, status: { ...observed.status, cluster: { ...observed.status.cluster!, voters, votersDown } } })
      .find(({ name }) => name === 'tapmesh_manager_majority')!.samples.map(([, value]) => value)
  t.deepEqual([valuesOf(), valuesOf(['a', 'b', 'c'], ['b']), valuesOf(['a', 'b', 'c', 'd'], ['b', 'c'])], [[], [1], [0]])
})

test('help comes from the registry of counters and drop reasons', t => {
  const families = familiesOf({ ...observed, status: { ...observed.status, counters: { 'dns.cached': 1, 'a.b': 2 } } })
  const helpOf = (name: string) => families.find(family => family.name === name)!.help
  t.is(helpOf('tapmesh_dns_cached_total'), 'DNS queries served from the cache.')
  t.is(helpOf('tapmesh_a_b_total'), 'Counter a.b of tapmesh status.')
  t.regex(helpOf('tapmesh_dropped_frames_total'), / vip_no_backend: the service has no available backend\./)
})

test('a renamed counter has both names in the status and in the metrics', t => {
  const { cluster, counters } = observed.status
  t.is(typeof counters['bytes.tap_in'], 'number')
  t.is(counters['bytes.tap_in'], counters['octets.tap_in'])
  t.true(cluster!.counters['transport.datagramBytesIn']! > 0)
  t.is(cluster!.counters['transport.datagramBytesIn'], cluster!.counters['transport.datagramOctetsIn'])
  const help = Object.fromEntries(familiesOf(observed).map(family => [family.name, family.help]))
  t.like(help, {
    tapmesh_tap_in_bytes_total: 'Bytes read from tasks.',
    tapmesh_flows_created_total: 'Load-balanced flows created.',
    tapmesh_flows_made_total: 'Former name of tapmesh_flows_created_total.',
    tapmesh_obstacles: 'Former name of tapmesh_blocking_host_settings.',
  })
})

test('no two counters of a node get one name', t => {
  const named = (part: string, names: readonly string[]) => names.map(name => `${part}.${name}`)
  const all = [...COUNT_NAMES, ...named('dns', DNS_COUNTS), ...named('mesh', MESH_COUNTERS), ...named('swim', SWIM_COUNTERS),
    ...named('transport', TRANSPORT_COUNTERS)]
  t.is(new Set(all.map(counterName)).size, all.length)
})

test('with too many links, the busiest are shown and the others are counted', t => {
  const links = Array.from({ length: NAMED_MAX + 5 }, (_, n) =>
    ({ network: 'mynet', peer: `node${n}`, inFrames: 1, inOctets: n, outFrames: 1, outOctets: n }))
  const families = familiesOf({ ...observed, links })
  const samplesOf = (name: string) => families.find(family => family.name === name)!.samples
  const shown = samplesOf('tapmesh_link_receive_bytes_total')
  t.is(shown.length, NAMED_MAX)
  t.deepEqual(shown[0], [{ network: 'mynet', peer: `node${NAMED_MAX + 4}` }, NAMED_MAX + 4])
  t.deepEqual(samplesOf('tapmesh_metrics_left_out')[0], [{ of: 'links' }, 5])
})

test('a node that was reinstalled under its name has one series', t => {
  const link = { network: 'mynet', peer: 'node2', inFrames: 1, inOctets: 10, outFrames: 2, outOctets: 20 }
  const families = familiesOf({ ...observed, links: [link, link], nodes: [
    { name: 'node2', status: 'Down' }, { name: 'node2', status: 'Ready' }, { name: 'node2', status: 'Down' },
    { name: 'node3', status: 'Down' }] })
  const samplesOf = (name: string) => families.find(family => family.name === name)!.samples
  t.deepEqual(samplesOf('tapmesh_node_ready'), [[{ node: 'node2' }, 1], [{ node: 'node3' }, 0]])
  t.deepEqual(samplesOf('tapmesh_link_transmit_bytes_total'), [[{ network: 'mynet', peer: 'node2' }, 40]])
  t.deepEqual(samplesOf('tapmesh_metrics_left_out').map(([, count]) => count), [0, 0, 0, 0])
})
