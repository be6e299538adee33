// Whether the kernel passes packets on: for published ports everywhere, for the way out on some devices.
import { isIpv6Enabled } from '../../../../kernel/device/ipv6-settings.ts'
import type { Ipv6ForwardingRecord } from '../../../store/state.ts'
import { areOpen, isRouter } from '../../../network/egress/uplinks.ts'
import { isForwarding } from '../../../network/ingress/device.ts'
import { portKey } from '../../../network/ingress/steered-ports.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'

const NAME = 'forwarding'
const PORTS_NAMED_MAX = 5

export const forwarding: Check = {
  ...described(NAME),
  run: async parts => {
    const { state: { ipv6Forwarding, tasks, wayOut }, ingress: { published } } = parts
    const ports = published.slice(0, PORTS_NAMED_MAX).map(portKey).join(', ')
    const closed = tasks.list().some(task => task.wayOut !== null)
      ? (wayOut?.opened ?? []).filter(device => !areOpen([device])) : []
    const ipv4 = published.length > 0 && !isForwarding()
      ? [{ text: `net.ipv4.ip_forward is 0: published ports are unreachable (${ports})`,
        mend: 'sysctl -w net.ipv4.ip_forward=1' }]
      : closed.map(device => {
        const setting = `net.ipv4.conf.${device.replaceAll('.', '/')}.forwarding`
        return { text: `${setting} is 0: replies from external networks do not reach tasks`,
          mend: `sysctl -w ${setting}=1` }
      })
    return findingsOf(NAME, parts, [...ipv4, ...ipv6Problems(ipv6Forwarding)])
  },
}

function ipv6Problems(record: Ipv6ForwardingRecord | null): Problem[] {
  if (record === null || !isIpv6Enabled() || isRouter(6)) return []
  const settings = record.isGlobal ? ['all.forwarding'] : record.opened.filter(device => !areOpen([device], 6))
    .map(device => `${device.replaceAll('.', '/')}.force_forwarding`)
  return settings.map(setting => ({ text: `net.ipv6.conf.${setting} is 0: IPv6 from other hosts does not reach tasks`,
    mend: 'grep -r forwarding /etc/sysctl.conf /etc/sysctl.d   # find what resets it; tapmesh sets it again every 10 s' }))
}
