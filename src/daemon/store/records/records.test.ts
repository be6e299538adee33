// What ClusterRecords derives from the rows, and the small questions that are asked of it.
import test from 'ava'
import { FEATURES } from '../../../cluster/features/level.ts'
import { previousKey } from '../../../cluster/services/rows.ts'
import { allAddressesOf, localAddressesOf, meshAddressFor } from './addresses.ts'
import { levelInUse, tasksOf } from './facts.ts'
import { AGREED_TABLES, SHARED_TABLES, writerOf } from './kinds.ts'
import { lacksMajority } from './majority.ts'
import { MANAGER, put, putEndpoint, putNetwork, putNode, putRole, putService, putSettings, putTask, putVoters,
  recordsOf } from './records.test-kit.ts'
import { recordOf } from './records.ts'
import { decodeRow, encodeRow, networkRow, portsRow, subnetsRow } from './shapes.ts'
import { firstVersionIn, retireVersion } from './versions.ts'

const NAT = { localAddress: '10.0.0.1', meshAddress: '198.51.100.1', localMeshAddress: '10.0.1.1' }

test('a row counts as a change unless it is of no known kind, or deletes nothing', t => {
  const records = recordsOf()
  const spec = { availability: 'drain', labels: {} }
  t.deepEqual([spec, null, null].map(row => put(records, 'node-spec', 'n1', row)), [true, true, false])
  t.false(put(records, 'cluster', 'later-key', {}))
  t.is(records.misshapen, 0)
  put(records, 'node-spec', 'n1', spec)
  put(records, 'node-spec', 'n1', { availability: 7 })
  t.deepEqual([records.misshapen, records.nodeSpecs.size], [1, 0])
  t.like(recordOf({ table: 'node', key: 'n1/self', new: null }), { value: null, hidden: true })
})

test('a policy that this release cannot read still has a stamp, until it is deleted', t => {
  const records = recordsOf()
  t.deepEqual([put(records, 'policy', 'p', { later: 1 }), records.policyStamps.get('p')], [true, 1n])
  t.deepEqual([put(records, 'policy', 'p', null), records.policyStamps.size], [true, 0])
})

test('a node follows its row, its role and its spec, and goes with its row', t => {
  const records = recordsOf({ ...MANAGER, labels: { a: '1', b: '1' } })
  putRole(records, 'n1', 'worker')
  put(records, 'node-spec', 'n1', { availability: 'drain', labels: { b: '2' } })
  t.like(records.facts.nodes.get('n1'), { role: 'worker', isAlive: true, availability: 'drain',
    labels: { a: '1', b: '2' } })
  t.deepEqual(records.roleOf('n2'), { certified: 'worker', decision: undefined, isCopying: false })
  put(records, 'node', 'n1/self', null)
  t.deepEqual([records.nodes.size, records.facts.nodes.size, records.dataAddresses.size], [0, 0, 0])
})

test('the facts follow the partition rule and the level limit in the settings', t => {
  const records = recordsOf(MANAGER)
  const view = () => [records.facts.onPartition, records.facts.allows('slotGaps')]
  putSettings(records, { onPartition: 'continue', maxLevel: FEATURES.slotGaps - 1 })
  t.deepEqual(view(), ['continue', false])
  putSettings(records, {})
  t.deepEqual(view(), [undefined, true])
})

test('the row of a previous version is stored, but is no change of its service', t => {
  const records = recordsOf()
  const versions = []
  records.facts.services.watch((_, service) => versions.push(service?.version))
  putService(records, 'web', { version: 2 })
  putService(records, 'web', { version: 1 }, previousKey('web'))
  t.deepEqual([versions, records.facts.rows.get(previousKey('web'))?.version], [[2], 1])
})

test('only the nodes that are waited for now count as restarting', t => {
  const records = recordsOf({}, {})
  for (const id of ['n1', 'n2']) records.setRestarting(new Set([id]))
  t.deepEqual([...records.facts.nodes.values()].map(node => node.isRestarting), [undefined, true])
})

test('another node whose disk has failed is down with its tasks, but this node is only marked', t => {
  const records = recordsOf({}, {}, {}, { hidden: true })
  for (const n of [1, 2, 3]) putTask(records, `web.${n}@n${n}`, `t${n}`)
  for (const n of [2, 3]) putEndpoint(records, `n${n}/1`)
  const view = () => ({
    alive: [...records.facts.nodes.values()].filter(node => node.isAlive).map(node => node.id).sort().join(),
    marked: [...records.facts.nodes.values()].filter(node => node.isSuspended).map(node => node.id).join(),
    working: ['n1', 'n2', 'n3', 'n4', 'n5'].filter(id => records.isWorking(id)).join(),
    hidden: [...records.facts.tasks.values()].filter(task => task.isHidden).map(task => task.id).join(),
    endpoints: records.endpointsOf('net').map(({ key }) => key).sort().join(),
  })
  const healthy = view()
  t.deepEqual(healthy, { alive: 'n1,n2,n3', marked: '', working: 'n1,n2,n3', hidden: '', endpoints: 'n2/1,n3/1' })
  records.setSuspended(['n1', 'n3'], 'n1')
  records.setSuspended(['n1', 'n2'], 'n1')
  putEndpoint(records, 'n2/2')
  t.deepEqual(view(), { alive: 'n1,n3', marked: 'n1', working: 'n3', hidden: 't2', endpoints: 'n3/1' })
  put(records, 'endpoint', 'n2/2', null)
  records.setSuspended([], 'n1')
  t.deepEqual(view(), healthy)
  t.deepEqual([...tasksOf(records, 'n2').keys()], ['t2'])
})

