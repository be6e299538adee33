import test from 'ava'
import { clusterLevel, FEATURE_LEVEL, levelOf, requireLevel, supports } from './level.ts'
import { OWN_LABELS, withoutOwnLabels } from './node-labels.ts'

const node = (name: string, level: number) => ({ name, level, labels: {} })

test('a node that advertises no level has that of its release', t => {
  t.deepEqual([{}, { 'tapmesh.task-parts': '2' }, OWN_LABELS].map(labels => levelOf({ labels })), [1, 2, 3])
  t.deepEqual([undefined, node('a', 2), node('a', 3)].map(one => supports(one, 'policy')), [false, false, true])
})

test('the cluster has the lowest level of its nodes, its limit and this release', t => {
  t.is(clusterLevel({ nodes: [node('a', 4), node('b', 3)] }), 3)
  t.is(clusterLevel({ nodes: [node('a', 4)], maxLevel: 3 }), 3)
  t.is(clusterLevel({ nodes: [node('a', 99)], maxLevel: 99 }), FEATURE_LEVEL)
})

test('a refusal names the nodes to upgrade, or else the limit', t => {
  t.notThrows(() => requireLevel({ nodes: [node('a', 3)] }, 3, 'it'))
  t.throws(() => requireLevel({ nodes: [node('a', 4), node('b', 3)] }, 4, 'it'),
    { message: 'it needs feature level 4, but the cluster has level 3; upgrade or remove node b' })
  t.throws(() => requireLevel({ nodes: [node('a', 4)], maxLevel: 3 }, 4, 'it'), { message: /--max none/ })
})

test('the labels that a node gives itself are not shown', t => {
  t.deepEqual(withoutOwnLabels({ ...OWN_LABELS, zone: 'b' }), { zone: 'b' })
})
