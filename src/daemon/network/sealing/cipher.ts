// Whether this node can take part in encrypted networks: their cipher, AES-OCB, is missing from OpenSSL in FIPS mode.
import { createCipheriv } from 'node:crypto'
import { CIPHER_LABEL, hasCipher, OWN_LABELS } from '../../../cluster/features/node-labels.ts'
import { KEY_OCTETS, TAG_OCTETS } from '../../../wire/sealed.ts'

const NONCE_BYTES = 12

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

/** The labels that this node announces. Without the cipher it must not attract tasks of encrypted networks. */
export function ownLabels(canEncrypt: boolean): Labels {
  return { ...OWN_LABELS, ...!canEncrypt && { [CIPHER_LABEL]: '0' } }
}

/** Why a node with these labels cannot take part in encrypted networks; null: it can. */
export function sealingObstacle(labels: Labels): string | null {
  if (hasCipher(labels)) return null
  return CIPHER_LABEL in labels ? NO_CIPHER : 'its tapmesh version does not support encrypted networks; upgrade it'
}
