// Which cidr= selectors match clients that appear as the address of a node, such as those of published ports.
import type { AddressSelector } from './spec.ts'

/**
 * That address reveals nothing about the client, so only a selector for every address matches it. Any other one would
 * admit all clients or none, depending on the subnet in which the node has its address.
 */
export function matchesTranslatedClients({ cidr, except = [] }: AddressSelector): boolean {
  return cidr.endsWith('/0') && except.length === 0
}
