// Tables of `tapmesh top`: rates of two readings, in order, and as wide as the terminal.
import test from 'ava'
import type { NodeTrafficView, TrafficView } from '../../client.ts'
import { bitRateText, dropsText, type Shown, tableOf } from './table.ts'

const WIDE = { columns: Infinity, lines: Infinity }
const BY_RATE: Shown = { subject: 'links', order: 'rate' }

type Sums = [inFrames: number, inOctets: number, outFrames: number, outOctets: number]
const sums = ([inFrames, inOctets, outFrames, outOctets]: Sums) => ({ inFrames, inOctets, outFrames, outOctets })

function node(name: string, seconds: number, links: Record<string, Sums>, more: Partial<NodeTrafficView> = {},
): NodeTrafficView {
  return { node: name, monotonicMs: seconds * 1000, generation: 1, tasks: [], drops: {},
    links: Object.entries(links).map(([peer, of]) => ({ network: 'mynet', peer, ...sums(of) })), ...more }
}

const traffic = (...nodes: NodeTrafficView[]): TrafficView => ({ nodes, notes: [] })

test('links: one row for each pair, and one for a VTEP that is not a node', t => {
  const before = traffic(node('a', 10, { b: [0, 0, 10, 1000] }), node('b', 500, { a: [10, 1000, 0, 0] }))
  const after = traffic(node('a', 12, { b: [2, 250, 30, 251_000], '192.0.2.1': [0, 0, 4, 500] }),
    node('b', 502, { a: [30, 251_000, 2, 250] }))
  t.deepEqual(tableOf(before, after, BY_RATE, WIDE), [
    'NODE   PEER        NETWORK   OUT          IN           FRAMES/S OUT   FRAMES/S IN',
    'a      b           mynet     1.0 Mbit/s   1.0 kbit/s   10             1.0',
    'a      192.0.2.1   mynet     2.0 kbit/s   0            2.0            0',
  ])
})

test('a node that was not queried appears in the row of one that was', t => {
  const of = (octets: number) => traffic(node('b', octets, { a: [octets, octets, 0, 0] }))
  t.regex(tableOf(of(1), of(2), BY_RATE, WIDE)[1]!, /^b +a +mynet +0 +8 bit\/s/)
})

test('a counter that was reset counts from zero, and a new node has no rate yet', t => {
  const before = traffic(node('a', 10, { b: [500, 500, 500, 500] }))
  const after = traffic(node('a', 11, { b: [5, 100, 5, 100] }), node('c', 11, { d: [9, 9, 9, 9] }))
  t.is(tableOf(before, after, BY_RATE, WIDE).length, 2)
  t.regex(tableOf(before, after, BY_RATE, WIDE)[1]!, /^a +b +mynet +800 bit\/s +800 bit\/s/)
})

const tasks = (octets: number) => traffic(...['a', 'b'].map((name, n) => node(name, octets, {}, {
  tasks: [{ task: `web.${10 - n}`, service: 'web', network: 'mynet', ...sums([0, 0, octets, octets * (n + 1)]) },
    { task: `own-${name}`, service: null, network: 'mynet', ...sums([0, octets * 9, 0, 0]) }],
  drops: { no_vtep: octets * 20, tap_full: 3 },
})))

test('services: tasks of all nodes together', t => {
  const [, row, ...more] = tableOf(tasks(1), tasks(2), { subject: 'services', order: 'rate' }, WIDE)
  t.regex(row!, /^web +2 +24 bit\/s +0 +2\.0 +0$/)
  t.deepEqual(more, [])
})

const orders: [order: Shown['order'], first: string[]][] = [
  ['rate', ['own-a', 'own-b', 'web.9', 'web.10']], ['out', ['web.9', 'web.10', 'own-a', 'own-b']],
  ['in', ['own-a', 'own-b', 'web.9', 'web.10']], ['name', ['own-a', 'own-b', 'web.9', 'web.10']],
]
for (const [order, names] of orders) {
  test(`tasks by ${order}`, t => {
    const [, ...rows] = tableOf(tasks(1), tasks(2), { subject: 'tasks', order }, WIDE)
    t.deepEqual(rows.map(row => row.split(' ')[0]), names)
  })
}

test('a small terminal gets the lines that fit and the most important columns', t => {
  const lines = tableOf(tasks(1), tasks(2), { subject: 'tasks', order: 'rate' }, { columns: 30, lines: 3 })
  t.deepEqual(lines, ['TASK    NODE   OUT   IN', 'own-a   a      0     72 bit/s', 'own-b   b      0     72 bit/s'])
})

test("a service task's ID is shown only if the width is unlimited", t => {
  const look = (octets: number) => traffic(node('a', octets, {}, { tasks: [
    { task: 'web.1.aemd47wvf5ycjrijl518pzmdn', service: 'web', network: 'mynet', ...sums([1, octets, 1, 1]) }] }))
  const nameAt = (columns: number) => tableOf(look(1), look(2), { subject: 'tasks', order: 'rate' }, { columns, lines: 9 })[1]!
    .split(' ')[0]
  t.is(nameAt(200), 'web.1')
  t.is(nameAt(Infinity), 'web.1.aemd47wvf5ycjrijl518pzmdn')
})

test('drops are summed over all nodes, and only growing ones are shown', t => {
  t.is(dropsText(tasks(1), tasks(2)), 'dropped: 40/s no_vtep')
  t.is(dropsText(tasks(2), tasks(2)), '')
})

const rates: [octets: number, text: string][] = [
  [0, '0'], [0.01, '1 bit/s'], [124, '992 bit/s'], [125, '1.0 kbit/s'], [124_999, '1.0 Mbit/s'],
  [2.5875e9, '20.7 Gbit/s'], [1e18, '8000000.0 Tbit/s'],
]
for (const [octets, text] of rates) test(`${octets} bytes a second`, t => t.is(bitRateText(octets), text))
