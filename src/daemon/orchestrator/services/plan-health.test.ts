// Health options without a command: they change the check of an image, and are refused without one.
import test from 'ava'
import { ServiceIndex } from '../../../cluster/services/service-index.ts'
import { HEALTH_DEFAULTS, type ServiceSpec } from '../../../cluster/services/rows.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { changeService, type PlanFacts, planService } from './plan.ts'

type Input = Parameters<typeof planService>[1]

const FACTS: PlanFacts = { networks: [], services: new ServiceIndex(), contents: { secret: [], config: [] },
  reserved: [], maxLevel: 3 }
const IMAGE = { name: 'app:1', reference: 'registry.example/app:1' }

function plan(parts: Partial<Input>, before?: ServiceSpec) {
  const { task, ...rest } = specOf('web', 1)
  return planService('web', { ...rest, ...task, networks: [], secrets: [], configs: [], ...parts } as Input, FACTS,
    before)
}

test('times alone are stored as given, in a service with an image', t => {
  const spec = plan({ image: IMAGE, health: { retries: 5 } })
  t.deepEqual(changeService(spec, { health: { intervalMs: 30_000 } }, FACTS).task.health,
    { ...HEALTH_DEFAULTS, retries: 5, given: ['intervalMs', 'retries'] })
})

test('times alone are refused without an image', t => {
  t.throws(() => plan({ health: { retries: 5 } }), { code: 'TM_USAGE', message: /specify --health-cmd or --health-tcp/ })
})

test('deploying the check that an older release stored replaces no task', t => {
  const parts = { image: IMAGE, health: { command: ['x'], retries: 5 } }
  const next = plan(parts)
  const before = { ...next, task: { ...next.task, health: { ...HEALTH_DEFAULTS, ...parts.health } } }
  t.deepEqual(plan(parts, before), before)
})
