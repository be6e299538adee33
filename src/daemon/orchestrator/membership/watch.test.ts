// What a watcher of the cluster gets, and when it is cut off.
import { getEventListeners } from 'node:events'
import test from 'ava'
import { WATCH_BEHIND_MAX, Watchers } from './watch.ts'

function setUp() {
  const clock = { reads: 0, wallMs: (): number => clock.reads += 1 }
  const [watchers, stop] = [new Watchers(clock), new AbortController()]
  const notify = (count: number, what = 'set'): void => {
    for (let n = 0; n < count; n += 1) watchers.notify({ what, name: String(n), detail: null })
  }
  return { changes: watchers.watch(stop.signal), clock, notify, stop }
}

test('changes of members and rows arrive in their order, until the signal fires', async t => {
  const { changes, notify, stop } = setUp()
  const kinds = []
  for (const what of ['member', 'tunnel', 'set']) {
    const next = changes.next()
    notify(1, what)
    kinds.push((await next).value.what)
  }
  t.deepEqual(kinds, ['member', 'member', 'row'])
  const last = changes.next()
  stop.abort()
  t.deepEqual([(await last).done, getEventListeners(stop.signal, 'abort')], [true, []])
})

for (const isCut of [false, true]) {
  test(`a watcher that stops reading ${isCut ? 'is cut off beyond' : 'gets everything up to'} the limit`, async t => {
    const { changes, notify } = setUp()
    const first = changes.next()
    notify(1)
    await first
    notify(WATCH_BEHIND_MAX + Number(isCut))
    let count = 0
    while (count < WATCH_BEHIND_MAX && !(await changes.next()).done) count += 1
    t.is(count, isCut ? 0 : WATCH_BEHIND_MAX)
  })
}

test('nothing is kept for a watcher that was cut off or has ended', async t => {
  for (const isStalled of [true, false]) {
    const { changes, clock, notify } = setUp()
    const first = changes.next()
    notify(1)
    await first
    if (!isStalled) await changes.return(undefined)
    notify(2 * WATCH_BEHIND_MAX)
    t.is(clock.reads, isStalled ? WATCH_BEHIND_MAX + 2 : 1, 'each change that is kept gets the time')
  }
})
