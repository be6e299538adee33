// A sealed network on this node, when its row becomes that of a plain one.
import test from 'ava'
import { ClusterRecords } from '../records/records.ts'
import { encodeRow, TABLE_NETWORK } from '../records/shapes.ts'
import { emptyState } from '../storage/state.ts'
import { Networks } from './networks.ts'
import { SharedNetworks } from './shared-networks.ts'

const ROW = { name: 'private', subnet: '10.0.1.0/24', gateway: '10.0.1.1', vni: 4097, mtu: null, labels: {}, createdAt: '' }

test('tasks that began sealed never speak in clear', t => {
  const core = { state: emptyState(), underlay: { mtu: 1500 } }
  const shared = new SharedNetworks(core, new Networks(core))
  const records = new ClusterRecords()
  const after = row => {
    records.apply({ table: TABLE_NETWORK, key: 'id', value: encodeRow(row), hidden: false, stamp: 1n, writer: '' })
    shared.follow({ records })
    return core.state.networks[0]
  }
  t.like(after({ sealed: ROW }), { encrypted: true, mtu: 1416 })
  core.state.tasks = [{ endpoints: [{ network: 'id' }] }]
  t.like(after(ROW), { encrypted: true, mtu: 1416 })
  core.state.tasks = []
  t.like(after(ROW), { encrypted: false, mtu: 1450 })
})

test('none is made while a manager could not serve it', async t => {
  const nodes = new Map([['id', { name: 'elder', role: 'manager', labels: {} }]])
  const core = { state: emptyState(), link: { identity: { cluster: { insecure: false } }, records: { nodes } } }
  await t.throwsAsync(new Networks(core, { dump: async () => [] }).create({ name: 'private', encrypted: true }),
    { message: /these managers: elder; upgrade all managers/ })
})
