// What is published to the packet workers and the other nodes, and when.
import test from 'ava'
import { LimitError } from '../../../base/errors.ts'
import { formatIpv4 } from '../../../base/text.ts'
import {
  MEMBER_SEALED, MEMBERS_MAX, NETWORK_MTU, NETWORK_STRICT, PORT_ADDRESS, PORT_MAC_LOW,
} from '../../../path/fib/image.ts'
import { membersOf } from '../../../path/fib/rows.test-kit.ts'
import { findMember, findNetwork, memberWord, networkWord, portWord } from '../../../path/fib/tables.ts'
import { describeNetwork, fakeTap, FakeWorkers, TestNode } from './node.test-kit.ts'

const [RED, BLUE] = [4097, 4098]
const [TWO, THREE] = ['192.168.56.12', '192.168.56.13']

/** "red" belongs to the cluster, and "blue" too unless `scope` is local. */
function member(scope = 'swarm'): TestNode {
  const node = new TestNode().join()
  node.network('red', RED)
  node.network('blue', BLUE, { scope })
  node.node('n2', TWO)
  return node
}

const members = (node: TestNode) => [RED, BLUE].map(vni => describeNetwork(node.tables, vni).members)
const placeOf = (node: TestNode, address: string, vni = RED) =>
  describeNetwork(node.tables, vni, [address]).byAddress[0]
const addVtep = (node: TestNode, address: string, over = {}) =>
  node.state.vteps.add({ address, port: 4789, network: null, remoteChecksum: false, ...over })

test('networks of the cluster are strict, and none is without a cluster', t => {
  const node = member('local')
  const strict = () => [RED, BLUE].map(vni => networkWord(node.tables, findNetwork(node.tables, vni), NETWORK_STRICT))
  t.deepEqual(strict(), [1, 0])
  node.state.set({ link: null })
  t.deepEqual(strict(), [0, 0])
})

test('endpoints count only in networks of the cluster that this node has, and only those of other live nodes', t => {
  const node = member('local')
  node.node('me', '192.168.56.11')
  node.node('n3', THREE, {}, { hidden: true })
  for (const [key, network] of [['n2/1', 'green'], ['n2/2', 'blue'], ['n3/1', 'red'], ['n4/1', 'red'],
    ['me/1', 'red']]) {
    node.endpoint(key, network, '10.0.1.8')
  }
  t.deepEqual([members(node), placeOf(node, '10.0.1.8'), placeOf(node, '10.0.1.8', BLUE)], [[[], []], null, null])
})

test('a node is a VTEP of the networks that it has endpoints in', t => {
  const node = member()
  node.node('n3', THREE, { port: 4790, remoteChecksum: true })
  node.endpoint('n2/1', 'red', '10.0.1.2')
  node.endpoint('n2/2', 'red', '10.0.1.3')
  node.endpoint('n3/1', 'blue', '10.0.1.4', { promiscuous: true })
  node.endpoint('n3/2', 'blue', '10.0.1.5')
  t.deepEqual(members(node), [[`${TWO}:4789 m`], [`${THREE}:4790 p c m`]])
  for (const key of ['n2/1', 'n2/2', 'n3/1']) node.put('endpoint', key, null)
  t.deepEqual(members(node), [[], [`${THREE}:4790 c m`]])
})

test('an IPv6 VTEP takes 20 bytes from the networks that it serves, and an IPv6-only node from all of the cluster', t => {
  const node = member('local')
  const mtus = () => [RED, BLUE].map(vni => networkWord(node.tables, findNetwork(node.tables, vni), NETWORK_MTU))
  addVtep(node, 'fd00::1', { network: 'blue' })
  t.deepEqual([members(node), mtus()], [[[], ['fd00::1:4789 p']], [1450, 1430]])
  node.state.vteps.delete(node.state.vteps.list()[0])
  node.state.set({ hasIpv6Nodes: true })
  t.deepEqual(mtus(), [1430, 1450])
  node.state.set({ pathMtu: 1400 })
  t.deepEqual(mtus(), [1330, 1350])
})

