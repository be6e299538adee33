// The backends of a node that is doubtful or has just gone down, in the tables of the packet worker.
import test from 'ava'
import { parseIpv4 } from '../../../base/text.ts'
import { SCHEDULERS } from '../../../path/fib/rows.ts'
import { BACKEND_ADDRESS, SERVICE_AT_MAGLEV } from '../../../path/fib/services.ts'
import { backendWord, findBackendAt, findNetwork, isBackendAbsent, serviceWord } from '../../../path/fib/tables.ts'
import { MAGLEV_ENTRIES } from '../../../path/lb/maglev.ts'
import { AWAIT_TASK_MS } from '../directory/awaited-tasks.ts'
import { serviceText, TestNode } from './node.test-kit.ts'

const VNI = 4097

/** Task N runs on node nN, at 10.0.1.1N. */
function cluster(scheduler = 'rr') {
  const node = new TestNode().join()
  const show = (n: number, hidden = false): void => {
    node.node(`n${n}`, `192.168.56.2${n}`, {}, { hidden })
    node.endpoint(`n${n}/1`, 'red', `10.0.1.1${n}`, { taskId: `c${n}` }, { hidden })
    node.task(`n${n}/t${n}`, 'web', String(n), 'running', `c${n}`, { hidden })
    node.publisher.publish()
  }
  node.network('red', VNI)
  node.service('web', { networks: [{ id: 'red', aliases: [] }] }, { scheduler })
  node.put('lease', 'red/vip/web', { address: '10.0.1.100' })
  for (const n of [1, 2, 3]) show(n)
  const chosen = (): string => [...new Set(serviceText(node.tables, 0).match(/(?<=10\.0\.1\.1)\d/g))].sort().join('')
  const firstBackend = (tables = node.tables): string => {
    const id = findBackendAt(tables, findNetwork(tables, VNI), parseIpv4('10.0.1.11'))
    return id < 0 ? 'gone' : isBackendAbsent(tables, id) ? 'absent' : 'present'
  }
  return { chosen, firstBackend, node, records: node.state.link.records, show }
}

for (const scheduler of SCHEDULERS) {
  test(`${scheduler} avoids a doubtful node, unless it restarts or all are doubtful`, t => {
    const { chosen, firstBackend, records } = cluster(scheduler)
    records.doubtful.set('n1', true)
    t.deepEqual([chosen(), firstBackend()], ['23', 'present'])
    records.setRestarting(new Set(['n1']))
    t.is(chosen(), '123')
    records.setRestarting(new Set())
    t.is(chosen(), '123', 'the next daemon has yet to send a keepalive')
    records.doubtful.delete('n1')
    t.is(chosen(), '123')
    records.doubtful.set('n1', true)
    t.is(chosen(), '23')
    for (const name of ['n2', 'n3']) records.doubtful.set(name, true)
    t.is(chosen(), '123')
    records.doubtful.delete('n1')
    t.is(chosen(), '1')
  })
}

test('a doubt changes only the Maglev entries of that node, to those that follow its death', t => {
  const { node, records, show } = cluster('maglev')
  const entries = (): number[] => {
    const { tables } = node
    const ids = new Uint16Array(tables.words.buffer, 4 * serviceWord(tables, 0, SERVICE_AT_MAGLEV), MAGLEV_ENTRIES)
    return Array.from(ids, id => backendWord(tables, id, BACKEND_ADDRESS) & 0xff)
  }
  const before = entries()
  records.doubtful.set('n1', true)
  const doubtful = entries()
  show(1, true)
  const dead = entries()
  t.true(doubtful.every((host, n) => host === (before[n] === 11 ? dead[n] : before[n])))
})

test('the backend of a node that is down stays for a limited time, without new flows or a name', async t => {
  const { chosen, firstBackend, node, show } = cluster()
  const { datapath } = node.tunnel
  show(1, true)
  t.true(datapath.updates.at(-1).hasLostBackends, 'the worker sweeps the flows that do not wait')
  t.deepEqual([chosen(), node.resolve('red', 'tasks.web')], ['23', ['10.0.1.12', '10.0.1.13']])
  node.clock.advance(AWAIT_TASK_MS - 1)
  t.is(firstBackend(), 'absent')
  node.clock.advance(1)
  await Promise.resolve()
  t.is(firstBackend(datapath.tables), 'gone')
})

test('it stays while a returning node replaces its rows, and goes at once when its task ends', t => {
  const { chosen, firstBackend, node, show } = cluster()
  show(1, true)
  node.put('endpoint', 'n1/1', null)
  node.put('task', 'n1/t1', null)
  t.is(firstBackend(), 'absent')
  node.endpoint('n1/1', 'red', '10.0.1.11', { taskId: 'c1' })
  t.is(firstBackend(), 'absent')
  show(1)
  t.is(chosen(), '123')
  node.task('n1/t1', 'web', '1', 'failed', 'c1')
  t.is(firstBackend(), 'gone')
})

test('the wait ends when a task on another node gets the address', t => {
  const { firstBackend, node, show } = cluster()
  show(1, true)
  node.endpoint('n2/2', 'red', '10.0.1.11')
  t.is(firstBackend(), 'gone')
})
