// What one node of an idle cluster sends to probe its paths and tunnels, and to respond to the probes of the others.
import { makeAlarm } from '../../base/alarm.ts'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { makeRandom } from '../../base/prng.ts'
import { PATH_PROBE_DEFAULTS, PathProbe, type PathProbeEvent } from './path-probe.ts'
import { decodeTunnel } from './tunnel-message.ts'
import { TUNNEL_TIMINGS, type TunnelEffect, TunnelProbe } from './tunnel-probe.ts'

/** The first probes are over by then, and the measurement covers the longest interval twice. */
const WARM_UP_MS = 600_000
const MEASURED_MS = 2 * TUNNEL_TIMINGS.openEveryMs
const ETHERNET_BYTES = 14
/** The VXLAN and Ethernet headers around a tunnel probe. */
const VXLAN_BYTES = 8 + ETHERNET_BYTES

const namesOf = (nodes: number): string[] => Array.from({ length: nodes }, (_, n) => `node${n}`)

export function pathProbeBytesPerSecond(nodes: number): number {
  const clock = new FakeClock()
  const alarm = makeAlarm(clock)
  const probe = new PathProbe({ ...PATH_PROBE_DEFAULTS, random: makeRandom(1), deviceMtuOctets: 1500 })
  let bytes = 0
  const step = (event: PathProbeEvent): void => {
    for (const { sequence, sizeOctets } of probe.step(clock.nowMs(), event)) {
      // Its kernel responds to as many requests as it sends.
      if (clock.nowMs() >= WARM_UP_MS) bytes += 2 * (ETHERNET_BYTES + sizeOctets)
      clock.after(1, () => step({ type: 'answer', answer: { type: 'reply', sequence, rttMs: 1 } }))
    }
    alarm.set(Math.max(1, probe.nextMs() - clock.nowMs()), () => step({ type: 'tick' }))
  }
  step({ type: 'members', members: namesOf(nodes).slice(1).map(name => ({ name, address: name })) })
  clock.run(WARM_UP_MS + MEASURED_MS)
  return bytes / MEASURED_MS * 1000
}

/** Only the tunnels of the measured node are simulated. @param overheadBytes of a gossip datagram */
export function tunnelProbeBytesPerSecond(nodes: number, overheadBytes: number): number {
  const clock = new FakeClock()
  const names = namesOf(nodes)
  const measured = names[0]!
  const ends = new Map(
    names.map((name,
      n) => [name, { alarm: makeAlarm(clock),
      probe: new TunnelProbe({ name, epoch: () => 1, random: makeRandom(n + 1) }) }]
    ),
  )
  let bytes = 0
  const deliver = (from: string, to: string, octets: Uint8Array): void => {
    const { probe } = ends.get(to)!
    const message = decodeTunnel(octets)!
    if (message.kind === 'word') obey(to, probe.spoken(clock.nowMs(), from, message))
    else obey(to, probe.arrived(clock.nowMs(), [{ sign: message, source: '192.0.2.1' }]))
  }
  const obey = (name: string, effects: readonly TunnelEffect[]): void => {
    const { alarm, probe } = ends.get(name)!
    for (const effect of effects) {
      if (effect.type === 'change') continue
      if (effect.type === 'turn') {
        clock.after(0, () => obey(name, probe.say(clock.nowMs(), effect.to, effect.purpose, effect.about)))
        continue
      }
      const size = effect.octets.length + overheadBytes + (effect.type === 'probe' ? VXLAN_BYTES : 0)
      if (name === measured && clock.nowMs() >= WARM_UP_MS) bytes += size
      clock.after(1, () => deliver(name, effect.to, effect.octets))
    }
    alarm.set(Math.max(1, probe.nextMs() - clock.nowMs()), () => obey(name, probe.tick(clock.nowMs())))
  }
  for (const [name, { probe }] of ends) obey(name, probe.setPeers(0, name === measured ? names.slice(1) : [measured]))
  clock.run(WARM_UP_MS + MEASURED_MS)
  return bytes / MEASURED_MS * 1000
}
