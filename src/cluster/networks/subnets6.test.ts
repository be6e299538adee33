import test from 'ava'
import { settleNetworks } from './derived.ts'
import { requestedAddress } from './dual-stack.ts'
import { takenByNetwork, takenByRoute } from './subnets.ts'
import { checkSubnet6, chooseSubnet6, parseSubnet6, uniqueLocalPrefix } from './subnets6.ts'

const SITE = parseSubnet6('fd12:3456:789a::/48')

test('a unique local prefix is a /48 in fd00::/8 that depends only on its ID', t => {
  const [a, again, b] = ['a', 'a', 'b'].map(id => String(uniqueLocalPrefix(id)))
  t.regex(a!, /^fd[0-9a-f]{2}:[0-9a-f:]+:\/48$/)
  t.is(a, again)
  t.not(a, b)
})

test('the default subnet follows from the IPv4 subnet, so sides of a partition agree as they do in IPv4', t => {
  const chosen = (subnet: string, name = 'a') => chooseSubnet6(SITE, { name, subnet }, [takenByRoute(String(SITE), 'eth0')])
  t.is(chosen('10.0.1.0/24'), 'fd12:3456:789a:1::/64')
  t.is(chosen('10.1.2.0/24', 'b'), 'fd12:3456:789a:102::/64')
  t.not(chosen('10.0.1.0/26'), chosen('10.0.1.64/26'))
})

test('a default subnet that is taken is passed over', t => {
  const network = { name: 'a', subnet: '10.0.1.0/24' }
  t.regex(chooseSubnet6(SITE, network, [takenByNetwork('fd12:3456:789a:1::/64', 'b')]), /^fd12:3456:789a:\w{2,4}::\/64$/)
  const halves = ['fd12:3456:789a::/49', 'fd12:3456:789a:8000::/49'].map(cidr => takenByRoute(cidr, 'eth0'))
  t.throws(() => chooseSubnet6(SITE, network, halves), { message: /no free \/64 found in .*overlaps route/ })
})

test('a subnet that cannot be used is refused with the cause', t => {
  const taken = ['::/0', '2000::/3', '10.0.0.0/8', '2001:db8:5::/48'].map(cidr => takenByRoute(cidr, 'eth0'))
  for (const [subnet, message] of [
    ['fe80::/64', /link-local/], ['ff05::/64', /multicast/], ['::ffff:10.0.0.0/104', /IPv4-mapped/], ['::/64', /loopback/],
    ['64:ff9b::/96', /translation/], ['fd00::/112', /too small: use a prefix length from 16 to 96/], ['fd00::/8', /too large/],
    ['fd00::%eth0/64', /zone/], ['fd00::', /CIDR/], ['10.0.0.0/24', /invalid IPv6 subnet/],
    ['2001:db8:5:1::/64', /overlaps route 2001:db8:5::\/48 dev eth0/],
  ] as const) t.throws(() => checkSubnet6(subnet, taken), { message }, subnet)
  t.is(checkSubnet6('2001:DB8:6:0::1/64', taken), '2001:db8:6::/64')
})

test('networks from two sides of a partition may overlap in IPv6 alone', t => {
  const claims = [1, 2].map(n =>
    ({ id: `${n}`, name: `n${n}`, vni: n, subnet: `10.0.${n}.0/24`, subnet6: 'fd00::/64', createdAt: `${n}` }))
  t.deepEqual(settleNetworks(claims).map(({ overlaps }) => overlaps), [null, 'n1'])
})

test('a requested IPv6 address selects the IPv4 address', t => {
  const network = { name: 'n', subnet: '10.0.1.0/24', subnet6: 'fd00::/64' }
  t.is(requestedAddress(network, { address6: 'fd00::10' }), '10.0.1.16')
  t.is(requestedAddress(network, { address: '10.0.1.16', address6: 'fd00::10' }), '10.0.1.16')
  for (const address6 of ['fd00::', 'fd00::ff', 'fd00::100', 'fd01::2']) {
    t.throws(() => requestedAddress(network, { address6 }), { message: /use one from fd00::1 to fd00::fe$/ })
  }
  t.throws(() => requestedAddress(network, { address: '10.0.1.10', address6: 'fd00::10' }), { message: /use 10.0.1.16$/ })
  t.throws(() => requestedAddress({ ...network, subnet6: undefined }, { address6: 'fd00::2' }), { message: /no IPv6 subnet/ })
})
