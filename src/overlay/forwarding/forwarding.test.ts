// Plain values become forwarding tables, without a daemon. The workers are fakes that check each use of a TAP.
// alone: one test sweeps the process's table of VTEP numbers
import test from 'ava'
import { formatIpv4, macOfAddress, parseIpv4 } from '../../base/text.ts'
import { wholeUpdate } from '../../path/fib/editor.ts'
import { HEAD_SEED, MEMBERS_MAX } from '../../path/fib/image.ts'
import { HANDLES_KEPT_MIN, UNKNOWN_VTEP, vtepNumber, vtepText } from '../../path/vtep-numbers.ts'
import { TrafficTable } from '../workers/traffic.ts'
import { Forwarding } from './forwarding.ts'
import { type Network, type Port, type Remote, type Vtep, vtepKey } from './values.ts'
import { describeNetwork, fakeTap, FakeWorkers } from './workers.test-kit.ts'

const NETWORK: Network = { vni: 4097, mtu: 1450, subnet: '10.0.0.0/8', gateway: '10.0.1.1', isStrict: true }
const [HERE, THERE, VIP] = ['10.0.1.2', '10.0.1.3', '10.0.1.100']
const PEER: Vtep = { address: '192.168.56.12', port: 4789 }

const endpoint = (address: string) => ({ network: 'red', address, mac: macOfAddress(parseIpv4(address)) })
const port = (address: string, slot = 0): Port => ({ ...endpoint(address), slot, netns: 'web', device: 'eth0' })
const remote = (address: string, vtep = PEER): Remote => ({ ...endpoint(address), vtep })

function host(more: object = {}) {
  const workers = { datapath: new FakeWorkers(), traffic: new TrafficTable(1), ...more }
  const forwarding = new Forwarding(workers)
  forwarding.networks.set('red', NETWORK)
  /** Publishes, and returns where the workers send packets for these addresses. */
  const places = (...addresses: string[]): (string | null)[] | undefined => {
    forwarding.publish()
    return describeNetwork(workers.datapath.tables, NETWORK.vni, addresses)?.byAddress
  }
  const attach = (id: number, value: Port) => {
    const tap = fakeTap()
    forwarding.taps.set(id, tap)
    forwarding.ports.set(id, value)
    return tap
  }
  return { attach, forwarding, places, workers }
}

test('a port, a remote and a VIP reach the workers in one update, and no change is no update', t => {
  const { attach, forwarding, places, workers } = host()
  attach(1, port(HERE))
  forwarding.remotes.set('b', remote(THERE))
  const backends = [HERE, THERE].map(address => ({ address, weight: 1 }))
  forwarding.services.set('web', { network: 'red', vip: VIP, scheduler: 'rr', backends })
  t.deepEqual(places(HERE, THERE), ['slot 0 balanced', '192.168.56.12:4789 balanced'])
  t.regex(places(VIP)![0]!, /^service 0 \[10\.0\.1\.2 .* slot 0, 10\.0\.1\.3 .* 192\.168\.56\.12:4789\]$/)
  t.deepEqual([workers.datapath.updates.length, forwarding.generation], [1, 1])
  forwarding.publish({ force: true })
  t.is(workers.datapath.generation, 2)
})

test('values wait for their network, leave with it, and return in another row', t => {
  const { attach, forwarding, places, workers } = host()
  forwarding.networks.delete('red')
  const tap = attach(1, port(HERE))
  forwarding.remotes.set('b', remote(THERE))
  forwarding.staticVteps.set(vtepKey('red', '192.168.56.20'), { network: 'red', address: '192.168.56.20', port: 4789 })
  forwarding.services.set('web', { network: 'red', vip: VIP, scheduler: 'rr', backends: [] })
  for (const index of [0, 1]) {
    t.is(places(), undefined)
    t.deepEqual([workers.datapath.ports.size, forwarding.members(), forwarding.placedServices.size], [0, [], 0])
    forwarding.networks.set('red', NETWORK)
    t.deepEqual(places(HERE, THERE, VIP), ['slot 0', '192.168.56.12:4789', 'service 0 []'])
    t.deepEqual([forwarding.placedNetworks.get('red')!.index, forwarding.members().length], [index, 2])
    forwarding.networks.delete('red')
    forwarding.networks.set('blue', { ...NETWORK, vni: 1 })
  }
  t.is(places(), undefined)
  const blue = describeNetwork(workers.datapath.tables, 1, [HERE, THERE, VIP])
  t.deepEqual([blue.members, blue.ports, blue.byAddress, tap.closes], [[], [], [null, null, null], 0])
})

test('a TAP is closed once, when it is deleted, whether or not the workers got it', t => {
  const { attach, forwarding, places, workers } = host()
  const given = attach(1, port(HERE))
  forwarding.publish()
  forwarding.ports.delete(1)
  t.deepEqual([places(HERE), given.closes], [[null], 0])
  const kept = attach(2, port(HERE))
  forwarding.taps.clear()
  t.deepEqual([places(HERE), given.closes, kept.closes], [[null], 1, 1])
  workers.datapath.stop()
  t.deepEqual([given.closes, kept.closes], [1, 1])
})

test('a new port can take the slot of one that is removed in the same update', t => {
  const { attach, forwarding, places, workers } = host()
  const first = attach(1, port(HERE))
  forwarding.publish()
  const second = attach(2, port(THERE))
  forwarding.ports.delete(1)
  forwarding.taps.delete(1)
  t.deepEqual([places(HERE, THERE), first.closes], [[null, 'slot 0'], 1])
  t.is(workers.datapath.ports.get(0), second)
})

