// For tests over real sockets in which the product's timeouts are not the subject: a busy machine must not trip them.
import { Socket } from 'node:net'

const PATIENT_MS = 300_000

const lengthened = (ms: number, fromMs: number): number => ms >= fromMs ? Math.max(ms, PATIENT_MS) : ms

/** In this process, timers and socket timeouts of `fromMs` or more last five minutes. Shorter ones are unchanged. */
export function lengthenTimeouts(fromMs: number): void {
  const setTimer = setTimeout
  Object.assign(globalThis, {
    setTimeout: (run: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) =>
      setTimer(run, lengthened(ms, fromMs), ...args),
  })
  lengthenSocketTimeouts(fromMs)
}

/** Like lengthenTimeouts(), but leaves timers unchanged. */
export function lengthenSocketTimeouts(fromMs: number): void {
  const setSocketTimeout = Socket.prototype.setTimeout
  Socket.prototype.setTimeout = function (ms, callback) {
    return setSocketTimeout.call(this, lengthened(ms, fromMs), callback)
  }
}
