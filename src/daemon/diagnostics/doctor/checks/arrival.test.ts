// Which blocked tunnels the doctor still reports after it has seen their probes arrive.
import test from 'ava'
import { systemClock } from '../../../../base/clock.ts'
import { runFileInVirtualTime } from '../../../../base/virtual-time.test-kit.ts'
import { remainingFaults } from './arrival.ts'

runFileInVirtualTime()

const [opened, dropped, lost] = [1, 2, 3].map(address => ({ from: { address } }))

test('a port that was just opened is not reported as blocked, but the others are', async t => {
  let faults = [opened, dropped, lost]
  setTimeout(() => { faults = [dropped, lost] }, 120)
  t.deepEqual(await remainingFaults(faults, () => faults, new Set([1, 2]), systemClock), [dropped, lost])
})

test('a fault that appeared during the check is left for the next one', async t => {
  t.deepEqual(await remainingFaults([lost], () => [dropped, lost], new Set(), systemClock), [lost])
})
