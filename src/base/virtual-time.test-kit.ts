// Puts the timers and performance.now() of this process on a FakeClock, for tests of code that uses them directly.
// Sockets and setImmediate stay real, and a timeout cannot expire because the machine is slow.
import { syncBuiltinESMExports } from 'node:module'
import promises from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from './fake-clock.test-kit.ts'

const DEADLINE_MS = 60_000
const real = { setTimeout, setInterval, clearTimeout, clearInterval }
const realDelay = promises.setTimeout

type Callback = (...args: unknown[]) => void

class VirtualTimer {
  readonly #clock: FakeClock
  readonly #ms: number
  readonly #run: () => void
  cancel: () => void = () => {}

  constructor(clock: FakeClock, ms: number, run: () => void) {
    this.#clock = clock
    this.#ms = Math.max(1, ms)
    this.#run = run
    this.refresh()
  }

  refresh(): this {
    this.cancel()
    this.cancel = this.#clock.at(this.#clock.nowMs() + this.#ms, this.#run)
    return this
  }

  ref = (): this => this
  unref = (): this => this
}

function clear(timer?: VirtualTimer | NodeJS.Timeout): void {
  if (timer instanceof VirtualTimer) timer.cancel()
  else real.clearTimeout(timer)
}

function delay(ms: number, value: unknown, { signal }: { signal?: AbortSignal } = {}): Promise<unknown> {
  // The real one rejects with the right error.
  const aborted = () => realDelay(0, value, { signal })
  return signal?.aborted ? aborted() : new Promise(resolve => {
    const abort = (): void => resolve(aborted())
    signal?.addEventListener('abort', abort, { once: true })
    setTimeout(() => {
      signal?.removeEventListener('abort', abort)
      resolve(value)
    }, ms)
  })
}

/** @returns what restores real time */
export function install(clock: FakeClock): () => void {
  Object.assign(globalThis, {
    setTimeout: (run: Callback, ms = 0, ...args: unknown[]) => new VirtualTimer(clock, ms, () => run(...args)),
    setInterval: (run: Callback, ms = 0, ...args: unknown[]) => {
      const timer: VirtualTimer = new VirtualTimer(clock, ms, () => {
        timer.refresh()
        run(...args)
      })
      return timer
    },
    clearTimeout: clear,
    clearInterval: clear,
  })
  Object.assign(promises, { setTimeout: delay })
  syncBuiltinESMExports()
  performance.now = () => clock.nowMs()
  return () => {
    Object.assign(globalThis, real)
    Object.assign(promises, { setTimeout: realDelay })
    syncBuiltinESMExports()
    Reflect.deleteProperty(performance, 'now')
  }
}

/** Until the end of this test, which must be serial, time moves only when the returned clock is advanced. */
export function stopTime(t: ExecutionContext): FakeClock {
  const clock = new FakeClock(Math.ceil(performance.now()))
  t.teardown(install(clock))
  return clock
}

/** For a file without I/O: each turn of the event loop takes one millisecond. */
export function runFileInVirtualTime(): void {
  const clock = new FakeClock(1000)
  const restore = install(clock)
  let turn = setImmediate(function step() {
    turn = setImmediate(step)
    clock.advance(1)
  })
  test.after.always(() => {
    clearImmediate(turn)
    restore()
  })
}

/** Waits in real time for the result of I/O, also while time is stopped. */
export async function untilReal(holds: () => boolean): Promise<void> {
  for (const endSeconds = process.uptime() + DEADLINE_MS / 1000; !holds(); await realDelay(2)) {
    if (process.uptime() > endSeconds) throw new Error(`still false after ${DEADLINE_MS} ms: ${String(holds)}`)
  }
}
