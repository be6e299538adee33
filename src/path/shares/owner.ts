// hot: the owner of a connection, against whose share of a table it counts
//
// That is the endpoint that opened it, so a client that leaks connections does not harm its server's other clients.
// Clients of published ports, and other unknown addresses, can be many, so together they count as one owner: the
// service or task that has their connections.
import { NETWORK_INGRESS } from '../fib/image.ts'
import { findStationByAddress, networkWord, type Tables } from '../fib/tables.ts'

/**
 * The client's row among the endpoints of the tables, or else groupOwner().
 * @param network its row, or -1
 */
export function ownerOf(tables: Tables, network: number, client: number, group: number): number {
  if (network < 0 || networkWord(tables, network, NETWORK_INGRESS) !== 0) return groupOwner(group)
  const endpoint = findStationByAddress(tables, network, client)
  return endpoint >= 0 ? endpoint : groupOwner(group)
}

/** A negative number. @param group the mark of a service, or the number of a task */
export function groupOwner(group: number): number {
  return ~(group & 0x3fffffff)
}
