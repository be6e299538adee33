import test from 'ava'
import { KubernetesError, parseSecret } from './api.ts'

const RECORD = { id: 'i', token: 'zzzzzz', members: [{ name: 'a', address: '192.0.2.1:7946' }] }
const secretWith = (text: string): string =>
  JSON.stringify({ metadata: { resourceVersion: '7' }, data: { cluster: Buffer.from(text).toString('base64') } })

test('a Secret holds a cluster, or nothing', t => {
  t.deepEqual(parseSecret(secretWith(JSON.stringify(RECORD))), { record: RECORD, version: '7' })
  t.deepEqual(parseSecret('{"metadata":{"resourceVersion":"7"}}'), { record: null, version: '7' })
})

test('no damage to a Secret puts the token in an error', t => {
  const text = JSON.stringify(RECORD)
  for (let at = 0; at < text.length; at += 1) {
    for (const damaged of [`${text.slice(0, at)}\0${text.slice(at + 1)}`, `${text.slice(0, at)}{`]) {
      for (const response of [damaged, secretWith(damaged)]) {
        t.notRegex(t.throws(() => parseSecret(response), { instanceOf: KubernetesError }).message, /zz/)
      }
    }
  }
})
