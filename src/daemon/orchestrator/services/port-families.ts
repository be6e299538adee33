// Which address families the published ports of a service accept.
import { UsageError } from '../../../base/errors.ts'
import { isLegacyPort } from '../../../cluster/legacy/ports.ts'
import { type PortFamily, portFamily, withoutWildcard } from '../../../cluster/services/spec/port-claims.ts'
import type { PortInput } from '../../../cluster/services/spec/requests.ts'
import type { PublishedPort } from '../../../cluster/services/rows.ts'

/** A wildcard address becomes a family, and any other address replaces it. @throws UsageError if the two disagree */
function normalBinding({ family, hostIp, ...port }: PortInput): PortInput {
  if (hostIp === undefined) return { ...port, ...family && { family } }
  const own = portFamily({ hostIp })
  if (family !== undefined && family !== own) {
    throw new UsageError(`cannot publish port ${port.target}/${port.protocol} on ${hostIp} with family=${family}: that `
      + `address accepts only ${own === 'ipv4' ? 'IPv4' : 'IPv6'} clients; remove the address or the family`)
  }
  return { ...port, ...withoutWildcard({ hostIp }) }
}

/**
 * A port accepts both families by default. But the firewalls of the hosts may cover only IPv4, so a service that an
 * older release published keeps IPv4 as its default for as long as one of its ports has no family.
 * @param before the ports that these replace
 */
export function withFamilies(ports: readonly PortInput[], before: readonly PublishedPort[] = []): PortInput[] {
  const isOlder = before.some(isLegacyPort)
  return ports.map(normalBinding).map(({ family = isOlder ? 'ipv4' : 'both', ...port }) =>
    port.hostIp !== undefined || (isOlder && family === 'ipv4') ? port : { ...port, family })
}

/**
 * The ports after --publish-add. An added port that differs from a kept one only in its family changes that one:
 * family=ipv4, ipv6 or both sets the family, and a wildcard address adds its family. Its `allow` replaces that
 * port's list; without one, a restricted port stays restricted.
 */
export function withAddedPorts(kept: readonly PublishedPort[], added: readonly PortInput[]): PortInput[] {
  let ports: PortInput[] = [...kept]
  const others: PortInput[] = []
  for (const given of added) {
    const port = normalBinding(given)
    const same = ports.filter(one => one.published === port.published && one.protocol === port.protocol
      && one.target === port.target && one.mode === port.mode && one.hostIp === port.hostIp)
    if (same.length === 0) others.push(given)
    if (port.family === undefined && port.allow !== undefined) {
      ports = ports.map(one => same.includes(one) ? { ...one, allow: port.allow, source: port.source ?? one.source } : one)
    }
    if (same.length === 0 || port.family === undefined) continue
    const allow = port.allow ?? [...new Set(same.flatMap(one => one.allow ?? []))]
    const isWidened = given.family === undefined && same.some(one => portFamily(one) !== port.family)
    const family: PortFamily = isWidened ? 'both' : port.family
    ports = ports.flatMap(one => one === same[0]
      ? { ...one, family, source: port.source ?? one.source, ...allow.length > 0 && { allow } }
      : same.includes(one) ? [] : one)
  }
  return [...ports, ...others]
}

/** What remains of a port after --publish-rm; a wildcard address removes only its family. Undefined: it does not match. */
export function afterRemoval(port: PublishedPort, hostIp: string | undefined): PublishedPort[] | undefined {
  if (hostIp === undefined || hostIp === port.hostIp) return []
  if (port.hostIp !== undefined || withoutWildcard({ hostIp }).hostIp !== undefined) return undefined
  const [own, removed] = [portFamily(port), portFamily({ hostIp })]
  if (own === 'both') return [{ ...port, family: removed === 'ipv4' ? 'ipv6' : 'ipv4' }]
  return own === removed ? [] : undefined
}
