// Parses the JSON that engines pass to plugins. Only the fields that matter are read and validated.
import { UsageError } from '../../base/errors.ts'
import { isAddress, macOf } from '../../base/ip.ts'

export type Fields = Readonly<Record<string, unknown>>

/** The exit code, and the JSON for stdout or null for no output. */
export type EngineAnswer = Readonly<{ exitCode: 0 | 1; answer: object | null }>

/** @throws UsageError if it is not a JSON object */
export function parseFields(text: string, source = 'stdin'): Fields {
  let value: unknown
  try {
    value = JSON.parse(text.replace(/^\uFEFF/, ''))
  } catch {
    throw new UsageError(`${source} is not valid JSON`)
  }
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Fields
  throw new UsageError(`${source} must be a JSON object`)
}

/** The object in a field, or an empty one if there is none. */
export function fieldsIn(fields: Fields, key: string): Fields {
  const value = fields[key]
  return typeof value === 'object' && value !== null ? value as Fields : {}
}

export function listIn(fields: Fields, key: string): readonly unknown[] {
  const value = fields[key]
  return Array.isArray(value) ? value : []
}

/** The string in a field, or undefined if it is missing or empty. */
export function textIn(fields: Fields, key: string): string | undefined {
  const value = fields[key]
  if (value === undefined || value === null || value === '') return undefined
  if (typeof value === 'string') return value
  throw new UsageError(`"${key}" must be a string`)
}

export type StaticAddresses = Readonly<{ address: string | undefined; address6: string | undefined }>

/** @param wanted "10.0.1.7", "10.0.1.7/24" or the same in IPv6 @throws UsageError for two of one family */
export function staticAddresses(wanted: readonly unknown[]): StaticAddresses {
  const all = wanted.map(one => String(one).split('/')[0]!)
  const [ipv4, ipv6] = [all.filter(one => !one.includes(':')), all.filter(one => one.includes(':'))]
  if (ipv4.length <= 1 && ipv6.length <= 1) return { address: ipv4[0], address6: ipv6[0] }
  throw new UsageError('a container can have only one address of each family per tapmesh network')
}

/**
 * `podman network reload` passes the container's former MAC and address, and those agree.
 * @throws UsageError for any other MAC
 */
export function checkMac(mac: string | undefined, address: string | undefined): void {
  if (mac === undefined) return
  if (address !== undefined && isAddress(address) && mac.toLowerCase() === macOf(address)) return
  throw new UsageError('tapmesh derives the MAC address from the IP address; do not specify one')
}
