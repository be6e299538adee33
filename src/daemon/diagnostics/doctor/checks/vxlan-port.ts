// Who else wants the UDP port of the tunnels: VXLAN devices of the kernel, such as Docker's. Only one of both
// can have it, so the device cannot come up, or tapmesh does not start next time.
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
      mend: `ip link del ${name}   # or set another underlay.port on all nodes`,
    })))
  },
}
