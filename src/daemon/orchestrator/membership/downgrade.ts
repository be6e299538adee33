// Prepares the cluster tables of a stopped daemon for an older release.
import { ConflictError } from '../../../base/errors.ts'
import { loadIdentity } from '../../../cluster/identity/files.ts'
import { TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { hasFields, serviceRow } from '../../../cluster/services/service-codec.ts'
import { decodeRow, nodeKey, TABLE_NODE } from '../../store/records/shapes.ts'
import { openStore } from '../../store/store.ts'

/**
 * Forgets this node's own row, which every daemon writes when it starts. An older release would copy the labels of
 * the stored one, and so advertise capabilities that it lacks.
 * @throws ConflictError that names the services that an older release cannot read
 */
export function forgetCapabilities(stateDirectory: string, wallMs: number): void {
  const identity = loadIdentity(stateDirectory)
  if (identity === null) return
  const store = openStore(`${stateDirectory}/cluster.db`, wallMs)
  try {
    const names = new Set([...store.restored?.rows ?? []].flatMap(({ row: { table, value } }) =>
      table === TABLE_SERVICE && value !== null && hasFields(value) ? decodeRow(serviceRow, value)?.spec.name ?? [] : []))
    if (names.size > 0) {
      throw new ConflictError(`an older release cannot read these services: ${[...names].sort().join(', ')}; start the `
        + 'daemon, and run `tapmesh cluster feature-level --max 3` on a manager')
    }
    const removed = [{ table: TABLE_NODE, key: nodeKey(identity.certificate.nodeId) }]
    if (store.restored !== null) store.save({ meta: store.restored.meta, rows: [], removed })
  } finally {
    store.close()
  }
}
