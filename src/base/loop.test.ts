import { getEventListeners } from 'node:events'
import { setImmediate as turn } from 'node:timers/promises'
import test from 'ava'
import { sleep } from './clock.ts'
import { ConflictError } from './errors.ts'
import { FakeClock } from './fake-clock.test-kit.ts'
import { FAILURE_PAUSE_MS, Loops, type LoopSpec, PEER_PATIENCE_MS, STUCK_MS } from './loop.ts'

/** A loop whose passes last for `work.ms`, and then throw `work.error`. Those of 0 ms are synchronous. */
function setUp(spec: Partial<LoopSpec> = {}, slowness = 1) {
  const clock = new FakeClock()
  const logged: string[] = []
  const writer = (level: string) => ({ err }: { err?: Error }, text: string) =>
    logged.push([level, text, err?.message ?? []].flat().join(': '))
  const log = { error: writer('error'), warn: writer('warn'), info: writer('info') }
  const loops = new Loops({ clock, log: log as never, slowness })
  const work = { ms: 0, error: null as Error | null, signal: null as AbortSignal | null }
  const starts: number[] = []
  const finish = (): void => {
    if (work.error !== null) throw work.error
  }
  const loop = loops.add({ what: 'work', ...spec }, signal => {
    work.signal = signal
    starts.push(clock.nowMs())
    return work.ms === 0 ? finish() : sleep(clock, work.ms).then(finish)
  })
  const advance = async (ms: number, stepMs = 100): Promise<void> => {
    for (let leftMs = ms; leftMs > 0; leftMs -= stepMs) {
      clock.advance(Math.min(stepMs, leftMs))
      await turn()
      clock.advance(0)
    }
  }
  return { advance, clock, logged, loop, loops, starts, work }
}

test('run() starts within the call, and requests share the earliest pass', t => {
  const { clock, loop, starts } = setUp()
  loop.run()
  loop.run()
  for (const ms of [300, 100, 200]) loop.request(ms)
  t.deepEqual(starts, [0, 0])
  clock.advance(10_000)
  t.deepEqual(starts, [0, 0, 100])
})

test('any number of requests during a pass cause one more, after it', async t => {
  const { advance, loop, starts, work } = setUp()
  work.ms = 500
  loop.run()
  loop.run()
  loop.request()
  await advance(200)
  loop.request(100)
  await advance(3000)
  t.deepEqual(starts, [0, 500])
})

test('a pass that runs its own loop is repeated, not entered again', t => {
  const { clock, loops } = setUp()
  const events: string[] = []
  const loop = loops.add({ what: 'recurse' }, () => {
    if (events.push('begin') === 1) loop.run()
    events.push('end')
  })
  loop.run()
  clock.advance(0)
  t.deepEqual(events, ['begin', 'end', 'begin', 'end'])
})

test('the interval skips the passes that a slow one overlaps, and may be longer than a minute', async t => {
  const { advance, loop, starts, work } = setUp({ everyMs: 100_000 })
  work.ms = 150_000
  loop.start()
  loop.start()
  await advance(500_000, 10_000)
  t.deepEqual(starts, [100_000, 300_000, 500_000])
})

test('the interval can be stopped and started again', t => {
  const { clock, loop, starts } = setUp({ everyMs: 100 })
  for (const step of [() => loop.start(), () => loop.stopInterval(), () => loop.start()]) {
    step()
    clock.advance(150)
  }
  t.deepEqual(starts, [100, 400])
})

for (const ms of [0, 100]) {
  test(`an error is logged once, retried with backoff, and cleared by a success (passes of ${ms} ms)`, async t => {
    const { advance, logged, loop, loops, starts, work } = setUp({ backoff: { firstMs: 200, maxMs: 800 } })
    const error = new Error('full')
    Object.assign(work, { error, ms })
    loop.run()
    await advance(2200 + 5 * ms)
    t.deepEqual(starts.slice(1).map((atMs, n) => atMs - starts[n]! - ms), [200, 400, 800, 800])
    t.deepEqual(loops.faults(), [{ kind: 'failed', what: 'work', severity: 'error', error, forMs: 2200 + 4 * ms }])
    work.error = new Error('gone')
    await advance(2000)
    work.error = null
    await advance(2000)
    t.deepEqual(loops.faults(), [])
    work.error = new Error('gone')
    const count = starts.length
    loop.run()
    await advance(200 + ms)
    t.is(starts.length, count + 2, 'the backoff starts again')
    t.deepEqual(logged, ['error: failed to work; retrying: full', 'error: failed to work; retrying: gone',
      'info: background work has recovered', 'error: failed to work; retrying: gone'])
  })
}

