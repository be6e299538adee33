// The settings of the whole cluster, which managers write.
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { BACKDATE_MS, MEMBER_LIFE_MS } from '../../../cluster/identity/ca.ts'
import { removalWarning } from '../../../cluster/services/placement/node-removal.ts'
import { formatPem } from '../../../cluster/identity/certificates.ts'
import { DEFAULT_POOL, type SubnetPool, subnetPoolOf } from '../../../cluster/networks/subnet-pool.ts'
import { HISTORY_TASKS } from '../../../cluster/services/placement/restarts.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { KEY_SETTINGS, type SettingsRow } from '../../store/records/cluster-rows.ts'
import { requireFeature } from '../../store/records/facts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { encodeRow, TABLE_CLUSTER } from '../../store/records/shapes.ts'
import type { ClusterTrust } from './trust.ts'
import type { InitSpec, SettingsChange, SettingsView } from './views.ts'

/** As JSON. The rest of the row is left for the address pool. */
export const CLUSTER_LABELS_BYTES_MAX = 3072

/** @throws UsageError */
export function checkLabels(labels: Record<string, string> = {}): void {
  const bytes = encodeRow(labels).length
  if (bytes <= CLUSTER_LABELS_BYTES_MAX) return
  throw new UsageError(`the labels of the cluster take ${bytes} bytes (maximum ${CLUSTER_LABELS_BYTES_MAX}); shorten them`)
}

export function settingsView({ identity: { authority, cluster }, records }: ClusterLink): SettingsView {
  const row = records.settings.get(KEY_SETTINGS)
  const createdMs = authority.notBeforeMs + BACKDATE_MS
  return {
    id: cluster.id, name: cluster.name, version: row?.version ?? 1, labels: row?.labels ?? {},
    createdAt: new Date(createdMs).toISOString(), updatedAt: new Date(row?.updatedAt ?? createdMs).toISOString(),
    pool: row?.pool ?? DEFAULT_POOL, authority: formatPem(authority.octets),
    certificateLifeMs: MEMBER_LIFE_MS, taskHistory: HISTORY_TASKS,
  }
}

/** For a new cluster. */
export function writeFirstSettings(life: ClusterLink, { labels = {}, onPartition = 'majority' }: InitSpec,
  pool: SubnetPool | undefined, wallMs: number): void {
  life.write([settingsWrite(life, { version: 1, labels, onPartition, pool }, wallMs)])
}

/** @throws ConflictError on a worker, or for a stale version; UsageError the labels are too long */
export async function updateSettings(life: ClusterLink & { trust: ClusterTrust; changeKeys: ClusterLink['change'] },
  change: SettingsChange, wallMs: number): Promise<void> {
  checkLabels(change.labels)
  await life.changeKeys(() => {
    const { labels, version } = settingsView(life)
    if (change.version !== undefined && change.version !== version) {
      throw new ConflictError(`update out of sequence: the cluster is at version ${version}, not ${change.version}; `
        + 'inspect it again and retry', { version })
    }
    const { onPartition } = change
    if (onPartition === 'majority') checkCanSwitch(life)
    if (change.pool !== undefined) requireFeature(life.records, 'addressPool', 'an address pool')
    const fields = { labels: change.labels ?? labels, ...onPartition && { onPartition },
      ...change.pool && { pool: subnetPoolOf(change.pool.ranges, change.pool.subnetSize) } }
    return { writes: [settingsWrite(life, fields, wallMs),
      ...change.rotateTokens.length > 0 ? [life.trust.keys.rotateSecrets(change.rotateTokens)] : []] }
  }, { what: 'update the cluster' })
}

/** A manager that misses the switch would go on writing alone. @throws ConflictError */
function checkCanSwitch({ records }: ClusterLink): void {
  requireFeature(records, 'majority', '--on-partition majority')
  if (records.settings.get(KEY_SETTINGS)?.onPartition === 'majority') return
  const down = [...records.nodes].filter(([, { hidden, role }]) => hidden && role === 'manager')
    .map(([id, { name }]) => ({ id, name }))
  if (down.length === 0) return
  const names = down.map(({ name }) => name).sort().join(', ')
  throw new ConflictError(`--on-partition majority needs all managers, and these are down: ${names}; `
    + removalWarning(down, records.facts.volumesOn) + 'start them, or remove them with `tapmesh node rm`')
}

/** The next version of the settings, with these fields changed. */
export function settingsWrite({ records }: ClusterLink,
  change: Partial<Omit<SettingsRow, 'pool'> & { pool: SubnetPool | undefined }>, wallMs: number): Write {
  const { labels = {}, maxLevel, onPartition, pool, version = 1 } = records.settings.get(KEY_SETTINGS) ?? {}
  const row = { version: version + 1, updatedAt: wallMs, labels, maxLevel, onPartition, pool, ...change }
  return { table: TABLE_CLUSTER, key: KEY_SETTINGS, value: encodeRow(row) }
}
