// What differs on the service map of a Kubernetes cluster.
import test from 'ava'
import { makeFlow } from '../../map.test-kit.ts'
import { layoutView, task } from '../view.test-kit.ts'
import { graphOf } from './graph.ts'
import { probeOf } from './probe.ts'

test('a pod is traced only across nodes, and simulated within its node', t => {
  for (const ends of [['pod:shop/web', 'pod:shop/db'], ['node:node1', 'pod:shop/db']] as const) {
    const flow = makeFlow(...ends, 80)
    t.truthy(probeOf(flow, 'node1', 1)?.trace)
    const latest = { ...flow.latest, destination: { ...flow.latest.destination, node: 'node1' } }
    t.like(probeOf({ ...flow, latest }, 'node1', 1), { trace: null, whatIf: { packet: 'tcp 10.0.1.2 > 10.0.1.3:80' } })
  }
})

test('a client of a NodePort has no trace', t => {
  for (const publishedPort of [null, 30080]) {
    t.is(probeOf(makeFlow('outside:192.0.2.9', 'pod:shop/db', 80, { network: null, publishedPort }), 'node1', 1), null)
  }
})

test('the endpoint of a node is not a standalone task', t => {
  const tasks = new Map([task('node1-host', '10.244.0.2', 'node1'), task('jump-host', '10.244.0.9', 'node1')])
  t.deepEqual([...graphOf(layoutView({ tasks, services: new Map() }), []).boxes.keys()], ['task:jump-host'])
})
