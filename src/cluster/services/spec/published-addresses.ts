// Docker's API has no host address for the port of a service, so a label of the service can supply it.
import { UsageError } from '../../../base/errors.ts'
import { canonicalIp } from '../../../base/ip.ts'
import { type Binding, hostIpProblem, portFamily } from './port-claims.ts'

export const PUBLISHED_ADDRESSES_LABEL = 'tapmesh.published-addresses'
export const PUBLISHED_ADDRESSES_MAX = 16

type Labels = Readonly<Record<string, string>>
type Port = Binding & Readonly<{ target: number; protocol?: string | undefined; published?: number | undefined }>

/** Each port without a host address, once for each address of the label that its family allows. @throws UsageError */
export function onLabelAddresses<T extends Port>(ports: readonly T[], labels: Labels): T[] {
  const addresses = addressesIn(labels)
  return ports.flatMap(port => {
    if (addresses.length === 0 || port.hostIp !== undefined) return port
    const own = addresses.filter(hostIp => [undefined, 'both', portFamily({ hostIp })].includes(port.family))
    if (own.length === 0) refuse(`it has no address for port ${port.target} with family=${port.family}; add one`)
    if (own.length > 1 && port.published === undefined) {
      refuse(`with several addresses, port ${port.target} needs a published port; specify one`)
    }
    return own.map(hostIp => ({ ...port, hostIp, family: undefined }))
  })
}

/** The ports as they were before the label applied. */
export function withoutLabelAddresses<T extends Port>(ports: readonly T[], labels: Labels): T[] {
  const addresses = addressesIn(labels)
  const seen = new Set<string>()
  return ports.flatMap(port => {
    if (!addresses.includes(port.hostIp ?? '')) return port
    const key = `${port.published} ${port.protocol}`
    return seen.has(key) ? [] : (seen.add(key), { ...port, hostIp: undefined, family: undefined })
  })
}

/** For a label that is in its place, and still restricts nothing. */
export function publishedAddressWarnings(labels: Labels, isOnHost: boolean): string[] {
  const value = labels[PUBLISHED_ADDRESSES_LABEL]
  if (value === undefined || (!isOnHost && /[^\s,]/.test(value))) return []
  const problem = isOnHost ? 'has no effect on the host network; configure the address in the program itself'
    : 'is empty, so a port without a host address listens on all addresses; specify an address, or remove the label'
  return [`label ${PUBLISHED_ADDRESSES_LABEL} ${problem}`]
}

function addressesIn({ [PUBLISHED_ADDRESSES_LABEL]: value = '' }: Labels): string[] {
  const addresses = value.split(',').map(text => text.trim()).filter(text => text !== '')
  if (addresses.length > PUBLISHED_ADDRESSES_MAX) refuse(`it can have at most ${PUBLISHED_ADDRESSES_MAX} addresses`)
  for (const address of addresses) {
    const problem = hostIpProblem(address)
    if (problem !== null) refuse(`invalid address "${address}": ${problem}`)
  }
  return [...new Set(addresses.map(canonicalIp))]
}

function refuse(problem: string): never {
  throw new UsageError(`label ${PUBLISHED_ADDRESSES_LABEL}: ${problem}`)
}
