// Finds where frames from other nodes are lost when they do not reach the daemon. libpcap sees what a device receives
// before any firewall does.
import type { Clock } from '../../../../base/clock.ts'
import { familyOf } from '../../../../base/ip.ts'
import { until } from '../../../../base/until.ts'
import { ipOfOctets } from '../../../../kernel/ip-octets.ts'
import { watchArrivals } from '../../../../kernel/socket/arrivals.ts'
import { ETHER_TYPE, ETHERTYPE_IPV6 } from '../../../../wire/ether.ts'
import { sourceFor } from '../../../network/dataplane/families.ts'
import { legacyFilters, nftFilters, whatDrops } from '../../firewall/filters.ts'
import { fromNodes } from '../../firewall/needs.ts'
import { tunnelPeers } from '../../firewall/node-sources.ts'
import type { TunnelFault } from '../../../../overlay/tunnel-faults.ts'
import { type Check, currentAddress, described, type DoctorParts, findingsOf } from '../check.ts'

const NAME = 'arrival'
/** A closed tunnel is probed every three seconds. */
const WITNESS_MS = 4000
const LOOK_MS = 50
/** Time for the daemon to handle a probe that has arrived; the whole check stays within CHECK_MS_MAX. */
const RECHECK_MS = 500
/** The start and end of the source address in a frame. */
const IPV4_SOURCE = [26, 30] as const
const IPV6_SOURCE = [22, 38] as const

export const arrival: Check = {
  ...described(NAME),
  run: async (parts, signal) => {
    const { cluster, config, plane, state, status } = parts
    const { device } = plane.underlay
    if (state.link !== null) await cluster.lookAtTunnels()
    const closedNow = (): TunnelFault[] => state.link === null ? [] : cluster.tunnelFaults()
      .filter(({ from, source, to }) => source === null && from !== to
        && [state.link?.dataAddress.advertised, plane.underlay.address6].includes(to.address))
    const closed = closedNow()
    // Without a probe result, the firewall rules decide, as far as they can be interpreted.
    const byRules = status.obstacles.filter(({ hinders }) => hinders === 'tunnels').map(({ help, reason }) =>
      ({ text: `tasks on other nodes cannot reach tasks on this node: ${reason}`, mend: help.join('\n') }))
    if (closed.length === 0) return findingsOf(NAME, parts, byRules)
    const port = config.underlay.port
    // Probes also fail if the firewall drops what this node sends.
    const outgoing = byRules.filter(({ text }) => !text.includes(fromNodes(device, 'udp', port, []).what))
    const arrived: ReadonlySet<string> = await sourcesSeen(parts, closed.map(({ from }) => from.address), signal)
    const filters = [...await nftFilters().catch(() => []), ...await legacyFilters()]
    const stillClosed = await remainingFaults(closed, closedNow, arrived, parts.clock)
    // Then the socket has dropped the probes, which the check of the buffers reports.
    const isOverflowing = (parts.history.growth()?.drops('underlay_receive_full') ?? 0) > 0
    const found = await Promise.all(stillClosed.map(async ({ from }) => {
      const what = `traffic from ${from.name} to UDP port ${port}`
      if (!arrived.has(from.address)) {
        return { text: `${what} does not reach ${device}`, mend: `allow UDP port ${port} from ${from.name} `
          + 'in the firewalls, security groups and hypervisors between the nodes; if one of them uses that port '
          + 'itself, change underlay.port on all nodes' }
      }
      const packet = { input: device, output: '', protocol: 'udp', port, sourcePort: null, state: 'new',
        source: currentAddress(parts, from.address),
        destination: sourceFor(plane.underlay, from.address) ?? plane.underlay.address } as const
      const family = familyOf(packet.source)
      const allowance = fromNodes(device, 'udp', port, tunnelPeers(state, plane.underlay.address, family).flat())
      const drop = await whatDrops(filters, packet, allowance)
        ?? await whatDrops(filters, { ...packet, state: 'untracked' }, allowance)
      if (drop === null && (outgoing.length > 0 || isOverflowing)) return []
      return { text: `${what} reaches ${device} but is dropped: ${drop?.rule ?? 'no matching rule found'}`,
        mend: drop?.help.join('\n')
          ?? `nft list ruleset   # find the rule that drops UDP port ${port}, and allow it from ${from.name}` }
    }))
    return findingsOf(NAME, parts, [...found.flat(), ...outgoing])
  },
}

/** The faults that outlast their probes: if a port has just been opened, the probe that arrived clears its fault. */
export async function remainingFaults(before: readonly TunnelFault[], current: () => readonly TunnelFault[],
  arrived: ReadonlySet<string>, clock: Clock): Promise<TunnelFault[]> {
  const remaining = (): TunnelFault[] => current().filter(({ from }) => before.some(one => one.from.address === from.address))
  await until(clock, () => !remaining().some(({ from }) => arrived.has(from.address)),
    { pollMs: LOOK_MS, timeoutMs: RECHECK_MS })
  return remaining()
}

/**
 * Those of the addresses from which tunnel datagrams arrive at the device.
 * @throws AbsentError if capturing is not possible
 */
async function sourcesSeen(parts: DoctorParts, addresses: readonly string[], signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const { clock, config, plane } = parts
  const advertised = new Map(addresses.map(address => [currentAddress(parts, address), address]))
  const seen = new Set<string>()
  const hosts = [plane.underlay.address, plane.underlay.address6 ?? []].flat().map(address => `dst host ${address}`)
  const end = watchArrivals(plane.underlay.device,
    `udp dst port ${config.underlay.port} and (${hosts.join(' or ')})`,
    frame => {
      const [from, to] = frame.getUint16(ETHER_TYPE) === ETHERTYPE_IPV6 ? IPV6_SOURCE : IPV4_SOURCE
      const source = ipOfOctets(Buffer.from(frame.buffer, frame.byteOffset + from, to - from))
      seen.add(advertised.get(source) ?? source)
    })
  try {
    await until(clock, () => addresses.every(address => seen.has(address)),
      { pollMs: LOOK_MS, timeoutMs: WITNESS_MS, signal })
    signal.throwIfAborted()
  } finally {
    end()
  }
  return seen
}
