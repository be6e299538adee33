// Ways between nodes by which no frame gets through, as the probes of the tunnels find them.
import { isBehindNat } from '../../../orchestrator/membership/tunnel-words.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER } from '../check.ts'

const NAME = 'tunnels'

export const tunnels: Check = {
  ...described(NAME),
  run: async parts => {
    const { cluster, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    await cluster.lookAtTunnels()
    // Both ends say the same, so that it is told once.
    return findingsOf(NAME, parts, cluster.tunnelFaults().map(({ from, source, to }) => ({
      node: `${from.name} → ${to.name}`,
      ...source === null ? {
        text: `UDP port ${to.port} is blocked (gossip port ${to.meshPort} is open): tasks cannot communicate`,
        mend: `allow UDP port ${to.port} from ${from.name} on ${to.name}`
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
