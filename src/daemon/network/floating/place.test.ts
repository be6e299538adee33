import test from 'ava'
import { placeOf } from './place.ts'

const link = (index, name, more) => [index, { index, name, mac: `02:00:00:00:00:0${index}`, running: true, ...more }]
const route = (destination, more) => ({ destination, deviceName: 'wlan0', gateway: null, table: 254, ...more })
const host = {
  routes: { 4: [route('0.0.0.0/0'), route('10.4.0.0/24', { gateway: '10.1.0.1' }), route('10.5.0.0/24', { table: 7 })],
    6: [route('fe80::/64'), route('fd01::/64')] },
  links: new Map([link(2, 'eth0', { running: false }), link(3, 'wlan0'), link(4, 'wg0', { mac: null }),
    link(5, 'tapmesh_gw')]),
  addresses: Object.entries({ '10.1.0.5/24': 'eth0', '10.2.0.5/24': 'eth0', '10.1.0.6/24': 'wlan0',
    'fd00::6/64': 'wlan0', 'fe80::6/64': 'wlan0', 'fd01::6/128': 'wlan0', '10.3.0.5/24': 'wg0',
    '172.18.0.1/16': 'tapmesh_gw' })
    .map(([cidr, device]) => ({ device, address: cidr.split('/')[0], prefix: Number(cidr.split('/')[1]) })),
}

test('the address goes on an Ethernet interface of its subnet that has a link', t => {
  for (const address of ['10.1.0.9', 'fd00::ffff:ffff:ffff:ffff'])
    t.like(placeOf(host, address), { index: 3, name: 'wlan0' })
})

test('an on-link route gives a subnet to an address without one, but no other route does', t => {
  t.like(placeOf(host, 'fd01::9'), { name: 'wlan0', subnet: 'fd01::/64', source: 'fd01::6' })
  for (const address of ['10.4.0.9', '10.5.0.9', '8.8.8.8']) t.like(placeOf(host, address), { kind: 'elsewhere' })
})

test('each obstacle is named', t => {
  const obstacles = {
    '10.2.0.9': ['down', 'has no link on eth0'],
    '10.3.0.9': ['elsewhere', 'has its subnet on wg0, which does not use ARP'],
    '172.18.0.9': ['elsewhere', 'has no address in its subnet'],
    '10.1.0.5': ['taken', 'has it as an address of eth0'],
    '10.1.0.255': ['taken', 'is on 10.1.0.0/24, where that address is reserved'],
    'fd00::': ['taken', 'is on fd00::/64, where that address is reserved'],
  }
  for (const [address, [kind, text]] of Object.entries(obstacles)) t.deepEqual(placeOf(host, address), { kind, text })
})
