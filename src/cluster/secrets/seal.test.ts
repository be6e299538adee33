import test from 'ava'
import { makeKeyPair } from '../identity/certificates.ts'
import { digestOf, seal, SEALING_KEY_OCTETS, unseal } from './seal.ts'

const key = Buffer.alloc(SEALING_KEY_OCTETS, 7)
const content = Buffer.from('correct horse')

test('content decrypts only with its key and its name', t => {
  const sealed = seal(key, content, 'a')
  t.false(sealed.includes(content))
  t.deepEqual(unseal(key, sealed, 'a'), content)
  t.is(unseal(key, sealed, 'b'), null)
  t.is(unseal(Buffer.alloc(SEALING_KEY_OCTETS, 8), sealed, 'a'), null)
  t.notDeepEqual(seal(key, content, 'a'), sealed, 'never twice the same')
})

test('a change to any byte makes decryption fail', t => {
  const sealed = seal(key, content, 'a')
  for (let at = 0; at < sealed.length; at += 1) {
    const changed = Buffer.from(sealed)
    changed[at]! ^= 1
    t.is(unseal(key, changed, 'a'), null, String(at))
  }
  for (const length of [0, 27, 28, sealed.length - 1]) t.is(unseal(key, sealed.subarray(0, length), 'a'), null)
})

test("a digest depends on the content, its ID and the authority's key", t => {
  const authority = makeKeyPair().privateKey
  const digest = digestOf(authority, 'id', content)
  t.regex(digest, /^[0-9a-f]{64}$/)
  t.is(digestOf(authority, 'id', content), digest)
  t.not(digestOf(authority, 'other', content), digest)
  t.not(digestOf(authority, 'id', Buffer.from('correct horsf')), digest)
  t.not(digestOf(makeKeyPair().privateKey, 'id', content), digest)
})
