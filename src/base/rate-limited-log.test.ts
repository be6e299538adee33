// Messages that peers can trigger at will are logged once a minute for each source, with a count.
import test from 'ava'
import { FakeClock } from './fake-clock.test-kit.ts'
import type { Log } from './log.ts'
import {
  MANY_SOURCES, RateLimit, RateLimitedLog, SAY_EVERY_MS, SOURCES_MAX,
} from './rate-limited-log.ts'

test('the first is logged at once, and the others after a minute, even if no more arrive', t => {
  const limit = new RateLimit<string>()
  t.is(limit.nextMs(), Infinity)
  t.deepEqual(limit.add(0, 'a', 'why'), { source: 'a', latest: 'why', count: 1 })
  for (let i = 1; i < 100; i += 1) t.is(limit.add(i, 'a', `why ${i}`), null)
  t.is(limit.add(5, 'b', 'why')?.count, 1)
  t.is(limit.nextMs(), SAY_EVERY_MS)
  t.deepEqual(limit.due(SAY_EVERY_MS - 1), [])
  t.deepEqual(limit.due(SAY_EVERY_MS), [{ source: 'a', latest: 'why 99', count: 99 }])
  t.deepEqual(limit.due(3 * SAY_EVERY_MS), [])
  t.is(limit.nextMs(), Infinity, 'who is silent is forgotten')
})

test('sources are bounded: those above the limit share one entry', t => {
  const limit = new RateLimit<string>()
  const said = Array.from({ length: 10_000 }, (_, i) => limit.add(i, `source ${i}`, 'why'))
    .filter(one => one !== null)
  t.is(said.length, SOURCES_MAX + 1)
  t.is(said.at(-1)?.source, MANY_SOURCES)
  t.is(limit.add(10_000, 'source 1', 'why'), null)
  const later = limit.due(10_000 + SAY_EVERY_MS)
  t.deepEqual(later.map(({ count, source }) => [source, count]),
    [['source 1', 1], [MANY_SOURCES, 10_000 - SOURCES_MAX - 1]])
})

test('a log gets one line for each source, and the rest when it is closed', t => {
  const lines: object[] = []
  const log = { warn: (facts: object, sentence: string) => lines.push({ ...facts, sentence }) }
  const limited = new RateLimitedLog(log as unknown as Log, new FakeClock(), 'refused')
  for (let i = 0; i < 150; i += 1) limited.warn('10.0.0.1', { reason: 'bad-request' })
  const line = { sentence: 'refused', source: '10.0.0.1', reason: 'bad-request' }
  t.deepEqual(lines, [{ ...line, count: 1 }])
  limited.close()
  t.deepEqual(lines, [{ ...line, count: 1 }, { ...line, count: 149 }])
})
