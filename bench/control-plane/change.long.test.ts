// The measurement replaces parts of the daemon with stubs that the type checker does not see.
import test from 'ava'
import { join } from 'node:path'
import { change } from './change.ts'

test('a change is measured with the followers of this tree', async t => {
  const figures = await change.run(join(import.meta.dirname, '../..'), () => 2)
  t.true(figures.smallChangeUs > 0 && figures.largeChangeUs > 0, JSON.stringify(figures))
})
