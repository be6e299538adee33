// Services that publish the same port of mode "host" share the nodes between them.
import test from 'ava'
import { deciderOf } from './decide.ts'
import { specOf } from '../services.test-kit.ts'

const PORT = { protocol: 'tcp', mode: 'host', published: 8443, target: 443, source: 'node' }
const node = id => ({ id, name: id, role: 'manager', isAlive: true, availability: 'active', labels: {} })
const service = (id, ports = [PORT]) =>
  ({ id, version: 1, generation: 1, spec: { ...specOf(id, 1), ports } })
const taskOf = (id, on) => ({ id: `${id}-task`, node: on, service: id, slot: '1', generation: 1,
  desired: 'running', state: 'running', isHidden: false, template: '' })
const placementOf = (nodes, tasks, services) => deciderOf({ nodes, tasks, services, rollouts: new Map() }).placement

test('a host port excludes the tasks of another service, but not those of its own', t => {
  const [edge1, edge2] = [service('edge1'), service('edge2')]
  const placement = placementOf(['n1', 'n2'].map(node), [taskOf('edge1', 'n1')], [edge1, edge2])
  t.deepEqual(placement.choose(edge2, '1'), { node: 'n2', reason: '' })
  t.deepEqual(placement.choose(edge2, '2'), { node: 'n2', reason: '' })
  t.deepEqual(placement.choose(edge1, '2'), { node: 'n1', reason: '' })
})

test('if every node has the port in use, the task waits and reports why', t => {
  const [edge1, edge2] = [service('edge1'), service('edge2')]
  const tasks = ['n1', 'n2'].map(on => taskOf('edge1', on))
  const placement = placementOf(['n1', 'n2'].map(node), tasks, [edge1, edge2])
  t.deepEqual(placement.choose(edge2, '1'),
    { node: null, reason: 'no suitable node (host-mode port already in use on 2 nodes)' })
  t.is(placement.stay(edge2, 'n1'), null)
})

test('ports of mode "ingress" exclude no task', t => {
  const edge1 = service('edge1', [{ ...PORT, mode: 'ingress' }])
  const edge2 = service('edge2')
  const placement = placementOf([node('n1')], [taskOf('edge1', 'n1')], [edge1, edge2])
  t.is(placement.choose(edge2, '1').node, 'n1')
})

test('services share a node if their host ports have different addresses', t => {
  const on = (id, hostIp) => service(id, [{ ...PORT, hostIp }])
  const nodeFor = (running, next) =>
    placementOf([node('n1')], [taskOf(running.id, 'n1')], [running, next]).choose(next, '1').node
  t.is(nodeFor(on('a', '10.1.0.1'), on('b', '127.0.0.1')), 'n1')
  t.is(nodeFor(on('a', '10.1.0.1'), on('b', '10.1.0.1')), null)
  t.is(nodeFor(on('a', '10.1.0.1'), on('b')), null)
  t.is(nodeFor(on('a'), on('b', '10.1.0.1')), null)
})
