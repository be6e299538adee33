// Two nodes whose port 8080 accepts IPv6 clients, and the frames that the tests of that exchange.
import { parseIpv4 } from '../../base/text.ts'
import { concat, type Ends, type Header, ipPacket, TCP, transport, type Transport, UDP } from '../../wire/translate.test-kit.ts'
import type { PublishedRow } from '../fib/rows.ts'
import { ether, type Station, station, viewOf } from '../frames.test-kit.ts'
import { bytes6, words6 } from '../ipv6.test-kit.ts'
import { Lab, type LabEndpoint, type LabHost, type LabOptions } from '../lab.test-kit.ts'
import { type Passed, unpacked, virtioHeader } from '../offload/offload.test-kit.ts'

export const CLIENT = '2001:db8::9'
export const NODE = 'fd00:56::11'
export const GATEWAY = station('10.0.1.1')

export const address4 = (text: string): Uint8Array => Uint8Array.from(text.split('.'), Number)
export const address6 = (text: string): Uint8Array => bytes6(words6(text))
export const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

export type Scene = Readonly<{
  lab: Lab
  entry: LabHost
  host: LabEndpoint
  task: LabEndpoint
  /** The addresses and ports of a request, as the client sends it and as the task gets it. */
  outside: Ends
  inside: Ends
  /** Both send IP packets, and let the lab run. */
  request: (...packets: readonly (Uint8Array | Passed)[]) => void
  reply: (...packets: readonly (Uint8Array | Passed)[]) => void
  drops: () => Record<string, number>
}>

export function scene(isRemote: boolean, port: Partial<PublishedRow> = {}, options: LabOptions = {}): Scene {
  const lab = new Lab({ hosts: 2, strict: true, vnis: [4096], ipv6: true, ...options })
  const entry = lab.host(0)
  const host = entry.addEndpoint('10.0.1.2', { role: 'host' })
  lab.host(1).addEndpoint('10.0.1.3', { role: 'host' })
  const task = lab.host(+isRemote).addEndpoint('10.0.1.7', { role: 'published' })
  for (const { rows } of lab.hosts) {
    Object.assign(rows.networks[0]!, { gateway: parseIpv4(GATEWAY.address), isIngress: true })
    rows.services = [{ mark: 256, address: null, network: 0, scheduler: 'rr',
      backends: [{ id: 0, address: parseIpv4(task.address), weight: 1 }] }]
    rows.published = [TCP, UDP].map(protocol =>
      ({ protocol, port: 8080, mark: 256, target: 80, isPreserving: false, families: [4, 6], ...port }))
  }
  const keepsIpv6 = port.isPreserving === true && port.keepsIpv6 === true
  // Like a node of an older release, the task's node needs to know nothing about IPv6 for translated clients.
  if (!keepsIpv6) delete lab.host(1).rows.networks[0]!.ipv6
  lab.share()
  const sender = (from: LabEndpoint, to: Station): Scene['request'] => (...packets) => {
    for (const packet of packets) {
      const { octets, header } = 'header' in packet ? packet : { octets: packet, header: virtioHeader({}) }
      from.port.inbound.push({ octets: ether(to.mac, from.mac, octets[0]! >> 4 === 4 ? 0x0800 : 0x86dd, octets),
        vnetHeader: header, source: 0, tos: 0, flow: 0 })
    }
    lab.run()
  }
  return {
    lab, entry, host, task, request: sender(host, host), reply: sender(task, keepsIpv6 ? GATEWAY : host),
    outside: { source: address6(CLIENT), destination: address6(NODE), ports: [5000, 8080] },
    inside: keepsIpv6 ? { source: address6(CLIENT), destination: address6(task.address), ports: [5000, 80] }
      : { source: address4(host.address), destination: address4(task.address), ports: [5000, 80] },
    drops: () => ({ ...entry.drops(), ...lab.host(1).drops() }),
  }
}

export function packetOf(ends: Ends, protocol: number, payload: Uint8Array = new Uint8Array(), options: Header & Transport = {}): Uint8Array {
  return ipPacket(ends, protocol, transport(ends, protocol, payload, options), options)
}

/** A packet with a partial checksum; a GSO packet if its payload exceeds `size`. */
export function offloaded(ends: Ends, protocol: number, payload: Uint8Array, size: number, options: Header & Transport = {}): Passed {
  const octets = packetOf(ends, protocol, payload, { ...options, checksum: 'partial' })
  const headerOctets = 14 + octets.length - payload.length
  const start = 14 + octets.length - transport(ends, protocol, payload, options).length
  const type = protocol === UDP ? 5 : ends.source.length === 4 ? 1 : 4
  return { octets, header: virtioHeader({ flags: 1, start, offset: protocol === UDP ? 6 : 16,
    ...payload.length > size && { type, size, headerOctets } }) }
}

/** @param size payload of each fragment, a multiple of 8 */
export function fragmentsOf(ends: Ends, message: Uint8Array, size: number, header: Header = {}): Uint8Array[] {
  return Array.from({ length: Math.ceil(message.length / size) }, (_, n) => ipPacket(ends, UDP,
    message.subarray(n * size, (n + 1) * size), { ...header, fragment: { offset: n * size, hasMore: (n + 1) * size < message.length } }))
}

/** The IP packets that the kernel makes of what was written to this TAP. */
export function received(end: LabEndpoint): Uint8Array[] {
  const packets: Uint8Array[] = []
  for (let next = end.take(); next !== undefined; next = end.take()) {
    packets.push(...unpacked({ octets: next.octets, header: next.vnetHeader }).map(frame => frame.subarray(14)))
  }
  return packets
}

/** The TCP or UDP messages in these packets, with fragments joined. Throws if fragments do not fit together. */
export function messagesOf(packets: readonly Uint8Array[]): Uint8Array[] {
  const messages: Uint8Array[] = []
  let pending: { id: number; bytes: Uint8Array } | null = null
  for (const packet of packets) {
    const view = viewOf(packet)
    const isIpv4 = packet[0]! >> 4 === 4
    let [next, at] = [packet[6]!, isIpv4 ? 20 : 40]
    if (!isIpv4) for (; [0, 43, 60].includes(next); at += 8 * (packet[at + 1]! + 1)) next = packet[at]!
    const [id, offset, hasMore] = isIpv4 ? [view.getUint16(4), (view.getUint16(6) & 0x1fff) * 8, packet[6]! & 0x20]
      : next === 44 ? [view.getUint32(at + 4), view.getUint16(at + 2) & ~7, packet[at + 3]! & 1] : [0, 0, 0]
    if (offset !== (pending?.bytes.length ?? 0) || id !== (pending?.id ?? id)) throw new Error(`unexpected fragment at ${offset}`)
    const bytes: Uint8Array = concat(pending?.bytes ?? [], packet.subarray(!isIpv4 && next === 44 ? at + 8 : at))
    pending = hasMore === 0 ? null : { id, bytes }
    if (hasMore === 0) messages.push(bytes)
  }
  if (pending !== null) throw new Error('the last fragment is missing')
  return messages
}
