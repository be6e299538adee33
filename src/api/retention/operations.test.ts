// The operations of retention.long.test.ts cover the route tables.
import test from 'ava'
import { OPERATIONS } from './operations.test-kit.ts'
import { ALL_ROUTES, requestsOf, routeOf } from './steps.test-kit.ts'

test('every route is part of an operation', t => {
  const reached = new Set(requestsOf(OPERATIONS).map(routeOf))
  t.deepEqual(ALL_ROUTES.map(({ name }) => name).filter(name => !reached.has(name)), [],
    'add these routes to operations.test-kit.ts')
})

test('an operation aborts every stream and upload', t => {
  const aborted = new Set(requestsOf(OPERATIONS).filter(({ abort }) => abort !== undefined).map(routeOf))
  t.deepEqual(ALL_ROUTES.filter(({ isStream, name }) => isStream && !aborted.has(name)).map(({ name }) => name), [])
})
