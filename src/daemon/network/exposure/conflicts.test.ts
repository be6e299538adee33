import test from 'ava'
import { takenByRoute, VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { checkExposable, checkNoOverlap, EXPOSURES_MAX } from './conflicts.ts'
import { exposureRules } from './rules.ts'

const NETWORK = { id: 'a', name: 'mynet', subnet: '10.9.0.0/24', vni: 4097, internal: false }

test('the ingress network is not exposed, and an internal one is not routed', t => {
  const state = memoryState()
  t.throws(() => checkExposable(state, { ...NETWORK, vni: VNI_INGRESS }, false), { message: /routing mesh/ })
  t.throws(() => checkExposable(state, { ...NETWORK, internal: true }, true), { message: /omit --route/ })
  t.notThrows(() => checkExposable(state, { ...NETWORK, internal: true }, false))
})

test('the limit applies to new networks only, and their rules fit one transaction', t => {
  const exposures = Array.from({ length: EXPOSURES_MAX }, (_, n) => ({ network: String(n), route: true,
    interface: 'tmh0123456789ab', address: '192.168.100.100', subnet: '192.168.100.128/25', internal: false }))
  const state = memoryState({ exposures })
  t.throws(() => checkExposable(state, NETWORK, false), { message: /limit of 16/ })
  t.notThrows(() => checkExposable(state, { ...NETWORK, id: '0' }, true))
  t.true(JSON.stringify({ nftables: exposureRules(4, exposures, 65_053, [4789, 7946]) }).length <= 65_536)
})

test('a subnet must not hide a host route, a VTEP or another exposed network', t => {
  const check = (records: object, ...routes: string[]) => () =>
    checkNoOverlap(memoryState(records), NETWORK, routes.map(one => takenByRoute(one, 'eth0')))
  t.notThrows(check({ networks: [NETWORK], exposures: [{ network: 'a' }] }, '0.0.0.0/0', '10.9.1.0/24'))
  t.throws(check({}, '10.0.0.0/8'), { message: /overlaps route 10.0.0.0\/8 dev eth0.*--subnet/ })
  t.throws(check({ vteps: [{ address: '10.9.0.7', network: null }] }), { message: /underlay address 10.9.0.7/ })
  t.throws(check({ networks: [{ ...NETWORK, id: 'b', name: 'other' }], exposures: [{ network: 'b' }] }),
    { message: /overlaps network other/ })
})
