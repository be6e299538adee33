// The invariants of Replica, on the real tables of a simulated cluster of managers.
import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { octets } from '../../../cluster/tables/pair.test-kit.ts'
import { QUIET_NETWORK, SPECS, TABLE_SPECS, World } from '../../../cluster/tables/simulation.test-kit.ts'
import { Replica } from './replica.ts'

const watched = entries => Object.assign(new Map(entries), { watch() {} })

/** Four nodes that have run for two days. */
function cluster() {
  const clock = new FakeClock()
  const world = new World(1, 4, QUIET_NETWORK, TABLE_SPECS, clock)
  const step = world.step.bind(world)
  world.step = (node, event) => {
    step(node, event)
    node.replica?.follow(event.type === 'peers')
  }
  const stop = node => {
    node.replica.close()
    world.kill(node)
  }
  const start = (node, state = 'intact') => {
    const history = { state, complete: () => history.state = 'intact', save() {} }
    node.isComplete = () => history.state === 'intact'
    world.start(node)
    node.states = []
    node.replica = new Replica({ clock, history, nodeId: node.id, tables: node.tables, save: async () => {},
      records: { nodes: watched(world.nodes.map(({ id }) => [id, { role: 'manager' }])), restarting: watched(),
        suspended: watched() }, step: event => world.step(node, event), peerIds: () => [],
      onChange: () => node.states.push(node.replica.state) })
    world.runFor(3000)
  }
  const passDays = days => {
    for (let n = 0; n < 4 * days; n += 1) {
      world.leap(6 * 3_600_000)
      world.runFor(11_000)
    }
  }
  const write = (key, value = octets('x')) => {
    world.step(world.nodes[0], { type: 'write', writes: [{ table: SPECS, key, value }] })
    world.runFor(1000)
  }
  const views = () =>
    world.running().map(({ replica, tables }) =>
      [replica.state, ...[...tables.rows(SPECS)].map(({ key }) => key).sort()].join(' ')
    )
  for (const node of world.nodes) start(node)
  for (const key of ['kept', 'removed']) write(key)
  passDays(2)
  return { nodes: world.nodes, passDays, start, stop, views, write }
}

test('with half of the nodes off for days, the others stay current, and their changes reach all', t => {
  const { nodes: [a, b, ...absent], passDays, start, stop, views, write } = cluster()
  for (const node of absent) stop(node)
  a.states = b.states = []
  write('removed', null)
  write('new')
  passDays(4)
  for (const node of absent) start(node)
  t.deepEqual([a.states, views()], [[], Array(4).fill('current kept new')])
})

test('after days with all nodes off, the first two vote as soon as they meet', t => {
  const { nodes, nodes: [a, b], passDays, start, stop } = cluster()
  for (const node of nodes) stop(node)
  passDays(3)
  start(a)
  t.deepEqual([a.replica.state, a.replica.may('vote'), a.replica.may('claim slots')], ['away', false, true])
  start(b)
  t.true(a.replica.may('vote') && b.replica.may('vote'))
})

test('restored copies wait for the last node however long it takes, and the newest proves the deletions', t => {
  const { nodes, passDays, start, stop, views, write } = cluster()
  const backups = nodes.slice(0, 3).map(node => structuredClone(node.disk))
  write('removed', null)
  passDays(2)
  for (const node of nodes) stop(node)
  for (const [n, disk] of backups.entries()) start(Object.assign(nodes[n], { disk }), 'restored')
  passDays(1)
  t.deepEqual(views(), Array(3).fill('restored kept removed'))
  t.false(['judge slots', 'adopt tasks', 'take floating addresses'].some(purpose => nodes[0].replica.may(purpose)))
  start(nodes[3], 'restored')
  t.deepEqual(views(), Array(4).fill('current kept'))
})

test('a node that has lost its tables fetches old rows while other nodes are off', t => {
  const { nodes: [, ...others], passDays, start, stop, views } = cluster()
  for (const node of others) stop(node)
  passDays(2)
  start(Object.assign(others[0], { disk: { meta: null, rows: new Map() } }), 'fetching')
  t.deepEqual(views(), Array(2).fill('current kept removed'))
})

test('a node that is cut off keeps judging slots until it restarts, but rotates no keys', t => {
  const { nodes: [a, ...others], passDays, start, stop } = cluster()
  for (const node of others) stop(node)
  passDays(2)
  t.deepEqual([a.replica.state, a.replica.may('judge slots'), a.replica.may('rotate keys')], ['isolated', true, false])
  stop(a)
  start(a)
  t.false(a.replica.may('judge slots'))
})
