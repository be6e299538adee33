// Encrypted networks through the whole in-memory switch, with the real cipher.
import { execFileSync } from 'node:child_process'
import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { join } from 'node:path'
import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { makeRandom, pick } from '../../base/prng.ts'
import { makeRing } from '../../cluster/identity/keyring.ts'
import { KeyHolder } from '../../cluster/sealing/key-holder.ts'
import { deriveNetworkKey, deriveTunnelKey } from '../../cluster/sealing/keys.ts'
import { AesOcb } from '../../kernel/libcrypto.ts'
import { reversed, TCP } from '../../wire/translate.test-kit.ts'
import { breathe } from '../engine.ts'
import { payloadOf, udpFrame } from '../frames.test-kit.ts'
import { Lab, VNI } from '../lab.test-kit.ts'
import { offloaded, packetOf, received, scene } from '../lb/translate.test-kit.ts'
import { specOf, superFrame } from '../offload/superpacket.test-kit.ts'
import { adoptPrivatePeers } from '../plane.ts'
import { Sealing } from './associations.ts'
import { REASSEMBLED_MAX } from './reassembly.ts'
import { admit, makeReplayWindows, REPLAY_WINDOW_RECORDS } from './replay-window.ts'

const { privateKey } = generateKeyPairSync('ed25519')
const RING = makeRing([1, 2, 3].map(n => payloadOf(32, n)), 0)
const KEY = deriveNetworkKey(privateKey, RING, 'net', '2026-01-01T00:00:00.000Z')
const ENDS = [{ node: 'one', salt: '11'.repeat(16) }, { node: 'two', salt: '22'.repeat(16) }]
const MTU = 1416
const SOURCE_PORTS = 4
const hex = octets => Buffer.from(octets).toString('hex')
const dropped = host => Object.values(host.drops()).reduce((sum, count) => sum + count, 0)

function association(from, to, key = KEY) {
  const derived = deriveTunnelKey(key, from, to)
  return { id: hex(derived.key), ...derived, windows: makeReplayWindows(2 * SOURCE_PORTS) }
}

function startWorker({ plane }, worker = 0) {
  plane.sealing = new Sealing({ ring: plane.ring, cipher: new AesOcb(plane.ring), counters: plane.counters, worker,
    sourcePorts: SOURCE_PORTS })
}

/** Task a on the near host, b on the far one. */
function sealedLab(inbound = association(...ENDS)) {
  const lab = new Lab({ mtu: MTU, strict: true, isSealed: true })
  const [near, far] = lab.hosts
  const [a, b] = [near.addEndpoint('10.0.1.11'), far.addEndpoint('10.0.1.12')]
  lab.share()
  const roomAt = near.plane.ring.reserved[0]
  lab.hosts.forEach(host => startWorker(host))
  const sealBy = outbound => near.plane.sealing.adopt(near.plane.tables, [{ vni: VNI, address: far.address, outbound, inbound: [] }])
  sealBy(association(...ENDS))
  far.plane.sealing.adopt(far.plane.tables, [{ vni: VNI, address: near.address, outbound: null, inbound: [inbound] }])
  return {
    lab, near, far, a, b, sealBy,
    small: (sourcePort = 5000) => ({ octets: udpFrame(a, b, Buffer.from('nobody else may read this'), { sourcePort }) }),
    large: (segments = 40, over = {}) => superFrame(specOf({ size: 1300, segments, ...over }), a, b),
    restartNear(worker) {
      near.plane.ring.reserved[0] = roomAt
      startWorker(near, worker)
    },
    /** The datagrams that these frames produce on the wire. */
    wire(...frames) {
      for (const frame of frames) a.port.inbound.push({ octets: frame.octets, vnetHeader: frame.header, source: 0, tos: 0, flow: 0 })
      while (a.port.inbound.length > 0) breathe(near.plane, near.waiter, 0)
      return Array.from({ length: far.underlay.inbound.length }, () => far.underlay.inbound.shift().octets)
    },
    /** The frames that b receives from these datagrams. */
    arrive(datagrams, source = near.address) {
      for (const datagram of datagrams) far.receive(datagram, source)
      lab.run()
      return b.takeAll().map(hex)
    },
  }
}

