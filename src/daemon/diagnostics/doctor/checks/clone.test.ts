// A clone that stays out of the cluster has no current state to diagnose.
import test from 'ava'
import { type DoctorParts, NAME_IN_USE } from '../check.ts'
import { services } from './services.ts'

test('a clone does not check the services, which run on the original', async t => {
  const parts = {
    cluster: { view: () => ({ nameHolder: '192.0.2.1:7946' }) },
    config: { node: { name: 'node1' } },
    services: { list: () => [] },
    state: { link: {} },
  } as unknown as DoctorParts
  t.is(await services.run(parts, new AbortController().signal), NAME_IN_USE)
})
