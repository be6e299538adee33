// Whether the kernel passes packets on: for published ports everywhere, for the way out on some devices.
import { areOpen } from '../../../network/egress/uplinks.ts'
import { isForwarding } from '../../../network/ingress/device.ts'
import { portKey } from '../../../network/ingress/steered-ports.ts'
import { type Check, described, findingsOf } from '../check.ts'

const NAME = 'forwarding'
const PORTS_NAMED_MAX = 5

export const forwarding: Check = {
  ...described(NAME),
  run: async parts => {
    const { state: { tasks, wayOut }, ingress: { published } } = parts
    const ports = published.slice(0, PORTS_NAMED_MAX).map(portKey).join(', ')
    const closed = tasks.list().some(task => task.wayOut !== null)
      ? (wayOut?.opened ?? []).filter(device => !areOpen([device])) : []
    return findingsOf(NAME, parts, published.length > 0 && !isForwarding()
      ? [{ text: `net.ipv4.ip_forward is 0: published ports are unreachable (${ports})`,
        mend: 'sysctl -w net.ipv4.ip_forward=1' }]
      : closed.map(device => {
        const setting = `net.ipv4.conf.${device.replaceAll('.', '/')}.forwarding`
        return { text: `${setting} is 0: replies from external networks do not reach tasks`,
          mend: `sysctl -w ${setting}=1` }
      }))
  },
}
