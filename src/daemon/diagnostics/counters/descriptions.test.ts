// Every counter and drop reason that the daemon reports has a description under the name that it reports.
import test from 'ava'
import { REFUSALS } from '../../../cluster/rpc/error.ts'
import { MESH_COUNTERS } from '../../../cluster/mesh/mesh.ts'
import { TRANSPORT_COUNTERS } from '../../../cluster/mesh/transport.ts'
import { TUNNEL_COUNTERS } from '../../../cluster/path-probing/tunnel-probe.ts'
import { DRAIN_COUNTERS } from '../../../cluster/services/tasks/drains.ts'
import { SWIM_COUNTERS } from '../../../cluster/swim/context.ts'
import { makeCounters } from '../../../cluster/tables/counters.ts'
import { COUNT_NAMES, DROP_NAMES } from '../../../path/counters.ts'
import { MEMBERLIST_FAULTS } from '../../../wire/memberlist/faults.ts'
import { DNS_COUNTS } from '../../network/dns/counts.ts'
import { COUNTER_GROUPS, findCounter } from './descriptions.ts'
import { DROP_REASONS, findDropReason } from './drops.ts'

const SENTENCES = /^[A-Z].+\.$/

const rows: [prefix: string, names: readonly string[]][] = [
  ['', COUNT_NAMES], ['dns.', DNS_COUNTS], ['log.', ['lines_lost']], ['swim.', SWIM_COUNTERS],
  ['tables.', Object.keys(makeCounters())], ['transport.', TRANSPORT_COUNTERS], ['mesh.', MESH_COUNTERS],
  ['refused.', MEMBERLIST_FAULTS], ['joins.', REFUSALS], ['drains.', DRAIN_COUNTERS], ['tunnels.', TUNNEL_COUNTERS],
]
for (const [prefix, names] of rows) {
  test(`the counters ${prefix}* are described`, t => {
    t.true(names.length > 0)
    t.deepEqual(names.filter(name => findCounter(`${prefix}${name}`) === undefined), [])
  })
}

test('counter descriptions are distinct sentences', t => {
  const all = COUNTER_GROUPS.flatMap(({ counters }) => counters)
  for (const { description, name, remedy } of all) {
    t.regex(description, SENTENCES, name)
    if (remedy !== null) t.regex(remedy, SENTENCES, name)
  }
  t.is(new Set(all.map(({ description }) => description)).size, all.length)
  t.is(new Set(all.map(({ name }) => name)).size, all.length)
})

test('every drop reason has a distinct description and a remedy', t => {
  t.deepEqual(Object.keys(DROP_REASONS).sort(), [...DROP_NAMES].sort())
  for (const name of DROP_NAMES) {
    t.regex(DROP_REASONS[name].description, /^[a-z].{10,}[^.]$/, name)
    t.regex(DROP_REASONS[name].remedy, SENTENCES, name)
  }
  t.is(new Set(DROP_NAMES.map(name => DROP_REASONS[name].description)).size, DROP_NAMES.length)
})

test('an unknown name has no description', t => {
  for (const name of ['of_a_newer_release', 'constructor']) {
    t.is(findCounter(name), undefined)
    t.is(findDropReason(name), undefined)
  }
})
