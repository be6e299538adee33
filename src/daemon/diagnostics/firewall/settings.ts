// Kernel settings that belong to the host, and that block the packets of tasks.
import { readConntrack, readSysctl } from '../../../kernel/device/sysctl.ts'
import type { ObstacleView } from './views.ts'

/** Above this fill level, the conntrack table overflows with the next burst. */
const CONNTRACK_FULL_PART = 0.95

type Used = Readonly<{ wayOut: boolean; published: boolean }>

/** @param uplinks the devices through which the packets of tasks enter and leave */
export function settingObstacles(uplinks: readonly string[], used: Used): ObstacleView[] {
  const hindered: ObstacleView['hinders'][] = [...used.wayOut ? ['way out' as const] : [],
    ...used.published ? ['published ports' as const] : []]
  const settings = [...closedDevices(uplinks), ...fullConntrack()]
  return hindered.flatMap(hinders => settings.map(one => ({ ...one, hinders })))
}

/** A host that forwards packets may still have forwarding disabled on a single device. */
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

/** Returns null if there is no such device. */
function forwardingOf(device: string): number | null {
  try {
    return readSysctl(['ipv4', 'conf', device, 'forwarding'])
  } catch {
    return null
  }
}
