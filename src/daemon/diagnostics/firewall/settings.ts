// Settings of the kernel that are the host's own, and keep packets of tasks from passing.
import { readConntrack, readSysctl } from '../../../kernel/device/sysctl.ts'
import type { ObstacleView } from './views.ts'

/** Above this part of it the table of connections overflows with the next burst. */
const CONNTRACK_FULL_PART = 0.95

type Used = Readonly<{ wayOut: boolean; published: boolean }>

/** @param uplinks devices by which packets of tasks come and go */
export function settingObstacles(uplinks: readonly string[], used: Used): ObstacleView[] {
  const hindered: ObstacleView['hinders'][] = [...used.wayOut ? ['way out' as const] : [],
    ...used.published ? ['published ports' as const] : []]
  const settings = [...closedDevices(uplinks), ...fullConntrack()]
  return hindered.flatMap(hinders => settings.map(one => ({ ...one, hinders })))
}

/** On a host that passes packets on, a single device may have been told not to. */
function closedDevices(uplinks: readonly string[]): Omit<ObstacleView, 'hinders'>[] {
  if (forwardingOf('all') !== 1) return []
  return uplinks.filter(device => forwardingOf(device) === 0).map(device => {
    const name = `net.ipv4.conf.${device.replaceAll('.', '/')}.forwarding`
    return { reason: `${name} is 0: packets received on ${device} are not forwarded`,
      help: [`sysctl -w ${name}=1`] }
  })
}

function fullConntrack(): Omit<ObstacleView, 'hinders'>[] {
  const table = readConntrack()
  if (table === null || table.count < table.max * CONNTRACK_FULL_PART) return []
  const name = 'net.netfilter.nf_conntrack_max'
  return [{ reason: `the conntrack table is full: ${table.count} of ${table.max} entries (${name})`,
    help: [`sysctl -w ${name}=${table.max * 2}`] }]
}

/** null: there is no such device */
function forwardingOf(device: string): number | null {
  try {
    return readSysctl(['ipv4', 'conf', device, 'forwarding'])
  } catch {
    return null
  }
}
