import test from 'ava'
import { ServiceIndex } from '../../../cluster/services/service-index.ts'
import { HOST_NETWORK_ID } from '../../../cluster/networks/host-network.ts'
import { serviceInput } from '../../../cluster/services/spec/requests.ts'
import { changeService, type PlanFacts, planService } from './plan.ts'

const OVERLAY = { id: 'a'.repeat(25), name: 'host' }
const FACTS: PlanFacts = { networks: [OVERLAY], services: new ServiceIndex(), contents: { secret: [], config: [] },
  reserved: [] }

const planOn = (network: string) => planService('web',
  { ...serviceInput.parse({ command: ['app'], networks: [{ network }] }), image: undefined }, FACTS)

test('an overlay network named "host" by an earlier release keeps that name', t => {
  const spec = planOn('host')
  t.like(spec.task, { hostNetwork: undefined, networks: [{ id: OVERLAY.id }] })
  t.deepEqual(changeService(spec, { networksRemove: ['host'] }, FACTS).task.networks, [])
})

test('the ID of the host network still selects it', t => {
  t.true(planOn(HOST_NETWORK_ID).task.hostNetwork)
})
