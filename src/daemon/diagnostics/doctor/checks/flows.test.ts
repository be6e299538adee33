// What `doctor` reports about shared tables and broadcast storms.
import test from 'ava'
import { type Holder, TABLE_NAMES, type TableName, type Usage } from '../../../../path/shares/usage.ts'
import { capacityProblems } from './flows.ts'

function problems(table: TableName, used: number, grown: Record<string, number> = {},
  overruns: Usage['overruns'] = []) {
  const holder: Holder = { kind: 'port', slot: 1 }
  const tables = Object.fromEntries(
    TABLE_NAMES.map(name => [name, { capacity: 1000, used: name === table ? used : 0, holder, held: used - 10 }]),
  ) as Usage['tables']
  const since = (name: string): number => grown[name] ?? 0
  return capacityProblems({ tables, storm: { sender: holder, atSeconds: 1 }, overruns }, { counter: since,
    drops: since },
    () => 'task leak')
}

for (const [table, counter] of [
  ['flows', 'flows.evicted'], ['source_ports', 'vip_ports'], ['policy_connections', 'policy_table_full'],
  ['policy_connections', 'policy.evicted'],
  ['fdb', 'fdb.evicted'], ['vip_fragments', 'vip_fragment'], ['policy_fragments', 'policy_fragment'],
  ['reassembly', 'sealed_incomplete'],
] as const) {
  test(`${counter} is an error that names the task`, t => {
    t.deepEqual(problems(table, 600), [])
    const [problem, ...others] = problems(table, 970, { [counter]: 7 })
    t.regex(problem!.text, /is 97% full, and 7 .*; task leak uses 96% of it$/)
    t.deepEqual([problem!.severity, others], [undefined, []])
  })
}

test('a nearly full table is a warning with the setting to raise', t => {
  t.like(problems('flows', 950), [{ severity: 'warning' }])
  t.regex(problems('flows', 950)[0]!.mend, /plane: \{flows: 2000\}/)
  t.regex(problems('policy_connections', 720)[0]!.mend, /plane: \{policyConnections: 2000\}/)
})

test('lost fragments are not blamed on a table that has room', t => {
  t.deepEqual(problems('vip_fragments', 100, { vip_fragment: 5, sealed_incomplete: 5 }), [])
})

test('a storm names its sender', t => {
  t.like(problems('flows', 0, { broadcast_storm: 9 }), [{
    text: 'storm control dropped 9 broadcast or multicast frames; task leak sends the most',
  }])
})

test('datagrams that queueing keeps dropping are a warning that names the task', t => {
  const of = (seconds: number, dropped: number) =>
    problems('flows', 0, {}, [{ sender: { kind: 'port', slot: 1 }, seconds, dropped, sent: 1000 - dropped }])
  t.like(of(12, 30), [{ severity: 'warning' }])
  t.regex(of(12, 30)[0]!.text, /^queueing dropped 30 datagrams of task leak in 12 s \(3\.0%\)/)
  t.deepEqual([of(1, 500), of(60, 2)], [[], []])
})