test('new workers get whole tables, and no TAP that the old ones have closed', t => {
  const { attach, forwarding, places, workers } = host()
  const old = attach(1, port(HERE))
  forwarding.remotes.set('b', remote(THERE))
  forwarding.publish()
  workers.datapath.stop()
  workers.datapath = new FakeWorkers()
  t.deepEqual(places(HERE, THERE), [null, '192.168.56.12:4789'])
  forwarding.taps.set(1, fakeTap())
  t.deepEqual([places(HERE), old.closes], [['slot 0'], 1])
})

test('resumed tables stay until the first publish(), which saves its update before it sends it', t => {
  const earlier = host()
  earlier.attach(1, port(HERE))
  earlier.forwarding.remotes.set('b', remote(THERE))
  earlier.forwarding.publish()
  const { generation, words } = earlier.workers.datapath.tables
  const ports = [{ slot: 0, tap: fakeTap() }]
  const saves: unknown[] = []
  const { attach, forwarding, places, workers } = host({ resumed: { words, ports }, save({ update }) {
    saves.push([update.isWhole, this.datapath.updates.length])
    this.resumed = null
  } })
  const { datapath } = workers
  datapath.publish(wholeUpdate(words), { attached: ports, closed: [], detached: [] })
  const duplicate = attach(1, port(HERE))
  forwarding.prepare()
  t.deepEqual([datapath.updates.length, ports[0]!.tap.closes, saves], [1, 0, []])
  t.deepEqual([places(HERE, THERE), ports[0]!.tap.closes, saves], [['slot 0', null], 1, [[true, 1]]])
  t.is(datapath.ports.get(0), duplicate)
  t.deepEqual([datapath.generation, datapath.tables.words[HEAD_SEED]], [generation + 1, words[HEAD_SEED]])
})

test('a host is a VTEP while it has a remote, and the newest description of it applies', t => {
  const { forwarding, places } = host()
  forwarding.remotes.set('old', { ...remote(HERE, { ...PEER, version: 1n }), promiscuous: true })
  forwarding.remotes.set('new', remote(THERE, { ...PEER, port: 4790, version: 2n }))
  t.deepEqual(places(HERE), ['192.168.56.12:4790 p'])
  forwarding.remotes.delete('new')
  t.deepEqual(places(HERE, THERE), ['192.168.56.12:4789 p', null])
  forwarding.remotes.set('old', remote(HERE, { ...PEER, address: '192.168.56.13' }))
  t.deepEqual([places(HERE), forwarding.members().length], [['192.168.56.13:4789'], 1])
  forwarding.remotes.clear()
  t.deepEqual([places(HERE), forwarding.members()], [[null], []])
})

test('of two remotes with one address the lower key gets it, unless they have ranks', t => {
  const { forwarding, places } = host()
  forwarding.remotes.set('b', remote(THERE, { ...PEER, address: '192.168.56.13' }))
  forwarding.remotes.set('a', remote(THERE))
  t.deepEqual(places(THERE), ['192.168.56.12:4789'])
  forwarding.remotes.set('a', { ...remote(THERE), rank: 'c' })
  t.deepEqual(places(THERE), ['192.168.56.13:4789'])
})

test('a remote with a multicast MAC is left out, and counted', t => {
  const { forwarding, places } = host()
  forwarding.remotes.set('b', { ...remote(THERE), mac: '03:42:0a:00:01:03' })
  t.deepEqual([places(THERE), forwarding.members(), forwarding.leftOut.damaged], [[null], [], 1])
  forwarding.remotes.set('b', remote(THERE))
  t.deepEqual([places(THERE), forwarding.leftOut.damaged], [['192.168.56.12:4789'], 0])
})

test('a remote is unreachable until there is space for its VTEP', t => {
  const { forwarding, places } = host()
  // Spread over networks, because the VTEPs of one network are a linked list.
  for (let n = 0; n < MEMBERS_MAX; n++) {
    const vtep = { network: `net${n % 128}`, address: formatIpv4(0x0b000000 + n), port: 4789 }
    forwarding.networks.set(vtep.network, { ...NETWORK, vni: 1 + n % 128 })
    forwarding.staticVteps.set(vtepKey(vtep.network, vtep.address), vtep)
  }
  forwarding.remotes.set('b', remote(THERE))
  t.deepEqual([places(THERE), forwarding.leftOut.members, forwarding.reachableRemotes()], [['nowhere'], 1, []])
  forwarding.staticVteps.delete(vtepKey('net0', '11.0.0.0'))
  t.deepEqual([places(THERE), forwarding.leftOut.members], [['192.168.56.12:4789'], 0])
})

test('the numbers of IPv6 VTEPs are kept while they are in use', t => {
  const { forwarding } = host()
  forwarding.remotes.set('b', remote(THERE, { ...PEER, address: 'fd00::1' }))
  forwarding.staticVteps.set(vtepKey('red', 'fd00::2'), { network: 'red', address: 'fd00::2', port: 4789 })
  const numbers = Array.from({ length: HANDLES_KEPT_MIN }, (_, n) => vtepNumber(`fd00::${(n + 1).toString(16)}`))
  forwarding.publish({ otherAddresses: () => ['fd00::3'] })
  t.deepEqual(numbers.slice(0, 4).map(vtepText), ['fd00::1', 'fd00::2', 'fd00::3', UNKNOWN_VTEP])
})
