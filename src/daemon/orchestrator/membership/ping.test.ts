// The round trips that `tapmesh ping` reports.
import test from 'ava'
import { pingLineOf, pingMesh, pingUnderlay } from './ping.ts'

/** Its sleeps end at once. */
const runOf = (count: number, stop = new AbortController()) => ({ count, notes: [], signal: stop.signal,
  clock: { after: (_, run) => (queueMicrotask(run), () => {}) } })

test('a line has the extremes and the mean, or zeros without replies', t => {
  t.deepEqual(pingLineOf(4, [3, 1, 2]), { sent: 4, received: 3, minMs: 1, avgMs: 2, maxMs: 3 })
  t.deepEqual(pingLineOf(4, []), { sent: 4, received: 0, minMs: 0, avgMs: 0, maxMs: 0 })
})

test('only recent keepalives count as replies, and sampling ends with the signal', async t => {
  const states = [{}, { roundTripMs: 1, silentMs: 600 }, { roundTripMs: 2, silentMs: 601 }, { silentMs: 0 }, undefined,
    { roundTripMs: 3, silentMs: 0 }, { roundTripMs: 4, silentMs: 0 }]
  t.like(await pingMesh(runOf(5), () => states.shift()), { received: 2, maxMs: 3 })
  const stop = new AbortController()
  stop.abort()
  t.like(await pingMesh(runOf(5, stop), () => states[0]), { received: 0 })
})

test('a measurement that is not possible has a note instead', async t => {
  const run = runOf(1)
  t.deepEqual([await pingMesh(run, () => undefined), await pingUnderlay(run, { address: '127.0.0.1' }, '::1')], [null,
    null])
  t.deepEqual(run.notes.map(note => note.split(':')[0]),
    ['no keepalives are sent to that node', 'underlay latency not measured'])
})