test('datagrams match another implementation of docs/reference/wire-formats.md, and its datagrams decrypt', t => {
  const { a, arrive, b, large, near, small, wire } = sealedLab()
  const eachTail = Array.from({ length: 16 }, (_, n) => [{ octets: udpFrame(a, b, payloadOf(100 + n)) }, n])
  const cases = [...eachTail, [small(7), 2 ** 32 - 1], [large(), 2 ** 32], [large(20, { last: 1 }), 2 ** 48 - 1]]
    .map(([frame, sequence]) => {
      near.plane.sealing.outbound[0].sequences.fill(sequence)
      return { frame, sequence, ours: wire(frame) }
    })
  const input = JSON.stringify(cases.map(({ frame, ours, sequence }) => ({
    seed: hex(privateKey.export({ type: 'pkcs8', format: 'der' }).subarray(-32)), ring: RING.current.map(key => hex(key.octets)),
    network: KEY.network, created: KEY.createdAt, sender: ENDS[0], receiver: ENDS[1], vni: VNI, lane: ours[0][13], sequence,
    text: hex(frame.header ?? []) + hex(frame.octets), pieces: ours.length,
  })))
  const theirs = JSON.parse(execFileSync('/usr/bin/python3', [join(import.meta.dirname, 'reference.test-kit.py')], { input }))
  t.deepEqual(theirs.map(pieces => pieces.length), [...eachTail.map(() => 1), 1, 37, 18])
  t.deepEqual(cases.map(({ ours }) => ours.map(hex)), theirs)
  t.deepEqual(arrive(theirs.flat().map(text => Buffer.from(text, 'hex'))), cases.map(({ frame }) => hex(frame.octets)))
})

test('GSO packets of any length fit the underlay, are unreadable there, and arrive', t => {
  const { arrive, far, large, near, wire } = sealedLab()
  for (let segments = 1; segments <= 48; segments++) {
    const frame = large(segments, { size: MTU - 52, seed: segments })
    const datagrams = wire(frame, frame, frame, frame, frame, frame)
    t.true(datagrams.every(({ length }) => length <= 1472))
    t.false(datagrams.some(datagram => hex(datagram).includes(hex(frame.payload.subarray(0, 12)))))
    t.true(arrive(datagrams).map(text => text.slice(2 * 66)).join('') === hex(frame.payload).repeat(6), `${segments} segments`)
  }
  t.deepEqual([near.drops(), far.drops()], [{}, {}])
  t.is(far.count('octets.underlay_in'), near.count('octets.underlay_out'))
  t.is(far.count('frames.underlay_in'), far.count('frames.tap_out') + far.count('records.pieces_joined'))
})

test('pieces arrive in any order, between those of other records, and the task gets the segment size', t => {
  const { b, far, lab, large, near, wire } = sealedLab()
  const frame = large()
  const random = makeRandom(1)
  const datagrams = wire(frame, frame, frame)
  while (datagrams.length > 0) far.receive(datagrams.splice(pick(random, datagrams.length), 1)[0], near.address)
  lab.run()
  for (let n = 0; n < 3; n++) t.deepEqual(Object.values(b.take()).map(hex), [hex(frame.octets), hex(frame.header)])
})

test('a congestion mark on one piece reaches the task', t => {
  const { b, far, lab, large, near, wire } = sealedLab()
  wire(large(40, { tos: 2 })).forEach((datagram, n) => far.receive(datagram, near.address, n === 7 ? 3 : 2))
  lab.run()
  t.is(b.take().octets[15], 3)
})

test('any flipped bit, and any other length, is dropped and counted, and corrupts nothing', t => {
  const { arrive, far, small, wire } = sealedLab()
  const [datagram] = wire(small())
  const flipped = Array.from({ length: datagram.length * 8 }, (_, bit) => datagram.with(bit >> 3, datagram[bit >> 3] ^ 1 << (bit & 7)))
  const bad = [...flipped, ...Array.from(datagram, (_, n) => datagram.slice(0, n)), Uint8Array.of(...datagram, 0)]
  t.deepEqual(arrive(bad), [])
  t.is(dropped(far), bad.length)
  t.is(far.count('frames.underlay_out'), 0)
  t.is(arrive([datagram]).length, 1)
})

