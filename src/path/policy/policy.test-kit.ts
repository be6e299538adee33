// Rules and packets for the tests of network policy.
import { Prefix } from '../../base/ip.ts'
import { parseIpv4 } from '../../base/text.ts'
import { segmentOf, type Station, udp } from '../frames.test-kit.ts'
import { icmp6, type TestFamily } from '../ipv6.test-kit.ts'
import type { Lab, LabEndpoint, LabHost } from '../lab.test-kit.ts'
import { takeReports } from './reports.ts'
import type { RulePeer, RulePort, RuleRow, RuleSetRow } from './rows.ts'

export const ANY: RulePeer = { kind: 'any' }
export const SELECTING_POLICY = 99

export function cidr(text: string, ...except: string[]): RulePeer {
  return { kind: 'cidr', cidr: Prefix.tryParse(text)!, except: except.map(one => Prefix.tryParse(one)!) }
}

/** Matches the endpoint after identify(). */
export function groupOf({ address }: Station): RulePeer {
  return { kind: 'group', group: parseIpv4(address) }
}

export function port(protocol: 'tcp' | 'udp', first: number, last = first): RulePort {
  return { protocol, first, last }
}

export function allow(peer: RulePeer, ...ports: RulePort[]): RuleRow {
  return { policy: 1, peers: [peer], ports }
}

export function enforce(...rules: RuleRow[]): RuleSetRow {
  return { isAudit: false, policy: SELECTING_POLICY, rules }
}

export function audit(...rules: RuleRow[]): RuleSetRow {
  return { ...enforce(...rules), isAudit: true }
}

/** Gives each endpoint a group of its own, on all hosts. */
export function identify(hosts: readonly LabHost[], ends: readonly Station[]): void {
  for (const host of hosts) {
    host.rows.peers = ends.map(({ address }) => ({ network: 0, address: parseIpv4(address), groups: [parseIpv4(address)] }))
    host.adopt()
  }
}

/** Replaces the rules of an endpoint. An absent direction is not restricted. */
export function guard(host: LabHost, end: LabEndpoint, sets: { ingress?: RuleSetRow; egress?: RuleSetRow }): void {
  const numberOf = (set?: RuleSetRow): number =>
    set === undefined ? 0 : (host.rows.ruleSets = [...host.rows.ruleSets ?? [], set]).length
  host.rows.ports.find(({ slot }) => slot === end.slot)!.guard =
    { task: end.slot + 1, ingress: numberOf(sets.ingress), egress: numberOf(sets.egress) }
  host.adopt()
}

export type Ports = readonly [source: number, destination: number]

export function packets({ frame, ipv6 }: TestFamily) {
  const icmp = (from: Station, to: Station, type: number, rest: number, body: Uint8Array = new Uint8Array(8)) =>
    frame(from, to, ipv6 ? 58 : 1, icmp6(type, 0, rest, body))
  return {
    tcp: (from: Station, to: Station, ports: Ports, flags: number) => frame(from, to, 6, segmentOf(...ports, flags)),
    udp: (from: Station, to: Station, ports: Ports, bytes = 8) => frame(from, to, 17, udp(...ports, new Uint8Array(bytes))),
    ping: (from: Station, to: Station, id: number) => icmp(from, to, ipv6 ? 128 : 8, id << 16),
    pong: (from: Station, to: Station, id: number) => icmp(from, to, ipv6 ? 129 : 0, id << 16),
    error: (from: Station, to: Station, quoted: Uint8Array) => icmp(from, to, ipv6 ? 1 : 3, 0, quoted.subarray(14)),
  }
}

/** Sends the frames together, and returns how many writes the receiver got. */
export function arrivals(lab: Lab, from: LabEndpoint, to: LabEndpoint, ...frames: Uint8Array[]): number {
  from.send(...frames)
  lab.run()
  return to.takeAll().length
}

export function reportsOf(host: LabHost): ReturnType<typeof takeReports> {
  return takeReports(host.plane.policy.reports.ring.buffer as SharedArrayBuffer)
}
