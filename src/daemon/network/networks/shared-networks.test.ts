// An encrypted network on this node, when its row is replaced by that of an unencrypted one.
import test from 'ava'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, TABLE_NETWORK } from '../../store/records/shapes.ts'
import { Networks } from './networks.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { SharedNetworks } from './shared-networks.ts'
import { directWrites } from '../../store/records/link.test-kit.ts'

const ROW = { name: 'private', subnet: '10.0.1.0/24', gateway: '10.0.1.1', vni: 4097, mtu: null, labels: {}, createdAt: '' }

test('tasks that started encrypted never send cleartext, and keep their default deny', t => {
  const parts = { state: memoryState(), plane: { underlay: { mtu: 1500 } } }
  const shared = new SharedNetworks(parts, new Networks(parts))
  const records = new ClusterRecords()
  const after = row => {
    records.apply({ table: TABLE_NETWORK, key: 'id', value: encodeRow(row), hidden: false, stamp: 1n, writer: '' })
    shared.follow({ records })
    return parts.state.networks.get('id')
  }
  t.like(after({ sealed: { ...ROW, defaultDeny: true } }), { encrypted: true, defaultDeny: true, mtu: 1416 })
  parts.state.tasks.add({ id: 'a', endpoints: [{ network: 'id' }] })
  t.like(after(ROW), { encrypted: true, defaultDeny: true, mtu: 1416 })
  parts.state.tasks.delete(parts.state.tasks.get('a'))
  t.like(after(ROW), { encrypted: false, defaultDeny: false, mtu: 1450 })
})

test('no encrypted network is created while a manager could not serve it', async t => {
  const nodes = new Map([['id', { name: 'fips', role: 'manager', level: 4, labels: { 'tapmesh.sealing': '0' } }]])
  const records = { nodes, facts: { nodes }, settings: new Map() }
  const parts = { state: memoryState({ link: { ...directWrites(() => {}), identity: { cluster: { insecure: false } }, records } }) }
  await t.throwsAsync(new Networks(parts, { dump: async () => [] }, async () => {}).create({ name: 'private', encrypted: true }),
    { message: /these managers: fips; run their daemons outside FIPS mode/ })
})

test('a worker that missed the removal of a network is not exposed in its non-attachable successor', t => {
  const isExposedAfter = (change: object, isManager = false): boolean => {
    const parts = { state: memoryState(), plane: { underlay: { mtu: 1500 } } }
    const shared = new SharedNetworks(parts, new Networks(parts))
    const records = new ClusterRecords()
    const follow = (row: object): void => {
      records.apply({ table: TABLE_NETWORK, key: 'id', value: encodeRow(row), hidden: false, stamp: 1n, writer: '' })
      shared.follow({ records, isManager })
    }
    follow(ROW)
    parts.state.exposures.add({ network: 'id', portId: 1, address: '10.0.1.2' })
    follow({ ...ROW, attachable: false, ...change })
    return parts.state.exposures.get('id') !== undefined
  }
  t.false(isExposedAfter({ createdAt: 'later' }))
  t.true(isExposedAfter({ createdAt: 'later' }, true), 'on a manager')
  t.true(isExposedAfter({ createdAt: 'later', expose: true }), 'with --expose')
  t.true(isExposedAfter({}), 'the same network')
})
