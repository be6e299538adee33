// The findings of several nodes are merged into one diagnosis.
import test from 'ava'
import { MORE_CPU } from './check.ts'
import { merge, readExamined, readNotes } from './merge.ts'

test('checks are merged across nodes, equal findings appear once, and missing nodes are named', t => {
  const finding = { check: 'gossip', node: 'node1 → node2', text: 'closed', mend: 'open it',
    severity: 'error' } as const
  const check = (name: string, findings = [finding]) => ({ name, about: name, findings, notTested: [] })
  const found = merge([
    { node: 'node2', checks: [check('gossip'), check('clocks', [])] },
    { node: 'node1', checks: [check('gossip'), check('newer')] },
    { node: 'node3', fault: 'it runs an older release' },
  ], ['a note'])
  t.deepEqual(found.nodes, ['node1', 'node2'])
  t.deepEqual(found.notes, ['a note', 'node3 was not checked: it runs an older release'])
  t.deepEqual(found.checks.map(({ findings, name }) => [name, findings.length]), [['gossip', 1], ['clocks', 0], ['newer', 1]])
})

const checkWith = (name: string, ...found: [node: string, mend: string][]) => ({ name, about: name, notTested: [],
  findings: found.map(([node, mend]) => ({ check: name, node, text: '', mend, severity: 'error' } as const)) })
const nodesIn = (all: Parameters<typeof merge>[0], check: string): string[] =>
  merge(all, []).checks.find(({ name }) => name === check)!.findings.map(({ node }) => node)

test('a node that has not responded is a finding, unless it has one already', t => {
  const silent = (node: string) => ({ node, fault: 'silent', finding: checkWith('nodes', [node, 'a']).findings[0]! })
  t.deepEqual(nodesIn([{ node: 'a', checks: [checkWith('nodes', ['b', 'start it'])] }, silent('b'), silent('c')], 'nodes'),
    ['b', 'c'])
})

test('a tunnel to an overloaded node does not count as blocked', t => {
  const tunnels = checkWith('tunnels', ['a → b', 'allow UDP port 4789'], ['b → a', 'allow UDP port 4789'],
    ['c → b', 'exempt it from NAT'])
  for (const cause of [checkWith('tables', ['b', MORE_CPU]), checkWith('buffers', ['b', 'reduce the load'])]) {
    t.deepEqual(nodesIn([{ node: 'a', checks: [tunnels, cause] }], 'tunnels'), ['b → a', 'c → b'])
  }
  t.is(nodesIn([{ node: 'a', checks: [tunnels, checkWith('nodes', ['b', 'start it'])] }], 'tunnels').length, 3)
})

test('nodes that cannot test the same thing share a note, and an older release reports nothing', t => {
  const node = (name: string, answer: object) => ({ node: name, checks: [], ...readNotes(answer) })
  const { notes } = merge([node('c', { untestable: ['x', 'y'] }), node('a', { untestable: ['x'] }), node('b', {})], [])
  t.deepEqual(notes, ['not tested on a, c: x', 'not tested on c: y'])
})

test('nodes that lack the same optional program share a note', t => {
  const all = ['b', 'a'].map(node => ({ node, checks: [], ...readNotes({ lacking: ['no crun'] }) }))
  t.deepEqual(merge(all, []).notes, ['note for a, b: no crun'])
})

test('a finding without a known severity takes the default of its check', t => {
  const finding = (check: string, severity?: string) => ({ check, node: 'node2', text: '', mend: '', severity })
  const findings = [finding('tunnels'), finding('leftovers'), finding('certificate', 'warning'),
    finding('versions', 'notice'), finding('newer')]
  const sent = JSON.stringify({ checks: [{ name: '', about: '', notTested: [], findings }] })
  const [read] = readExamined(JSON.parse(sent))
  t.deepEqual(read!.findings.map(({ severity }) => severity), ['error', 'warning', 'warning', 'warning', 'error'])
})

test("another node's response is validated", t => {
  t.deepEqual(readExamined({ checks: [], later: 1 }), [])
  t.throws(() => readExamined({ checks: [{ name: 1 }] }))
  t.throws(() => readExamined(null))
})

test('the note on the name of another node is shown', t => {
  const all = [{ node: 'a', checks: [], ...readNotes({}) }, { node: 'b', checks: [], ...readNotes({ naming: ['b is c'] }) }]
  t.deepEqual(merge(all, []).notes, ['b is c'])
})
