import test from 'ava'
import { IpAddress } from '../../base/ip.ts'
import { ipv4Of, ipv6Of, ipv6Words } from './dual-stack.ts'

const NETWORK = { subnet: '10.0.4.0/22', subnet6: 'fd00:1:2:3::/64' }

test('an address has the same host number in both subnets', t => {
  t.is(ipv6Of(NETWORK, '10.0.5.10'), 'fd00:1:2:3::10a')
  t.is(ipv4Of(NETWORK, IpAddress.tryParse('fd00:1:2:3::10a')), '10.0.5.10')
  t.deepEqual(ipv6Words(NETWORK), [0xfd000001 | 0, 0x00020003, 0, 0x0a000400])
})

test('addresses beyond the size of the IPv4 subnet have no IPv4 address', t => {
  for (const text of ['fd00:1:2:3::400', 'fd00:1:2:2::1', 'fd00:1:2:3:1::1', '10.0.4.1']) {
    t.is(ipv4Of(NETWORK, IpAddress.tryParse(text)), null, text)
  }
})

test('an IPv4-only network has no IPv6 addresses', t => {
  t.is(ipv6Of({ subnet: '10.0.1.0/24' }, '10.0.1.2'), null)
  t.is(ipv6Words({ subnet: '10.0.1.0/24' }), undefined)
})