test('a flipped bit in one piece loses its record, and each piece is counted', t => {
  const { arrive, far, lab, large, wire } = sealedLab()
  const datagrams = wire(large(20))
  for (let bit = 0; bit < 28 * 8; bit++) {
    const n = bit % datagrams.length
    t.deepEqual(arrive(datagrams.with(n, datagrams[n].with(bit >> 3, datagrams[n][bit >> 3] ^ 1 << (bit & 7)))), [], `bit ${bit}`)
    lab.advance(2000)
  }
  t.is(dropped(far), 28 * 8 * datagrams.length)
  t.is(arrive(datagrams).length, 1)
})

test('incomplete records are evicted for complete ones', t => {
  const { arrive, far, lab, large, wire } = sealedLab()
  const frame = large(20)
  for (let n = 0; n < REASSEMBLED_MAX + 5; n++) arrive(wire(frame).slice(0, 2))
  t.deepEqual(far.drops(), { sealed_incomplete: 10 })
  t.is(arrive(wire(frame)).length, 1)
  lab.advance(2000)
  t.deepEqual(far.drops(), { sealed_incomplete: 2 * (REASSEMBLED_MAX + 5) })
})

test('a replayed datagram is dropped, also by another worker', t => {
  const inbound = association(...ENDS)
  const [one, other] = [sealedLab(inbound), sealedLab(inbound)]
  const datagrams = one.wire(one.small(), one.large())
  t.is(one.arrive(datagrams).length, 2)
  for (const { arrive, far } of [one, other]) {
    t.deepEqual(arrive(datagrams), [])
    t.deepEqual(far.drops(), { sealed_replayed: datagrams.length })
  }
})

const OTHER_KEYS = {
  'another network': association(...ENDS, deriveNetworkKey(privateKey, RING, 'other', KEY.createdAt)),
  'an earlier start of the receiver': association(ENDS[0], { ...ENDS[1], salt: '33'.repeat(16) }),
  'the way back': association(ENDS[1], ENDS[0]),
}
for (const [name, other] of Object.entries(OTHER_KEYS)) {
  test(`the key of ${name} does not decrypt, whatever the header claims`, t => {
    const { arrive, far, sealBy, small, wire } = sealedLab()
    for (const outbound of [other, { ...other, id: 'renamed', spi: association(...ENDS).spi }]) {
      sealBy(outbound)
      t.deepEqual(arrive(wire(small())), [])
    }
    t.deepEqual(far.drops(), { sealed_unknown_key: 1, sealed_bad_tag: 1 })
  })
}

test('a cleartext segment does not join a GRO packet of decrypted ones, whatever its flags', t => {
  const { arrive, far, large, wire } = sealedLab()
  for (const flags of [0x08, 0x48, 0xff]) {
    const next = large(1, { sequence: 5000 + 2 * 1300 }).octets
    const sealed = wire(large(2))
    const [got, ...more] = arrive([...sealed, Uint8Array.of(flags, ...sealed[0].subarray(1, 8), ...next)])
    t.deepEqual([got.length / 2, more], [66 + 2 * 1300, []])
  }
  t.deepEqual(far.drops(), { not_sealed: 3 })
})

test('without a key nothing is sent', t => {
  const { large, near, sealBy, small, wire } = sealedLab()
  sealBy(null)
  t.deepEqual(wire(small(), large(2), large()), [])
  near.plane.sealing = null
  t.deepEqual(wire(small(), large()), [])
  t.deepEqual(near.drops(), { sealed_no_key: 4 + 41 })
})

