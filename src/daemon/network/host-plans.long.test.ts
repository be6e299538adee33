import test from 'ava'
import { soakSized } from '../../base/sizes.test-kit.ts'
import { simulateHost } from './host-plans.test-kit.ts'

const HISTORIES = soakSized(100, 1000)

test(`${HISTORIES} random histories end in the desired state, and never forward without a filter`, async t => {
  for (let seed = 100; seed < 100 + HISTORIES; seed++) await simulateHost(seed)
  t.pass()
})
