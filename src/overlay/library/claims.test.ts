import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { parsePrefix } from '../../base/ip.ts'
import { VALUE_OCTETS_MAX } from '../../cluster/tables/rows.ts'
import { type Claim, claimOf, claimWrite, resolveClaims, rowProblem } from './claims.ts'
import { VIP_BACKENDS_MAX } from './options.ts'

const SUBNET = parsePrefix('10.9.0.0/24')
const HOSTS = new Map([['a', 'host-a'], ['b', 'host-b'], ['c', 'host-c']])
const endpoint = (node: string, address: string, sinceMs: number): Claim => ({ kind: 'endpoint', node, address, sinceMs,
  namespace: 'web' })
const vip = (node: string, sinceMs: number, backends: string[], scheduler: 'rr' | 'sh' = 'rr'): Claim => ({ kind: 'vip',
  node, address: '10.9.0.100', sinceMs, scheduler, backends })
const rowOf = (key: string, value: unknown, table = 'claim') => ({
  table,
  key,
  value: value === null || value instanceof Uint8Array ? value : Buffer.from(JSON.stringify(value)),
  proof: new Uint8Array(),
  stamp: { ms: 1, counter: 0, node: 'a', epoch: 1 },
})

test('the oldest claim wins and the lower node breaks a tie, in any order of arrival', t => {
  const claims = [endpoint('a', '10.9.0.5', 2), endpoint('b', '10.9.0.5', 1), endpoint('c', '10.9.0.5', 1)]
  fc.assert(fc.property(fc.shuffledSubarray(claims, { minLength: 3 }), shuffled => {
    const { conflicts, endpoints } = resolveClaims(shuffled, HOSTS)
    t.deepEqual([...endpoints.values()].filter(({ state }) => state === 'active').map(({ host }) => host), ['host-b'])
    t.deepEqual([...conflicts.values()].map(({ loser, winner }) => `${winner} ${loser}`),
      ['host-b host-c', 'host-b host-a'])
  }))
})

test("a VIP has each host's own active backends", t => {
  const { conflicts, vips } = resolveClaims([
    endpoint('a', '10.9.0.5', 1),
    endpoint('b', '10.9.0.5', 2),
    endpoint('b', '10.9.0.6', 2),
    endpoint('c', '10.9.0.7', 2),
    vip('b', 3, ['10.9.0.5', '10.9.0.6', '10.9.0.6', '10.9.0.7', '10.9.0.8']),
    vip('c', 4, ['10.9.0.7'], 'sh'),
    vip('unknown', 0, [], 'sh'),
  ], HOSTS)
  t.deepEqual([...vips.values()], [{ address: '10.9.0.100', scheduler: 'rr', backends: ['10.9.0.6'] }])
  t.deepEqual([...conflicts.keys()], ['b/10.9.0.5', 'c/10.9.0.100'])
})

test('an endpoint and a VIP never share an address', t => {
  t.is(resolveClaims([endpoint('a', '10.9.0.100', 1), vip('b', 2, [])], HOSTS).vips.size, 0)
  t.is(resolveClaims([endpoint('a', '10.9.0.100', 3), vip('b', 2, [])], HOSTS).endpoints.get('a/10.9.0.100')?.state,
    'conflict')
})

test('rows from other hosts are validated', t => {
  const valid = { kind: 'endpoint', sinceMs: 1, namespace: 'web' }
  for (const value of [valid, null]) t.is(rowProblem(SUBNET, rowOf('a/10.9.0.5', value)), null)
  for (const address of ['10.9.0.0', '10.9.0.1', '10.9.0.255', '10.8.0.5', '10.9.0.05', 'web', '']) {
    t.regex(rowProblem(SUBNET, rowOf(`a/${address}`, valid))!, /not assignable/, address)
  }
  for (const value of [{ ...valid, namespace: '../a' }, { ...valid, sinceMs: -1 }, vip('a', 1, ['web']), 7]) {
    t.regex(rowProblem(SUBNET, rowOf('a/10.9.0.5', value))!, /malformed/)
  }
  t.regex(rowProblem(SUBNET, rowOf('b/', null, 'epochs'))!, /another host/, 'no host can remove another')
})

test('no bytes make the parser throw', t => {
  fc.assert(fc.property(fc.string(), fc.oneof(fc.uint8Array(), fc.jsonValue()), (key, value) => {
    t.is(claimOf(rowOf(`a/${key}`, value)), null)
    t.not(rowProblem(SUBNET, rowOf(`a/${key}`, value ?? 0)), null)
  }))
})

test('the largest VIP fits into a row', t => {
  const { value } = claimWrite('a', '10.9.0.100', vip('a', Date.now(), Array(VIP_BACKENDS_MAX).fill('100.100.100.100')))
  t.true(value!.length <= VALUE_OCTETS_MAX)
})
