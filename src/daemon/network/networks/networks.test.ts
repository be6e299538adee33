// Who uses a network, over tables that are only memory: what rm and prune are told, and inspect -v.
import test from 'ava'
import { ConflictError } from '../../../base/errors.ts'
import {
  leaseKey, serviceIdOf, TABLE_LEASE, TABLE_SERVICE, TABLE_TASK,
} from '../../../cluster/services/rows.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, TABLE_ENDPOINT, TABLE_NETWORK, TABLE_NODE } from '../../store/records/shapes.ts'
import type { NetworkRecord } from '../../store/state.ts'
import { Directory } from '../directory/directory.ts'
import {
  checkUnused, type Networks, networkServices, pruneNetworks, usersOf,
} from './networks.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'

const WEB = serviceIdOf('web')
const CONTAINER = '02'.repeat(32)

function network(id: string, change: Partial<NetworkRecord> = {}): NetworkRecord {
  return {
    id, name: `net-${id}`, scope: 'swarm', createdAt: '2026-01-02T00:00:00Z',
    subnet: '10.0.1.0/24', gateway: '10.0.1.1', vni: 4097, mtu: 1450, labels: {},
    attachable: true, internal: false, skipped: [], lastGiven: null, ...change,
  }
}

/** Service web in network a with a task on n2; tasks db here (n1) and job on n2, too. */
function bench(networks: NetworkRecord[]) {
  const records = new ClusterRecords()
  const put = (table: string, key: string, value: object) => records.apply(
    { table, key, hidden: false, stamp: 1n, writer: 'n1', value: encodeRow({ ...value }) })
  for (const n of [1, 2]) {
    put(TABLE_NODE, `n${n}/self`, { name: `node${n}`, role: 'worker', version: '', port: 4789,
      address: `192.168.56.1${n}`, meshPort: 7946, joinedAt: '', remoteChecksum: false,
      labels: { own: 'x' } })
  }
  put(TABLE_NETWORK, 'a', { name: 'net-a', subnet: '10.0.1.0/24', gateway: '10.0.1.1', vni: 4097,
    mtu: null, labels: {}, createdAt: '' })
  const spec = specOf('web', 1)
  put(TABLE_SERVICE, WEB, { version: 1, generation: 1, createdAt: 0, updatedAt: 0, spec: { ...spec,
    ports: [{ protocol: 'tcp', mode: 'ingress', published: 8080, target: 80, source: 'node' }],
    task: { ...spec.task, networks: [{ id: 'a', aliases: [] }] } } })
  put(TABLE_LEASE, leaseKey('a', { kind: 'vip', service: WEB }), { address: '10.0.1.2' })
  put(TABLE_TASK, 'n2/t1', { service: WEB, slot: '1', generation: 1, desired: 'running',
    state: 'running', error: '', exitCode: null, container: CONTAINER, createdAt: 0, stateAt: 0 })
  const own = (key: string, task: string, taskId: string, address: string) =>
    put(TABLE_ENDPOINT, key, { network: 'a', address, mac: '02:42:0a:00:01:03', task, taskId,
      interface: 'eth0', promiscuous: false })
  own('n2/7', 'web.1.t1', CONTAINER, '10.0.1.3')
  own('n2/8', 'job', '03'.repeat(32), '10.0.1.4')
  own('n1/1', 'db', '04'.repeat(32), '10.0.1.5')
  const state = memoryState({
    link: { nodeId: 'n1', records },
    networks,
    tasks: [{ id: '04'.repeat(32), name: 'db', endpoints: [{ network: 'a', portId: 1 }] }],
  })
  const plane = { underlay: { address: '192.168.56.11' }, publisher: { directory: new Directory(state) } }
  const parts = { plane, state }
  return { parts, records, put }
}

test('services and tasks that use a network, those of services but once', t => {
  const { parts } = bench([])
  t.deepEqual(usersOf(parts, network('a')), ['service web', 'db', 'job on node2'])
  t.deepEqual(usersOf(parts, network('b')), [])
  t.throws(() => checkUnused(parts, network('a')), { instanceOf: ConflictError, message:
    'network "net-a" is in use by service web, db, job on node2; first remove the services with `tapmesh service rm`, '
    + 'and the tasks with `tapmesh rm -f` or `tapmesh network disconnect` on their nodes' })
  t.throws(() => checkUnused(parts, network('a', { vni: 4096 })), { message: /; remove all published ports with .*--publish-rm/ })
})

test('a network knows its services with tasks of all nodes, and the other tasks', t => {
  const { parts } = bench([])
  t.deepEqual(networkServices(parts, network('a')), [
    { name: 'web', vip: '10.0.1.2', ports: [{ published: 8080, target: 80, protocol: 'tcp' }],
      tasks: [{ name: 'web.1.t1', address: '10.0.1.3', endpoint: 'n2/7', host: '192.168.56.12' }] },
    { name: '', vip: null, ports: [], tasks: [
      { name: 'job', address: '10.0.1.4', endpoint: 'n2/8', host: '192.168.56.12' },
      { name: 'db', address: '10.0.1.5', endpoint: 'n1/1', host: '192.168.56.11' },
    ] },
  ])
})

const prunes: [spec: Partial<Parameters<typeof pruneNetworks>[2]>, gone: string[]][] = [
  [{}, ['net-b', 'net-c']],
  [{ untilMs: Date.parse('2026-01-02T12:00:00Z') }, ['net-b']],
  [{ labels: ['team'] }, ['net-c']],
  [{ labels: ['team=red'] }, []],
  [{ labels: ['constructor'] }, []],
  [{ labelsNot: ['team=blue'] }, ['net-b']],
]
for (const [spec, gone] of prunes) {
  test(`prune ${JSON.stringify(spec)}`, async t => {
    const { parts } = bench([
      network('a'), network('b'), network('ingress'),
      network('c', { createdAt: '2026-01-03T00:00:00Z', labels: { team: 'blue' } }),
    ])
    const removed: string[] = []
    const networks = {
      view: ({ id }: NetworkRecord) => ({ ingress: id === 'ingress' }),
      remove: (id: string) => removed.push(id),
    } as unknown as Networks
    t.deepEqual(await pruneNetworks(parts, networks, { labels: [], labelsNot: [], ...spec }), gone)
    t.deepEqual(removed, gone.map(name => name.slice('net-'.length)))
  })
}
