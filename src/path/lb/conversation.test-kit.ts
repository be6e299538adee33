// One client of a VIP with one backend, in either family, and IP packets that are built from scratch.
import { type Ends, type Header, icmpMessage, ipPacket, TCP } from '../../wire/translate.test-kit.ts'
import { listed } from '../conntrack/flows.test-kit.ts'
import { PHASE_NAMES } from '../conntrack/memory.ts'
import { ether, type Station } from '../frames.test-kit.ts'
import type { LabEndpoint, LabHost, LabOptions } from '../lab.test-kit.ts'
import { serviceLab, VIP } from './services.test-kit.ts'
import { address4, address6, hex, packetOf, received } from './translate.test-kit.ts'

export const FAMILIES = ['IPv4', 'IPv6'] as const

export const framed = (from: Station, to: Station, packet: Uint8Array): Uint8Array =>
  ether(to.mac, from.mac, packet[0]! >> 4 === 4 ? 0x0800 : 0x86dd, packet)

export const segment = (ends: Ends, flags: number): Uint8Array => packetOf(ends, TCP, undefined, { flags })

/** The type and code in IPv4, and in IPv6. */
const ICMP = { echo: [[8, 0], [128, 0]], echoReply: [[0, 0], [129, 0]], noHost: [[3, 1], [1, 3]],
  noPort: [[3, 3], [1, 4]] } as const

export function icmp(ends: Ends, kind: keyof typeof ICMP, body: Uint8Array, header?: Header): Uint8Array {
  const isIpv4 = ends.source.length === 4
  const [type, code] = ICMP[kind][isIpv4 ? 0 : 1]
  return ipPacket(ends, isIpv4 ? 1 : 58, icmpMessage(ends, [type, code, 0], body), header)
}

export const phases = (host: LabHost) => listed(host.plane.flows).map(({ phase }) => PHASE_NAMES[phase])

/** The drops since the last call. */
export function takeDrops(host: LabHost): Record<string, number> {
  const drops = host.drops()
  host.counters.fill(0)
  return drops
}

/** Client and backend are on one node. */
export function conversation(family: typeof FAMILIES[number], options: LabOptions = {}) {
  const parts = serviceLab([{ id: 0, address: '10.0.1.3' }], 'rr', { ipv6: true, ...options })
  const { client, here, lab } = parts
  const address = family === 'IPv4' ? address4 : address6
  const between = (from: Station, to: Station, port = 5000): Ends => ({ source: address(from.address),
    destination: address(to.address), ports: [port, 80] })
  /** Returns a function that sends a packet, and returns in hex what `receiver` gets. */
  const path = (from: LabEndpoint, to: Station, receiver: LabEndpoint) => (packet: Uint8Array): string => {
    from.send(framed(from, to, packet))
    lab.run()
    return received(receiver).map(hex).join()
  }
  return {
    ...parts,
    between,
    path,
    virtual: between(client, VIP),
    real: between(client, here),
    /** What the backend sees of a second conversation from port 5000. */
    remapped: between(client, here, 61_464),
    toVip: path(client, VIP, here),
    toBackend: path(client, here, here),
    toClient: path(here, client, client),
  }
}
