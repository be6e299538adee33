// What `tapmesh status`, `node inspect` and `cluster tables` show of a cluster, read from its life.
import { NotFoundError } from '../../../base/errors.ts'
import { digestOf } from '../../../cluster/identity/certificates.ts'
import { noticeOf } from '../../../cluster/identity/keyring.ts'
import { formatMeshAddress } from '../../../cluster/mesh/address.ts'
import type { Row } from '../../../cluster/tables/rows.ts'
import { KEY_SETTINGS } from '../../store/records/cluster-rows.ts'
import { WAITS_FOR } from '../../store/replica/state.ts'
import type { ClusterLife } from './life.ts'
import { isPresent } from './show.ts'
import { tunnelSentence } from '../../../overlay/tunnel-faults.ts'
import type { ClusterView, TableRowView, TableView } from './views.ts'

const LOST_VOTES = 'this manager has lost its votes, and waits for a majority of the others to admit it again'

export function clusterView(life: ClusterLife): ClusterView {
  const { cluster, certificate, ring } = life.identity
  const { nodeId, nodeName, notAfterMs } = certificate
  const role = life.isManager ? 'manager' : 'worker'
  const { address, address6, addressFaults, dataAddress, localAddress } = life
  const { mesh, nameHolder, tables, transport } = life.node
  const { state } = life.replica
  const waitsFor = nameHolder !== null
    ? `the node at ${nameHolder.host} has this node's name, as after cloning a disk; run \`tapmesh doctor\``
    : WAITS_FOR[state] ?? (life.agreement.hasLostVotes ? LOST_VOTES : undefined)
  const [agreed, synced] = [life.agreement.latency, life.syncLatency]
  const tunnelFaults = life.health.tunnels.allFaults().map(tunnelSentence)
  const { onPartition = 'continue', pool } = life.records.settings.get(KEY_SETTINGS) ?? {}
  const namesOf = (ids: readonly string[]): string[] => ids.map(id => life.records.nodes.get(id)?.name ?? id).sort()
  const voters = life.agreement.voters.map(({ node }) => node)
  const votersDown = voters.filter(id => id !== nodeId && !life.records.isWorking(id))
  return {
    id: cluster.id, name: cluster.name, nodeId, nodeName, role, insecure: cluster.insecure,
    address: formatMeshAddress(address),
    ...address6 !== undefined && { address6: formatMeshAddress(address6) },
    ...addressFaults.length > 0 && { addressFaults },
    ...localAddress.host !== address.host && { localAddress: formatMeshAddress(localAddress) },
    ...dataAddress.advertised !== address.host && { dataPathAddress: dataAddress.advertised },
    members: 1 + life.node.members().filter(isPresent).length,
    keys: cluster.insecure ? null : {
      generation: noticeOf(ring).lamport, rotatedAt: new Date(ring.rotatedAtMs).toISOString(),
    },
    ...pool !== undefined && { addressPool: pool },
    onPartition,
    ...voters.length > 0 && { voters: namesOf(voters) },
    ...votersDown.length > 0 && { votersDown: namesOf(votersDown) },
    state,
    ...waitsFor !== undefined && { waitsFor },
    ...life.diskProblem !== null && { diskProblem: life.diskProblem.reason },
    ...nameHolder !== null && { nameHolder: formatMeshAddress(nameHolder) },
    latency: { agreementMs: agreed.medianMs, diskMs: synced.medianMs },
    certificate: {
      expiresAt: new Date(notAfterMs).toISOString(),
      fingerprint: Buffer.from(digestOf(certificate.octets)).toString('hex'),
    },
    ...tunnelFaults.length === 0 ? {} : { tunnelFaults },
    counters: {
      ...named('mesh', mesh.counters), ...named('swim', mesh.swim.counters),
      ...named('refused', mesh.refused), ...named('tables', tables.counters),
      ...named('transport', transport.counters), ...named('drains', life.drainCounters),
      ...named('floating', life.floatingCounters),
      ...named('joins', life.trust.counters), ...named('tunnels', life.health.tunnels.counts),
      ...named('agreement', { ...life.agreementCounters, changes: agreed.count, changeMilliseconds: Math.round(agreed.totalMs),
        syncs: synced.count, syncMilliseconds: Math.round(synced.totalMs) }),
    },
  }
}

/** The tables: how many rows each has, and the hash by which nodes compare them. */
export function tableSums({ node }: ClusterLife): TableView[] {
  const { tables } = node
  return tables.tableNames().map(table => {
    const rows = [...tables.allRows(table)]
    const hidden = rows.filter(({ isShown }) => !isShown).length
    return { table, rows: rows.length, hidden, digest: tables.digest(table) }
  })
}

/** @throws NotFoundError */
export function tableRows(life: ClusterLife, table: string): TableRowView[] {
  const { tables } = life.node
  if (!tables.tableNames().includes(table)) {
    throw new NotFoundError(`table "${table}" not found; available tables: `
      + tables.tableNames().join(', '), { table })
  }
  return [...tables.allRows(table)].map(({ row, isShown }) => rowView(life, row, isShown))
    .sort((a, b) => a.key < b.key ? -1 : 1)
}

function rowView(life: ClusterLife, row: Row, isShown: boolean): TableRowView {
  const { counter, epoch, ms, node } = row.stamp
  return {
    table: row.table, key: row.key, value: readable(row.value), deleted: row.value === null,
    hidden: !isShown, node: life.records.nodes.get(node)?.name ?? node,
    writtenAt: new Date(ms).toISOString(), stamp: `${ms}.${counter}@${node}#${epoch}`,
  }
}

function named(prefix: string, counters: object): Record<string, number> {
  return Object.fromEntries(Object.entries(counters).map(([name, count]) => [`${prefix}.${name}`, count as number]))
}

/** JSON as it is, other octets as hex digits. */
function readable(value: Uint8Array | null): unknown {
  if (value === null) return null
  try {
    return JSON.parse(Buffer.from(value).toString('utf8'))
  } catch {
    return Buffer.from(value).toString('hex')
  }
}
