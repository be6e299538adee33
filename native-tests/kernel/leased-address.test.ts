// Addresses with a lifetime on the real kernel. The leases of floating addresses rely on when it removes them.
import { setTimeout as pause } from 'node:timers/promises'
import { goneAfterMs } from '../../src/cluster/floating/timings.ts'
import { addresses } from '../../src/kernel/netlink/address.ts'
import { leasedAddresses, putLeasedAddress, removeLeasedAddress } from '../../src/kernel/netlink/leased-address.ts'
import { until } from '../harness/wait.ts'
import { indexOf, ip, lab } from './netlink.test-kit.ts'

const ADDRESSES = ['192.0.2.10', '2001:db8::10']
const OTHERS = ['192.0.2.11', '2001:db8::11']

lab('a leased address is renewed and removed, and is not one of the host', async ({ rt, t }) => {
  await ip('address add 192.0.2.1/24 dev v0 metric 4789')
  const index = await indexOf(rt, 'v0')
  for (const seconds of [100, 1000]) for (const address of ADDRESSES) putLeasedAddress(rt, index, address, seconds)
  const leased = await leasedAddresses(rt)
  t.match(leased, ADDRESSES.map(address => ({ index, address })))
  t.same(leased.map(({ seconds }) => seconds > 900), [true, true])
  t.same((await addresses(rt)).map(({ address }) => address).filter(one => /^(?:192|2001)/.test(one)), ['192.0.2.1'])
  t.notMatch(await ip('-6 route'), '2001:db8')
  for (const address of [...ADDRESSES, ...ADDRESSES]) removeLeasedAddress(rt, index, address)
  t.same(await leasedAddresses(rt), [])
})

lab('the kernel removes it in time, also if it has just checked the lifetimes', async ({ rt, t }) => {
  const index = await indexOf(rt, 'v0')
  for (const address of ADDRESSES) putLeasedAddress(rt, index, address, 3)
  const setMs = performance.now()
  await pause(2800)
  for (const address of OTHERS) putLeasedAddress(rt, index, address, 1000)
  let seenMs = 0
  await until('the addresses are gone', async () => {
    const askedMs = performance.now()
    if ((await leasedAddresses(rt)).length === OTHERS.length) return true
    seenMs = askedMs - setMs
    return false
  })
  t.ok(seenMs < goneAfterMs(3), `last seen after ${Math.round(seenMs)} ms`)
})
