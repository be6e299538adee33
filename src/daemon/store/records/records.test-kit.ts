// Fills ClusterRecords as the tables would. The node "n2" has the name "node2" and the address 192.0.2.2.
import { FEATURE_LEVEL } from '../../../cluster/features/level.ts'
import { specOf, taskOf } from '../../../cluster/services/services.test-kit.ts'
import { KEY_SETTINGS, KEY_VOTERS, roleKey } from './cluster-rows.ts'
import { ClusterRecords } from './records.ts'
import { encodeRow, nodeKey, type NodeRow, TABLE_CLUSTER, TABLE_ENDPOINT, TABLE_NODE } from './shapes.ts'

export type NodeFields = Partial<NodeRow> & Readonly<{ hidden?: boolean }>

export const MANAGER = { role: 'manager' } as const

export function put(records: ClusterRecords, table: string, key: string, row: object | null, hidden = false): boolean {
  return records.apply({ table, key, value: row && encodeRow({ ...row }), hidden, stamp: row === null ? 0n : 1n,
    writer: 'n1' })
}

export function putNode(records: ClusterRecords, id: string, { hidden, ...fields }: NodeFields = {}): void {
  put(records, TABLE_NODE, nodeKey(id), { name: `node${id.slice(1)}`, role: 'worker', version: '', level: FEATURE_LEVEL,
    address: `192.0.2.${Number(id.slice(1)) || 1}`, port: 4789, meshPort: 7946, joinedAt: '', remoteChecksum: false,
    labels: {}, ...fields }, hidden)
}

/** With the nodes n1, n2 and so on. */
export function recordsOf(...nodes: readonly NodeFields[]): ClusterRecords {
  const records = new ClusterRecords()
  for (const [n, fields] of nodes.entries()) putNode(records, `n${n + 1}`, fields)
  return records
}

export function putSettings(records: ClusterRecords, fields: object): void {
  put(records, TABLE_CLUSTER, KEY_SETTINGS, { version: 1, updatedAt: 0, labels: {}, ...fields })
}

export function putRole(records: ClusterRecords, id: string, role: string, retiredAt?: number): void {
  put(records, TABLE_CLUSTER, roleKey(id), { role, retiredAt })
}

export function putVoters(records: ClusterRecords, ids: readonly string[], fields: object = {}): void {
  records.voters.set(KEY_VOTERS, { voters: ids.map(node => ({ node, token: 't' })), ...fields } as never)
}

/** Its ID is its name, unless `id` is given. */
export function putService(records: ClusterRecords, name: string, fields: object = {}, id = name): void {
  put(records, 'service', id, { spec: specOf(name, 2), version: 1, generation: 1, createdAt: 1, updatedAt: 1,
    ...fields })
}

/** @param what "web.1@n2": the service, the slot and the node */
export function putTask(records: ClusterRecords, what: string, id: string, fields: object = {}, hidden = false): void {
  const task = taskOf(what)
  put(records, 'task', `${task.node}/${id}`, { ...task, ...fields }, hidden)
}

export function putEndpoint(records: ClusterRecords, key: string, fields: object = {}, hidden = false): void {
  put(records, TABLE_ENDPOINT, key, { network: 'net', address: '10.0.0.2', mac: '02:00:00:00:00:01', task: 'alone',
    taskId: 'id', interface: 'eth0', promiscuous: false, ...fields }, hidden)
}

export function putNetwork(records: ClusterRecords, name: string, fields: object = {}): void {
  put(records, 'network', name, { name, subnet: '10.0.0.0/24', gateway: '10.0.0.1', vni: 4097, mtu: null, labels: {},
    createdAt: '', ...fields })
}