test('a local endpoint has an address before all others, and then the row that was written first', t => {
  const node = member()
  node.node('n3', THREE)
  node.endpoint('n2/1', 'red', '10.0.1.8', {}, { stamp: 16n })
  node.endpoint('n3/1', 'red', '10.0.1.8', {}, { stamp: 15n })
  t.is(placeOf(node, '10.0.1.8'), `${THREE}:4789 m`)
  node.run(1, 5, 'red', '10.0.1.8')
  node.state.taps.set(1, fakeTap())
  t.is(placeOf(node, '10.0.1.8'), 'slot 5')
  node.state.taps.delete(1)
  node.endpoint('n3/1', 'red', '10.0.1.8', {}, { stamp: 16n })
  t.is(placeOf(node, '10.0.1.8'), `${TWO}:4789 m`, 'with equal stamps, the lower node ID')
  node.put('endpoint', 'n2/1', null)
  t.is(placeOf(node, '10.0.1.8'), `${THREE}:4789 m`)
})

test('VTEPs that were added by hand accept any source, but a node only those that the cluster lists', t => {
  const node = member('local')
  addVtep(node, TWO, { port: 9 })
  addVtep(node, THREE, { network: 'red', port: 4790 })
  addVtep(node, THREE)
  node.endpoint('n2/1', 'red', '10.0.1.2')
  t.deepEqual(members(node), [[`${TWO}:4789 m`, `${THREE}:4790 p`], [`${TWO}:9 p`, `${THREE}:4789 p`]])
})

test('an endpoint with a multicast MAC is left out, and reported once', t => {
  const node = member()
  node.endpoint('n2/1', 'red', '10.0.1.8', { mac: '03:42:0a:00:01:08' })
  t.deepEqual([placeOf(node, '10.0.1.8'), members(node)], [null, [[], []]])
  t.deepEqual(node.warnings, [{ leftOut: { members: 0, damaged: 1, services: 0 } }])
})

test('in full tables, a VTEP that is added by hand displaces a node until there is space again', t => {
  const node = member()
  const networks = Array.from({ length: 256 }, (_, n) => `local${n}`)
  networks.forEach((id, n) => node.network(id, n + 1, { scope: 'local' }))
  node.state.networks.delete(node.state.networks.get('blue'))
  node.state.networks.delete(node.state.networks.get('local255'))
  // 255 local networks and "red".
  for (let n = 1; n < MEMBERS_MAX / 256; n++) addVtep(node, formatIpv4(0x0b000000 + n))
  for (const network of networks.slice(0, 255)) addVtep(node, THREE, { network })
  node.endpoint('n2/1', 'red', '10.0.1.8')
  t.deepEqual([placeOf(node, '10.0.1.8'), node.tables.memberCount, node.warnings], [`${TWO}:4789 m`, MEMBERS_MAX, []])
  addVtep(node, THREE, { network: 'red' })
  t.is(placeOf(node, '10.0.1.8'), 'nowhere')
  t.is(membersOf(node.tables, findNetwork(node.tables, RED)).length, MEMBERS_MAX / 256)
  t.like(node.warnings, [{ leftOut: { members: 1 } }])
  node.state.vteps.delete(node.state.vteps.list()[0])
  t.is(placeOf(node, '10.0.1.8'), `${TWO}:4789 m`)
})

test('a renumbered endpoint has its new addresses in its port and in its row', t => {
  const node = member()
  node.run(1, 0, 'red', '10.0.1.8')
  node.state.taps.set(1, fakeTap())
  t.is(portWord(node.tables, 0, PORT_ADDRESS), 0x0a000108)
  node.state.updateEndpoint(node.state.endpoints.get(1), { address: '10.0.1.9', mac: '02:42:0a:00:01:09' })
  t.deepEqual([PORT_ADDRESS, PORT_MAC_LOW].map(which => portWord(node.tables, 0, which)), [0x0a000109, 0x0a000109])
  t.is(node.state.link.records.endpoints.get('me/1').address, '10.0.1.9')
})

test('after a restart, rows of awaited tasks stay as they are and others are deleted', t => {
  const node = member()
  node.run(1, 0, 'red', '10.0.1.8')
  node.state.awaited.set('local1', true)
  node.endpoint('me/1', 'red', '10.0.1.8', { task: 'local1', taskId: 'local1' })
  node.endpoint('me/2', 'red', '10.0.1.9')
  node.publisher.publish()
  t.deepEqual(node.writes, [{ table: 'endpoint', key: 'me/2', value: null }])
})

