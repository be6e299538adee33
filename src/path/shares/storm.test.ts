// Storm control in virtual time: each copy to a port advances the clock.
import test from 'ava'
import { udpFrame } from '../frames.test-kit.ts'
import { Lab } from '../lab.test-kit.ts'
import { admitFlood, chargeFlood, FLOOD_END_MS, FLOOD_START_MS, makeStorm, noteIdle } from './storm.ts'
import { measureUsage } from './usage.ts'

type Sender = Readonly<{ perSecond: number; copies: number }>

/** A worker that reads one queue. Returns the frames that each sender lost, and the longest wait after two seconds. */
function simulate(senders: readonly Sender[], { copyMs = 0.002, storm = makeStorm(), fromMs = 0, pauseMs = 0 } = {}) {
  const lost = senders.map(() => 0)
  let nowMs = fromMs
  let waitMs = 0
  for (let ms = 0; ms < 3000; ms++) {
    if (nowMs < fromMs + ms) noteIdle(storm)
    nowMs = Math.max(nowMs, fromMs + ms)
    if (ms > 2000) waitMs = Math.max(waitMs, nowMs - fromMs - ms)
    for (const [sender, { copies, perSecond }] of senders.entries()) {
      for (let n = Math.floor((ms * perSecond) / 1000); n < Math.floor(((ms + 1) * perSecond) / 1000); n++) {
        storm.values[FLOOD_START_MS] = nowMs
        if (admitFlood(storm, sender)) {
          storm.values[FLOOD_END_MS] = nowMs += copies * copyMs + (n === 10 ? pauseMs : 0)
          chargeFlood(storm, sender, copies)
        } else lost[sender]! += 1
      }
    }
  }
  return { lost, waitMs }
}

const STORM = { perSecond: 100_000, copies: 200 }
const LIGHT = { perSecond: 20, copies: 200 }

test('loads that the worker can copy lose nothing', t => {
  t.deepEqual(simulate([{ perSecond: 1000, copies: 200 }]).lost, [0])
  t.deepEqual(simulate([{ perSecond: 10_000, copies: 30 }]).lost, [0])
  t.deepEqual(simulate([{ perSecond: 10_000, copies: 30 }], { copyMs: 0.0032 }).lost, [0], '96% busy')
  t.deepEqual(simulate([{ perSecond: 40_000, copies: 30 }], { copyMs: 0.0005 }).lost, [0])
})

test('a pause of the whole machine is no storm', t => {
  t.deepEqual(simulate([LIGHT], { pauseMs: 1000 }).lost, [0])
})

for (const copyMs of [0.001, 0.01]) {
  test(`a storm leaves no queue and spares a light sender, at ${copyMs} ms for a copy`, t => {
    const { lost, waitMs } = simulate([LIGHT, STORM], { copyMs })
    t.is(lost[0], 0)
    t.true(lost[1]! > 0 && waitMs < 10, `${waitMs} ms`)
  })
}

test('many senders share one limit', t => {
  const { lost, waitMs } = simulate([{ perSecond: 10, copies: 30 },
    ...Array<Sender>(50).fill({ perSecond: 2000, copies: 30 })])
  t.is(lost[0], 0)
  t.true(waitMs < 5, `${waitMs} ms`)
})

test('the limit ends with the storm', t => {
  const storm = makeStorm()
  const load = [{ perSecond: 10_000, copies: 30 }]
  simulate([STORM], { storm })
  t.true(simulate(load, { storm, fromMs: 3000 }).lost[0]! < 2000)
  t.deepEqual(simulate(load, { storm, fromMs: 6000 }).lost, [0])
})

for (const isRemote of [false, true]) {
  test(`a ${isRemote ? 'remote' : 'local'} storm is counted and attributed, and its neighbor still broadcasts`, t => {
    const lab = new Lab({ strict: true })
    const host = lab.host(0)
    const [loud, quiet] = ['10.0.1.2', '10.0.1.3'].map(address => lab.host(isRemote ? 1 : 0).addEndpoint(address))
    const [receiver] = Array.from({ length: 5 }, (_, n) => host.addEndpoint(`10.0.1.${10 + n}`))
    lab.share()
    const { outbound } = receiver!.port
    const push = outbound.push.bind(outbound)
    outbound.push = frame => (lab.clock.advance(1), push(frame))
    const all = { ...receiver!, address: '10.0.1.255', mac: 'ff:ff:ff:ff:ff:ff' }
    for (let n = 0; n < 100; n++) {
      loud!.send(...Array<Uint8Array>(10).fill(udpFrame(loud!, all, new Uint8Array(8))))
      lab.run()
      lab.advance(1)
    }
    t.is(receiver!.takeAll().length, 1000, 'a busy worker that keeps up drops nothing')
    loud!.send(...Array<Uint8Array>(1000).fill(udpFrame(loud!, all, new Uint8Array(8))))
    lab.run()
    const delivered = receiver!.takeAll().length
    t.true(delivered < 700)
    t.deepEqual(host.drops(), { broadcast_storm: 1000 - delivered })
    quiet!.send(udpFrame(quiet!, all, new Uint8Array(8)))
    lab.run()
    t.is(receiver!.takeAll().length, 1)
    t.like(measureUsage(host.plane).storm!.sender, isRemote ? { address: loud!.address } : { slot: loud!.slot })
  })
}

test('the time to send the copies for other nodes counts too', t => {
  const lab = new Lab({ hosts: 5 })
  const host = lab.host(0)
  const loud = host.addEndpoint('10.0.1.2')
  const flush = host.underlay.flush.bind(host.underlay)
  host.underlay.flush = () => (lab.clock.advance(50), flush())
  loud.send(...Array(2000).fill(udpFrame(loud, { address: '10.0.1.255', mac: 'ff:ff:ff:ff:ff:ff' }, new Uint8Array(8))))
  lab.run()
  t.true(host.drops().broadcast_storm > 0)
})
