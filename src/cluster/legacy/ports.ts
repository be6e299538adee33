// Published ports as nodes below feature level 3 know them: IPv4 only, on every address and for every client.
import type { PublishedPort } from '../services/rows.ts'

/** Whether a manager below level 3 published this port. Later ones always store a family or an address. */
export const isLegacyPort = ({ family, hostIp }: PublishedPort): boolean => family === undefined && hostIp === undefined

/** The list of a row that holds the port. A node below level 3 reads only "open", so it publishes none of the others. */
export function portListOf({ allow, family, hostIp }: PublishedPort): 'open' | 'bound' | 'restricted' {
  return allow !== undefined ? 'restricted' : hostIp !== undefined || family === 'ipv6' ? 'bound' : 'open'
}