test('local changes of one turn are one update, and no change is none', async t => {
  const node = member()
  const { updates } = node.tunnel.datapath
  for (const portId of [1, 2]) {
    node.run(portId, portId, 'red', `10.0.1.${portId + 1}`)
    node.state.taps.set(portId, fakeTap())
  }
  t.false(node.publisher.isCurrent)
  await Promise.resolve()
  t.deepEqual([updates.length, node.tunnel.datapath.ports.size, node.publisher.isCurrent], [1, 2, true])
  node.state.networks.update(node.state.networks.get('red'), { lastGiven: 5 })
  node.publisher.publish()
  t.deepEqual([updates.length, node.publisher.generation], [1, 1])
})

test('the update for one endpoint does not grow with the number of endpoints', t => {
  const node = member()
  for (let n = 0; n < 1500; n++) node.endpoint(`n2/${n}`, 'red', formatIpv4(0x0a010000 + n))
  node.publisher.publish()
  node.endpoint('n2/1500', 'red', '10.2.0.1')
  node.publisher.publish()
  t.true(node.tunnel.datapath.updates.at(-1).blocks.length < 200)
})

test('each node starts with a turn of its own, and one that is gone has none', t => {
  t.deepEqual(['a', 'c', 'd'].map(id => {
    const node = new TestNode().join(id)
    for (const other of ['c', 'a', 'b', 'd']) node.node(other, TWO, {}, { hidden: other === 'b' })
    return [node.tables.firstTurn, node.publisher.tablesOf(2).firstTurn]
  }), [[0, 2], [1, 3], [2, 4]])
})

test('simulated packets need no encryption where the worker has a key', t => {
  const node = member()
  node.state.networks.update(node.state.networks.get('red'), { encrypted: true })
  node.node('n3', THREE)
  node.endpoint('n2/1', 'red', '10.0.1.2')
  node.endpoint('n3/1', 'red', '10.0.1.3')
  node.publisher.publish()
  node.state.link.sealing.tunnels = () => [{ vni: RED, address: 0xc0a8380c, outbound: {}, inbound: [] }]
  node.publisher.publishKeys()
  const sealed = tables => [0xc0a8380c, 0xc0a8380d].map(address =>
    memberWord(tables, findMember(tables, findNetwork(tables, RED), address | 0), MEMBER_SEALED))
  t.deepEqual([sealed(node.publisher.tablesOf(0)), sealed(node.tables), node.publisher.generation], [[0, 1], [1, 1], 2])
})

test('new workers get whole tables, and no TAP that the old ones have closed', t => {
  const node = member()
  const tap = fakeTap()
  node.endpoint('n2/1', 'red', '10.0.1.2')
  node.run(1, 0, 'red', '10.0.1.8')
  node.state.taps.set(1, tap)
  node.publisher.publish()
  node.tunnel.datapath.stop()
  node.tunnel.datapath = new FakeWorkers()
  t.deepEqual([placeOf(node, '10.0.1.2'), placeOf(node, '10.0.1.8')], [`${TWO}:4789 m`, null])
  node.state.taps.clear()
  node.publisher.publish()
  t.is(tap.closes, 1)
})

test('full cluster tables hold up only new rows, which are written when there is space', t => {
  const node = member()
  const { link, taps } = node.state
  const { write } = link
  const attach = (portId: number) => {
    node.run(portId, portId, 'red', `10.0.1.${portId}`)
    taps.set(portId, fakeTap())
  }
  const announced = () => node.tables && [...link.records.endpoints.keys()]
  attach(2)
  t.deepEqual(announced(), ['me/2'])
  link.write = writes => {
    if (writes.some(({ value }) => value !== null)) throw new LimitError('the cluster tables are full')
    write(writes)
  }
  attach(3)
  taps.delete(2)
  t.deepEqual([announced(), placeOf(node, '10.0.1.3'), node.warnings.length], [[], 'slot 3', 1])
  link.write = write
  t.deepEqual(announced(), ['me/3'])
})

test("the previous daemon's ingress row stays while the resumed tables are in force", t => {
  const node = member()
  Object.assign(node.tunnel, { resumed: { ports: [] } })
  node.endpoint('me/7', 'red', '10.0.1.7', { taskId: 'ingress' })
  node.endpoint('me/8', 'red', '10.0.1.8')
  node.publisher.publish()
  node.publisher.publish()
  t.deepEqual(node.writes.splice(0), [{ table: 'endpoint', key: 'me/8', value: null }])
  node.publisher.release()
  t.deepEqual(node.writes, [{ table: 'endpoint', key: 'me/7', value: null }])
})
