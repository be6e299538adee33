// Conversion of the daemon's responses into the web UI's model.
import test from 'ava'
import { type Answers, apart, layoutOf, shortName } from './layout.ts'

const NODE1 = '1'.repeat(25), NODE2 = '2'.repeat(25), TASK = 't'.repeat(25)
const at = (name: string, address: string, host: string) => ({ name, address, host, endpoint: '' })
const overlay = (name: string, vni: number) =>
  ({ name, vni, driver: 'overlay', mtu: 1450, subnet: '10.0.1.0/24', ingress: name === 'ingress' })

const answers = {
  status: { node: 'node1', version: '0.1.0', underlay: { address: '192.168.56.11' }, vteps: [{ address: '192.168.56.99' }] },
  nodes: [
    { id: NODE1, name: 'node1', address: '192.168.56.11', role: 'manager', status: 'Ready', availability: 'Active', version: '0.1.0' },
    { id: NODE2, name: 'node2', address: '192.168.56.12', role: 'worker', status: 'Down', availability: 'Drain', version: '0.1.0' },
  ],
  networks: [overlay('ingress', 4096), overlay('mynet', 4097), { ...overlay('tapmesh_gw', 0), driver: 'bridge' }],
  services: [{ name: 'web', networks: [{ id: 'n1', name: 'mynet' }], vips: [{ network: 'n1', address: '10.0.1.8/24' }],
    running: 1, wanted: 2, completed: 0, spec: { labels: {}, mode: 'replicated', image: { reference: 'nginx:1.27' },
      task: { constraints: ['node.role==worker'] }, resources: { limitNanoCpus: 5e8, limitMemoryOctets: 2 ** 29 },
      ports: [{ published: 8080, target: 80, protocol: 'tcp', mode: 'ingress', hostIp: '127.0.0.1' }] } }],
  contents: new Map([
    ['ingress', [{ name: 'web', tasks: [at(`web.1.${TASK}`, '10.0.0.6', '192.168.56.12')] },
      { name: '', tasks: [at('ingress-endpoint', '10.0.0.2', '192.168.56.11')] }]],
    ['mynet', [{ name: 'web', tasks: [at(`web.1.${TASK}`, '10.0.1.9', '192.168.56.12')] },
      { name: '', tasks: [at('a', '10.0.1.2', '192.168.56.11')] }]],
  ]),
  lacking: new Map([['web', [
    { name: 'web.1', slot: '1', state: 'running', error: '' }, { name: 'web.1', slot: '1', state: 'failed', error: 'mended' },
    { name: 'web.2', slot: '2', state: 'pending', error: '' },
    { name: 'web.2', slot: '2', state: 'rejected', error: 'no such program: whoam' },
    { name: 'web.2', slot: '2', state: 'failed', error: 'of long ago' },
  ]]]),
} as unknown as Answers

test('nodes, networks, services and tasks of a cluster', t => {
  const { networks, nodes, services, tasks } = layoutOf(answers)
  t.deepEqual(nodes.get('node2'),
    { address: '192.168.56.12', role: 'worker', isReady: false, availability: 'Drain', version: '0.1.0' })
  t.deepEqual([...networks.keys()], ['ingress', 'mynet'])
  t.deepEqual([...tasks.values()], [
    { label: 'web.1', service: 'web', node: 'node2', places: [{ network: 'mynet', address: '10.0.1.9' }, { network: 'ingress', address: '10.0.0.6' }] },
    { label: 'a', service: '', node: 'node1', places: [{ network: 'mynet', address: '10.0.1.2' }] },
  ])
  t.like(services.get('web'), { running: 1, wanted: 2, isScalable: true, faults: ['web.2: no such program: whoam'] })
  t.like(services.get('web'),
    { image: 'nginx:1.27', limits: ['0.5 CPU', '512 MiB'], reservations: [], constraints: ['node.role==worker'] })
  t.deepEqual(services.get('web')!.ports, [{ published: 8080, target: 80, protocol: 'tcp', hostIp: '127.0.0.1' }])
})

test('a task that is starting belongs to its service', t => {
  const contents = new Map([['mynet', [{ name: '', tasks: [at(`web.2.${TASK}`, '10.0.1.7', '192.168.56.11')] }]]])
  t.like([...layoutOf({ ...answers, contents } as unknown as Answers).tasks.values()], [{ service: 'web' }])
})

test('a node in no cluster, and its VTEPs', t => {
  t.deepEqual([...layoutOf({ ...answers, nodes: [], services: [] }).nodes.keys()], ['node1', '192.168.56.99'])
})

test('short names', t => {
  const nodes = new Map([[NODE1, 'node1']])
  t.is(shortName(`web.12.${TASK}`, nodes), 'web.12')
  t.is(shortName(`util.${NODE1}.${TASK}`, nodes), 'util.node1')
  t.is(shortName('my.task', nodes), 'my.task')
})

test('nodes that are out of sync', t => {
  const peer = (name: string, state: string, tables: string) => ({ name, state, tables })
  t.deepEqual(apart([peer('a', 'alive', 'equal'), peer('b', 'alive', 'unknown'), peer('c', 'suspect', 'equal'),
    peer('d', 'alive', 'differ'), peer('e', 'left', 'unknown')] as Parameters<typeof apart>[0]), ['c', 'd'])
})
