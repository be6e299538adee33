// The endpoints of this node as rows of the shared tables.
import { oncePer } from '../../base/memo.ts'
import type { Write } from '../../cluster/tables/events.ts'
import type { Tables } from '../../cluster/tables/tables.ts'
import type { HostEndpoint } from '../dataplane/compile.ts'
import { INGRESS_DEVICE } from '../ingress/device.ts'
import type { State, TaskRecord } from '../storage/state.ts'
import type { ClusterRecords } from './records.ts'
import {
  encodeRow, endpointKey, type EndpointRow, HOSTNAME_MAX, ownerOf, TABLE_ENDPOINT,
} from './shapes.ts'

/** `awaited`: ids of tasks from before a restart that are not taken up yet. */
type Held = Readonly<{
  awaited: ReadonlySet<string>
  host: HostEndpoint | null
  state: Pick<State, 'networks' | 'tasks'>
  taps: ReadonlyMap<number, unknown>
}>

/** Those in networks of the cluster whose device is held, or soon will be, by port id. */
export function ownEndpoints({ awaited, host, state, taps }: Held): Map<number, EndpointRow> {
  const shared = new Set(state.networks.filter(one => one.scope === 'swarm').map(one => one.id))
  const rows = new Map<number, EndpointRow>()
  for (const task of state.tasks) {
    for (const endpoint of task.endpoints) {
      const isHere = taps.has(endpoint.portId) || awaited.has(task.id)
      if (!shared.has(endpoint.network) || !isHere) continue
      const { network, address, mac } = endpoint
      rows.set(endpoint.portId, {
        network, address, mac, task: task.name, taskId: task.id, interface: endpoint.interface,
        promiscuous: task.promiscuous, ...givenHostname(task),
      })
    }
  }
  if (host !== null && shared.has(host.network) && taps.has(host.portId)) {
    const { network, address, mac } = host
    rows.set(host.portId, { network, address, mac, task: 'ingress-endpoint', taskId: 'ingress',
      interface: INGRESS_DEVICE, promiscuous: false })
  }
  return rows
}

/** What was not given follows from the id, and what is no name is not told. */
function givenHostname({ hostname }: TaskRecord): Pick<EndpointRow, 'hostname'> {
  const isName = hostname !== null && hostname.length <= HOSTNAME_MAX && /^[\w.-]+$/.test(hostname)
  return isName ? { hostname } : {}
}

/** What makes the tables say `rows` of this node, and nothing else; empty when they do already. */
export function endpointWrites(tables: Tables, records: ClusterRecords, nodeId: string,
  rows: ReadonlyMap<number, EndpointRow>): Write[] {
  return ownWrites(tables, TABLE_ENDPOINT, records.endpoints.keys(), nodeId,
    new Map([...rows].map(([portId, row]) => [endpointKey(nodeId, portId), row])))
}

const textOf = oncePer((value: Uint8Array) => new TextDecoder().decode(value))

/** The same of any owned table. @param keys of all rows that it has */
export function ownWrites(tables: Tables, table: string, keys: Iterable<string>, nodeId: string,
  rows: ReadonlyMap<string, Readonly<Record<string, unknown>>>): Write[] {
  const writes: Write[] = []
  for (const [key, row] of rows) {
    const known = tables.get(table, key)?.value ?? null
    if (known === null || textOf(known) !== JSON.stringify(row)) writes.push({ table, key, value: encodeRow(row) })
  }
  for (const key of keys) {
    if (!rows.has(key) && ownerOf(key) === nodeId) writes.push({ table, key, value: null })
  }
  return writes
}
