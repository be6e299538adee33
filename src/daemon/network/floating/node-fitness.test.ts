import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { nodeOf, serviceOf, taskOf } from '../../../cluster/services/services.test-kit.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { NodeFitness } from './node-fitness.ts'

const [FIRST, SECOND, SIXTH] = ['192.0.2.10', '192.0.2.20', 'fd00::10']

/** n1 of three nodes, where the service has had one task on each of `nodes` for a while. */
function makeNode(port, nodes, spec = {}) {
  const [clock, records, refused] = [new FakeClock(1000), new ClusterRecords(), new Map()]
  const { facts } = records
  for (const address of [FIRST, SECOND, SIXTH]) records.floating.set(address, {})
  for (const id of ['n1', 'n2', 'n3']) facts.nodes.set(id, { ...nodeOf(id), name: id })
  const service = serviceOf('web', 3)
  const ports = [{ mode: 'host', protocol: 'tcp', published: 80, target: 80, ...port }]
  facts.services.set('web', { ...service, spec: { ...service.spec, ports, ...spec } })
  const setTask = (node, state) => facts.tasks.set(node, { ...taskOf(`web.1@${node}`, state), id: `on ${node}` })
  for (const node of nodes) setTask(node, 'running')
  const fitness = new NodeFitness({ clock, link: { nodeId: 'n1', records }, ports: { refused },
    lans: { stateOf: () => 'connected' }, placeOf: () => ({ name: 'eth1' }) })
  const after = (ms, address = FIRST) => (clock.advance(ms), fitness.invalidate(), fitness.of(address))
  const first = after(0)
  after(3000)
  const kinds = () => [FIRST, SECOND, SIXTH].map(address => after(0, address).impediments.join())
  return { after, first, fitness, kinds, records, refused, setTask }
}

test('a port in host mode needs a ready local task, on the addresses on which it is published', t => {
  t.deepEqual(makeNode({ hostIp: FIRST }, ['n2']).kinds(), ['task', '', ''])
  t.deepEqual(makeNode({}, ['n2']).kinds(), ['task', 'task', ''])
  t.deepEqual(makeNode({ family: 'both' }, ['n2']).kinds(), ['task', 'task', 'task'])
  for (const node of [makeNode({}, ['n1']), makeNode({ mode: 'ingress' }, ['n2']), makeNode({}, [], { replicas: 0 })])
    t.deepEqual(node.kinds(), ['', '', ''])
  for (const state of ['starting', 'draining', 'failed']) {
    const { kinds, setTask } = makeNode({}, [])
    setTask('n1', state)
    t.is(kinds()[0], 'task', state)
  }
})

test('a new service lowers the offer at once, but does not make a holder unfit', t => {
  const { first } = makeNode({}, ['n2'])
  t.deepEqual([first.penalty, first.offer > 0], [0, true])
})

test('a failure counts at once, and a recovery only for the penalty', t => {
  const { after, setTask } = makeNode({}, ['n1', 'n2'])
  setTask('n1', 'failed')
  t.like(after(0), { penalty: 16, offer: 16 })
  setTask('n1', 'running')
  t.like([after(1000), after(2999), after(1)], [{ penalty: 0, offer: 16 }, { offer: 16 }, { offer: 0 }])
})

test('a task that is about to stop does not count, until the stop is canceled', t => {
  const { after, fitness } = makeNode({}, ['n1', 'n2'])
  t.is(fitness.noteStopping('on n1'), 0)
  t.like(after(500), { impediments: ['task'], isPlanned: true })
  t.is(fitness.noteStopping('on n1'), 500)
  t.is(after(1000).penalty, 0)
})

test('a closed tunnel counts if a service has no task elsewhere, or if most are closed', t => {
  const texts = (nodes, closed) => {
    const { after, records } = makeNode({ mode: 'ingress' }, nodes)
    for (const name of closed) records.closedTunnels.set(name, true)
    return after(0).current.map(({ text }) => text)
  }
  t.deepEqual(texts(['n2', 'n3'], ['n2']), [])
  t.deepEqual(texts(['n2'], ['n2']), ['reaches no task of service web, because of closed tunnels to n2'])
  t.deepEqual(texts(['n1'], ['n2', 'n3']), ['has closed tunnels to n2, n3'])
})

test('a port that another program has counts for its family', t => {
  const { after, kinds, refused } = makeNode({ mode: 'ingress', family: 'both' }, ['n2'])
  refused.set('80/tcp', 'nginx (pid 12)')
  t.deepEqual(kinds(), ['port', 'port', ''])
  t.is(after(0).current[0].text, 'cannot serve port 80/tcp of service web, which nginx (pid 12) uses')
})
