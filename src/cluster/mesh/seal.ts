// AES-GCM around the mesh's packets and streams, as memberlist has it (security.go): one octet for
// the version, a random nonce, the sealed octets, a tag. It stands here and not beside the codec in
// wire, because that room knows no cryptography. What is authenticated besides (`bound`): of a
// packet the label, of a stream also the header that says how long it is.
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { assert } from '../../base/assert.ts'

/** AES-128, -192 or -256. */
const KEY_OCTETS: readonly number[] = [16, 24, 32]
const NONCE_OCTETS = 12
const NONCE_POOL_BYTES = 256 * NONCE_OCTETS
const TAG_OCTETS = 16
const BLOCK_OCTETS = 16
const VERSION_OCTETS = 1
/** What a seal of version 1 adds. */
export const SEAL_OVERHEAD_OCTETS = VERSION_OCTETS + NONCE_OCTETS + TAG_OCTETS

/** 0 pads to whole blocks and is for members of protocol 1; 1 is for all others. */
export type SealVersion = 0 | 1
/** Octets that nobody can foretell; a nonce must never come twice with one key. */
export type RandomOctets = (octets: number) => Uint8Array

/** `sealed` is the ciphertext followed by the tag. decrypt() returns undefined unless it is authentic. */
export type Gcm = Readonly<{
  encrypt(key: Uint8Array, nonce: Uint8Array, bound: Uint8Array, plain: Uint8Array): Uint8Array
  decrypt(key: Uint8Array, nonce: Uint8Array, bound: Uint8Array, sealed: Uint8Array): Uint8Array | undefined
}>

type Unsealed = Readonly<
  { octets: Uint8Array } | { fault: 'cut' | 'unknown-seal' | 'no-key-fits' | 'bad-padding' }
>

/** Draws random bytes in batches, because a call to the generator costs about the same for any small length. */
export function makeNonces(): RandomOctets {
  let pool = Buffer.alloc(0)
  let used = 0
  return length => {
    if (used + length > pool.length) [pool, used] = [randomBytes(Math.max(length, NONCE_POOL_BYTES)), 0]
    return pool.subarray(used, used += length)
  }
}

/** Octets that `octets` octets have when they are sealed. */
export function sealedOctets(octets: number, version: SealVersion): number {
  const padding = version === 0 ? BLOCK_OCTETS - octets % BLOCK_OCTETS : 0
  return SEAL_OVERHEAD_OCTETS + octets + padding
}

/** `key` has one of KEY_OCTETS. */
export function seal(
  octets: Uint8Array, key: Uint8Array, bound: Uint8Array, version: SealVersion,
  random: RandomOctets, gcm = NODE_GCM,
): Uint8Array {
  const nonce = random(NONCE_OCTETS)
  assert(nonce.length === NONCE_OCTETS, 'a nonce has 12 bytes')
  const sealed = gcm.encrypt(key, nonce, bound, version === 0 ? padded(octets) : octets)
  return Buffer.concat([Uint8Array.of(version), nonce, sealed])
}

/** Tries every key in order. Never throws. */
export function unseal(
  sealed: Uint8Array, keys: readonly Uint8Array[], bound: Uint8Array, gcm = NODE_GCM,
): Unsealed {
  const version = sealed[0]
  if (version === undefined) return { fault: 'cut' }
  if (version > 1) return { fault: 'unknown-seal' }
  const shortest = version === 0 ? sealedOctets(0, 0) : SEAL_OVERHEAD_OCTETS
  if (sealed.length < shortest) return { fault: 'cut' }
  const textFrom = VERSION_OCTETS + NONCE_OCTETS
  for (const key of keys) {
    const octets = gcm.decrypt(key, sealed.subarray(VERSION_OCTETS, textFrom), bound, sealed.subarray(textFrom))
    if (octets === undefined) continue
    return version === 1 ? { octets } : unpadded(octets)
  }
  return { fault: 'no-key-fits' }
}

function cipherOf(key: Uint8Array): 'aes-128-gcm' | 'aes-192-gcm' | 'aes-256-gcm' {
  assert(KEY_OCTETS.includes(key.length), 'a key has 16, 24 or 32 bytes')
  if (key.length === 16) return 'aes-128-gcm'
  return key.length === 24 ? 'aes-192-gcm' : 'aes-256-gcm'
}

const NODE_GCM: Gcm = {
  encrypt(key, nonce, bound, plain) {
    const cipher = createCipheriv(cipherOf(key), key, nonce, { authTagLength: TAG_OCTETS }).setAAD(bound)
    return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()])
  },
  decrypt(key, nonce, bound, sealed) {
    const decipher = createDecipheriv(cipherOf(key), key, nonce, { authTagLength: TAG_OCTETS })
    const plain = decipher.setAAD(bound).setAuthTag(sealed.subarray(-TAG_OCTETS)).update(sealed.subarray(0, -TAG_OCTETS))
    try {
      decipher.final()
      return plain
    } catch {
      return undefined // another key, or not what was sealed
    }
  },
}

/** PKCS #7 (RFC 5652 section 6.3): as many octets as are missing, each saying how many. */
function padded(octets: Uint8Array): Uint8Array {
  const padding = BLOCK_OCTETS - octets.length % BLOCK_OCTETS
  const whole = new Uint8Array(octets.length + padding).fill(padding)
  whole.set(octets)
  return whole
}

function unpadded(octets: Uint8Array): Unsealed {
  const padding = octets.at(-1) ?? 0
  const holds = padding >= 1 && padding <= BLOCK_OCTETS && padding <= octets.length
    && octets.subarray(-padding).every(octet => octet === padding)
  return holds ? { octets: octets.subarray(0, -padding) } : { fault: 'bad-padding' }
}
