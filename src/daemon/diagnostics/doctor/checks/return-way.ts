// Reverse path filtering (rp_filter) drops packets whose replies would leave through another device: tunnel traffic
// from some nodes, or clients of published ports.
import { familyOf } from '../../../../base/ip.ts'
import { readSysctl } from '../../../../kernel/device/sysctl.ts'
import { links } from '../../../../kernel/netlink/link.ts'
import { deviceTowards } from '../../../../kernel/netlink/route.ts'
import { isOverlayDevice } from '../../../network/host/names.ts'
import { type Check, currentAddress, described, type DoctorParts, findingsOf, type Problem } from '../check.ts'

const NAME = 'return-way'
const STRICT = 1
/** An occasional stray packet is normal on any network. */
const STRAYED_MIN = 10

export const returnWay: Check = {
  ...described(NAME),
  run: async parts => findingsOf(NAME, parts, [...await lostNodes(parts), ...await strayed(parts)]),
}

/** Nodes whose tunnel traffic arrives on the underlay device, but whose return route uses another one. */
async function lostNodes({ cluster, host, plane, state }: DoctorParts): Promise<Problem[]> {
  const { device } = plane.underlay
  // rp_filter applies only to IPv4.
  if (state.link === null || familyOf(plane.underlay.address) === 6 || !isStrict(device)) return []
  const names = new Map((await links(host)).map(({ index, name }) => [index, name]))
  const found: Problem[] = []
  for (const { address: advertised, name, self } of cluster.nodes()) {
    const address = currentAddress({ state }, advertised)
    const back = self || familyOf(address) === 6 ? null : await deviceTowards(host, address)
    const other = back === null ? undefined : names.get(back)
    if (other === undefined || other === device) continue
    found.push({
      text: `rp_filter drops packets from ${name} on ${device} because the route to ${address} uses ${other}`,
      mend: mendOf(device) })
  }
  return found
}

/** Without published ports, these drops do not concern tapmesh. */
async function strayed({ history, host, ingress }: DoctorParts): Promise<Problem[]> {
  const growth = history.growth()
  if (growth === null || growth.strayed < STRAYED_MIN || ingress.published.length === 0) return []
  const strict = (await links(host))
    .filter(({ kind, name }) => kind !== 'veth' && name !== 'lo' && !isOverlayDevice(name) && isStrict(name))
  return strict.length === 0 ? [] : [{
    text: `rp_filter dropped ${growth.strayed} packets in ${growth.seconds} s because replies would leave through `
      + 'a different interface', mend: strict.map(({ name }) => mendOf(name)).join('\n') }]
}

const mendOf = (device: string): string => `sysctl -w net.ipv4.conf.${device.replaceAll('.', '/')}.rp_filter=2`

/** The higher of the two values applies: ip-sysctl.rst. */
function isStrict(device: string): boolean {
  try {
    return Math.max(...['all', device].map(name => readSysctl(['ipv4', 'conf', name, 'rp_filter']))) === STRICT
  } catch {
    return false // the device has just been removed
  }
}
