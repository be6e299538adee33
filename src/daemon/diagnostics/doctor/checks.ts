// The checks that the daemon runs, in the order of definitions.ts.
import type { Check } from './check.ts'
import { arrival } from './checks/arrival.ts'
import { background } from './checks/background.ts'
import { buffers } from './checks/buffers.ts'
import { certificate } from './checks/certificate.ts'
import { changes } from './checks/changes.ts'
import { clocks } from './checks/clocks.ts'
import { config } from './checks/config.ts'
import { dockerSocket } from './checks/docker-socket.ts'
import { firewall } from './checks/firewall.ts'
import { floating } from './checks/floating.ts'
import { flows } from './checks/flows.ts'
import { forwarding } from './checks/forwarding.ts'
import { generation } from './checks/generation.ts'
import { gossip } from './checks/gossip.ts'
import { hostAccess } from './checks/host-access.ts'
import { hostLimits } from './checks/host-limits.ts'
import { leftovers } from './checks/leftovers.ts'
import { majority } from './checks/majority.ts'
import { names } from './checks/names.ts'
import { nodes } from './checks/nodes.ts'
import { ports } from './checks/ports.ts'
import { requirements } from './checks/requirements.ts'
import { returnWay } from './checks/return-way.ts'
import { rules } from './checks/rules.ts'
import { services } from './checks/services.ts'
import { sizes } from './checks/sizes.ts'
import { sources } from './checks/sources.ts'
import { status } from './checks/status.ts'
import { strangers } from './checks/strangers.ts'
import { subnets } from './checks/subnets.ts'
import { tables } from './checks/tables.ts'
import { tunnels } from './checks/tunnels.ts'
import { versions } from './checks/versions.ts'
import { volumes } from './checks/volumes.ts'
import { vxlanPort } from './checks/vxlan-port.ts'

export const CHECKS: readonly Check[] = [
  requirements, status, nodes, majority, gossip, tunnels, arrival, sizes, strangers, vxlanPort,
  firewall, forwarding, returnWay, rules, ports, floating, subnets, hostAccess, sources, dockerSocket,
  clocks, tables, generation, background, buffers, flows, hostLimits,
  services, volumes, changes, names, config, certificate, versions, leftovers,
]
