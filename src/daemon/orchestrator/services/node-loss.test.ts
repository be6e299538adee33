import test from 'ava'
import { ServiceIndex } from '../../../cluster/services/service-index.ts'
import { downgradedRows } from '../../../cluster/legacy/downgrade.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'
import { hasSameEffect } from '../../../cluster/services/spec/effect.ts'
import { serviceChange, serviceInput } from '../../../cluster/services/spec/requests.ts'
import { isCurrent, templateOf } from '../../../cluster/services/templates.ts'
import { firstVersion } from '../../../cluster/services/versions.ts'
import { changeService, type PlanFacts, planService } from './plan.ts'

const FACTS: PlanFacts = { networks: [], services: new ServiceIndex(), contents: { secret: [], config: [] },
  reserved: [] }
const WAIT = { onNodeLoss: 'wait' }

const create = (fields: object, maxLevel?: number) =>
  planService('db', serviceInput.parse({ command: ['true'], ...fields }) as never, { ...FACTS, maxLevel })
const update = (before: ServiceSpec, change: object, maxLevel?: number) =>
  changeService(before, serviceChange.parse(change) as never, { ...FACTS, maxLevel })

test('turning the option on and off is a change that replaces no task', t => {
  for (const before of [create({}), create({}, 3)]) {
    const on = update(before, WAIT)
    const off = update(on, { onNodeLoss: 'replace' })
    t.deepEqual([on, update(on, { replicas: 2 }), off].map(({ task }) => task.onNodeLoss), ['wait', 'wait', undefined])
    t.false(hasSameEffect(before, on))
    for (const spec of [on, off]) t.true(isCurrent({ template: templateOf({ spec: before }) }, { spec }))
  }
})

test('"wait" needs feature level 4', t => {
  const message = /"onNodeLoss" in service "db" needs feature level 4/
  t.throws(() => create(WAIT, 3), { message })
  t.throws(() => update(create({}, 3), WAIT, 3), { message })
  t.deepEqual(create({ onNodeLoss: 'replace' }, 3), create({}, 3))
  t.throws(() => downgradedRows(new Map([['db', firstVersion(create(WAIT), 1)]]), 3, () => []), {
    message: /onNodeLoss/,
  })
})

test('start-first, and the label where it has no effect, are refused', t => {
  const order = 'start-first'
  t.throws(() => create({ ...WAIT, update: { order } }), { message: /specify --update-order stop-first/ })
  t.throws(() => update(create(WAIT), { rollback: { order } }), { message: /specify --rollback-order stop-first/ })
  t.throws(() => create({ labels: { 'tapmesh.on-node-loss': 'wait' } }), { message: /specify --on-node-loss/ })
})
