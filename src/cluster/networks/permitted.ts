// The option `permittedAddresses`: addresses and prefixes that a task may use besides its own, on each of its networks.
import { UsageError } from '../../base/errors.ts'
import { type Family, IpAddress, parsePrefix, Prefix } from '../../base/ip.ts'
import { mergeRanges, type Range } from '../../base/ranges.ts'
import { ipv6Of, type Subnets } from './dual-stack.ts'

/** The row of an endpoint must hold the list beside its labels and aliases. */
export const PERMITTED_BYTES_MAX = 512
/** Docker's formats have no field for the option, so this label of a service or a container stands for it. */
export const PERMITTED_LABEL = 'tapmesh.permitted-addresses'

type Labels = Readonly<Record<string, string>>
type Task = Readonly<{ permittedAddresses?: readonly string[] | undefined }>

function prefixOf(entry: string): Prefix | null {
  const address = IpAddress.tryParse(entry)
  return address === null ? Prefix.tryParse(entry) : new Prefix(address, address.family === 4 ? 32 : 128)
}

export function permittedProblem(entry: string): string | null {
  const prefix = prefixOf(entry)
  if (prefix === null) return `"${entry}" must be an IP address or a prefix, such as 10.0.1.200 or 192.168.7.0/24`
  return prefix.address.equals(prefix.first) ? null
    : `"${entry}" has host bits; specify ${prefix.address} for that address, or ${prefix} for the whole prefix`
}

/** One address has no prefix length. An invalid entry is returned as it is. */
export function storedPermitted(entry: string): string {
  const prefix = permittedProblem(entry) === null ? prefixOf(entry) : null
  return prefix === null ? entry : String(prefix.size === 1n ? prefix.first : prefix)
}

export const fitsInRow = (list: readonly string[]): boolean => JSON.stringify(list).length <= PERMITTED_BYTES_MAX
export const PERMITTED_TOO_LONG = `must fit in ${PERMITTED_BYTES_MAX} bytes of JSON; combine addresses into prefixes`

/** The addresses from which a network assigns those of endpoints and VIPs; null if it has none in this family. */
function assignedRange(network: Subnets, family: Family): Range | null {
  const { first, size } = parsePrefix(network.subnet)
  const start = family === 4 ? first : IpAddress.tryParse(ipv6Of(network, String(first)) ?? '')
  return start && { first: start.value, last: start.value + size - 1n }
}

/**
 * What a list permits on one network. A prefix that contains all of the network's own addresses, such as 0.0.0.0/0,
 * applies only outside them, because they could not all be reserved.
 */
export function permittedRanges(list: readonly string[], network: Subnets): Record<Family, Range[]> {
  const rangesOf = (family: Family): Range[] => {
    const own = assignedRange(network, family)
    return list.map(entry => prefixOf(entry)!).filter(({ first }) => first.family === family).flatMap(prefix => {
      const [first, last] = [prefix.first.value, prefix.last.value]
      if (own === null || first > own.first || last < own.last) return { first, last }
      return [{ first, last: own.first - 1n }, { first: own.last + 1n, last }].filter(one => one.first <= one.last)
    })
  }
  return { 4: rangesOf(4), 6: rangesOf(6) }
}

/** The IPv4 addresses that a network must not assign, because they or their IPv6 addresses are in the list. */
export function reservedRanges(list: readonly string[], network: Subnets): Range[] {
  if (list.length === 0) return []
  const ranges = permittedRanges([...new Set(list)], network)
  const start = assignedRange(network, 4)!.first
  return mergeRanges(([4, 6] as const).flatMap(family => {
    const own = assignedRange(network, family)
    return own === null ? [] : ranges[family].filter(({ first, last }) => first >= own.first && last <= own.last)
      .map(({ first, last }) => ({ first: first - own.first + start, last: last - own.first + start }))
  }))
}

export function isInRanges(ranges: readonly Range[], { value }: IpAddress): boolean {
  return ranges.some(({ first, last }) => first <= value && value <= last)
}

/** The attachments of a task, for which the allocator is to know its list before the task exists. */
export function withPermitted<A extends object>(attachments: readonly A[], { permittedAddresses }: Task): readonly A[] {
  return permittedAddresses?.length ? attachments.map(one => ({ ...one, permitted: permittedAddresses })) : attachments
}

/** Turns the label of a service or a container into the option. @throws UsageError */
export function splitPermittedLabel(all: Labels): { labels: Record<string, string>; permittedAddresses?: string[] } {
  const { [PERMITTED_LABEL]: value = '', ...labels } = all
  const list = [...new Set(value.split(/[\s,]+/).filter(entry => entry !== '').map(storedPermitted))]
  const problem = list.map(permittedProblem).find(one => one !== null) ?? (fitsInRow(list) ? null : PERMITTED_TOO_LONG)
  if (problem !== null) throw new UsageError(`label ${PERMITTED_LABEL}: ${problem}`)
  return { labels, ...list.length > 0 && { permittedAddresses: list } }
}

/** The inverse of splitPermittedLabel(). */
export function withPermittedLabel(labels: Labels, { permittedAddresses }: Task): Labels {
  return permittedAddresses?.length ? { ...labels, [PERMITTED_LABEL]: permittedAddresses.join(',') } : labels
}

/** @throws UsageError the label is used where it does not set the option */
export function refusePermittedLabel(...labels: (Labels | undefined)[]): void {
  if (!labels.some(one => one?.[PERMITTED_LABEL] !== undefined)) return
  throw new UsageError(`label ${PERMITTED_LABEL} applies only as a service label from a stack file (deploy.labels), or `
    + "as a Docker client's label of a service or a container; move it there, or specify --permit-address")
}
