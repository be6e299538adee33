// When a task counts as healthy or unhealthy. Time is virtual, and checks return at once.
import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import type { HealthCheck } from '../../../cluster/services/rows.ts'
import { CHECKS_AT_ONCE, HealthMonitor, SLOW_CHECK_MS, type Verdict } from './health.ts'

const CHECK: HealthCheck = { command: ['true'], tcpPort: null, intervalMs: 10_000, timeoutMs: 1000,
  retries: 3, startPeriodMs: 0 }
const WELL: Verdict = { isWell: true, output: 'fine' }
const ILL: Verdict = { isWell: false, output: 'refused' }

function bench() {
  const clock = new FakeClock(1000)
  const monitor = new HealthMonitor(clock)
  return {
    clock, monitor,
    /** Advances time in steps, so that each check's result is handled before more time passes. */
    async pass(ms: number) {
      for (let at = 0; at < ms; at += 50) {
        clock.advance(50)
        await new Promise(resolve => setImmediate(resolve))
      }
    },
  }
}

test('a task that passes at once is healthy within a moment, whatever the interval', async t => {
  const { monitor, pass } = bench()
  monitor.watch('a', { ...CHECK, intervalMs: 3_600_000 }, async () => WELL)
  t.deepEqual(monitor.of('a'), { status: 'starting', failures: 0, output: '' })
  const healthy = monitor.reaches('a', 'healthy', 'unhealthy')
  await pass(250)
  t.is(await healthy, 'healthy')
  t.deepEqual(monitor.of('a'), { status: 'healthy', failures: 0, output: 'fine' })
})

test('a task that was healthy before a restart stays so, and gets no new start period', async t => {
  const { monitor, pass } = bench()
  monitor.watch('a', { ...CHECK, intervalMs: 1000, startPeriodMs: 600_000 }, async () => ILL, 'healthy')
  t.is(monitor.of('a')?.status, 'healthy')
  await pass(3500)
  t.is(monitor.of('a')?.status, 'unhealthy')
})

test('a slow starter has as many intervals as there are retries', async t => {
  const { clock, monitor, pass } = bench()
  const beganMs = clock.nowMs()
  monitor.watch('a', CHECK, async () => ILL)
  await pass(29_000)
  t.like(monitor.of('a'), { status: 'starting', failures: 2, output: 'refused' })
  const ill = monitor.reaches('a', 'unhealthy').then(() => clock.nowMs() - beganMs)
  await pass(10_000)
  const tookMs = await ill
  t.true(tookMs >= 30_000 && tookMs <= 36_000, `${tookMs} ms`)
})

test('in the start period no failure counts, and a server of 25 seconds gets healthy', async t => {
  const { clock, monitor, pass } = bench()
  monitor.watch('a', { ...CHECK, intervalMs: 1000, retries: 1, startPeriodMs: 30_000 },
    async () => clock.nowMs() < 26_000 ? ILL : WELL)
  await pass(24_000)
  t.like(monitor.of('a'), { status: 'starting', failures: 0 })
  await pass(3000)
  t.like(monitor.of('a'), { status: 'healthy' })
})

test('a healthy one is unhealthy after its retries, and may recover', async t => {
  const { monitor, pass } = bench()
  let verdict = WELL
  monitor.watch('a', CHECK, async () => verdict)
  await pass(250)
  verdict = ILL
  await pass(20_000)
  t.like(monitor.of('a'), { status: 'healthy', failures: 2 })
  await pass(10_000)
  t.like(monitor.of('a'), { status: 'unhealthy', failures: 3 })
  verdict = WELL
  await pass(10_000)
  t.like(monitor.of('a'), { status: 'healthy', failures: 0 })
})

test('when a task ends, its waiters are notified and its checks stop', async t => {
  const { monitor, pass } = bench()
  let checks = 0
  monitor.watch('a', CHECK, async () => {
    checks += 1
    return ILL
  })
  const healthy = monitor.reaches('a', 'healthy')
  monitor.end('a')
  await pass(20_000)
  t.is(await healthy, null)
  t.is(checks, 0)
  t.is(monitor.of('a'), null)
  t.is(await monitor.reaches('a', 'healthy'), null)
})

test('of a thousand tasks only a few are checked at once, and all get their turn', async t => {
  const { monitor, pass } = bench()
  let now = 0
  let most = 0
  for (let n = 0; n < 1000; n += 1) {
    monitor.watch(`task ${n}`, CHECK, async () => {
      most = Math.max(most, now += 1)
      await new Promise(resolve => setImmediate(resolve))
      now -= 1
      return WELL
    })
  }
  await pass(10_000)
  t.is(most, CHECKS_AT_ONCE)
  t.true(Array.from({ length: 1000 }, (_, n) => monitor.of(`task ${n}`)?.status)
    .every(status => status === 'healthy'))
})

test('an interval of more than a minute is kept', async t => {
  const { clock, monitor, pass } = bench()
  const times: number[] = []
  monitor.watch('a', { ...CHECK, intervalMs: 150_000 }, async () => {
    times.push(clock.nowMs())
    return WELL
  })
  await pass(151_000)
  t.deepEqual(times.map(ms => ms - times[0]!), [0, 150_000])
})

test('checks that hang delay others only briefly, and not at all once they are known', async t => {
  const { clock, monitor, pass } = bench()
  const hang = () => new Promise<Verdict>(resolve => clock.at(clock.nowMs() + 30_000, () => resolve(ILL)))
  for (let n = 0; n < CHECKS_AT_ONCE + 2; n += 1) monitor.watch(`hangs ${n}`, { ...CHECK, intervalMs: 100 }, hang)
  monitor.watch('first', CHECK, async () => WELL)
  await pass(250 + SLOW_CHECK_MS)
  t.is(monitor.of('first')?.status, 'healthy')
  await pass(30_150 - 250 - SLOW_CHECK_MS)
  monitor.watch('second', CHECK, async () => WELL)
  await pass(300)
  t.is(monitor.of('second')?.status, 'healthy')
})

test('the last five checks are kept with their times and exit codes', async t => {
  const { clock, monitor, pass } = bench()
  let count = 0
  monitor.watch('a', { ...CHECK, intervalMs: 1000 }, async () => ({ ...ILL, exitCode: count += 1 }), 'healthy')
  await pass(7000)
  t.deepEqual(monitor.logOf('a').map(({ exitCode }) => exitCode), [3, 4, 5, 6, 7])
  t.like(monitor.logOf('a').at(-1), { startMs: clock.wallMs(), endMs: clock.wallMs(), output: 'refused' })
})
