// hot: the only binding to Node's built-in OpenSSL: AES-128-OCB on bytes in the ring. node:crypto would allocate a
// context and several buffers for each message.
import koffi from 'koffi'
import { assert } from '../base/assert.ts'
import { AUTHENTICATED_OCTETS, copySealed, KEY_OCTETS, NONCE_AT, TAG_OCTETS } from '../wire/sealed.ts'
import type { Cipher, CipherKey, KeyUse } from './io/port.ts'
import { ADDRESS_STEP_OCTETS, makeRoom, type Ring } from './io/ring.ts'

// openssl/evp.h
const CTRL_GET_TAG = 0x10
const CTRL_SET_TAG = 0x11
const ENCRYPT = 1
const DECRYPT = 0
const BLOCK_OCTETS = 16

/** Offsets after the header: the tag, the final partial block of the text, and a length that OpenSSL always writes. */
const TAG = 32
const TAIL = 48
const WRITTEN = 64
const ROOM_OCTETS = 68

function makeCalls() {
  const node = koffi.load(null)
  return {
    algorithm: node.func('uintptr_t EVP_aes_128_ocb()'),
    create: node.func('uintptr_t EVP_CIPHER_CTX_new()'),
    free: node.func('void EVP_CIPHER_CTX_free(uintptr_t)'),
    setKey: node.func('int EVP_CipherInit_ex(uintptr_t, uintptr_t, uintptr_t, void *, uintptr_t, int)'),
    begin: node.func('int EVP_CipherInit_ex(uintptr_t, uintptr_t, uintptr_t, uintptr_t, uintptr_t, int)'),
    update: node.func('int EVP_CipherUpdate(uintptr_t, uintptr_t, uintptr_t, uintptr_t, int)'),
    finish: node.func('int EVP_CipherFinal_ex(uintptr_t, uintptr_t, uintptr_t)'),
    control: node.func('int EVP_CIPHER_CTX_ctrl(uintptr_t, int, int, uintptr_t)'),
  }
}

export class AesOcb implements Cipher {
  readonly #ring: Ring
  readonly #calls = makeCalls()
  readonly #room: number
  /** Addresses. A bigint is passed as it is; a number would be boxed again for each call. */
  readonly #header: bigint
  readonly #nonce: bigint
  readonly #tag: bigint
  readonly #tail: bigint
  readonly #written: bigint

  constructor(ring: Ring) {
    this.#ring = ring
    this.#room = makeRoom(ring, ROOM_OCTETS)
    const address = ring.base + this.#room
    this.#header = BigInt(address)
    this.#nonce = BigInt(address + NONCE_AT)
    this.#tag = BigInt(address + TAG)
    this.#tail = BigInt(address + TAIL)
    this.#written = BigInt(address + WRITTEN)
  }

  makeKey(octets: Uint8Array, use: KeyUse): CipherKey {
    const { algorithm, create, setKey } = this.#calls
    const key = BigInt(create())
    assert(key !== 0n && octets.length === KEY_OCTETS
      && setKey(key, algorithm(), 0, octets, 0, use === 'seal' ? ENCRYPT : DECRYPT) === 1, 'OpenSSL accepts the key')
    return key
  }

  freeKey(key: CipherKey): void {
    this.#calls.free(key)
  }

  seal(key: CipherKey, headerAt: number, fromAt: number, toAt: number, octets: number): boolean {
    const { control } = this.#calls
    const isSealed = this.#run(key, ENCRYPT, headerAt, fromAt, toAt, octets)
      && this.#finish(key, toAt, octets) && control(key, CTRL_GET_TAG, TAG_OCTETS, this.#tag) === 1
    this.#copyTag(toAt + octets, this.#room + TAG)
    return isSealed
  }

  open(key: CipherKey, headerAt: number, at: number, octets: number): boolean {
    const { control } = this.#calls
    this.#copyTag(this.#room + TAG, at + octets)
    return this.#run(key, DECRYPT, headerAt, at, at, octets)
      && control(key, CTRL_SET_TAG, TAG_OCTETS, this.#tag) === 1 && this.#finish(key, at, octets)
  }

  #run(key: CipherKey, direction: number, headerAt: number, fromAt: number, toAt: number, octets: number): boolean {
    const { begin, update } = this.#calls
    const { addresses, view } = this.#ring
    copySealed(view, this.#room, headerAt, 0)
    return begin(key, 0, 0, 0, this.#nonce, direction) === 1
      && update(key, 0, this.#written, this.#header, AUTHENTICATED_OCTETS) === 1
      && update(key, addresses[toAt / ADDRESS_STEP_OCTETS], this.#written, addresses[fromAt / ADDRESS_STEP_OCTETS],
        octets) === 1
  }

  /**
   * OpenSSL holds the partial block back until now. The ring has no precomputed address for its position, so it is
   * copied there.
   */
  #finish(key: CipherKey, textAt: number, textOctets: number): boolean {
    if (this.#calls.finish(key, this.#tail, this.#written) !== 1) return false
    const { octets } = this.#ring
    const tailOctets = textOctets % BLOCK_OCTETS
    const to = textAt + textOctets - tailOctets
    for (let i = 0; i < tailOctets; i++) octets[to + i] = octets[this.#room + TAIL + i]!
    return true
  }

  #copyTag(to: number, from: number): void {
    const { view } = this.#ring
    for (let i = 0; i < TAG_OCTETS; i += 4) view.setInt32(to + i, view.getInt32(from + i, true), true)
  }
}
