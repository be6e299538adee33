// The schema of a request for a node's packet records, from a client or from another node.
import { z } from 'zod'
import { IpAddress } from '../../base/ip.ts'
import { BPF_PROGRAM_MAX } from '../../wire/bpf.ts'

/** The most filters in one request. A packet must match one of them. */
export const FILTERS_ASKED_MAX = 8
/** Where a packet is seen: see path/trace/memory.ts. */
const HOPS = ['from-task', 'from-tunnel', 'to-task', 'to-tunnel', 'dropped', 'answered'] as const

const address = z.string().refine(text => IpAddress.tryParse(text) !== null, 'invalid IP address').optional()
const packetFilter = z.strictObject({
  kind: z.enum(['trace', 'capture', 'dropped']).describe(
    '"capture": every frame; "dropped": dropped frames; "trace": the first packets of flows, correlated across nodes'),
  vni: z.int().min(0).max(0xff_ffff).optional(),
  protocol: z.int().min(0).max(255).optional().describe(
    'IP protocol number: 1 ICMP (and ICMPv6, except for "capture"), 6 TCP, 17 UDP, 58 ICMPv6'),
  from: address.describe('Source IP address'),
  to: address.describe('Destination IP address, before any translation'),
  port: z.int().min(0).max(65_535).optional().describe('Destination port'),
  count: z.int().min(1).max(1_000_000).optional().describe('Maximum number of packets to select on each node'),
})
const octet = z.int().min(0).max(255)

/** Selects the packets, and what is reported about them. */
export const packetRequest = {
  filters: z.array(packetFilter).max(FILTERS_ASKED_MAX),
  hops: z.array(z.enum(HOPS)).min(1).optional().describe('Capture points; all if omitted'),
  program: z.array(z.tuple([z.int().min(0).max(0xffff), octet, octet, z.int().min(0).max(0xffff_ffff)]))
    .min(1).max(BPF_PROGRAM_MAX).optional()
    .describe('Classic BPF program to run on the first 80 bytes, in the format of "tcpdump -ddd"'),
  past: z.boolean().optional().describe('Return packets from the flight recorders instead of live traffic'),
}
