// Runs ServiceLife in virtual time against a model of systemd's watchdog: a slow daemon survives, a hung one does not.
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { sleep } from '../../base/clock.ts'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { folderOf, listen } from '../../kernel/process/notify-socket.test-kit.ts'
import { NotifySocket } from '../../kernel/process/notify-socket.ts'
import { ServiceLife } from './service-life.ts'

const EXTEND = 'EXTEND_TIMEOUT_USEC=300000000'
const SECOND = 1000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE

/** A daemon under systemd, where READY=1, WATCHDOG=1 and WATCHDOG_USEC= each restart the watchdog timer. */
class Supervised {
  readonly clock = new FakeClock()
  readonly messages: string[] = []
  readonly life: ServiceLife
  cpuMs = 0
  timeoutMs: number
  isQueueFull = false
  alive = async (): Promise<void> => {}
  #deadlineMs = Infinity

  constructor(watchdogMs = 30 * SECOND) {
    this.timeoutMs = watchdogMs
    const manager = { watchdogMs, tell: (line: string) => this.#receive(line), close: () => {} }
    this.life = new ServiceLife({ manager, clock: this.clock, cpuMs: () => this.cpuMs })
  }

  get isKilled(): boolean {
    return this.clock.nowMs() > this.#deadlineMs
  }

  start(elapsedMs: number, cpuMs = elapsedMs): this {
    this.life.starting()
    this.block(elapsedMs)
    this.cpuMs = cpuMs
    this.life.ready({ alive: () => this.alive() })
    return this
  }

  /** Time passes while the event loop is blocked. */
  block(ms: number): void {
    this.clock.leap(ms)
  }

  /** Time passes while the event loop runs. */
  async run(ms: number, stepMs = 5 * SECOND): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= stepMs) {
      this.clock.advance(Math.min(leftMs, stepMs))
      await nextTurn()
    }
  }

  #receive(line: string): void {
    if (this.isQueueFull) throw new Error('EAGAIN')
    if (this.isKilled) return
    this.messages.push(line)
    const [name, value] = line.split('=')
    if (name === 'WATCHDOG_USEC') this.timeoutMs = Number(value) / 1000
    if (/^(READY|WATCHDOG)/.test(line)) this.#deadlineMs = this.clock.nowMs() + this.timeoutMs
  }
}

test('the start timeout is extended while the startup uses CPU time', async t => {
  const daemon = new Supervised()
  daemon.life.starting()
  t.deepEqual(daemon.messages, [EXTEND])
  daemon.cpuMs += 50
  await daemon.run(MINUTE)
  t.deepEqual(daemon.messages, [EXTEND, EXTEND], 'not while it only waits')
  daemon.cpuMs += 50
  await daemon.run(MINUTE)
  t.is(daemon.messages.length, 3)
})

test('a startup in an endless loop gets no more extensions', t => {
  const daemon = new Supervised()
  daemon.life.starting()
  daemon.clock.every(SECOND, () => daemon.cpuMs += SECOND)
  daemon.clock.advance(6 * MINUTE)
  const count = daemon.messages.length
  daemon.clock.advance(HOUR)
  t.true(count > 50)
  t.is(daemon.messages.length, count)
})

test('on a fast host the configured timeout applies, and a blocked daemon is killed', async t => {
  const daemon = new Supervised().start(2 * SECOND)
  await daemon.run(10 * MINUTE)
  t.deepEqual(new Set(daemon.messages), new Set([EXTEND, 'READY=1', 'WATCHDOG=1']))
  t.false(daemon.isKilled)
  daemon.block(31 * SECOND)
  t.true(daemon.isKilled)
})

test('after a slow startup, a slow operation before the first keep-alive is not fatal', async t => {
  const daemon = new Supervised().start(170 * SECOND, 20 * SECOND)
  daemon.block(2 * MINUTE)
  await daemon.run(MINUTE)
  t.false(daemon.isKilled)
})

test('punctual keep-alives do not cancel the longer timeout that a delay caused', async t => {
  const daemon = new Supervised().start(2 * SECOND)
  daemon.block(25 * SECOND)
  await daemon.run(20 * MINUTE)
  t.is(daemon.timeoutMs, 4 * MINUTE)
  daemon.block(2 * MINUTE)
  await daemon.run(MINUTE)
  t.false(daemon.isKilled)
})

