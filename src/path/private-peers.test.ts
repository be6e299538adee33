import test from 'ava'
import { parseIpv4 } from '../base/text.ts'
import { MemoryQueue } from '../kernel/io/memory-wire.ts'
import { makeRule } from './faults/faults.test-kit.ts'
import { PlaneFaults } from './faults/plane-faults.ts'
import { payloadOf, udpFrame } from './frames.test-kit.ts'
import { Lab } from './lab.test-kit.ts'
import { adoptPrivatePeers } from './plane.ts'
import { sendProbes } from './probes.ts'

const LOCAL = parseIpv4('172.30.0.12')

/** Host `own` with task a, and a peer with task b whose local address is LOCAL. */
function site() {
  const lab = new Lab({ strict: true })
  const [own, peer] = [lab.host(0), lab.host(1)]
  const [a, b] = [own.addEndpoint('10.0.1.2'), peer.addEndpoint('10.0.1.3')]
  const privateWire = new MemoryQueue()
  lab.share()
  lab.network.set(LOCAL | 0, privateWire)
  b.send(udpFrame(b, a, payloadOf(20)))
  own.waiter.wait = () => 0
  lab.run()
  delete own.waiter.wait
  const { octets } = own.underlay.inbound.shift()
  return {
    lab, own, peer,
    adopt: (isUsed: boolean) => adoptPrivatePeers(own.plane, [{ advertised: peer.address, local: LOCAL, isUsed }]),
    accepts(source: number): boolean {
      own.receive(octets, source)
      lab.run()
      return a.takeAll().length === 1
    },
    /** How many copies of a frame go to the advertised and to the local address. */
    send(): number[] {
      a.send(udpFrame(a, b, payloadOf(20)))
      lab.run()
      return [b.takeAll().length, Number(privateWire.shift() !== undefined)]
    },
  }
}

test('a local address is accepted only while it is listed, even if its flow is cached', t => {
  const { accepts, adopt, own, peer } = site()
  const sources = [peer.address, LOCAL, LOCAL, LOCAL + 1]
  t.deepEqual(sources.map(accepts), [true, false, false, false])
  adopt(false)
  t.deepEqual(sources.map(accepts), [true, true, true, false])
  adoptPrivatePeers(own.plane, [])
  t.deepEqual(sources.map(accepts), [true, false, false, false])
  t.deepEqual(own.drops(), { unknown_vtep: 7 })
})

test('frames go to the local address while it is used, also after a table update', t => {
  const { adopt, own, send } = site()
  adopt(false)
  t.deepEqual(send(), [1, 0])
  adopt(true)
  t.deepEqual(send(), [0, 1])
  own.adopt()
  t.deepEqual(send(), [0, 1])
  adopt(false)
  t.deepEqual(send(), [1, 0])
})

test('a static VTEP at the local address still works', t => {
  const { accepts, adopt, own } = site()
  own.rows.networks[0].strict = false
  own.rows.remotes = []
  own.rows.members = []
  own.addMember(LOCAL)
  adopt(true)
  t.true(accepts(LOCAL))
})

test('a tunnel probe is reported with its real source', t => {
  const { adopt, lab, own, peer } = site()
  adopt(true)
  sendProbes(peer.plane, own.address, 4789, 0, [payloadOf(20)], 0, false)
  own.receive(own.underlay.inbound.shift().octets, LOCAL)
  lab.run()
  t.is(own.plane.probes.source[0], LOCAL | 0)
})

test('an injected partition also cuts the local address', t => {
  const { accepts, adopt, own, peer, send } = site()
  const faults = new PlaneFaults(own.plane, 0, 0)
  faults.set([makeRule({ addresses: [peer.address], isPartition: true, lossShare: 1 })])
  adopt(true)
  faults.follow()
  t.deepEqual([accepts(LOCAL), accepts(peer.address), send()], [false, false, [0, 0]])
})
