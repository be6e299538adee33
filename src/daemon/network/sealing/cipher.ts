// Whether this node can take part in encrypted networks: their cipher, AES-OCB, is missing from OpenSSL in FIPS mode.
import { createCipheriv } from 'node:crypto'
import { can, labelOf, OWN_LABELS } from '../../../cluster/services/capabilities.ts'
import { KEY_OCTETS, TAG_OCTETS } from '../../../wire/sealed.ts'

const NONCE_BYTES = 12
const SEALING_LABEL = labelOf('sealing')

export const NO_CIPHER = 'its OpenSSL does not provide AES-OCB; run the daemon outside FIPS mode'

type Labels = Readonly<Record<string, string>>

/** The packet workers use the same OpenSSL as node:crypto. */
export function probeCipher(): boolean {
  try {
    createCipheriv('aes-128-ocb', Buffer.alloc(KEY_OCTETS), Buffer.alloc(NONCE_BYTES), { authTagLength: TAG_OCTETS })
    return true
  } catch {
    return false
  }
}

/**
 * The labels that this node announces. Without the cipher it must not attract tasks of encrypted networks.
 * @param before those of its previous start
 */
export function ownLabels(before: Labels | undefined, hasCipher: boolean): Labels {
  return { ...before, ...OWN_LABELS, ...!hasCipher && { [SEALING_LABEL]: '0' } }
}

/** Why a node with these labels cannot take part in encrypted networks; null: it can. */
export function sealingObstacle(labels: Labels): string | null {
  if (can(labels, 'sealing')) return null
  return SEALING_LABEL in labels ? NO_CIPHER : 'its tapmesh version does not support encrypted networks; upgrade it'
}
