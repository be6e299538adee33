// Each reason for a drop, in words for people: what was wrong, what its sender is told, and where to look.
import type { DropName } from '../../path/counters.ts'

/** Of the packet, as people call them. */
export type DropFacts = Readonly<{
  /** What shows its sender. */
  sender: string
  /** Task, service or address that it was for. */
  to: string
  /** It was for the address or a published port of this one. */
  service: string | null
  network: string
}>

type DropReason = Readonly<{
  /** Goes on from "DROPPED: ". */
  text: string
  /** A command. */
  lookAt(facts: DropFacts): string
}>

const network = ({ network: name }: DropFacts): string => `tapmesh network inspect -v ${name}`
const sender = (facts: DropFacts): string => facts.sender
const service = ({ service: name, to }: DropFacts): string => `tapmesh service ps ${name ?? to}`
const status = (): string => 'tapmesh status'
const peers = (): string => 'tapmesh peers'
const setting = (path: string) => (): string => `${path} in /etc/tapmesh/tapmesh.yaml`

export const DROP_REASONS: Readonly<Record<DropName, DropReason>> = {
  malformed: { text: 'its headers are broken', lookAt: sender },
  bad_flags: { text: 'it is no VXLAN of a tapmesh node', lookAt: () => 'tapmesh capture -c 5' },
  bad_vni: { text: 'this node has no task in its network', lookAt: () => 'tapmesh network ls' },
  unknown_vtep: { text: 'it came from an address that is no node of this network', lookAt: peers },
  spoofed_mac: { text: 'its sender uses a MAC address that it was not given', lookAt: sender },
  spoofed_address: { text: 'its sender uses an address that it was not given', lookAt: sender },
  source_is_local: { text: 'it came from another node in the name of a task of this one',
    lookAt: network },
  source_is_group: { text: 'its sender has the MAC address of a group', lookAt: sender },
  too_large: { text: 'it is larger than the network takes', lookAt: network },
  unknown_mac: { text: 'nobody on this node has its MAC address', lookAt: network },
  no_vtep: { text: 'there is nobody in the network who may have its address', lookAt: network },
  to_itself: { text: 'its sender has sent it to itself', lookAt: sender },
  ecn_congestion: { text: 'a router on the way was full, and the packet cannot carry word of it',
    lookAt: peers },
  tap_full: { text: 'the task has no room for more just now', lookAt: status },
  tap_down: { text: 'the device of the task is gone', lookAt: () => 'tapmesh ps -a' },
  underlay_full: { text: 'this node has no room to send more just now', lookAt: status },
  underlay_unreachable: { text: 'this host has no way to the other node', lookAt: peers },
  underlay_too_large: { text: 'it is larger than the way to the other node takes', lookAt: peers },
  underlay_refused: { text: 'the kernel of this host did not send it', lookAt: () => 'nft list ruleset' },
  truncated: { text: 'it came as a datagram that is too long', lookAt: peers },
  underlay_receive_full: { text: 'this node had no room to receive it',
    lookAt: () => 'sysctl net.core.rmem_max' },
  tap_queue_full: { text: 'the task sent more than this node took', lookAt: setting('plane.workers') },
  wrong_vtep: { text: 'it came from one node in the name of a task of another', lookAt: network },
  unknown_source: { text: 'it came in the name of somebody who is no task of the network',
    lookAt: network },
  unknown_address: { text: 'nobody in the network has this address', lookAt: network },
  vip_no_backend: { text: 'no task of it takes connections', lookAt: service },
  vip_protocol: { text: 'the address of a service takes TCP, UDP and pings only', lookAt: service },
  vip_fragment: { text: 'it is part of a datagram whose first part was not seen', lookAt: network },
  vip_no_flow: { text: 'it belongs to a connection that this node does not know',
    lookAt: () => 'tapmesh lb flows' },
  vip_ports: { text: 'all ports to this task are in use', lookAt: () => 'tapmesh lb flows' },
  ingress_apart: { text: 'tasks do not meet in the network of published ports',
    lookAt: () => 'tapmesh network connect --help' },
  ingress_no_flow: { text: 'no service has this port, or the connection is not known',
    lookAt: () => 'tapmesh lb rules' },
  fault_lost: { text: 'a fault that somebody made on purpose has lost it', lookAt: () => 'tapmesh fault ls' },
  fault_queue_full: { text: 'a fault that somebody made on purpose had no room for it',
    lookAt: () => 'tapmesh fault ls' },
  not_sealed: { text: 'it came in clear, and the network is sealed', lookAt: network },
  sealed_no_key: { text: 'the network is sealed, and the two nodes have no key in common', lookAt: network },
  sealed_unknown_key: { text: 'it was sealed by a key that this node does not have', lookAt: network },
  sealed_bad_tag: { text: 'it was changed on its way, or forged', lookAt: status },
  sealed_replayed: { text: 'it has come before, or far too late', lookAt: status },
  sealed_incomplete: { text: 'it was sealed together with datagrams that did not come', lookAt: status },
  too_many_tags: { text: 'it has more than two VLAN tags', lookAt: sender },
}

/** What the switch answers to the sender of what it drops, by the counter of such answers. */
const TOLD: Readonly<Record<string, string>> = {
  'vip.unreachable_sent': 'host unreachable',
  'flows.reset': 'connection reset',
  'icmp.too_large_sent': 'packet too large',
}

/** A counter of a newer release has no sentence here. */
export function dropReason(name: string): DropReason {
  const known = (DROP_REASONS as Readonly<Record<string, DropReason>>)[name]
  return known ?? { text: `counted as ${name}`, lookAt: status }
}

/** What its sender hears of a drop. @param answer name of the counter of such answers */
export function toldOf(answer: string): string {
  return TOLD[answer] ?? 'it was dropped'
}
