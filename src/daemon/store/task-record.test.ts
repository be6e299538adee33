// What follows from the records of tasks: the owner of a guest's network, and what a container keeps between runs.
import test from 'ava'
import { builtInNetworkOf } from './container-record.ts'
import { awaitsOwner, namedByGuest, networkOwnerOf, sharesNetns } from './network-owner.ts'
import { memoryState } from './node-state.test-kit.ts'
import { TASK_PHASES } from './task-phase.ts'
import { withoutEndpoints } from './task-record.ts'
import { taskIn } from './task.test-kit.ts'

const tableOf = (...tasks) => memoryState({ tasks }).tasks
const guestOf = (name: string) => taskIn('restarting', { id: 'guest', name: 'guest', networkContainer: name })

test('a guest uses the interfaces of its owner for as long as that exists', t => {
  const [owner, guest] = [taskIn('running'), taskIn('running', { id: 'guest', netnsOwner: 'id' })]
  t.is(networkOwnerOf(tableOf(owner), guest), owner)
  t.is(networkOwnerOf(tableOf(), guest), guest)
  t.is(networkOwnerOf(tableOf(guest), owner), owner)
  t.deepEqual([{}, { guests: 'plain' }, { networkContainer: 'web' }].map(sharesNetns), [false, true, true])
})

test('a guest names no task if the name is unknown or ambiguous', t => {
  const tasks = tableOf(taskIn('running', { id: 'ab1' }), taskIn('running', { id: 'ab2', name: 'db' }))
  t.deepEqual(['db', 'none', 'ab', undefined].map(name => namedByGuest(tasks, guestOf(name))?.id),
    ['ab2', undefined, undefined, undefined])
})

test('a guest waits only for another task that is about to run', t => {
  t.deepEqual(TASK_PHASES.filter(phase => awaitsOwner(tableOf(taskIn(phase)), guestOf('web'))), ['starting',
    'restarting'])
  const circular = guestOf('guest')
  t.false(awaitsOwner(tableOf(circular), circular))
  t.false(awaitsOwner(tableOf(), circular))
})

test('a container remembers the address of each endpoint that it loses', t => {
  const container = { networks: [{ network: 'a' }, { network: 'b' }] }
  const endpoints = [{ network: 'b', address: '10.0.0.2', lease: 'key' }]
  t.deepEqual(withoutEndpoints({ container, endpoints }), { endpoints: [],
    container: { networks: [{ network: 'a' }, { network: 'b', last: { address: '10.0.0.2', lease: 'key' } }] } })
  t.deepEqual(withoutEndpoints({ endpoints }), { endpoints: [] })
  t.deepEqual(withoutEndpoints({ container, endpoints: [] }), { endpoints: [] })
})

test('the predefined network of a container follows from its network mode', t => {
  t.deepEqual(
    [undefined, 'default', 'bridge', 'none', 'host', 'web'].map(NetworkMode =>
      builtInNetworkOf({ hostConfig: { NetworkMode } })
    ), ['bridge', 'bridge', 'bridge', 'none', null, null],
  )
})