test('frames go to the local address of a node while gossip does, and over IPv6 only from an IPv6-only node', t => {
  const records = recordsOf({ ...NAT, address6: 'fd00::1' }, {})
  let changes = 0
  records.dataAddresses.watch(() => changes += 1)
  changes = 0
  const current = () => [...records.dataAddresses.values()].map(one => one.current)
  t.deepEqual(current(), ['192.0.2.1', '192.0.2.2'])
  records.setLocalPaths(new Map([[NAT.meshAddress, NAT.localAddress]]))
  t.deepEqual(current(), ['10.0.0.1', '192.0.2.2'])
  records.setFamily(6)
  t.deepEqual([current(), changes], [['fd00::1', '192.0.2.2'], 2])
})

test('the addresses that a node binds and advertises', t => {
  const { nodes } = recordsOf({ ...NAT, address6: 'fd00::1' }, {})
  const [dual, plain] = nodes.values()
  t.deepEqual([localAddressesOf(dual), localAddressesOf(undefined)], [['10.0.0.1', '10.0.1.1', 'fd00::1'], []])
  t.deepEqual([allAddressesOf(dual).length, allAddressesOf(plain)], [5, ['192.0.2.2']])
  t.deepEqual([[dual, 4], [dual, 6], [plain, 6]].map(([node, family]) => meshAddressFor(node, family).host),
    ['198.51.100.1', 'fd00::1', '192.0.2.2'])
})

test('half of the voters are no majority', t => {
  const records = recordsOf({}, {}, { hidden: true })
  t.deepEqual([[], ['n1', 'n2', 'n3'], ['n1', 'n3'], ['n1', 'n3', 'n4']].map(voters => {
    putVoters(records, voters)
    return lacksMajority(records)
  }), [false, false, true, true])
})

test('the level in use is the highest that a stored object needs', t => {
  const floating = { constraints: [], createdAt: 1, updatedAt: 1 }
  const spec = { name: 'p', targets: [{}], egress: [{ peers: [{ fqdn: 'example.com' }], ports: [] }] }
  for (const [fill, level] of [
    [records => [putEndpoint(records, 'n1/1'), putService(records, 'web'), putSettings(records, {})], 1],
    [records => put(records, 'policy', 'p', { spec, version: 1, createdAt: 1, updatedAt: 1 }), FEATURES.fqdn],
    [records => putEndpoint(records, 'n1/1', { permitted: ['10.0.0.9'] }), FEATURES.permittedAddresses],
    [records => put(records, 'cluster', 'floating/192.0.2.9', floating), FEATURES.floatingAddresses],
    [records => put(records, 'cluster', 'floating/192.0.2.9', { ...floating, onPartition: 'continue' }),
      FEATURES.floatingWithoutMajority],
  ]) {
    const records = recordsOf()
    fill(records)
    t.is(levelInUse(records), level)
  }
})

test('a new object starts above the highest version that was removed from its table', t => {
  const records = recordsOf()
  const retire = (version?: number): number => {
    for (const write of retireVersion(records, 'secret', version)) records.apply({ ...write, stamp: 1n })
    return firstVersionIn(records, 'secret')
  }
  t.deepEqual([undefined, 5, 3, 6].map(retire), [2, 6, 6, 7])
  t.deepEqual([retireVersion(records, 'secret', 6), firstVersionIn(records, 'config')], [[], 1])
})

test('the kinds decide who writes a row, and which tables are owned, large or agreed', t => {
  const names = holds => SHARED_TABLES.filter(holds).map(({ name }) => name).sort().join(' ')
  t.is(names(({ owned }) => owned), 'endpoint node ports request restarts sealing subnets task')
  t.is(names(({ allowsLarge }) => allowsLarge), 'policy service')
  t.is(AGREED_TABLES.toSorted().join(' '), 'cluster config network node-spec policy rollout secret service')
  t.deepEqual(
    [['cluster', 'keyring'], ['cluster', 'keyring2'], ['epochs', 'n1/']].map(([table, key]) =>
      writerOf({ table, key })
    ), ['manager', 'majority', 'node'],
  )
})

test('rows of earlier releases get defaults, and invalid ones are not used', t => {
  const records = recordsOf()
  putNetwork(records, 'net')
  const network = records.networks.get('net')
  t.like(network, { attachable: true, internal: false, encrypted: undefined })
  t.true(decodeRow(networkRow, encodeRow({ sealed: { ...network, stamp: 0 } })).encrypted)
  const subnets = (cidr: string, cidr6: string) =>
    decodeRow(subnetsRow, encodeRow({ subnets: [{ cidr, reason: '' }], subnets6: [{ cidr: cidr6, reason: '' }] }))
    !== null
  t.deepEqual([subnets('10.0.0.0/8', 'fd00::/8'), subnets('x', 'fd00::/8'), subnets('10.0.0.0/8', 'x')], [true, false,
    false])
  t.is(decodeRow(portsRow, Buffer.from('{"ports":[],"a":"\xff"}', 'latin1')), null)
  putNode(records, 'n1', { address: 'no address' })
  t.is(records.nodes.size, 0)
})
