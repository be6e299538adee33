import test from 'ava'
import { timeOf } from './log-options.ts'

const NOW_MS = Date.parse('2026-01-02T03:04:05Z')

for (const [text, time] of [
  ['10m', '2026-01-02T02:54:05.000Z'],
  ['1.5s', '2026-01-02T03:04:03.500Z'],
  ['0', '1970-01-01T00:00:00.000Z'],
  ['60.000000001', '1970-01-01T00:01:00.000000001Z'],
  ['1767323045', '2026-01-02T03:04:05.000Z'],
  ['1767323045.25', '2026-01-02T03:04:05.25Z'],
  ['2026-01-02T03:04:05.123456789Z', '2026-01-02T03:04:05.123456789Z'],
  ['2026-01-02T05:04:05.5+02:00', '2026-01-02T03:04:05.5Z'],
] as const) {
  test(`--since ${text}`, t => t.is(timeOf('--since', text, NOW_MS), time))
}

test('what is not a time is refused with the name of the option', t => {
  t.throws(() => timeOf('--since', 'yesterday', NOW_MS),
    { code: 'TM_USAGE', message: /^--since "yesterday" is not a time/ })
})

test('--until 0 hides no line, as in Docker', t => {
  t.is(timeOf('--until', '0', NOW_MS), new Date(NOW_MS).toISOString())
})
