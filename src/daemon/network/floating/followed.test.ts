import test from 'ava'
import { nodeOf, serviceOf } from '../../../cluster/services/services.test-kit.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { impedimentsOn } from './followed.ts'
import { portImpediments } from './impediments.ts'
import { floatingProblems } from './problems.ts'

const ADDRESS = '192.0.2.10'
const SERVICES = {
  proxy: { replicas: null },
  edge: { replicas: null, constraints: ['node.id != n1'] },
  game: { replicas: 1 },
  media: { replicas: 1, constraints: ['node.id == n3'] },
  agent: { replicas: null, constraints: ['node.id == n3'] },
  own: { replicas: 1, constraints: ['node.id == n3'], port: { hostIp: ADDRESS } },
  foreign: { replicas: 3, port: { hostIp: '192.0.2.99' } },
  web: { replicas: 3, port: { mode: 'ingress' } },
  admin: { replicas: 1, constraints: ['node.id == n3'], port: { mode: 'ingress' } },
  stopped: { replicas: 0, port: { mode: 'ingress' } },
}

function cluster(names: string[]): ClusterRecords {
  const records = new ClusterRecords()
  for (const id of ['n1', 'n2', 'n3']) records.facts.nodes.set(id, nodeOf(id))
  for (const name of names) {
    const { constraints = [], port, replicas } = SERVICES[name]
    const { spec, ...service } = serviceOf(name, replicas)
    const ports = [{ mode: 'host', protocol: 'tcp', published: 80, target: 80, ...port }]
    records.facts.services.set(name, { ...service, spec: { ...spec, ports, task: { ...spec.task, constraints } } })
  }
  return records
}

/** What n1 lacks while it runs no task. */
const rows: [services: string[], named: string[], losses: string[]][] = [
  [['proxy', 'game'], [], ['proxy sharedPort', 'game singleTask']],
  [['edge'], [], ['edge sharedPort']],
  [['proxy', 'media', 'agent'], [], ['proxy sharedPort']],
  [['web', 'media'], [], []],
  [['media', 'agent'], [], ['media singleTask', 'agent singleTask']],
  [['agent', 'admin'], [], ['agent singleTask']],
  [['agent', 'stopped'], [], ['agent singleTask']],
  [['foreign', 'media'], [], ['media singleTask']],
  [['proxy', 'own'], [], ['proxy sharedPort', 'own ownPort']],
  [['proxy', 'game', 'own'], ['proxy'], ['proxy ownPort', 'own ownPort']],
  [['proxy', 'media', 'foreign'], ['media', 'foreign'], ['media ownPort']],
]
for (const [names, named, losses] of rows) {
  test(`with ${names.join(', ')}, an address that names [${named.join(', ')}] misses [${losses.join(', ')}]`, t => {
    const { facts } = cluster(names)
    const all = portImpediments({ self: 'n1', facts, closedTunnels: new Set(), refusedPorts: new Map(),
      isStopping: () => false })
    t.deepEqual(impedimentsOn(ADDRESS, named, all).map(({ key, loss }) => `${key.split(' ')[1]} ${loss}`),
      losses)
  })
}

test('a named service that is missing or not published on the address is reported', t => {
  const records = cluster(['proxy', 'foreign'])
  records.floating.set(ADDRESS, { constraints: [], services: ['foreign', 'proxy', 'typo'] })
  t.deepEqual(
    floatingProblems(ADDRESS, { records, reports: [], holder: 'n1', holderImpediments: [] }).map(({ text }) => text), [
      `floating address ${ADDRESS} follows service foreign, which publishes no port on it`,
      `floating address ${ADDRESS} follows service typo, which does not exist`,
    ],
  )
})
