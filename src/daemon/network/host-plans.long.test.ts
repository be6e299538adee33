import test from 'ava'
import { simulateHost } from './host-plans.test-kit.ts'

test('1,000 random histories end in the desired state, and never forward without a filter', async t => {
  for (let seed = 100; seed < 1100; seed++) await simulateHost(seed)
  t.pass()
})
