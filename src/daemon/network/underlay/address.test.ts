import test from 'ava'
import { findAddress6 } from './address.ts'

const there = [['eth0', '192.0.2.7'], ['eth0', 'fd00::8'], ['eth0', 'fd00::7'], ['eth1', 'fd00:1::7']]
  .map(([device, address]) => ({ device: device!, address: address!, prefix: 24, mtu: 1500, isUp: true }))
const underlay = { device: 'eth0', address: '192.0.2.7' }

for (const [name, setting, chosen, expected] of [
  ['an upgraded node has no IPv6 address', undefined, null, undefined],
  ['the address that init or join chose stays', undefined, 'fd00::7', 'fd00::7'],
  ['a lost address is replaced by one of the same interface', undefined, 'fd00::9', 'fd00::8'],
  ['auto enables IPv6', 'auto', null, 'fd00::8'],
  ['off overrides init and join', 'off', 'fd00::7', undefined],
  ['a configured address may be on any interface', 'fd00:1::7', 'fd00::7', 'fd00:1::7'],
  ['a configured address is never replaced', 'fd00::9', 'fd00::7', undefined],
] as const) {
  test(name, t => t.is(findAddress6(there, underlay, setting, chosen), expected))
}

test('an IPv6-only node has no second address', t => {
  t.is(findAddress6(there, { ...underlay, address: 'fd00::7' }, 'auto', null), undefined)
})
