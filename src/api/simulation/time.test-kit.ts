// Time and randomness for whole daemons. Sockets and files stay real, so a seed fixes the IDs and the timers, but not
// the order of every message.
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import type { Transform } from 'node:stream'
import { clearTimeout, setTimeout as setRealTimeout } from 'node:timers'
import zlib from 'node:zlib'
import { makeRandom } from '../../base/prng.ts'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { lengthenSocketTimeouts } from '../../base/patient-timeouts.test-kit.ts'
import { install } from '../../base/virtual-time.test-kit.ts'

/** The time that one turn of the event loop takes. A message between two daemons takes a few turns. */
const TURN_MS = 4
/** OpenSSL reads the real clock, and rejects certificates from its future. */
const WALL_BEHIND_MS = 24 * 3_600_000
/** What makeObjectId() draws. The ID of a node decides ties in placement. */
const OBJECT_ID_BYTES = 17

// Node runs these on the real clock.
lengthenSocketTimeouts(1)

let cryptoJobs = 0
const subtle = Object.getPrototypeOf(crypto.subtle)
for (const name of ['digest', 'exportKey', 'generateKey', 'importKey', 'sign', 'verify']) {
  const real = subtle[name]
  subtle[name] = function(...args: unknown[]) {
    cryptoJobs += 1
    return real.apply(this, args).finally(() => (cryptoJobs -= 1))
  }
}

/** Streams that are compressing or decompressing a chunk, as for a backup. */
const zlibJobs = new Set<Transform>()
for (const prototype of [zlib.Gzip.prototype, zlib.Gunzip.prototype]) {
  const real = prototype['_transform']
  prototype['_transform'] = function(chunk, encoding, done) {
    zlibJobs.add(this)
    real.call(this, chunk, encoding, (...args) => {
      zlibJobs.delete(this)
      done(...args)
    })
  }
}

/** With a full buffer it waits for its reader instead, which may need time to pass. */
const usesThread = (stream: Transform): boolean =>
  !stream.destroyed && stream.readableLength < stream.readableHighWaterMark

const waitsForThreads = (): boolean =>
  cryptoJobs > 0 || zlibJobs.values().some(usesThread)
  || process.getActiveResourcesInfo().some(name => /^(?:FSReq|CloseReq|ProcessWrap)/.test(name))

let simulated: FakeClock | undefined

/** No daemon runs during this time, as if all hosts were paused. Afterwards each timer that is due fires once. */
export function skipTime(ms: number): void {
  simulated!.leap(ms)
}

/**
 * Every timer and clock of this process follows the turns of the event loop, and stops while another thread works for
 * it. So a minute without events passes quickly, and a busy machine makes no timeout expire.
 * @returns what restores real time
 */
export function simulateTime(): () => void {
  const clock = simulated = new FakeClock(Math.ceil(performance.now()))
  const realNow = Date.now
  const wallOffsetMs = realNow() - WALL_BEHIND_MS - clock.nowMs()
  const uninstall = install(clock)
  Date.now = () => Math.floor(wallOffsetMs + clock.nowMs())
  let cancel = (): void => {}
  const turn = (): void => {
    if (waitsForThreads()) {
      const timer = setRealTimeout(turn, 1)
      cancel = () => clearTimeout(timer)
      return
    }
    const immediate = setImmediate(turn)
    cancel = () => clearImmediate(immediate)
    clock.advance(TURN_MS)
  }
  turn()
  return () => {
    cancel()
    Date.now = realNow
    uninstall()
  }
}

/** Object IDs and the jitter of timers follow from the seed. Keys do not. @returns what restores real randomness */
export function seedRandomness(seed: number): () => void {
  const { randomBytes, randomInt } = crypto
  const [ids, numbers] = [makeRandom(~seed), makeRandom(seed ^ 0x5555_5555)]
  const replace = (functions: object): void => {
    Object.assign(crypto, functions)
    syncBuiltinESMExports()
  }
  replace({
    randomBytes: (
      size: number,
    ) => (size === OBJECT_ID_BYTES ? Buffer.from(Array.from({ length: size }, ids)) : randomBytes(size)),
    randomInt: (first: number, second?: number) =>
      second === undefined ? numbers() % first : first + (numbers() % (second - first)),
  })
  return () => replace({ randomBytes, randomInt })
}
