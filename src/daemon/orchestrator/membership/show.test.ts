// How nodes and their volumes are shown.
import test from 'ava'
import { MANAGER, put, putRole, recordsOf } from '../../store/records/records.test-kit.ts'
import { memberOf } from './members.test-kit.ts'
import { nodeViews, specVersionOf } from './show.ts'
import { clusterVolumes } from './volumes.ts'

const viewsOf = (records, whole = {}) =>
  nodeViews({ records, nodeId: 'n1', epoch: 5, members: [], restarts: new Map(), ...whole })

test('the status of a node follows from gossip, its announced restart and its disk', t => {
  const members = [memberOf('n2', { state: 'suspect' }), memberOf('n3', { state: 'dead', diskFault: 'hung' }),
    memberOf('n4', { diskFault: 'hung' }), memberOf('n5'), memberOf('n6')]
  const restarts = new Map([['n5', { isAssumed: false, leftMs: 1500 }], ['n6', { isAssumed: true }]])
  const views = viewsOf(recordsOf(...Array(7).fill({})), { members, restarts, diskFault: 'failing' })
  t.deepEqual(
    views.map(({ diskFault, epoch, restartSecondsLeft, status }) =>
      [status, epoch, diskFault ?? restartSecondsLeft].join(' ').trim()
    ),
    ['Ready 5 failing', 'Ready 1', 'Down 1', 'Down 1 hung', 'Restarting 1 2', 'Ready 1', 'Down 0'],
  )
})

test('the leader is a manager that is up, is not restarting and has a working disk', t => {
  for (const leader of ['n1', 'n2', 'n3']) {
    const records = recordsOf(MANAGER, MANAGER, MANAGER, MANAGER, {})
    const [restarting, suspended] = ['n1', 'n2', 'n3'].filter(id => id !== leader)
    records.setRestarting(new Set([restarting]))
    records.setSuspended([suspended], 'n1')
    t.deepEqual(viewsOf(records, { members: ['n2', 'n3', 'n5'].map(id => memberOf(id)) }).map(one => one.managerStatus),
      [...['n1', 'n2', 'n3'].map(id => id === leader ? 'Leader' : 'Reachable'), 'Unreachable', ''])
  }
})

test('nodes are sorted by name and then by ID, and have optional fields only if they apply', t => {
  const labels = { 'tapmesh.platform.os': 'linux', 'tapmesh.platform.arch': 'x86_64' }
  const records = recordsOf({ name: 'b', labels: { 'tapmesh.platform.os': 'linux' } }, { name: 'a' }, { name: 'b' },
    { name: 'c', labels, address6: 'fd00::4', localAddress: '10.0.0.4', localMeshAddress: '10.0.1.4' })
  putRole(records, 'n4', 'manager')
  const views = viewsOf(records)
  const optional = { pendingRole: 'manager', address6: 'fd00::4', localAddress: '10.0.0.4', localMesh: '10.0.1.4:7946',
    platform: { os: 'linux', arch: 'x86_64' } }
  t.deepEqual(views.map(({ id }) => id), ['n2', 'n1', 'n3', 'n4'])
  t.like(views[3], optional)
  t.deepEqual(Object.keys(optional).filter(name => name in views[1]), [])
  t.deepEqual([undefined, {}, { version: 4 }].map(specVersionOf), [0, 1, 4])
})

test('volumes are sorted by name and node, and unused shared ones are listed only on request', t => {
  const records = recordsOf({}, {})
  for (const [key, storage] of [['n2/b'], ['n9/a'], ['n1/b'], ['n1/c', 'shared']]) {
    put(records, 'volume', key, { uses: {}, storage })
  }
  const listed = (all?: boolean) =>
    clusterVolumes(records.facts, all).map(({ name, node, storage = '' }) => `${name} ${node.name} ${storage}`.trim())
  t.deepEqual(listed(), ['a n9', 'b node1', 'b node2'])
  t.is(listed(true).at(-1), 'c node1 shared')
})
