// The part of a daemon that turns the cluster's rows into forwarding tables and names, without devices or gossip.
import pino from 'pino'
import { Publisher, type PublisherParts } from '../../src/daemon/network/dataplane/publisher.ts'
import { TrafficTable } from '../../src/overlay/workers/traffic.ts'
import { NameDirectory } from '../../src/daemon/network/dns/directory.ts'
import { NodeState } from '../../src/daemon/store/node-state.ts'
import type { ClusterLink } from '../../src/daemon/store/records/link.ts'
import { ClusterRecords } from '../../src/daemon/store/records/records.ts'
import { emptyState, type NetworkRecord } from '../../src/daemon/store/state.ts'

export type Row = Readonly<{ table: string; key: string; value: object | null; hidden?: boolean }>
export type ForwardingNode = Readonly<{
  state: NodeState
  records: ClusterRecords
  publisher: Publisher
  names: NameDirectory
}>

let lastStamp = 0n

export function applyRow(records: Pick<ClusterRecords, 'apply'>, { hidden = false, key, table, value }: Row): void {
  records.apply({ table, key, hidden, stamp: ++lastStamp, writer: '',
    value: value === null ? null : Buffer.from(JSON.stringify(value)) })
}

/** A link that takes this node's writes at once. */
export function linkTo(records: Pick<ClusterRecords, 'apply'>, nodeId: string): ClusterLink {
  const write: ClusterLink['write'] = writes => {
    for (const { key, table, value } of writes) {
      records.apply({ table, key, value, hidden: false, stamp: ++lastStamp, writer: nodeId })
    }
  }
  return { nodeId, records, write, sealing: { serve: () => new Map(), tunnels: () => [] } } as unknown as ClusterLink
}

export function makeForwardingNode(nodeId: string, networks: NetworkRecord[],
  datapath: PublisherParts['tunnel']['datapath']): ForwardingNode {
  const state = new NodeState({ ...emptyState(), networks }, { commit() {}, note() {} }, new Map())
  const records = new ClusterRecords()
  const publisher = new Publisher({ state, log: pino(process.stderr), remoteChecksum: false,
    tunnel: { datapath, underlay: { mtu: 1500 }, traffic: new TrafficTable(1) } })
  const names = new NameDirectory({ state, directory: publisher.directory })
  state.set({ link: linkTo(records, nodeId) })
  return { state, records, publisher, names }
}

export function networkRecord(id: string, vni: number, subnet: string, gateway: string): NetworkRecord {
  return { id, name: id, scope: 'swarm', createdAt: '', vni, mtu: 1450, subnet, gateway, labels: {}, attachable: true,
    internal: false, skipped: [], lastGiven: null }
}

export function nodeRow(id: string, address: string, port = 4789, role = 'worker'): Row {
  return { table: 'node', key: `${id}/self`, value: { name: id, role, version: '', address, port, meshPort: 7946,
    joinedAt: '', remoteChecksum: false, labels: {} } }
}
