// A standalone task chooses its own labels and name. Neither may make it a peer from a service or a stack.
import test from 'ava'
import { parseIp } from '../../../base/ip.ts'
import { matchesTask, selects, SERVICE_NAME_LABEL, type TaskIdentity } from '../../../cluster/policy/select.ts'
import type { TaskSelector } from '../../../cluster/policy/spec.ts'
import { STACK_LABEL } from '../../../cluster/services/spec/stack-label.ts'
import { fakeTap, TestNode } from '../dataplane/node.test-kit.ts'

const ADDRESS = '10.0.1.50'
const LABELS = { [STACK_LABEL]: 'shop', [SERVICE_NAME_LABEL]: 'api', tier: 'web' }
const RESERVED: TaskSelector[] = [
  { stack: 'shop' },
  { stack: 'shop', labels: ['tier=web'] },
  { labels: [`${STACK_LABEL}=shop`] },
  { labels: [STACK_LABEL] },
  { labels: [`${SERVICE_NAME_LABEL}=api`] },
  { service: 'api' },
]

/** The stack "shop" has the service "api". */
function member(): TestNode {
  const node = new TestNode().join()
  node.network('red', 4097)
  node.node('n2', '192.168.56.12')
  node.service('api', {}, { labels: { [STACK_LABEL]: 'shop', tier: 'web' } })
  return node
}

const peerOf = (node: TestNode): TaskIdentity => node.publisher.policies.peerAt('red', parseIp(ADDRESS))!.identity
const matching = (task: TaskIdentity): TaskSelector[] => RESERVED.filter(selector => matchesTask(selector, task))

test('labels make no standalone task a peer from a stack or a service, on this node or another', t => {
  const [local, remote] = [member(), member()]
  local.run(1, 1, 'red', ADDRESS, { labels: LABELS })
  local.state.taps.set(1, fakeTap())
  remote.endpoint('n2/1', 'red', ADDRESS, { labels: LABELS })
  for (const node of [local, remote]) {
    t.deepEqual(matching(peerOf(node)), [])
    t.true(matchesTask({ labels: ['tier=web'] }, peerOf(node)))
  }
})

test('a policy for a stack still restricts a standalone task that has its label', t => {
  t.true(selects({ targets: [{ stack: 'shop' }] }, { service: null, labels: LABELS, networks: [] }))
})

test('a task of the service is such a peer, also while it starts', t => {
  const node = member()
  node.endpoint('n2/1', 'red', ADDRESS, { task: 'api.1.t1', taskId: 'c1' })
  node.task('n2/t1', 'api', '1', 'starting', null)
  t.deepEqual(matching(peerOf(node)), RESERVED)
  node.task('n2/t1', 'api', '1', 'running', 'c1')
  t.deepEqual(matching(peerOf(node)), RESERVED)
})

for (const state of ['shutdown', 'failed', 'rejected', 'complete']) {
  test(`the name of a service task in state ${state} gives a standalone task no identity`, t => {
    const node = member()
    node.task('n2/t1', 'api', '1', state, null)
    node.endpoint('n2/1', 'red', ADDRESS, { task: 'api.1.t1', taskId: 'standalone' })
    t.deepEqual(matching(peerOf(node)), [])
  })
}
