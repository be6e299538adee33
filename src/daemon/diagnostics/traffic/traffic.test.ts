import test from 'ava'
import { SERVICE_NAME_LABEL } from '../../../cluster/policy/select.ts'
import { nodeTraffic } from './traffic.ts'

test('a task that outlasts its service keeps the name of the service', t => {
  const task = { name: 'web.1.t1', service: { service: 's1' }, labels: { [SERVICE_NAME_LABEL]: 'web' },
    endpoints: [{ interface: 'eth0', network: 'n1' }] }
  const state = { link: { records: { services: new Map(), nodes: new Map() } }, networks: { list: () => [] },
    tasks: { list: () => [task] } }
  const plane = { publisher: {}, datapath: { drops: () => ({}) }, tunnel: { traffic: { rows: () => [] } },
    queueDrops: { look: () => new Map([['eth0', { received: 1, sent: 1 }]]) } }
  t.like(nodeTraffic({ config: { node: { name: 'node1' } }, state, plane } as never).tasks, [{ service: 'web' }])
})
