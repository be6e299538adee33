// Paths between nodes that no frame gets through, as tunnel probing finds them.
import { isBehindNat, type TunnelEnd } from '../../../../overlay/tunnel-faults.ts'
import { meshAddressOf } from '../../../store/records/addresses.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER } from '../check.ts'

const NAME = 'tunnels'
/** Probes that were lost during a pause of either daemon have been repeated by then. */
const STEADY_MS = 10_000

export const tunnels: Check = {
  ...described(NAME),
  run: async parts => {
    const { clock, cluster, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    const { link } = state
    const { nodes } = link.records
    const hasSeparateDataPath = ({ address, name }: TunnelEnd): boolean => [...nodes.values()]
      .some(row => row.name === name && row.address === address && meshAddressOf(row).host !== address)
    await cluster.lookAtTunnels()
    const paused = new Set([...nodes].flatMap(([id, { name }]) =>
      (link.contact(id)?.steadySinceMs ?? -Infinity) > clock.nowMs() - STEADY_MS ? name : []))
    const faults = cluster.tunnelFaults()
      .filter(({ from, source, to }) => source !== null || !(paused.has(from.name) || paused.has(to.name)))
    // Both ends produce the same finding, so that it is reported once.
    return findingsOf(NAME, parts, faults.map(({ from, source, to }) => ({
      node: `${from.name} → ${to.name}`,
      ...source === null ? {
        text: `UDP port ${to.port} is blocked (gossip port ${to.meshPort} is open): tasks cannot communicate`,
        mend: (hasSeparateDataPath(to) ? `${from.name} probably has no route to ${to.address}, the --data-path-addr of `
          + `${to.name}: add one, or make ${to.name} leave and join without that option; otherwise, ` : '')
          + `allow UDP port ${to.port} from ${from.name} on ${to.name}`
          + (isBehindNat(to) ? `, and forward it from ${to.address} to ${to.local} without changing the port` : ''),
      } : {
        text: `packets to UDP port ${to.port} are dropped because their source is ${source} `
          + `instead of ${from.address}`,
        mend: isBehindNat(from) ? `make the NAT translate ${from.local} to ${from.address} only, then flush its `
          + 'connection tracking'
          : `exempt UDP port ${to.port} from source NAT (masquerading) on ${from.name} and on routers along the path`,
      },
    })))
  },
}
