// The backends behind a closed tunnel, in the tables of the packet worker.
import test from 'ava'
import { parseIpv4 } from '../../../base/text.ts'
import { SCHEDULERS } from '../../../path/fib/rows.ts'
import { findBackendAt, findNetwork, isBackendAbsent } from '../../../path/fib/tables.ts'
import { serviceText, TestNode } from '../dataplane/node.test-kit.ts'

const VNI = 4097

/** Task N runs on node nN, at 10.0.1.1N. Only n1 is in the zone of this node. */
function cluster(scheduler: string, nearest?: string) {
  const node = new TestNode().join()
  node.network('red', VNI)
  node.service('web', { networks: [{ id: 'red', aliases: [] }],
    ...nearest && { nearest, identity: { id: '0'.repeat(16), level: 7 } } }, { scheduler })
  node.put('lease', 'red/vip/web', { address: '10.0.1.100' })
  node.node('me', '192.168.56.11')
  for (const n of [1, 2, 3]) {
    node.node(`n${n}`, `192.168.56.2${n}`)
    node.endpoint(`n${n}/1`, 'red', `10.0.1.1${n}`, { taskId: `c${n}` })
    node.task(`n${n}/t${n}`, 'web', String(n), 'running', `c${n}`)
  }
  for (const id of ['me', 'n1']) node.put('node-spec', id, { availability: 'active', labels: { zone: 'a' } })
  const chosen = (): string => [...new Set(serviceText(node.tables, 0).match(/(?<=10\.0\.1\.1)\d/g))].sort().join('')
  return { chosen, node, records: node.state.link.records }
}

for (const scheduler of SCHEDULERS) {
  for (const [nearest, usual] of [[undefined, '123'], ['node', '123'], ['node.labels.zone', '1']]) {
    test(`${scheduler}, nearest ${nearest ?? 'none'}: new flows avoid a closed tunnel, unless all are closed`, t => {
      const { chosen, node, records: { closedTunnels } } = cluster(scheduler, nearest)
      t.is(chosen(), usual)
      closedTunnels.set('n1', true)
      t.is(chosen(), '23')
      const backend = findBackendAt(node.tables, findNetwork(node.tables, VNI), parseIpv4('10.0.1.11'))
      t.true(backend >= 0 && !isBackendAbsent(node.tables, backend), 'its open flows keep their backend')
      for (const name of ['n2', 'n3']) closedTunnels.set(name, true)
      t.is(chosen(), '123')
      closedTunnels.delete('n3')
      t.is(chosen(), '3')
      closedTunnels.clear()
      t.is(chosen(), usual)
    })
  }
}

test('a restart excuses the silence of a node, but not its closed tunnel', t => {
  const { chosen, records } = cluster('rr')
  records.setRestarting(new Set(['n1', 'n2']))
  for (const name of ['n1', 'n2']) records.doubtful.set(name, true)
  records.closedTunnels.set('n1', true)
  t.is(chosen(), '23')
})
