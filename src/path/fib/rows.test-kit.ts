// Rows of table images for tests.
import {
  MEMBER_NEXT, MEMBERS_MAX, NETWORK_FIRST_MEMBER, NETWORK_FIRST_PORT, NETWORKS_MAX, PORT_NEXT, PORTS_MAX,
} from './image.ts'
import type { PortRow, RemoteRow } from './rows.ts'
import { memberWord, networkWord, portWord, type Tables } from './tables.ts'

function listOf(first: number, nextOf: (row: number) => number): number[] {
  const rows: number[] = []
  for (let link = first; link !== 0; link = nextOf(link - 1)) rows.push(link - 1)
  return rows
}

export function slotsOf(tables: Tables, network: number): number[] {
  return listOf(networkWord(tables, network, NETWORK_FIRST_PORT), slot => portWord(tables, slot, PORT_NEXT))
}

export function membersOf(tables: Tables, network: number): number[] {
  return listOf(networkWord(tables, network, NETWORK_FIRST_MEMBER), row => memberWord(tables, row, MEMBER_NEXT))
}

export function portRow(slot: number, over: Partial<PortRow> = {}): PortRow {
  return {
    id: slot + 100, slot, network: 0, macHigh: 0x0242, macLow: 0x0a000100 + slot,
    address: 0x0a000100 + slot, promiscuous: false,
    ...over,
  }
}

export function remoteRow(n: number, over: Partial<RemoteRow> = {}): RemoteRow {
  return { network: 0, macHigh: 0x0242, macLow: (0x0a010000 + n) | 0, address: (0x0a010000 + n) | 0,
    member: 0x0a000000, ...over }
}

/** Networks, members and ports at their limits, and an endpoint behind each member. */
export function largestRows() {
  const networks = Array.from({ length: NETWORKS_MAX }, (_, n) => ({
    vni: 4097 + n, mtu: 1450, learnedMax: 4096,
  }))
  const members = Array.from({ length: MEMBERS_MAX }, (_, n) => ({
    network: n % NETWORKS_MAX, address: 0x0a000000 + n, port: 4789,
  }))
  const ports = Array.from({ length: PORTS_MAX }, (_, slot) => portRow(slot, {
    network: (slot * 7) % NETWORKS_MAX,
  }))
  const remotes = Array.from({ length: MEMBERS_MAX }, (_, n) => remoteRow(n, {
    network: n % NETWORKS_MAX, member: 0x0a000000 + n % MEMBERS_MAX,
  }))
  return { generation: 3, networks, ports, members, remotes }
}
