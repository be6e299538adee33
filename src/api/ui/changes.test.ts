// The changes sent to a browser must reproduce the server's view, whatever the keys are.
import test from 'ava'
import fc from '../../base/fast-check.test-kit.ts'
import { type Changes, changesBetween, withChanges } from './changes.ts'
import { emptyView, type NodeItem, type View } from './model.ts'

const node: NodeItem = { address: '192.168.56.11', role: 'manager', isReady: true, availability: 'Active', version: '0.1.0' }

function view(nodes: Record<string, Partial<NodeItem>>): View {
  return { ...emptyView(), nodes: new Map(Object.entries(nodes).map(([name, more]) => [name, { ...node, ...more }])) }
}

test('only differences are sent, section by section', t => {
  const before = view({ node1: {}, node2: {}, node3: {} })
  const after = view({ node1: {}, node2: { isReady: false }, node4: {} })
  t.deepEqual(changesBetween(before, after), { nodes: {
    set: [['node2', { ...node, isReady: false }], ['node4', node]], gone: ['node3'],
  } })
  t.is(changesBetween(before, view({ node1: {}, node2: {}, node3: {} })), null)
})

test('a section without a change stays the same map', t => {
  const before = view({ node1: {} })
  const after = withChanges(before, { networks: { gone: ['none'] } })
  t.is(after.nodes, before.nodes)
})

test('sent as JSON, changes lead from any view to any other', async t => {
  const word = fc.oneof(fc.constantFrom('__proto__', 'constructor', '', 'node1'), fc.string({ maxLength: 3 }))
  const any = fc.array(fc.tuple(word, fc.boolean())).map((names): View => ({ ...emptyView(),
    nodes: new Map(names.map(([name, isReady]) => [name, { ...node, isReady }])) }))
  await fc.assert(fc.property(any, any, (before, after) => {
    const changes = JSON.parse(JSON.stringify(changesBetween(before, after) ?? {})) as Changes
    t.deepEqual(new Map([...withChanges(before, changes).nodes].sort()), new Map([...after.nodes].sort()))
  }))
})
