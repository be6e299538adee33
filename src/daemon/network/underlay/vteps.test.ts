// Static VTEPs of either address family.
import test from 'ava'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { Vteps } from './vteps.ts'

const [IPV4, IPV6] = [{ address: '192.168.56.11' }, { address: 'fd00::11' }]
const BOTH = { ...IPV4, address6: IPV6.address }

function vtepsOf(underlay: object): Vteps {
  return new Vteps({ config: { underlay: { port: 4789 } }, state: memoryState(),
    plane: { underlay, networksInUse: () => [] } } as never)
}

test('an IPv6 VTEP is added and removed by any spelling of its address', async t => {
  const vteps = vtepsOf(BOTH)
  for (const address of ['FD00:0::1', '[fd00::2]:4790', '192.168.56.12']) await vteps.add({ address })
  await vteps.remove({ address: 'fd00::0:1' })
  t.like(vteps.list(), [{ address: 'fd00::2', port: 4790 }, { address: '192.168.56.12', port: 4789 }])
})

const REFUSED: [underlay: object, address: string, message: RegExp][] = [
  [IPV4, 'fd00::1', /has no IPv6 address; set underlay.address6/],
  [IPV6, '192.168.56.12', /has no IPv4 address; set underlay.address /],
  [BOTH, 'fd00::11', /own underlay address/],
  [BOTH, 'fe80::1', /link-local/],
  [BOTH, 'fd00::1%eth0', /zone/],
  [BOTH, 'fd00::1:4789', /brackets/],
  [BOTH, 'ff02::1', /unicast/],
  [BOTH, '::1', /unicast/],
  [BOTH, '::', /unicast/],
]
for (const [underlay, address, message] of REFUSED) {
  test(`${address} is refused: ${message.source}`, async t => {
    await t.throwsAsync(vtepsOf(underlay).add({ address }), { message })
  })
}
