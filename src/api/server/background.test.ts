// Every background loop of a real daemon fails once.
// alone: it wraps the passes of all loops in its process
import test from 'ava'
import { globSync, readFileSync } from 'node:fs'
import { type Loop, Loops } from '../../base/loop.ts'
import { until } from '../../base/until.test-kit.ts'
import { startTestDaemon } from './daemon.test-kit.ts'

/** A `broken` pass throws. The next one is `held` until doctor has seen the failure. */
type Tracked = { readonly what: string; readonly loop: Loop; state: 'sound' | 'broken' | 'held' }

const tracked: Tracked[] = []
const examined = Promise.withResolvers<void>()

const { add } = Loops.prototype
Loops.prototype.add = function(spec, pass) {
  const loop = add.call(this, spec, signal => {
    if (one.state === 'sound') return pass(signal)
    if (one.state === 'held') return examined.promise.then(() => pass(signal))
    one.state = 'held'
    throw new Error('it broke')
  })
  const one: Tracked = { what: spec.what, loop, state: 'sound' }
  tracked.push(one)
  return loop
}

function loopsInSource(): number {
  return globSync(`${import.meta.dirname}/../../daemon/**/*.ts`).filter(path => !path.includes('.test'))
    .flatMap(path => readFileSync(path, 'utf8').match(/\bloops\.add\(/g) ?? []).length
}

test('when a pass of each loop throws, the daemon runs on, doctor reports it, and the next pass clears it', async t => {
  const { client, logged, processOf, serveTaskSockets } = await startTestDaemon(t)
  t.teardown(serveTaskSockets(() => Promise.reject(new Error('no task has a socket'))).close)
  t.teardown(() => examined.resolve())
  const findings = async (): Promise<string[]> =>
    (await client.doctor()).checks.find(({ name }) => name === 'background')!.findings
      .map(({ text }) => text.replace(/ for \d+ s/, '')).sort()
  await client.initCluster({})
  await client.createService({ name: 'web', command: ['sleep', '1'] })
  await processOf('web.1')
  t.is(new Set(tracked.map(({ what }) => what)).size, loopsInSource(),
    'each loop has its own name, and is created with its component')
  t.deepEqual(await findings(), [])

  for (const one of tracked) {
    one.state = 'broken'
    one.loop.request()
  }
  await until(() => tracked.every(({ state }) => state === 'held'), 'a failure of each loop')
  t.deepEqual(await findings(), tracked.map(({ what }) => `the daemon has failed to ${what}: it broke`).sort())

  examined.resolve()
  await until(() => tracked.every(({ loop }) => loop.fault === null), 'a retry of each loop')
  for (const one of tracked) one.state = 'sound'
  t.deepEqual(await findings(), [])
  t.deepEqual(
    logged.map(line => JSON.parse(line)).filter(({ err }) => err?.message === 'it broke').map(({ msg }) => msg)
      .sort(),
    tracked.map(({ what }) => `failed to ${what}; retrying`).sort(),
  )
  await client.createService({ name: 'db', command: ['sleep', '1'] })
  await processOf('db.1')
})
