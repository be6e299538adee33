// An engine's request for an address, when the network changes while the request waits.
import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { Exclusive } from '../../common/exclusive.ts'
import type { Attachment } from '../../network/networks/views.ts'
import { EngineEndpoints, type EngineEndpointsParts } from './endpoints.ts'

test('a network that is replaced by a non-attachable one meanwhile gives no address', async t => {
  const network = { name: 'mynet', attachable: true }
  const engines = new EngineEndpoints({
    ...withLoops({ clock: new FakeClock() }),
    tasks: { makeRoom: async () => {} },
    changes: new Exclusive(), networks: { find: () => network, view: () => ({ ingress: false }) },
    addresses: { with: async (wanted: Attachment[], change: (granted: Attachment[]) => Promise<string>) => {
      network.attachable = false
      return change(wanted)
    } },
  } as unknown as EngineEndpointsParts)
  await t.throwsAsync(engines.hold('mynet', undefined, false), { message: /^network "mynet" is not manually attachable/ })
})
