// Rules of routing on hosts that have some of their own: where ours go, and that all is as before
// when they are gone, wherever a daemon was killed.
import test from 'ava'
import { isSameRule, type Rule, type RuleSpec } from '../../../kernel/netlink/rule.ts'
import { type RuleChanges, rulesForPorts, rulesWithoutPorts } from './port-rules.ts'

const TABLE = 4096
const KERNEL = 2
const WEB = { table: TABLE, protocol: 6, port: 8080 }
const DNS = { table: TABLE, protocol: 17, port: 53 }

const rule = (spec: RuleSpec, origin = KERNEL, isPlain = true): Rule => ({ protocol: null,
  port: null, sourcePort: null, source: null, suppressedPrefix: null, ...spec, origin, isPlain })
const LOCAL = rule({ priority: 0, table: 255 })
const MAIN = rule({ priority: 32_766, table: 254 })
const CILIUM = [rule({ priority: 9, table: 2004 }, KERNEL, false),
  rule({ priority: 100, table: 255 })]

/** As the kernel does it: a new one stands behind others of its priority. */
function steps(seen: readonly Rule[], { add, remove }: RuleChanges): Rule[][] {
  const states = [[...seen]]
  for (const spec of add) {
    states.push([...states.at(-1)!, rule(spec)].sort((a, b) => a.priority - b.priority))
  }
  for (const spec of remove) {
    const at = states.at(-1)!.findIndex(one => isSameRule(one, spec))
    states.push(states.at(-1)!.toSpliced(at, 1))
  }
  return states
}

const shown = (all: readonly Rule[]): string =>
  all.toSorted((a, b) => a.priority - b.priority || (b.port ?? 0) - (a.port ?? 0))
    .map(({ port, priority, table }) => `${priority}:${port ?? table}`).join(' ')

const HOSTS: [name: string, before: Rule[], during: string][] = [
  ['a plain host', [LOCAL, MAIN], '99:8080 99:53 101:255 32766:254'],
  ['Cilium', [...CILIUM, MAIN], '9:2004 97:8080 97:53 100:255 32766:254'],
  ['Cilium that does not say who it is', [CILIUM[0]!, rule({ priority: 100, table: 255 }, 0), MAIN],
    '9:2004 97:8080 97:53 100:255 32766:254'],
  ['rules behind that of the host', [LOCAL, rule({ priority: 50, table: 7 }, 3, false), MAIN],
    '47:8080 47:53 49:255 50:7 32766:254'],
  ['a rule at 100', [LOCAL, rule({ priority: 100, table: 7 }, 3), MAIN],
    '97:8080 97:53 99:255 100:7 32766:254'],
]
for (const [name, before, during] of HOSTS) {
  test(`${name} is as it was afterwards, also when a daemon is killed at any step`, t => {
    const begun = steps(before, rulesForPorts(before, [WEB, DNS], TABLE))
    t.is(shown(begun.at(-1)!), during)
    const again = rulesForPorts(begun.at(-1)!, [WEB, DNS], TABLE)
    t.deepEqual(again, { add: [], remove: [] }, 'the same again changes nothing')
    const ended = steps(begun.at(-1)!, rulesWithoutPorts(begun.at(-1)!, TABLE))
    for (const killed of [...begun, ...ended]) {
      t.true(killed.some(({ table }) => table === 255), 'the host has its addresses')
      const restored = steps(killed, rulesWithoutPorts(killed, TABLE)).at(-1)!
      t.is(shown(restored), shown(before), shown(killed))
      const steered = steps(killed, rulesForPorts(killed, [WEB, DNS], TABLE)).at(-1)!
      t.is(shown(steered), during, shown(killed))
    }
  })
}

test('Cilium comes while ports are published', t => {
  const begun = steps([LOCAL, MAIN], rulesForPorts([LOCAL, MAIN], [WEB], TABLE)).at(-1)!
  const joined = [...CILIUM, ...begun].sort((a, b) => a.priority - b.priority)
  const ended = steps(joined, rulesWithoutPorts(joined, TABLE)).at(-1)!
  t.is(shown(ended), '9:2004 100:255 32766:254')
  const looked = steps(joined, rulesForPorts(joined, [WEB], TABLE)).at(-1)!
  t.is(shown(looked), '9:2004 97:8080 100:255 32766:254')
})

test('what a killed daemon of before has left is taken for ours', t => {
  const left = [rule({ ...WEB, priority: 99 }, 0), rule({ priority: 100, table: 255 }, 0), MAIN]
  t.is(shown(steps(left, rulesWithoutPorts(left, TABLE)).at(-1)!), '0:255 32766:254')
  t.is(shown(steps(left, rulesForPorts(left, [WEB], TABLE)).at(-1)!), '99:8080 101:255 32766:254')
})

test('somebody takes the rules of the ports away', t => {
  const begun = steps([LOCAL, MAIN], rulesForPorts([LOCAL, MAIN], [WEB], TABLE)).at(-1)!
  const lost = begun.filter(({ table }) => table !== TABLE)
  t.is(shown(steps(lost, rulesForPorts(lost, [WEB], TABLE)).at(-1)!), '99:8080 101:255 32766:254')
  t.is(shown(steps(lost, rulesWithoutPorts(lost, TABLE)).at(-1)!), '0:255 32766:254')
})

test('the last port is taken away', t => {
  const begun = steps([LOCAL, MAIN], rulesForPorts([LOCAL, MAIN], [WEB], TABLE)).at(-1)!
  t.is(shown(steps(begun, rulesForPorts(begun, [], TABLE)).at(-1)!), '0:255 32766:254')
})
