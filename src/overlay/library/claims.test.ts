import { isDeepStrictEqual } from 'node:util'
import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { parsePrefix } from '../../base/ip.ts'
import { WatchedMap } from '../../base/watched-map.ts'
import { VALUE_OCTETS_MAX } from '../../cluster/tables/rows.ts'
import { type Claim, claimOf, claimWrite, rowProblem } from './claims.ts'
import { Directory } from './directory.ts'
import { nodeIdOf } from './engines.ts'
import { parseSettings, VIP_BACKENDS_MAX } from './options.ts'

const SUBNET = parsePrefix('10.9.0.0/24')
const SETTINGS = parseSettings({ name: 'self', address: '192.168.56.1', subnet: String(SUBNET), key: Buffer.alloc(32) })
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

/** A Directory beside the hosts a, b and c, with fake gossip and forwarding maps. */
function makeDirectory() {
  const conflicts: string[] = []
  const directory = new Directory(SETTINGS, event => {
    if (event.type === 'conflict') conflicts.push(`${event.address} ${event.winner} ${event.loser}`)
  })
  const forwarding = { remotes: new WatchedMap<any>(), services: new WatchedMap<any>() }
  const update = (changes: readonly (readonly [Claim, isShown: boolean])[], doubtful = '', hosts = ['a', 'b', 'c']) => {
    directory.apply(changes.map(([claim, isShown]) => {
      const key = `${claim.node}/${claim.address}`
      return { table: 'claim', key, old: null, new: rowOf(key, claim), wasShown: !isShown, isShown }
    }))
    directory.follow({
      members: () => hosts.map(id => ({ id, name: `host-${id}`, state: 'alive', address: { host: `vtep-${id}` } })),
      mesh: { keepAliveOf: (name: string) => ({ doubt: name === `host-${doubtful}` ? 'silent' : null }) },
    } as never, () => 'open')
    directory.writeTo(forwarding)
    const { endpoints, vips } = directory
    return { endpoints: new Map(endpoints), vips: new Map(vips), remotes: new Map(forwarding.remotes),
      services: new Map(forwarding.services) }
  }
  return { conflicts, directory, update }
}

function resolve(claims: readonly Claim[]) {
  const { conflicts, update } = makeDirectory()
  return { conflicts, ...update(claims.map(claim => [claim, true])) }
}

test('changes in steps give the same result as all at once', async t => {
  const [node, address] = [fc.constantFrom('a', 'b', 'c'), fc.constantFrom('10.9.0.5', '10.9.0.6', '10.9.0.100')]
  const claim = fc.oneof(
    fc.tuple(node, address, fc.nat(3)).map(args => endpoint(...args)),
    fc.tuple(node, fc.nat(3), fc.array(address, { maxLength: 2 })).map(args => vip(...args)),
  )
  const step = fc.tuple(fc.array(fc.tuple(claim, fc.boolean()), { maxLength: 3 }), node, fc.subarray(['a', 'b', 'c']))
  await fc.assert(fc.property(fc.array(step, { minLength: 1 }), steps => {
    const { update } = makeDirectory()
    const [, doubtful, hosts] = steps.at(-1)!
    const atOnce = makeDirectory().update(steps.flatMap(([changes]) => changes), doubtful, hosts)
    // ava would also compare the order of the keys.
    return isDeepStrictEqual(steps.map(one => update(...one)).at(-1), atOnce)
  }))
  t.pass()
})

test('a backend on a doubtful host is marked', t => {
  const { update } = makeDirectory()
  update([[endpoint('a', '10.9.0.5', 1), true], [vip('a', 1, ['10.9.0.5']), true]])
  t.deepEqual(update([], 'a').services.get('10.9.0.100').backends, [{ address: '10.9.0.5', weight: 1,
    isDoubtful: true }])
})

