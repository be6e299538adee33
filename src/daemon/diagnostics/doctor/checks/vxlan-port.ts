// Kernel VXLAN devices, such as Docker's, that use the UDP port of the tunnels. Only one can bind it, so either the
// device cannot come up, or tapmesh fails at its next start.
import { vxlanDevices } from '../../../../kernel/netlink/vxlan.ts'
import { type Check, described, findingsOf } from '../check.ts'

const NAME = 'vxlan-port'

export const vxlanPort: Check = {
  ...described(NAME),
  run: async parts => {
    const { port } = parts.config.underlay
    const others = (await vxlanDevices(parts.host)).filter(one => one.port === port)
    return findingsOf(NAME, parts, others.map(({ name }) => ({
      text: `kernel VXLAN device ${name} is also configured for UDP port ${port}, which tapmesh needs`,
      mend: `ip link del dev ${name}   # or set another underlay.port on all nodes`,
    })))
  },
}
