// The reused contexts against node:crypto.
import { createCipheriv, randomBytes } from 'node:crypto'
import test from 'ava'
import { reusedGcm } from './aes-gcm.ts'

test('it agrees with node:crypto while keys, lengths and directions alternate', t => {
  for (const key of [32, 16, 24, 32, 32].map(bytes => randomBytes(bytes))) {
    for (const length of [0, 1, 16, 22, 65, 1400, 65_000]) {
      const [nonce, bound, plain] = [randomBytes(12), randomBytes(length % 22), randomBytes(length)]
      const cipher = createCipheriv(`aes-${key.length * 8}-gcm` as 'aes-128-gcm', key, nonce).setAAD(bound)
      const sealed = Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()])
      t.true(sealed.equals(reusedGcm.encrypt(key, nonce, bound, Uint8Array.from(plain))))
      t.true(plain.equals(reusedGcm.decrypt(key, nonce, bound, Uint8Array.from(sealed))!))
    }
  }
})

test('it rejects any changed or missing byte, and then accepts the original', t => {
  const [key, nonce, bound, plain] = [randomBytes(32), randomBytes(12), randomBytes(5), randomBytes(20)]
  const good: Parameters<typeof reusedGcm.decrypt> = [key, nonce, bound, reusedGcm.encrypt(key, nonce, bound, plain)]
  for (const [n, part] of good.entries()) {
    for (const at of part.keys()) {
      t.is(reusedGcm.decrypt(...good.with(n, part.with(at, part[at]! ^ 1)) as typeof good), undefined)
      t.is(reusedGcm.decrypt(key, nonce, bound, good[3].subarray(0, at)), undefined)
      t.true(plain.equals(reusedGcm.decrypt(...good)!))
    }
  }
})
