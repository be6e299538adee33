import test from 'ava'
import type { Clock } from '../../base/clock.ts'
import { parsePrefix } from '../../base/ip.ts'
import { ATTEMPTS_MAX, chooseAddress, PeerReservations } from './addresses.ts'

const clock = { after: (_: number, run: () => void) => (queueMicrotask(run), () => {}) } as unknown as Clock
const parts = { subnet: parsePrefix('10.9.0.0/29'), clock, isFree: () => true, reserve: async () => true,
  release: () => {} }

test('it uses the upper half, then the lower, and then reports a full subnet', async t => {
  const used: string[] = []
  const choose = () => chooseAddress({ ...parts, isFree: address => !used.includes(address) })
  while (used.length < 5) used.push(await choose())
  t.deepEqual(used.slice(0, 3).sort(), ['10.9.0.4', '10.9.0.5', '10.9.0.6'])
  t.deepEqual(used.slice(3).sort(), ['10.9.0.2', '10.9.0.3'])
  await t.throwsAsync(choose, { code: 'TM_LIMIT', message: /10\.9\.0\.0\/29 has no free address/ })
})

test('it chooses again if a claim arrives while it asks the peers', async t => {
  let claimed: string | undefined
  const address = await chooseAddress({ ...parts, isFree: one => one !== claimed,
    reserve: async one => Boolean(claimed ??= one) })
  t.not(address, claimed)
})

test('it releases each address to which a peer objects, and gives up in the end', async t => {
  let releases = 0
  await t.throwsAsync(chooseAddress({ ...parts, reserve: async () => false, release: () => releases += 1 }),
    { code: 'TM_CONFLICT' })
  t.is(releases, ATTEMPTS_MAX)
})

test('a host refuses an address that another peer has reserved with it', t => {
  const reservations = new PeerReservations()
  t.true(reservations.reserve('a', '10.9.0.4'))
  t.true(reservations.reserve('a', '10.9.0.4'), 'a repeated query')
  t.false(reservations.reserve('b', '10.9.0.4'))
  t.true(reservations.reserve('b', '10.9.0.5'))
  t.true(reservations.reserve('b', '10.9.0.6'))
  t.true(reservations.reserve('a', '10.9.0.5'), 'b has given it up')
})
