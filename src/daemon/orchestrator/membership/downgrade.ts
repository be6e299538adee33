// Prepares the cluster tables of a stopped daemon for an older release.
import { loadIdentity } from '../../../cluster/identity/files.ts'
import { nodeKey, TABLE_NODE } from '../../store/records/shapes.ts'
import { openStore } from '../../store/store.ts'

/**
 * Forgets this node's own row, which every daemon writes when it starts. An older release would copy the labels of
 * the stored one, and so advertise capabilities that it lacks.
 */
export function forgetCapabilities(stateDirectory: string, wallMs: number): void {
  const identity = loadIdentity(stateDirectory)
  if (identity === null) return
  const store = openStore(`${stateDirectory}/cluster.db`, wallMs)
  try {
    const removed = [{ table: TABLE_NODE, key: nodeKey(identity.certificate.nodeId) }]
    if (store.restored !== null) store.save({ meta: store.restored.meta, rows: [], removed })
  } finally {
    store.close()
  }
}