test('the timeout returns to the configured one after load has passed, but not on a slow CPU', async t => {
  const loaded = new Supervised().start(170 * SECOND, 2 * SECOND)
  const emulated = new Supervised().start(170 * SECOND)
  await Promise.all([loaded.run(4 * HOUR), emulated.run(4 * HOUR)])
  t.deepEqual(loaded.messages.filter(line => line.startsWith('WATCHDOG_USEC')), [480, 240, 120, 60, 30]
    .map(seconds => `WATCHDOG_USEC=${seconds * 1e6}`))
  t.is(emulated.timeoutMs, 8 * MINUTE)
})

test('a late timer raises the timeout before the slow check that follows it', async t => {
  const daemon = new Supervised().start(2 * SECOND)
  daemon.alive = () => sleep(daemon.clock, 15 * SECOND)
  daemon.block(28 * SECOND)
  await daemon.run(5 * MINUTE, SECOND)
  t.false(daemon.isKilled)
})

test('failed checks count as a delay once a check passes', async t => {
  const daemon = new Supervised().start(2 * SECOND)
  daemon.alive = () => Promise.reject(new Error('timed out'))
  await daemon.run(20 * SECOND)
  t.is(daemon.timeoutMs, 30 * SECOND)
  daemon.alive = async () => {}
  await daemon.run(5 * SECOND)
  t.is(daemon.timeoutMs, 4 * MINUTE)
})

const HUNG_CHECKS = {
  fails: () => Promise.reject(new Error('timed out')),
  'never ends': () => new Promise<void>(() => {}),
}
for (const [name, alive] of Object.entries(HUNG_CHECKS)) {
  test(`a daemon whose check ${name} is killed, on a fast host and on a slow one`, async t => {
    const fast = Object.assign(new Supervised().start(2 * SECOND), { alive })
    await fast.run(31 * SECOND)
    t.true(fast.isKilled)
    const slow = Object.assign(new Supervised().start(20 * MINUTE), { alive })
    for (let minute = 0; minute < 10; minute++) {
      t.false(slow.isKilled)
      slow.block(MINUTE)
      await slow.run(SECOND)
    }
    t.true(slow.isKilled)
  })
}

test('a configured timeout above the limit is kept', async t => {
  const daemon = new Supervised(HOUR).start(40 * MINUTE)
  await daemon.run(HOUR)
  t.is(daemon.timeoutMs, HOUR)
})

test('a timeout that the service manager did not receive is sent again', async t => {
  const daemon = new Supervised().start(2 * SECOND)
  daemon.isQueueFull = true
  daemon.block(15 * SECOND)
  await daemon.run(SECOND)
  daemon.isQueueFull = false
  await daemon.run(5 * SECOND)
  t.is(daemon.timeoutMs, 2 * MINUTE)
})

test('a check that ends during the shutdown sends nothing', async t => {
  const daemon = new Supervised().start(2 * SECOND)
  daemon.alive = () => sleep(daemon.clock, 10 * SECOND)
  await daemon.run(5 * SECOND)
  daemon.life.stopping()
  await daemon.run(15 * SECOND)
  t.deepEqual(daemon.messages, [EXTEND, 'READY=1', 'STOPPING=1'])
})

test('readiness, the status and the timeout reach the notification socket', t => {
  const path = join(folderOf(t), 'notify')
  const next = listen(t, path)
  const manager = NotifySocket.find({ NOTIFY_SOCKET: path, WATCHDOG_USEC: '30000000' })
  const life = new ServiceLife({ manager, clock: new FakeClock(50 * SECOND), cpuMs: () => 0 })
  t.teardown(() => life.close())
  life.ready({ alive: async () => {}, statusText: () => 'waiting\nfor an address' })
  t.deepEqual([next(), next(), next()], ['READY=1', 'STATUS=waiting for an address', 'WATCHDOG_USEC=120000000'])
})

test('without a service manager nothing is polled and nothing is logged', t => {
  const calls: string[] = []
  const clock = new FakeClock()
  const life = new ServiceLife({ manager: null, clock, cpuMs: () => calls.push('CPU') })
  life.warn = (_, message) => calls.push(message)
  life.starting()
  clock.advance(HOUR)
  life.ready({ alive: async () => void calls.push('alive') })
  clock.advance(HOUR)
  life.stopping()
  t.deepEqual(calls, [])
})