test('a VIP follows a backend that comes, loses its address and goes after the VIP was set', t => {
  const { update } = makeDirectory()
  const [own, older] = [endpoint('a', '10.9.0.5', 2), endpoint('b', '10.9.0.5', 1)]
  const backendsAfter = (claim: Claim, isShown: boolean): number =>
    update([[claim, isShown]]).services.get('10.9.0.100').backends.length
  t.is(backendsAfter(vip('a', 1, ['10.9.0.5']), true), 0)
  t.is(backendsAfter(own, true), 1)
  t.is(backendsAfter(older, true), 0)
  t.is(backendsAfter(older, false), 1)
  t.is(backendsAfter(own, false), 0)
})

test('a namespace has no port while an older claim has its address', t => {
  const { directory, update } = makeDirectory()
  const ports = new WatchedMap<any, number>()
  const portsAfter = (claim: Claim, isShown: boolean, netns = 'web'): number[] => {
    update([[claim, isShown]])
    directory.writePortsTo({ ports }, [{ portId: 7, port: { address: '10.9.0.5', netns } as never }])
    return [...ports.keys()]
  }
  const [own, older] = [endpoint(nodeIdOf(SETTINGS), '10.9.0.5', 2), endpoint('a', '10.9.0.5', 1)]
  t.deepEqual(portsAfter(own, true), [7])
  t.deepEqual(portsAfter(older, true), [])
  t.deepEqual(portsAfter(older, false), [7])
  t.deepEqual(portsAfter(own, true, 'other'), [], 'the claim is that of another namespace')
})

test('the oldest claim wins and the lower node breaks a tie, in any order of arrival', async t => {
  const claims = [endpoint('a', '10.9.0.5', 2), endpoint('b', '10.9.0.5', 1), endpoint('c', '10.9.0.5', 1)]
  await fc.assert(fc.property(fc.shuffledSubarray(claims, { minLength: 3 }), shuffled => {
    const { conflicts, endpoints, remotes } = resolve(shuffled)
    t.deepEqual([...endpoints.values()].filter(({ state }) => state === 'active').map(({ host }) => host), ['host-b'])
    t.deepEqual(conflicts, ['10.9.0.5 host-b host-c', '10.9.0.5 host-b host-a'])
    t.is(remotes.get('10.9.0.5').vtep.address, 'vtep-b')
  }))
})

test("a VIP has each host's own active backends", t => {
  const { conflicts, vips } = resolve([
    endpoint('a', '10.9.0.5', 1),
    endpoint('b', '10.9.0.5', 2),
    endpoint('b', '10.9.0.6', 2),
    endpoint('c', '10.9.0.7', 2),
    vip('b', 3, ['10.9.0.5', '10.9.0.6', '10.9.0.6', '10.9.0.7', '10.9.0.8']),
    vip('c', 4, ['10.9.0.7'], 'sh'),
    vip('unknown', 0, [], 'sh'),
  ])
  t.deepEqual([...vips.values()], [{ address: '10.9.0.100', scheduler: 'rr', backends: ['10.9.0.6'] }])
  t.deepEqual(conflicts, ['10.9.0.5 host-a host-b', '10.9.0.100 host-b host-c'])
})

test('an endpoint and a VIP never share an address', t => {
  t.is(resolve([endpoint('a', '10.9.0.100', 1), vip('b', 2, [])]).vips.size, 0)
  t.is(resolve([endpoint('a', '10.9.0.100', 3), vip('b', 2, [])]).endpoints.get('a/10.9.0.100')?.state,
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

test('no bytes make the parser throw', async t => {
  await fc.assert(fc.property(fc.string(), fc.oneof(fc.uint8Array(), fc.jsonValue()), (key, value) => {
    t.is(claimOf(rowOf(`a/${key}`, value)), null)
    t.not(rowProblem(SUBNET, rowOf(`a/${key}`, value ?? 0)), null)
  }))
})

test('the largest VIP fits into a row', t => {
  const { value } = claimWrite('a', '10.9.0.100', vip('a', Date.now(), Array(VIP_BACKENDS_MAX).fill('100.100.100.100')))
  t.true(value!.length <= VALUE_OCTETS_MAX)
})
