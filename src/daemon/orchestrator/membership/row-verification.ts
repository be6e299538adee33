// Who may write which row: only managers write specifications, and every other row belongs to the node in its key.
import type { Identity } from '../../../cluster/identity/identity.ts'
import { checkOwner, signerOf, signRow, type Trust, verifyRow } from '../../../cluster/identity/signature.ts'
import { TABLE_POLICY } from '../../../cluster/policy/rows.ts'
import { TABLE_SEALING } from '../../../cluster/sealing/rows.ts'
import { SIGNED_CONTENT_TABLES } from '../../../cluster/secrets/rows.ts'
import { SIGNED_SERVICE_TABLES } from '../../../cluster/services/rows.ts'
import { TABLE_VOLUME } from '../../../cluster/services/volume-rows.ts'
import { EPOCHS_TABLE } from '../../../cluster/tables/epochs.ts'
import { RESTARTS_TABLE } from '../../../cluster/tables/restarts.ts'
import { ownerOfKey, type Row } from '../../../cluster/tables/rows.ts'
import { decodeRow, nodeRow, TABLE_CLUSTER, TABLE_NETWORK, TABLE_NODE } from '../../store/records/shapes.ts'

/** What only managers may say. */
const SIGNED = [TABLE_NETWORK, TABLE_CLUSTER, TABLE_POLICY, ...SIGNED_SERVICE_TABLES, ...SIGNED_CONTENT_TABLES]
/** Tables in which nobody may speak for another node. */
const PROVEN = [TABLE_NODE, EPOCHS_TABLE, RESTARTS_TABLE, TABLE_SEALING, TABLE_VOLUME]

export function isForManagers(table: string): boolean {
  return SIGNED.includes(table)
}

/** Why a row that came from elsewhere is not taken; null when it is. */
export function rowFault(trust: Trust, row: Row): string | null {
  if (SIGNED.includes(row.table)) return verifyRow(trust, row)
  // Where a node is, and which of its boots counts, must be proven by itself; the many endpoints
  // go by the mesh's sealing.
  const fault = checkOwner(trust, row, PROVEN.includes(row.table))
  return fault ?? (row.table === TABLE_NODE ? claimFault(trust, row) : null)
}

/** Placement and the election of managers go by a node row's role and name, so the certificate must confirm both. */
function claimFault(trust: Trust, row: Row): 'wrong-role' | 'wrong-name' | null {
  const claimed = row.value === null ? null : decodeRow(nodeRow, row.value)
  if (claimed === null) return null // the records ignore it, too
  const signer = signerOf(trust, row)
  if (claimed.role !== signer?.role) return 'wrong-role'
  return claimed.name === signer.nodeName ? null : 'wrong-name'
}

/** What goes beside a row of this node, so that the others take it. */
export function proofOf(identity: Identity, row: Row): Uint8Array {
  const isOwn = !SIGNED.includes(row.table) && ownerOfKey(row.key) === identity.certificate.nodeId
  return isOwn && !PROVEN.includes(row.table) ? new Uint8Array() : signRow(identity, row)
}
