// The dashboard and the alerts in monitoring/ query only metrics that exist.
import { readFileSync } from 'node:fs'
import test from 'ava'
import { parse } from 'yaml'
import { COUNT_NAMES, DROP_NAMES } from '../../path/counters.ts'
import { DNS_COUNTS } from '../../daemon/network/dns/counts.ts'
import { familiesOf } from './families.ts'
import { observeCluster } from './observed.test-kit.ts'
import { counterName } from './text.ts'

const read = (name: string): string => readFileSync(new URL(`../../../monitoring/${name}`, import.meta.url), 'utf8')

type Dashboard = { panels: { id: number; title: string; targets?: { expr: string }[] }[]
  templating: { list: { definition?: string }[] } }

const dashboard = JSON.parse(read('grafana-dashboard.json')) as Dashboard
const alerts = parse(read('alerts.yaml')) as { groups: { rules: { alert: string; expr: string }[] }[] }
const asked: [where: string, expression: string][] = [
  ...dashboard.panels.flatMap(({ targets = [], title }) => targets.map(({ expr }): [string, string] => [title, expr])),
  ...dashboard.templating.list.map(({ definition = '' }): [string, string] => ['a variable', definition]),
  ...alerts.groups.flatMap(({ rules }) => rules.map(({ alert, expr }): [string, string] => [alert, expr])),
]

test('each metric exists', async t => {
  const known = new Set([...familiesOf(await observeCluster(t)).map(({ name }) => name),
    ...[...COUNT_NAMES, ...DNS_COUNTS.map(name => `dns.${name}`)].map(counterName)])
  t.true(asked.length > 30)
  for (const [where, expression] of asked) {
    const names = expression.match(/\b(?:tapmesh|process)_\w+/g) ?? []
    t.deepEqual(names.filter(name => !known.has(name)), [], where)
  }
})

test('each drop reason exists', t => {
  const reasons = asked.flatMap(([, expression]) => [...expression.matchAll(/reason!?[=~]+"([^"]+)"/g)]
    .flatMap(([, names = '']) => names.split('|')))
  t.true(reasons.length > 0)
  t.deepEqual(reasons.filter(reason => !(DROP_NAMES as readonly string[]).includes(reason)), [])
})

test('panels have unique IDs', t => {
  const ids = dashboard.panels.map(({ id }) => id)
  t.is(new Set(ids).size, ids.length)
})
