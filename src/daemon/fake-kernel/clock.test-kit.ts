// The clock of daemons under the fake kernel. It stops while the process is stalled or starved, so a timeout cannot
// expire before the other daemons of the process have had many turns of the event loop to respond. These timers are not
// those that lengthenTimeouts() replaces: a daemon also needs its long timers to make progress.
import { clearTimeout, setInterval, setTimeout } from 'node:timers'
import { type Clock, systemClock } from '../../base/clock.ts'

const TICK_MS = 10
/** The most that the clock advances in one turn of the event loop. */
const TURN_MS_MAX = 50

let tick = { realMs: performance.now(), nowMs: performance.now() }
const nowMs = (): number => tick.nowMs + Math.min(performance.now() - tick.realMs, TURN_MS_MAX)
setInterval(() => (tick = { nowMs: nowMs(), realMs: performance.now() }), TICK_MS).unref()

export const steadyClock: Clock = {
  ...systemClock,
  nowMs,
  after(ms, run) {
    const dueMs = nowMs() + ms
    const wait = (): NodeJS.Timeout => setTimeout(() => {
      if (nowMs() >= dueMs) run()
      else timer = wait()
    }, Math.ceil(Math.max(0, dueMs - nowMs())))
    let timer = wait()
    return () => clearTimeout(timer)
  },
}