test('no nonce is used twice with a key: across workers, returning keys, and simultaneous starts from one disk', async t => {
  const { restartNear, sealBy, small, wire } = sealedLab()
  const network = { id: KEY.network, createdAt: KEY.createdAt, use: 'served', peers: [] }
  const events = fc.array(fc.oneof(fc.integer({ min: 1, max: 99 }), fc.constantFrom('start', 'move', 'next worker', 'key back', 'peer')), { maxLength: 60, size: 'max' })
  await fc.assert(fc.property(events, history => {
    const used = new Set()
    let [holder, worker, peer] = [null, 0, 0]
    for (const event of ['start', ...history]) {
      if (event === 'start') holder = new KeyHolder([KEY], () => hex(randomBytes(16)))
      if (event === 'move') holder.restart()
      if (event === 'start' || event === 'move') restartNear(worker = 0)
      if (event === 'next worker') restartNear(++worker)
      if (event === 'key back') sealBy(null)
      // A peer may announce an old salt again.
      if (event === 'peer') peer ^= 1
      holder.step(0, [network], KEY.ring)
      const outbound = association({ node: 'one', salt: holder.saltOf(network.id) }, { node: 'two', salt: ENDS[peer].salt })
      sealBy(outbound)
      const pair = hex(outbound.key) + hex(wire(small(Number(event) || 1))[0].subarray(8, 20))
      t.false(used.has(pair))
      used.add(pair)
    }
  }), { numRuns: 100 })
})

test('the window accepts each number once, and all that are not too old', async t => {
  const header = new DataView(new ArrayBuffer(26))
  const step = fc.oneof(fc.integer({ min: -40, max: 40 }), fc.integer({ min: -4200, max: 4200 }), fc.constantFrom(4096, -4096, 2 ** 33))
  await fc.assert(fc.property(fc.constantFrom(0, 2 ** 31 - 50, 2 ** 32 - 50), fc.array(step, { maxLength: 200, size: 'max' }), (first, steps) => {
    const windows = makeReplayWindows(1)
    const seen = new Set()
    let newest = 0
    return steps.every(by => {
      const sequence = Math.max(0, Math.max(first, newest) + by)
      header.setBigUint64(12, BigInt(sequence))
      const isTaken = admit(windows, header, 0)
      const isRight = seen.has(sequence) ? !isTaken : isTaken || newest - sequence > REPLAY_WINDOW_RECORDS
      seen.add(sequence)
      newest = Math.max(newest, sequence)
      return isRight
    })
  }), { numRuns: 500 })
  t.pass()
})

test('a switch to the private address keeps the sequence numbers and the replay window', t => {
  const { arrive, far, lab, near, small, wire } = sealedLab()
  const [nearLocal, farLocal] = [0x0a640001, 0x0a640002]
  const before = wire(small())
  t.is(arrive(before).length, 1)
  lab.network.set(farLocal, far.underlay.inbound)
  adoptPrivatePeers(near.plane, [{ advertised: far.address, local: farLocal, isUsed: true }])
  const after = wire(small())
  t.notDeepEqual(after, before)
  t.is(arrive(after, nearLocal).length, 0)
  adoptPrivatePeers(far.plane, [{ advertised: near.address, local: nearLocal, isUsed: false }])
  t.is(arrive(after, nearLocal).length, 1)
  t.is(arrive(before, nearLocal).length + arrive(after).length, 0)
  t.deepEqual(far.drops(), { unknown_vtep: 1, sealed_replayed: 2 })
})

test('GSO packets of a translated IPv6 client cross an encrypted ingress network in both directions', t => {
  const { drops, host, inside, lab, outside, reply, request, task } = scene(true, {}, { mtu: MTU, isSealed: true, vnis: [VNI] })
  lab.hosts.forEach((own, n) => {
    startWorker(own)
    own.plane.sealing.adopt(own.plane.tables, [{ vni: VNI, address: lab.hosts[1 - n].address,
      outbound: association(ENDS[n], ENDS[1 - n]), inbound: [association(ENDS[1 - n], ENDS[n])] }])
  })
  const payload = payloadOf(40_000)
  request(packetOf(outside, TCP, undefined, { flags: 0x02 }), offloaded(outside, TCP, payload, 1300))
  t.true(received(task).map(packet => hex(packet.subarray(40))).join('') === hex(payload))
  reply(offloaded(reversed(inside), TCP, payload, 1300))
  t.true(received(host).map(packet => hex(packet.subarray(60))).join('') === hex(payload))
  t.deepEqual(drops(), {})
})
