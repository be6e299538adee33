// Waiting: a spin lasts as long as it is told to, finds what comes, and is given up where it finds
// nothing.
import test from 'ava'
import { close } from '../syscalls.ts'
import { makeArena } from './arena.ts'
import { Epoll } from './epoll.ts'
import { makeWake, wake } from './eventfd.ts'

const SPIN_MS = 30
const LONG_MS = 10_000

/** Only a spin reads the clock, so the count of its readings tells whether a wait has spun, and how often. */
function makeEpoll(spinMs: number): { epoll: Epoll; readings: () => number } {
  const arena = makeArena()
  const epoll = new Epoll(arena, spinMs * 1000)
  const getInt32 = arena.view.getInt32.bind(arena.view)
  let words = 0
  arena.view.getInt32 = (at, isLittleEndian) => {
    words += 1
    return getInt32(at, isLittleEndian)
  }
  // A reading takes two words, and a ready descriptor one.
  return { epoll, readings: () => words >> 1 }
}

test('a spin that finds nothing ends by the clock, and then the wait sleeps', t => {
  const { epoll } = makeEpoll(SPIN_MS)
  for (let n = 0; n < 3; n++) {
    const startMs = performance.now()
    t.is(epoll.wait(1), 0)
    const tookMs = performance.now() - startMs
    t.true(tookMs >= SPIN_MS, `${tookMs} ms`)
  }
  epoll.close()
})

test('without success it is seldom tried', t => {
  const { epoll, readings } = makeEpoll(1)
  const spins = Array.from({ length: 24 }, (_, n) => n).filter(() => {
    const before = readings()
    epoll.wait(1)
    return readings() > before
  })
  t.deepEqual(spins, [0, 1, 2, 3, 4, 5, 6, 7, 23])
  epoll.close()
})

test('what is there is found before the time is over, and named by its token', t => {
  const { epoll, readings } = makeEpoll(LONG_MS)
  const fd = makeWake()
  epoll.makeWatched(fd, 7)
  wake(fd)
  t.is(epoll.wait(LONG_MS), 1)
  t.is(epoll.ready[0], 7)
  t.is(readings(), 1, 'the first turn of the spin finds it')
  epoll.drain(fd)
  t.is(epoll.wait(0), 0)
  epoll.close()
  close(fd)
})
