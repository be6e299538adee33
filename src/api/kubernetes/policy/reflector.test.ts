// The requests that a reflector makes, and when, if the API server fails.
import { once } from 'node:events'
import { setImmediate as turn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { sleep } from '../../../base/clock.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { KubernetesError, type Query } from '../http-client.ts'
import { ATTEMPTS_MAX } from '../retries.ts'
import { Reflector } from './reflector.ts'

/** An error, the values of the response, or the milliseconds after which a watch ends without events. */
type Response = Error | object[] | number

const object = (name: string, resourceVersion = '1') => ({ metadata: { name, resourceVersion } })
const page = (name: string, next?: string,
  resourceVersion = '5') => [{ items: [object(name)], metadata: { resourceVersion, continue: next } }]
const event = (type: string, name: string, version: string) => ({ type, object: object(name, version) })
const busy = (retryAfterMs?: number) => new KubernetesError('busy', { status: 429, isTransient: true, retryAfterMs })
const refused = () => new KubernetesError('refused', { isTransient: true })
const gone = () => new KubernetesError('gone', { status: 410 })

/** After the last response, requests stay open. */
function start(t: ExecutionContext, responses: Response[], random = () => 0) {
  const [clock, stop] = [new FakeClock(), new AbortController()]
  const requests: string[] = []
  const timesMs: number[] = []
  const reports: (string | null)[] = []
  async function* get(_path: string, query: Query, signal: AbortSignal) {
    requests.push(query['watch'] ? `watch ${query['resourceVersion']}`
      : query['limit'] === '1' ? 'version' : `list ${query['continue'] ?? ''}`.trim())
    timesMs.push(clock.nowMs())
    const response = responses.shift()
    if (response instanceof Error) throw response
    if (Array.isArray(response)) yield* response
    else await (response === undefined ? once(signal, 'abort') : sleep(clock, response, signal))
    signal.throwIfAborted()
  }
  const report = (_: string, error: Error | null) => reports.push(error?.message ?? null)
  const reflector = new Reflector({ get, clock, random, report, signal: stop.signal }, '/pods', () => true)
  void reflector.refresh()
  t.teardown(() => stop.abort())
  async function run(ms: number): Promise<void> {
    await turn()
    for (let passedMs = 0; passedMs < ms; passedMs += 200) {
      clock.advance(200)
      await turn()
    }
  }
  return { reflector, reports, requests, run, stop, names: () => [...reflector.values.keys()],
    gapsMs: () => timesMs.slice(1).map((ms, index) => ms - timesMs[index]!) }
}

test('neither a retry nor a refresh precedes Retry-After', async t => {
  const { gapsMs, reflector, reports, run } = start(t, [busy(30_000), page('a', '1'), busy(20_000), page('b')])
  for (const ms of [1000, 30_000]) {
    await run(ms)
    void reflector.refresh()
  }
  await run(30_000)
  t.deepEqual(gapsMs().slice(0, 3), [30_000, 0, 20_000])
  t.is(reports[0], 'busy')
})

test('the delay doubles from 0.8 to 30 seconds, and jitter adds up to as much again', async t => {
  for (const jitter of [0, 1]) {
    const { gapsMs, run } = start(t, Array.from({ length: 8 }, refused), () => jitter)
    await run(240_000)
    t.deepEqual(gapsMs(), [800, 1600, 3200, 6400, 12_800, 25_600, 30_000, 30_000].map(ms => ms * (1 + jitter)))
  }
})

test('the delay is reset by two minutes without a failure, but not by one success', async t => {
  const { gapsMs, run } = start(t, [busy(), busy(), page('a'), 60_000, busy(), 60_000, 60_000, busy()])
  await run(200_000)
  t.deepEqual(gapsMs(), [800, 1600, 0, 60_000, 3200, 60_000, 60_000, 800])
})

test('only the failed page is repeated', async t => {
  const { names, requests, run } = start(t, [page('a', '1'), busy(1000), page('b', '2'), refused(), page('c')])
  await run(2000)
  t.deepEqual(requests, ['list', 'list 1', 'list 1', 'list 2', 'list 2', 'watch 5'])
  t.deepEqual(names(), ['a', 'b', 'c'])
})

test('a list restarts when its continue token has expired, or a page keeps failing', async t => {
  for (const failures of [[gone()], Array.from({ length: ATTEMPTS_MAX }, refused)]) {
    const { names, requests, run } = start(t, [page('old', '1'), ...failures, page('new')])
    await run(200_000)
    t.deepEqual(requests, ['list', ...failures.map(() => 'list 1'), 'list', 'watch 5'])
    t.deepEqual(names(), ['new'])
  }
})

test('a watch resumes from its last event or bookmark after it ends or is throttled', async t => {
  const throttled = { type: 'ERROR', object: { code: 429, message: 'busy', details: { retryAfterSeconds: 20 } } }
  const { gapsMs, names, reports, requests, run } = start(t,
    [page('a'), busy(), [event('ADDED', 'b', '6'), throttled], [event('BOOKMARK', '', '9')]])
  await run(30_000)
  t.deepEqual(requests, ['list', 'watch 5', 'watch 5', 'watch 6', 'watch 9'])
  t.deepEqual([names(), gapsMs()[2], reports.at(-1)], [['a', 'b'], 20_000, null])
})

test('watches that keep ending at once are delayed and reported', async t => {
  const { gapsMs, reports, run } = start(t, [page('a'), [], [], []])
  await run(6000)
  t.deepEqual(gapsMs(), [0, 800, 1600, 3200])
  t.regex(String(reports.at(-1)), /ends immediately/)
})

test('after an outage a watch resumes, unless the server was restored to an older version', async t => {
  for (const [version, next] of [['5', 'watch 5'], ['10', 'watch 5'], ['4', 'list']]) {
    const { requests, run } = start(t, [page('a'), refused(), refused(), page('a', '1', version)])
    await run(3000)
    t.deepEqual(requests, ['list', 'watch 5', 'version', 'version', next])
  }
})

test('a watch that cannot be resumed leads to a new list, and only an expired one is not reported', async t => {
  const failed = (code: number) => [{ type: 'ERROR', object: { code, message: 'failed' } }]
  const cases = [[gone(), false], [failed(410), false], [failed(500), true],
    [new KubernetesError('forbidden', { status: 403 }), true]] as const
  for (const [failure, isReported] of cases) {
    const { names, reports, run } = start(t, [page('old'), failure, page('new')])
    await run(1000)
    t.deepEqual([names(), reports.some(Boolean)], [['new'], isReported])
  }
})

test('a refresh waits for a list that starts after it', async t => {
  const { names, reflector, run } = start(t, [page('old', '1'), busy(), page('older'), page('new')])
  await run(0)
  const refreshed = reflector.refresh().then(names)
  await run(1000)
  t.deepEqual(await refreshed, ['new'])
})

test('no request follows a stop', async t => {
  const { requests, run, stop } = start(t, [page('a', '1'), busy()])
  await run(0)
  stop.abort()
  await run(5000)
  t.deepEqual(requests, ['list', 'list 1'])
})
