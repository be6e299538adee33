import { deflateRawSync } from 'node:zlib'
import test from 'ava'
import { VALUE_OCTETS_MAX } from '../tables/rows.ts'
import { encodePolicy, POLICY_BYTES_MAX, policyRow } from './rows.ts'

const rowOf = (rules: number) => ({ version: 1, createdAt: 1, updatedAt: 2,
  spec: { name: 'db', labels: {}, audit: false, targets: [{ service: 'db' }],
    ingress: Array.from({ length: rules }, (_, n) => ({ peers: [{ service: `api-${n}` }],
      ports: [{ protocol: 'tcp' as const, first: n + 1, last: n + 1 }] })) } })

test('a policy is decoded as it was encoded, and 200 simple rules fit beside older nodes', t => {
  for (const row of [0, 1, 200, 1024].map(rowOf)) {
    t.deepEqual(policyRow.parse(JSON.parse(new TextDecoder().decode(encodePolicy(row)))), row)
  }
  t.true(encodePolicy(rowOf(200)).length <= VALUE_OCTETS_MAX)
})

test('a damaged or oversized compressed row is invalid', t => {
  const whole = deflateRawSync(JSON.stringify(rowOf(3)))
  const oversized = deflateRawSync(JSON.stringify(rowOf(3)) + ' '.repeat(2 * POLICY_BYTES_MAX))
  for (const bytes of [oversized, deflateRawSync('{'), ...Array.from(whole, (_, n) => whole.subarray(0, n))]) {
    t.false(policyRow.safeParse({ deflated: bytes.toString('base64') }).success)
  }
})
