import test from 'ava'
import fc from './fast-check.test-kit.ts'

test('a property that fails rejects with its seed and its error', async t => {
  const refuse = () => {
    throw new Error('the reason')
  }
  await t.throwsAsync(fc.assert(fc.property(fc.nat(), refuse)), { message: /seed: \d+.*the reason/s })
  await t.throwsAsync(fc.assert(fc.property(fc.nat(), () => false)), { message: /Property failed/ })
})
