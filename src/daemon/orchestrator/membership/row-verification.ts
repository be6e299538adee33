// Who may write which row: only managers write specifications, and every other row belongs to the node in its key.
import type { Identity } from '../../../cluster/identity/identity.ts'
import { checkOwner, signerOf, signRow, type Trust, verifyRow } from '../../../cluster/identity/signature.ts'
import { ownerOfKey, type Row } from '../../../cluster/tables/rows.ts'
import { isManagers, writerOf } from '../../store/records/kinds.ts'
import { decodeRow, nodeRow, TABLE_NODE } from '../../store/records/shapes.ts'

/** Why a row that came from elsewhere is not taken; null when it is. */
export function rowFault(trust: Trust, row: Row): string | null {
  const writer = writerOf(row)
  if (isManagers(writer)) return verifyRow(trust, row)
  return checkOwner(trust, row, writer === 'node') ?? (row.table === TABLE_NODE ? claimFault(trust, row) : null)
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
  const isUnsigned = writerOf(row) === 'unsigned' && ownerOfKey(row.key) === identity.certificate.nodeId
  return isUnsigned ? new Uint8Array() : signRow(identity, row)
}
