// Which task a name refers to, and where the error sends the user if it is not on this node.
import test from 'ava'
import { findAnyTask, findLocalTask, serviceNamed } from './find-task.ts'
import { memoryState } from './node-state.test-kit.ts'
import { putEndpoint, putService, putTask, recordsOf } from './records/records.test-kit.ts'
import { taskIn } from './task.test-kit.ts'

const id = (letter: string): string => letter.repeat(25)
const local = (phase, name: string, fields = {}) => taskIn(phase, { id: `id-${name}`, name, ...fields })

function partsOf(...tasks) {
  const records = recordsOf({}, {}, {})
  putService(records, 'web')
  return { records, config: { node: { name: 'node1' } },
    state: memoryState({ tasks, link: { nodeId: 'n1', records } }) }
}

test('a slot refers to its live task, preferably on this node, or else to its newest one', t => {
  const older = local('exited', `web.1.${id('a')}`)
  const newer = local('exited', `web.1.${id('b')}`, { createdAt: '2026-02-01T00:00:00Z' })
  const parts = partsOf(older, newer)
  t.is(findLocalTask(parts, 'web.1'), newer)
  putTask(parts.records, 'web.1@n2', id('c'), { createdAt: Date.UTC(2027, 0) })
  t.is(findAnyTask(parts, 'web.1').node, 'node2')
  parts.state.tasks.add(local('running', `web.1.${id('d')}`))
  t.is(findLocalTask(parts, 'web.1').name, `web.1.${id('d')}`)
})

test('the row of a task on this node does not hide its record', t => {
  const task = local('exited', `web.1.${id('a')}`)
  const parts = partsOf(task)
  putTask(parts.records, 'web.1@n1', id('a'))
  t.is(findLocalTask(parts, 'web.1'), task)
})

for (const [what, fields, hidden, message] of [
  ['web.1@n2', {}, false, /runs on node2; run the command there, or `tapmesh service logs web.1`/],
  ['web.1@n2', { state: 'complete' }, false, /ran on node2;/],
  ['web.1@n2', {}, true, /is on node2, which is down; run `tapmesh service ps web`/],
  ['web.1@n1', {}, false, /has not started yet;/],
  ['web.1@n1', { state: 'complete' }, false, /has ended and was removed;/],
]) {
  test(`the error for a task without a record here matches ${message}`, t => {
    const parts = partsOf()
    putTask(parts.records, what, id('a'), fields, hidden)
    t.throws(() => findLocalTask(parts, 'web.1'), { code: 'TM_NOT_FOUND', message })
  })
}

test('a standalone task of another node is known by its endpoint', t => {
  const parts = partsOf()
  putEndpoint(parts.records, 'n2/1', { task: 'up' })
  putEndpoint(parts.records, 'n3/1', { task: 'down' }, true)
  t.throws(() => findLocalTask(parts, 'up'), { message: /runs on node2; run the command there$/ })
  t.throws(() => findLocalTask(parts, 'down'), { message: /which is down; run `tapmesh node ls`$/ })
  for (const [key, fields] of [['n1/1', { task: 'own' }], ['n2/2', { task: 'lb', taskId: 'ingress' }],
    ['n2/3', { task: 'host', taskId: 'host:n2' }], ['n2/4', { task: `web.1.${id('a')}` }]]) {
    putEndpoint(parts.records, key, fields)
    t.is(findAnyTask(parts, fields.task), undefined, fields.task)
  }
})

test('the name of a service lists its tasks, those of this node first, and at most eight', t => {
  const parts = partsOf(local('running', `db.1.${id('x')}`))
  const fails = message => t.throws(() => findLocalTask(parts, 'web'), { message })
  fails(/"web" is a service, not a task; it has no running task/)
  for (let slot = 3; slot <= 10; slot += 1) putTask(parts.records, `web.${slot}@n2`, id(String(slot - 1)))
  fails(/none of its tasks runs on this node: web.3 on node2, .* web.10 on node2$/)
  putTask(parts.records, 'web.2@n2', id('b'))
  fails(/: web.2 on node2, .* web.9 on node2 and 1 more$/)
  parts.state.tasks.add(local('running', `web.1.${id('a')}`))
  fails(/specify one of its tasks on this node: web.1$/)
})

test('a short ID prefix counts only if no service has that name, and a long one must be unique', t => {
  const [task, long] = [local('running', 'one', { id: 'db12' }), 'f'.repeat(12)]
  const parts = partsOf(task)
  t.is(findLocalTask(parts, 'db'), task)
  putService(parts.records, 'db', {}, id('s'))
  t.throws(() => findLocalTask(parts, 'db'), { message: /is a service/ })
  t.deepEqual([serviceNamed(parts, 's'.repeat(12)), serviceNamed(parts, 'sss')], ['db', undefined])
  for (const n of [2, 3]) putEndpoint(parts.records, `n${n}/1`, { task: `task${n}`, taskId: long + n })
  t.throws(() => findLocalTask(parts, long), { message: /is ambiguous; specify one of: task2, task3$/ })
  parts.state.tasks.add(local('running', 'own', { id: `${long}1` }))
  t.is(findLocalTask(parts, long).name, 'own')
})
