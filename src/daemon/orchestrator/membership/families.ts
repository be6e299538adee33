// Any two nodes need an address family in common, because no node relays frames for others. Pure.
import { type Family, familyOf } from '../../../base/ip.ts'

export type NodeAddresses = Readonly<{ name: string; address: string; address6?: string | undefined }>

/** The next step has to fit into a refusal with the names. */
const NAMES_LENGTH_MAX = 150

export function familiesOf({ address, address6 }: Omit<NodeAddresses, 'name'>): Family[] {
  return address6 === undefined ? [familyOf(address)] : [4, 6]
}

/** Why `node` cannot reach some of `others`, and the fix. Null if it shares a family with each of them. */
export function familyFault(node: NodeAddresses, others: readonly NodeAddresses[]): string | null {
  const families = familiesOf(node)
  const apart = others.filter(other => !familiesOf(other).some(family => families.includes(family)))
  if (apart.length === 0) return null
  const names = namesText(apart.map(({ name }) => name).sort())
  const [has, them] = apart.length === 1 ? ['has', 'that node'] : ['have', 'those nodes']
  const enable = 'set underlay.address6 to auto'
  return families[0] === 6
    ? `no common address family: ${node.name} has only IPv6, and ${names} ${has} only IPv4; on ${them}, upgrade tapmesh `
      + `if it is an older release, ${enable} and restart the daemon, or give ${node.name} an IPv4 address`
    : `no common address family: ${node.name} has only IPv4, and ${names} ${has} only IPv6; on ${node.name}, upgrade `
      + `tapmesh if it is an older release, add an IPv6 address to the underlay interface and ${enable}`
}

function namesText(names: readonly string[]): string {
  const shown = names.filter((_, n) => names.slice(0, n + 1).join(', ').length <= NAMES_LENGTH_MAX)
  return shown.join(', ') + (shown.length < names.length ? ` and ${names.length - shown.length} more` : '')
}
