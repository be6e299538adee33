import test from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { Waits } from './waits.ts'

/** The only peer never responds. Returns the error of `wait`, and the virtual time until then. */
async function failureOf(wait: (waits: Waits) => Promise<unknown>): Promise<{ message: string; afterMs: number }> {
  const clock = new FakeClock()
  const directory = { peerNames: () => ['silent'], findEndpoint: () => ({ host: 'silent', address: '10.9.0.3' }) }
  const queries = { ask: () => new Promise(resolve => clock.after(2000, () => resolve('silent'))) }
  let message: string | undefined
  wait(new Waits({ name: 'own', clock, directory, queries, closing: new AbortController().signal } as never))
    .catch(error => message = error.message)
  while (message === undefined) {
    clock.advance(10)
    await new Promise(setImmediate)
  }
  return { message, afterMs: clock.nowMs() }
}

test('a silent peer does not delay the timeout of drain()', async t => {
  const { afterMs, message } = await failureOf(waits => waits.forDrain('web', '10.9.0.2', 500, () => false))
  t.regex(message, /may still have connections from silent after 500 ms/)
  t.true(afterMs >= 500 && afterMs <= 600, `${afterMs} ms`)
})

test('a silent peer does not delay the timeout of waitForEndpoint()', async t => {
  const { afterMs, message } = await failureOf(waits => waits.forEndpoint({ host: 'silent' }, 500, () => '10.9.0.2'))
  t.regex(message, /host silent of endpoint 10\.9\.0\.3 has not confirmed/)
  t.true(afterMs >= 500 && afterMs <= 600, `${afterMs} ms`)
})
