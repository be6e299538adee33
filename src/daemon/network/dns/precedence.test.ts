// Any node may give a standalone task any name and host name, so the names of services and their tasks come first.
import test from 'ava'
import { answerName } from '../../../cluster/dns/answer.ts'
import { TYPE_A, TYPE_PTR } from '../../../cluster/dns/message.ts'
import { TestNode } from '../dataplane/node.test-kit.ts'

const [VIP, TASK, STANDALONE] = ['10.0.1.2', '10.0.1.3', '10.0.1.66']
const CONTAINER = 'c'.repeat(64)

/** The service "db" in the network "back". The client's first network is "front". */
function cluster(): TestNode {
  const node = new TestNode().join()
  node.network('front', 4097)
  node.network('back', 4098)
  node.service('db', { networks: [{ id: 'back', aliases: ['sql'] }] })
  node.put('lease', 'back/vip/db', { address: VIP })
  node.task('n1/t1', 'db', '1', 'running', CONTAINER)
  node.endpoint('n1/1', 'back', TASK, { task: 'db.1.t1', taskId: CONTAINER, hostname: 'primary' })
  return node
}

function resolve(node: TestNode, name: string, type = TYPE_A, networks = ['front', 'back']): unknown[] {
  const asker = node.names.askerOf({ endpoints: networks.map(network => ({ network })) })
  const verdict = answerName(asker, { name, type }, () => 0)
  return verdict.kind === 'ours' ? verdict.records.map(({ data }) => data) : ['forwarded']
}

const NAMES = {
  'db': VIP,
  'sql': VIP,
  'db.back': VIP,
  'tasks.db': TASK,
  'tasks.db.back': TASK,
  'db.1.t1': TASK,
  'db.1.t1.back': TASK,
  [CONTAINER.slice(0, 12)]: TASK,
  'primary': TASK,
  'primary.back': TASK,
}
for (const [name, address] of Object.entries(NAMES)) {
  test(`a standalone task cannot take "${name}"`, t => {
    for (const network of ['front', 'back']) {
      for (const field of ['task', 'hostname']) {
        const node = cluster()
        node.endpoint('n2/1', network, STANDALONE, { [field]: name })
        t.deepEqual(resolve(node, name), [address], `${field} in ${network}`)
      }
    }
  })
}

test('a service without tasks keeps its name', t => {
  const node = cluster()
  node.put('endpoint', 'n1/1', null)
  node.endpoint('n2/1', 'front', STANDALONE, { task: 'db' })
  t.deepEqual(resolve(node, 'db'), ['10.0.1.2'])
  node.put('lease', 'back/vip/db', null)
  t.deepEqual(resolve(node, 'db'), [], 'also without a VIP')
})

test('a starting service task has its host name', t => {
  const node = cluster()
  node.task('n1/t1', 'db', '1', 'starting', null)
  node.endpoint('n2/1', 'back', STANDALONE, { task: 'primary' })
  t.deepEqual(resolve(node, 'primary'), [TASK])
})

test("the standalone task keeps the name with its own network, and for clients outside the service's", t => {
  const node = cluster()
  node.endpoint('n2/1', 'front', STANDALONE, { task: 'db' })
  t.deepEqual([resolve(node, 'db.front'), resolve(node, 'db', TYPE_A, ['front'])], [[STANDALONE], [STANDALONE]])
})

test('the address of a standalone task does not resolve to the name of a service', t => {
  const node = cluster()
  node.endpoint('n2/1', 'back', STANDALONE, { task: 'DB', taskId: 'a'.repeat(64) })
  t.deepEqual(resolve(node, '66.1.0.10.in-addr.arpa', TYPE_PTR, ['back']), [`${'a'.repeat(12)}.back`])
})
