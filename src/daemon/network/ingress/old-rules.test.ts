import test from 'ava'
import { withoutOldRules } from './old-rules.ts'

const rule = (priority: number, table: number, more = {}) => ({
  priority,
  table,
  protocol: null,
  port: null,
  sourcePort: null,
  source: null,
  suppressedPrefix: null,
  origin: 2,
  isPlain: true,
  ...more,
})
const port = (priority: number, more = {}) => rule(priority, 4096, { protocol: 6, port: 8080, ...more })
const [LOCAL, MAIN] = [rule(0, 255), rule(32_766, 254)]
const CILIUM = [rule(9, 2004, { isPlain: false }), rule(100, 255)]

const HOSTS = [
  ['a plain host', [port(99), rule(101, 255), MAIN], '0:255 32766:254'],
  ['a host of the first build', [port(99, { origin: 0 }), rule(100, 255, { origin: 0 }), MAIN], '0:255 32766:254'],
  ['a host with an earlier rule', [port(47), rule(49, 255), rule(50, 7), MAIN], '0:255 50:7 32766:254'],
  ['a host with Cilium', [port(97), ...CILIUM, MAIN], '9:2004 100:255 32766:254'],
  ['a host on which Cilium started later', [port(99), ...CILIUM, rule(101, 255), MAIN], '9:2004 100:255 32766:254'],
  ['a host that uses the same numbers', [LOCAL, rule(99, 4096), rule(101, 255), MAIN],
    '0:255 99:4096 101:255 32766:254'],
] as const

/** The rules after each change. */
function cleanUp(rules) {
  const { restored, rules: obsolete } = withoutOldRules({ rules: { 4: rules }, routes: { 4: [] } }, 4)
  const states = [rules]
  for (const { priority, table } of restored) states.push([...states.at(-1), rule(priority, table)])
  for (const old of obsolete) states.push(states.at(-1).filter(one => one !== old))
  return states
}

for (const [name, rules, expected] of HOSTS) {
  test(`${name} gets its own rules back, also if the daemon is killed at any step`, t => {
    for (const killed of cleanUp(rules)) {
      t.true(killed.some(({ table }) => table === 255), 'the host keeps its addresses')
      const left = cleanUp(killed).at(-1).toSorted((a, b) => a.priority - b.priority)
      t.is(left.map(({ priority, table }) => `${priority}:${table}`).join(' '), expected)
    }
  })
}
