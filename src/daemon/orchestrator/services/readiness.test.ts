// When a task without a health check is ready, judged by the ports that it listens on.
import test from 'ava'
import { systemClock } from '../../../base/clock.ts'
import { runFileInVirtualTime } from '../../../base/virtual-time.test-kit.ts'
import { type Awaited, awaitedOf, lackText, listeningPorts, patienceMs, untilReady } from './readiness.ts'

runFileInVirtualTime()

const NOTHING: Awaited = { published: [], before: null, startPeriodMs: null }
const WEB = { ...NOTHING, published: ['80/tcp'] }
const rows: [name: string, awaited: Partial<Awaited>, open: string[], patienceMs: number][] = [
  ['a first task of which nothing is known', NOTHING, [], 0],
  ['one that tasks before it tell to listen nowhere', { before: 0 }, [], 0],
  ['a published port', WEB, [], 60_000],
  ['a published port on which it listens', WEB, ['80/tcp'], 0],
  ['the same port by another protocol', WEB, ['80/udp'], 10_000],
  ['some of a range', { published: ['80/tcp', '81/tcp'] }, ['80/tcp'], 10_000],
  ['a port for QUIC, which it does not have', { published: ['443/tcp', '443/udp'] }, ['443/tcp'], 0],
  ['ports for datagrams alone', { published: ['53/udp', '54/udp'] }, [], 60_000],
  ['one of these', { published: ['53/udp', '54/udp'] }, ['53/udp'], 0],
  ['as many as before', { before: 2 }, ['80/tcp', '53/udp'], 0],
  ['fewer than before', { before: 2 }, ['80/tcp'], 60_000],
  ['a port that is published, and fewer than before', { ...WEB, before: 2 }, ['80/tcp'], 60_000],
  ['a start period that was said', { ...WEB, startPeriodMs: 90_000 }, [], 90_000],
  ['a start period for some of a range', { published: ['80/tcp', '81/tcp'], startPeriodMs: 90_000 }, ['80/tcp'], 90_000],
  ['a start period of a first task', { startPeriodMs: 90_000 }, [], 90_000],
  ['a start period, and it listens', { startPeriodMs: 90_000 }, ['80/tcp'], 0],
  ['no start period at all', { ...WEB, startPeriodMs: 0 }, [], 0],
]
for (const [name, awaited, open, ms] of rows) {
  test(`how long a task is waited for: ${name}`, t => t.is(patienceMs(new Set(open), { ...NOTHING, ...awaited }), ms))
}

const lacks: [open: string[], awaited: Partial<Awaited>, text: string][] = [
  [[], {}, 'not listening yet'],
  [[], WEB, 'not listening on 80/tcp yet'],
  [[], { published: ['1/tcp', '2/tcp', '3/tcp', '4/udp'] }, 'not listening on 1/tcp, 2/tcp, 3/tcp, … yet'],
  [['80/tcp'], { ...WEB, before: 2 }, 'listening on only 1 port so far; previous tasks listened on 2'],
  [['1/tcp'], { published: ['1/tcp', '2/tcp', '3/tcp', '4/udp', '5/tcp'] },
    'not listening on 2/tcp, 3/tcp, 5/tcp yet'],
]
for (const [open, awaited, text] of lacks) {
  test(`what a late task lacks: ${text}`, t => t.is(lackText(new Set(open), { ...NOTHING, ...awaited }), text))
}

test('what a service expects of its tasks', t => {
  const ports = [{ protocol: 'udp', target: 53, published: 5353, mode: 'host', source: 'node' }] as const
  t.deepEqual(awaitedOf({ ports: [...ports] }, 1), { published: ['53/udp'], before: 1, startPeriodMs: null })
})

/** Ports that open at the third poll. */
function late(...ports: string[]) {
  let looks = 0
  return () => new Set((looks += 1) < 3 ? [] : ports)
}

test('a task is ready when it listens or its wait ends, and never if it has exited', async t => {
  t.is(await untilReady(late('80/tcp'), WEB, systemClock), 1)
  t.is(await untilReady(() => new Set<string>(), { ...WEB, startPeriodMs: 120 }, systemClock), 0)
  t.is(await untilReady(() => new Set<string>(), NOTHING, systemClock), -1, 'nobody knows')
  t.is(await untilReady(() => null, WEB, systemClock), null)
})

test('the number of listening ports is also learned after a task is ready', async t => {
  t.is(await listeningPorts(late('80/tcp', '53/udp'), systemClock), 2)
  t.is(await listeningPorts(() => null, systemClock), null)
})
