// What two halves of a split must compute alike.
import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { parsePrefix } from '../../base/ip.ts'
import { deriveSubnet, deriveVni, settleNetworks } from './derived.ts'
import { takenByNetwork, takenByRoute, VNI_INGRESS, VNI_MAX } from './subnets.ts'

test('a name has one VNI and one subnet, wherever they are computed', t => {
  t.is(deriveVni('web', () => false), deriveVni('web', () => false))
  t.not(deriveVni('web', () => false), deriveVni('db', () => false))
  t.deepEqual(deriveSubnet('web', []), deriveSubnet('web', []))
  t.not(deriveSubnet('web', []).subnet, deriveSubnet('db', []).subnet)
})

test('what is taken is passed over, and told', t => {
  const first = deriveVni('web', () => false)
  t.not(deriveVni('web', vni => vni === first), first)
  const { subnet } = deriveSubnet('web', [])
  const second = deriveSubnet('web', [takenByNetwork(subnet, 'other'),
    takenByRoute('0.0.0.0/0', 'eth0')])
  t.not(second.subnet, subnet)
  t.deepEqual(second.skipped, [{ subnet, reason: 'network other' }])
  t.throws(() => deriveVni('web', () => true), { code: 'TM_LIMIT' })
  t.throws(() => deriveSubnet('web', [takenByRoute('10.0.0.0/8', 'eth0')]), { code: 'TM_LIMIT' })
})

test('every VNI and subnet is one that can be used', async t => {
  await fc.assert(fc.property(fc.string(), name => {
    const vni = deriveVni(name, () => false)
    t.true(vni > VNI_INGRESS && vni <= VNI_MAX)
    const cidr = parsePrefix(deriveSubnet(name, []).subnet)
    t.true(cidr.overlaps(parsePrefix('10.0.0.0/8')))
    t.false(cidr.overlaps(parsePrefix('10.0.0.0/24')))
  }), { numRuns: 200 })
})

const claim = (name: string, vni: number, subnet: string, createdAt: string) =>
  ({ id: `id-${name}`, name, vni, subnet, createdAt })

test('of two networks with one VNI the older keeps it, in whatever order they are seen', t => {
  const older = claim('a', 5000, '10.0.1.0/24', '2026-01-01T00:00:00Z')
  const younger = claim('b', 5000, '10.0.1.128/25', '2026-01-02T00:00:00Z')
  const settled = settleNetworks([younger, older])
  t.deepEqual(settled, settleNetworks([older, younger]))
  t.deepEqual(settled.map(({ name, overlaps }) => [name, overlaps]), [['a', null], ['b', 'a']])
  t.is(settled[0]!.vni, 5000)
  t.is(settled[1]!.vni, deriveVni('b', vni => vni === 5000))
})

test('a network names the oldest one that it overlaps', async t => {
  const subnet = fc.tuple(fc.nat(15), fc.integer({ min: 20, max: 24 })).map(([n, bits]) => `10.0.${n}.0/${bits}`)
  await fc.assert(fc.property(fc.array(subnet, { maxLength: 9 }), subnets => {
    const claims = subnets.map((cidr, n) => claim(`n${n}`, 5000 + n, cidr, `2026-01-0${n + 1}T00:00:00Z`))
    t.deepEqual(settleNetworks(claims).map(({ overlaps }) => overlaps), claims.map((own, n) =>
      claims.slice(0, n).find(other => parsePrefix(other.subnet).overlaps(parsePrefix(own.subnet)))?.name ?? null))
  }))
})

test('settled VNIs are different and do not depend on the order', async t => {
  const claims = fc.array(fc.record({
    id: fc.string({ minLength: 1 }), name: fc.string({ minLength: 1 }),
    vni: fc.integer({ min: 4097, max: 4105 }),
    subnet: fc.constantFrom('10.0.1.0/24', '10.0.2.0/24'),
    createdAt: fc.constantFrom('2026-01-01', '2026-01-02'),
  }), { maxLength: 30 })
  await fc.assert(fc.property(claims, list => {
    const one = list.filter((claim, n) => list.findIndex(other => other.id === claim.id) === n)
    const settled = settleNetworks(one)
    t.is(new Set(settled.map(({ vni }) => vni)).size, one.length)
    t.deepEqual(settled, settleNetworks([...one].reverse()))
  }), { numRuns: 200 })
})
