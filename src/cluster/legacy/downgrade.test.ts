import test from 'ava'
import { serviceIdOf } from '../services/rows.ts'
import { firstVersion } from '../services/versions.ts'
import { downgradedRows } from './downgrade.ts'

test('only a level without slot lists refuses a service whose slots have gaps', t => {
  const row = { ...firstVersion({ name: 'web', replicas: 2, task: {} }, 1), slots: [1, 3] }
  const rows = new Map([[serviceIdOf('web'), row]])
  t.deepEqual(downgradedRows(rows, 8, () => []), new Map())
  t.throws(() => downgradedRows(rows, 7, () => []), { message: /tapmesh service scale web=3/ })
})