test('after a failure, a request waits for a short pause, but not for the whole backoff', t => {
  const { clock, loop, starts, work } = setUp({ backoff: { firstMs: 5000, maxMs: 5000 } })
  work.error = new Error('full')
  loop.run()
  loop.run()
  loop.request()
  clock.advance(4000)
  t.deepEqual(starts, [0, FAILURE_PAUSE_MS])
})

test('after resetBackoff(), the delays start again', t => {
  const { clock, loop, starts, work } = setUp()
  work.error = new Error('full')
  loop.run()
  clock.advance(3000)
  loop.resetBackoff()
  clock.advance(7000)
  t.deepEqual(starts, [0, 1000, 3000, 7000, 8000, 10_000])
})

test('retries replace the interval, and are at least as frequent', t => {
  const { clock, loop, starts, work } = setUp({ everyMs: 3000 })
  work.error = new Error('full')
  loop.start()
  clock.advance(10_000)
  t.deepEqual(starts, [3000, 4000, 6000, 9000])
})

test('a pause delays the next pass by a time that depends on the last one', async t => {
  const { advance, loop, starts, work } = setUp({ pauseMs: tookMs => 2 * tookMs })
  work.ms = 300
  loop.run()
  loop.run()
  await advance(2000)
  t.deepEqual(starts, [0, 900])
})

test('fail() counts during a pass and between passes', async t => {
  const { advance, loop, loops, starts, work } = setUp()
  work.ms = 100
  loop.fail(new Error('exited'))
  t.like(loops.faults(), [{ error: { message: 'exited' } }])
  await advance(1000)
  loop.fail(new Error('exited again'))
  await advance(100)
  t.like(loops.faults(), [{ error: { message: 'exited again' } }])
  await advance(2100)
  t.deepEqual([starts, loops.faults()], [[1000, 3100], []])
})

for (const by of ['stop()', 'its signal']) {
  test(`after ${by}, nothing starts and nothing is reported`, async t => {
    const ending = new AbortController()
    const { advance, logged, loop, loops, starts, work } = setUp({ everyMs: 100, signal: ending.signal })
    Object.assign(work, { ms: 300, error: new Error('closed') })
    loop.start()
    loop.run()
    loop.run()
    if (by === 'stop()') loop.stop()
    else ending.abort()
    t.true(work.signal!.aborted)
    let hasSettled = false
    void loop.settled().then(() => hasSettled = true)
    await advance(200)
    t.false(hasSettled)
    await advance(100)
    loop.start()
    loop.run()
    loop.request()
    loop.fail(new Error('late'))
    await advance(2000)
    t.deepEqual([starts, logged, loops.faults(), hasSettled], [[0], [], [], true])
    t.is(getEventListeners(ending.signal, 'abort').length, 0)
  })
}

test('a loop that is added with an aborted signal never runs', t => {
  const { loop, starts } = setUp({ signal: AbortSignal.abort() })
  loop.run()
  t.deepEqual(starts, [])
})

test('a stopped loop no longer reports its last failure', t => {
  const { loop, loops } = setUp()
  loop.fail(new Error('full'))
  loop.stop()
  t.deepEqual(loops.faults(), [])
})

test('a pass is stuck only after it has made no progress for its limit, times the slowness', async t => {
  const { advance, clock, loop, loops, work } = setUp({}, 2)
  work.ms = 15 * STUCK_MS
  loop.run()
  clock.advance(2 * STUCK_MS - 1)
  t.deepEqual(loops.faults(), [])
  loop.noteProgress(3 * STUCK_MS)
  clock.advance(6 * STUCK_MS - 1)
  t.deepEqual(loops.faults(), [])
  loop.noteProgress()
  clock.advance(2 * STUCK_MS - 1)
  t.deepEqual(loops.faults(), [])
  clock.advance(1)
  t.deepEqual(loops.faults(), [{ kind: 'stuck', what: 'work', severity: 'error', forMs: 2 * STUCK_MS }])
  await advance(10 * STUCK_MS, STUCK_MS)
  t.deepEqual(loops.faults(), [])
})

test('refusals of peers count only when they last, but other errors count at once', t => {
  const { clock, logged, loop, loops, work } = setUp({ callsPeers: true, severity: 'warning', everyMs: 1000 })
  work.error = new ConflictError('not yet')
  loop.run()
  clock.advance(PEER_PATIENCE_MS - 1)
  t.deepEqual([logged, loops.faults()], [[], []])
  clock.advance(1)
  t.deepEqual(logged, ['warn: failed to work; retrying: not yet'])
  t.like(loops.faults(), [{ kind: 'failed', severity: 'warning', forMs: PEER_PATIENCE_MS }])
  work.error = null
  clock.advance(1000)
  work.error = new TypeError('a bug')
  loop.run()
  t.like(loops.faults(), [{ error: { message: 'a bug' }, forMs: 0 }])
})
