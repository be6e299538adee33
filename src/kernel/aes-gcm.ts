// AES-GCM by the OpenSSL that Node carries, with two contexts that are reused. node:crypto looks up the cipher and
// builds a context and a stream for each message, which costs much more than encrypting a gossip datagram.
import koffi from 'koffi'
import { assert } from '../base/assert.ts'

// openssl/evp.h
const CTRL_GET_TAG = 0x10
const CTRL_SET_TAG = 0x11
const ENCRYPT = 1
const DECRYPT = 0
const NONCE_BYTES = 12
const TAG_BYTES = 16

const node = koffi.load(null)
const ALGORITHMS = new Map([16, 24, 32].map(bytes => [bytes, node.func(`uintptr_t EVP_aes_${bytes * 8}_gcm()`)]))
const create = node.func('uintptr_t EVP_CIPHER_CTX_new()')
const begin = node.func('int EVP_CipherInit_ex(uintptr_t, uintptr_t, uintptr_t, void *, void *, int)')
const update = node.func('int EVP_CipherUpdate(uintptr_t, void *, void *, void *, int)')
const finish = node.func('int EVP_CipherFinal_ex(uintptr_t, void *, void *)')
const control = node.func('int EVP_CIPHER_CTX_ctrl(uintptr_t, int, int, void *)')
const clearErrors = node.func('void ERR_clear_error()')

/** By direction. A key must not change once it has been used. */
const contexts = [DECRYPT, ENCRYPT].map(() => ({ pointer: BigInt(create()), key: null as Uint8Array | null }))
const written = new Int32Array(1)

function run(direction: number, key: Uint8Array, nonce: Uint8Array, bound: Uint8Array, from: Uint8Array, to: Uint8Array,
  length: number): bigint {
  const context = contexts[direction]!
  const { pointer } = context
  assert(pointer !== 0n && nonce.length === NONCE_BYTES && ALGORITHMS.has(key.length),
    'the key and the nonce fit AES-GCM')
  const isKeyed = key === context.key
  context.key = null
  assert(begin(pointer, isKeyed ? 0 : ALGORITHMS.get(key.length)!(), 0, isKeyed ? null : key, nonce, direction) === 1
    && (bound.length === 0 || update(pointer, null, written, bound, bound.length) === 1)
    && (length === 0 || update(pointer, to, written, from, length) === 1), 'OpenSSL accepts the message')
  context.key = key
  return pointer
}

/** The Gcm of cluster/mesh/seal.ts. */
export const reusedGcm = {
  encrypt(key: Uint8Array, nonce: Uint8Array, bound: Uint8Array, plain: Uint8Array): Uint8Array {
    const sealed = Buffer.allocUnsafe(plain.length + TAG_BYTES)
    sealed.set(plain)
    const pointer = run(ENCRYPT, key, nonce, bound, sealed, sealed, plain.length)
    const tag = sealed.subarray(plain.length)
    assert(finish(pointer, tag, written) === 1 && control(pointer, CTRL_GET_TAG, TAG_BYTES, tag) === 1,
      'OpenSSL returns the tag')
    return sealed
  },

  decrypt(key: Uint8Array, nonce: Uint8Array, bound: Uint8Array, sealed: Uint8Array): Uint8Array | undefined {
    if (sealed.length < TAG_BYTES) return undefined
    // Not from Node's pool: a row that points into it would retain all of that.
    const plain = Buffer.allocUnsafeSlow(sealed.length - TAG_BYTES)
    const pointer = run(DECRYPT, key, nonce, bound, sealed, plain, plain.length)
    const tag = sealed.subarray(plain.length)
    if (control(pointer, CTRL_SET_TAG, TAG_BYTES, tag) === 1 && finish(pointer, tag, written) === 1) return plain
    clearErrors() // or the next call of node:crypto would report them
    return undefined
  },
}
