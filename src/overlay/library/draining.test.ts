import test from 'ava'
import { WatchedMap } from '../../base/watched-map.ts'
import type { VirtualService } from '../forwarding/values.ts'
import { Draining } from './draining.ts'

function setUp() {
  const services = new WatchedMap<VirtualService>()
  const draining = new Draining(services)
  const set = (...addresses: string[]) =>
    draining.wanted.set('vip', { network: 'n', vip: 'vip', scheduler: 'rr',
      backends: addresses.map(address => ({ address, weight: 1 })) })
  const weights = () => services.get('vip')?.backends.map(({ address, weight }) => `${address}=${weight}`).join(' ')
  return { draining, set, weights }
}

test('a backend that leaves has weight 0 until its connections have ended, or it returns', async t => {
  const { draining, set, weights } = setUp()
  set('a', 'b', 'c')
  set('d')
  t.is(weights(), 'd=1 a=0 b=0 c=0')
  await draining.sweep(async () => (_, backend) => backend !== 'b')
  t.deepEqual([draining.hasBackend('a'), draining.hasBackend('b')], [true, false])
  set('c')
  t.is(weights(), 'c=1 a=0 d=0')
})

test('a removed VIP stays for its connections', async t => {
  const { draining, set, weights } = setUp()
  set('a')
  draining.wanted.delete('vip')
  t.is(weights(), 'a=0')
  await draining.sweep(async () => () => false)
  t.deepEqual([weights(), draining.isEmpty], [undefined, true])
})

test('a sweep keeps a backend that the packet worker may still be choosing', async t => {
  const { draining, set, weights } = setUp()
  set('a')
  set('b')
  await draining.sweep(async () => {
    set('c')
    return () => false
  })
  t.is(weights(), 'c=1 b=0')
})

test('draining ends with the endpoint, and when an endpoint takes the address of the VIP', t => {
  const { draining, set, weights } = setUp()
  set('a', 'b')
  draining.wanted.delete('vip')
  draining.followEndpoints(address => address === 'a')
  t.is(weights(), 'a=0')
  draining.followEndpoints(() => true)
  t.is(weights(), undefined)
})
