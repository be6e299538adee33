// How managers store the content of secrets and configs: encrypted with AES-256-GCM on disk, and identified by a digest
// that reveals nothing without the certificate authority's key.
import {
  createCipheriv, createDecipheriv, createHmac, hkdfSync, type KeyObject, randomBytes,
} from 'node:crypto'

export const SEALING_KEY_OCTETS = 32
const CIPHER = 'aes-256-gcm'
const NONCE_OCTETS = 12
const TAG_OCTETS = 16
const DIGEST_KEY_OCTETS = 32

/**
 * Returns the nonce, the tag and the ciphertext.
 * @param of names the content's owner; it is authenticated, so decryption under another name fails
 */
export function seal(key: Uint8Array, content: Uint8Array, of: string): Buffer {
  const nonce = randomBytes(NONCE_OCTETS)
  const cipher = createCipheriv(CIPHER, key, nonce).setAAD(Buffer.from(of))
  const sealed = Buffer.concat([cipher.update(content), cipher.final()])
  return Buffer.concat([nonce, cipher.getAuthTag(), sealed])
}

/** Returns null if the data was modified, or encrypted with another key or under another name. */
export function unseal(key: Uint8Array, sealed: Uint8Array, of: string): Buffer | null {
  if (sealed.length < NONCE_OCTETS + TAG_OCTETS) return null
  const tag = sealed.subarray(NONCE_OCTETS, NONCE_OCTETS + TAG_OCTETS)
  const decipher = createDecipheriv(CIPHER, key, sealed.subarray(0, NONCE_OCTETS),
    { authTagLength: TAG_OCTETS }).setAAD(Buffer.from(of)).setAuthTag(tag)
  try {
    return Buffer.concat([decipher.update(sealed.subarray(NONCE_OCTETS + TAG_OCTETS)), decipher.final()])
  } catch {
    return null
  }
}

/**
 * 64 hex digits that every manager, and only a manager, can compute.
 * @param id of the secret or config, so that two with the same content get different digests
 */
export function digestOf(authorityKey: KeyObject, id: string, content: Uint8Array): string {
  const octets = authorityKey.export({ type: 'pkcs8', format: 'der' })
  const key = hkdfSync('sha256', octets, '', 'tapmesh digest of secrets', DIGEST_KEY_OCTETS)
  return createHmac('sha256', Buffer.from(key)).update(`${id}\n`).update(content).digest('hex')
}
