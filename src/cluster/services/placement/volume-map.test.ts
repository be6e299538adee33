// Where a slot goes, given the volumes that the nodes have published.
import test from 'ava'
import type { NodeFact, TaskFact } from '../facts.ts'
import { nodeOf, serviceOf, taskOf } from '../services.test-kit.ts'
import { templateOf } from '../templates.ts'
import { volumeFactOf, type VolumeRow } from '../volume-rows.ts'
import { decide } from './decide.ts'

type Scene = {
  volumes: Record<string, Partial<VolumeRow>>
  sources?: string[]
  replicas?: number | null
  constraints?: string[]
  tasks?: TaskFact[]
  n1?: Partial<NodeFact>
  givenUp?: Record<string, number>
  mount?: object
}

/** Without volumes, the order of preference is n3, n2, n1. */
const LOAD = [taskOf('web.1@n1'), taskOf('web.2@n1'), taskOf('web.3@n2')]

function placesOf(
  { volumes, sources = ['data'], replicas = 1, constraints = [], tasks = [], n1, givenUp, mount }: Scene,
): string {
  const mounts = sources.map(source => ({ type: 'volume' as const, source, target: `/${source}`, ...mount }))
  const service = { ...serviceOf('db', replicas, { mounts, constraints }), givenUp }
  const plans = decide({
    nodes: ['n1', 'n2', 'n3'].map(id => nodeOf(id, { level: 4, ...(id === 'n1' && n1) })),
    services: [service],
    rollouts: new Map(),
    tasks: [...LOAD, ...tasks.map(task => ({ ...task, template: templateOf(service) }))],
    volumes: new Map(Object.entries(volumes).map(([key, row]) => [key, volumeFactOf(key, { uses: {}, ...row })])),
  })
  return plans
    .get('db')!
    .map(({ holder, node, reason }) => holder?.node ?? node ?? reason)
    .join(' ')
}

const used = (at: number, slot = 'db/1') => ({ uses: { [slot]: at } })
const ran = (what: string, stateAt = 5) => taskOf(what, 'shutdown', { container: 'c', stateAt })
const refused = taskOf('db.1@n1', 'rejected')
const ON_N1 = { 'n1/data': {} }
const DOWN = { isAlive: false }
const BLANK = { isBlank: true }
const LOST = { isLost: true }
const DRAINED = { availability: 'drain' } as const
const UNFIT = { constraints: ['node.labels.zone!=a'], n1: { labels: { zone: 'a' } } }
const WAITS =
  /^volume "data" is on n1, which does not meet the constraint node.labels.zone!=a; .*node.hostname!=n1 db`$/
const shared = (at?: number) => ({ storage: 'shared' as const, ...at && used(at) })
const CACHE = { storage: 'disposable' } as const
const BIND = { type: 'none', o: 'bind', device: '/mnt/gluster' }

const scenes: [name: string, scene: Scene, places: RegExp][] = [
  ['no node has the volume', { volumes: {} }, /^n3$/],
  ['one node has it', { volumes: ON_N1 }, /^n1$/],
  ['its node is down', { volumes: ON_N1, n1: DOWN }, /^volume "data" is on n1, which is down; /],
  ['its node is not listed', { volumes: { 'n9/data': {} } }, /^volume "data" is on node n9, .*node rm -f n9`$/],
  ['a constraint excludes its node', { volumes: ON_N1, constraints: ['node.hostname!=n1'] }, /^n3$/],
  ['its node has changed', { volumes: { 'n1/data': used(5) }, ...UNFIT }, WAITS],
  ['its node has changed before the first task', { volumes: ON_N1, ...UNFIT }, WAITS],
  ['its node has changed, and only a task shows that', { volumes: {}, tasks: [ran('db.1@n1')], ...UNFIT }, WAITS],
  ['its node has changed, and another has an older copy', { volumes: { 'n1/data': used(5), 'n2/data': used(3) },
    ...UNFIT },
    /^volume "data" is on n1, .* the slot then uses the other copy, on n2$/],
  ['the node of a replica has changed', { replicas: 2, volumes: { 'n1/data': used(5, 'db/2') }, ...UNFIT },
    /^n3 volume /],
  ['the owner has excluded its node', { volumes: { 'n1/data': used(5) }, givenUp: { n1: 5 }, ...UNFIT }, /^n3$/],
  ['it was used after the owner excluded its node', { volumes: { 'n1/data': used(6) }, givenUp: { n1: 5 }, ...UNFIT },
    WAITS],
  ['a node that was excluded fits again', { volumes: { 'n1/data': used(5) }, givenUp: { n1: 5 } }, /^n1$/],
  ['it is shared', { volumes: { 'n1/data': shared(5), 'n2/data': shared(), 'n3/data': shared() }, n1: DRAINED,
    tasks: [ran('db.1@n1')] }, /^n3$/],
  ['it is shared, and a node lacks it', { volumes: { 'n1/data': shared(5), 'n2/data': shared(), 'n3/data': BLANK },
    n1: DOWN },
    /^n2$/],
  ['it is shared, and its node is up', { volumes: { 'n1/data': shared(5), 'n2/data': shared() },
    tasks: [ran('db.1@n1')] },
    /^n1$/],
  ['it is shared, and no other node has it', { volumes: { 'n1/data': shared(5) }, constraints: ['node.hostname!=n1'] },
    /^shared volume "data" exists only on n1; create it/],
  ['the slot used a local one of a shared name', { volumes: { 'n1/data': used(5), 'n2/data': shared() }, n1: DOWN },
    /^volume "data" is on n1/],
  ['one is shared and one local', { sources: ['a', 'b'],
    volumes: { 'n1/a': shared(5), 'n3/a': shared(), 'n1/b': used(5) }, n1: DOWN }, /^volume "b" is on n1/],
  ['the node of the local one lacks the shared one', { sources: ['a', 'b'], volumes: { 'n3/a': shared(), 'n1/b': {} } },
    /^volume "b" is on n1, which lacks shared volume "a"/],
  ['it is disposable', { volumes: { 'n1/data': CACHE }, tasks: [ran('db.1@n1')], n1: DOWN }, /^n3$/],
  ['it is disposable, and another node has it', { volumes: { 'n1/data': CACHE, 'n2/data': CACHE }, n1: DOWN }, /^n2$/],
  ['the mount declares it disposable', { volumes: ON_N1, n1: DOWN,
    mount: { labels: { 'tapmesh.storage': 'disposable' } } },
    /^n3$/],
  ['the mount declares it shared', { volumes: { 'n1/data': used(5) }, n1: DOWN,
    mount: { driverOptions: BIND, labels: { 'tapmesh.storage': 'shared' } } }, /^n3$/],
  ['the mount no longer declares it shared', { volumes: { 'n1/data': shared(5), 'n2/data': shared(3) }, n1: DOWN,
    mount: { driverOptions: BIND } }, /^volume "data" is on n1/],
  ['a node has level 3', { volumes: { 'n2/data': {} }, n1: { level: 3, ...DOWN } }, /^n3$/],
  ['the service is global', { volumes: ON_N1, replicas: null }, /^n1 n2 n3$/],
  ['it was moved', { volumes: { 'n2/data': {} }, tasks: [ran('db.1@n1')] }, /^n2$/],
  ['it was copied', { volumes: { ...ON_N1, 'n2/data': {} }, tasks: [ran('db.1@n1')] }, /^n1$/],
  ['the slot used two', { volumes: { 'n1/data': used(9), 'n2/data': used(3) } }, /^n1$/],
  ['only an older task row is left', { volumes: { 'n1/data': used(9), 'n2/data': used(3) }, tasks: [ran('db.1@n2')] },
    /^n1$/],
  ['a competing claim started later', { volumes: { 'n1/data': used(4), 'n2/data': used(3) }, tasks: [ran('db.1@n2')] },
    /^n2$/],
  ['an older copy is no substitute', { volumes: { 'n1/data': used(9, 'old/1'), 'n2/data': used(3, 'old/1') },
    n1: DOWN }, /is on n1/],
  ['its data is missing', { volumes: { 'n1/data': { ...used(5), ...LOST } } },
    /^the data of volume "data" is missing on n1; .*`tapmesh volume rm data`$/],
  ['its data is missing, and another node has a copy', {
    volumes: { 'n1/data': { ...used(5), ...LOST }, 'n2/data': {} },
  },
    /is missing on n1; .* the slot then uses the other copy, on n2$/],
  ['its data is missing, and its node is down', { volumes: { 'n1/data': LOST }, n1: DOWN }, /is on n1, which is down/],
  ['the data of the second is missing', { sources: ['a', 'b'], volumes: { 'n1/a': used(5), 'n1/b': LOST } },
    /^the data of volume "b" is missing/],
  ['an unused copy is missing, and another is not', { volumes: { 'n1/data': {}, 'n3/data': LOST } }, /^n1$/],
  ['no replica takes a spare that is missing', { replicas: 2, volumes: { 'n1/data': LOST } }, /^n3 n2$/],
  ['a blank one is no substitute', { volumes: { ...ON_N1, 'n3/data': BLANK } }, /^n1$/],
  ['it was created in advance', { volumes: { 'n1/data': BLANK } }, /^n1$/],
  ['it was created in advance on two nodes', { volumes: { 'n1/data': BLANK, 'n2/data': BLANK } }, /^n2$/],
  ['a rejected task left it blank', { volumes: { 'n1/data': BLANK }, tasks: [refused] }, /^n3$/],
  ['a task was rejected beside its data', { volumes: ON_N1, tasks: [refused] }, /^n1$/],
  ['one node has both', { sources: ['a', 'b'], volumes: { 'n1/a': {}, 'n1/b': {}, 'n2/a': {} } }, /^n1$/],
  ['they are apart', { sources: ['a', 'b'], volumes: { 'n1/a': {}, 'n2/b': {} } },
    /^no node has all .*"a" on n1; "b" on n2/],
  ['templates name them', { sources: ['{{.Service.Name}}-{{.Task.Slot}}'], replicas: 2, volumes: { 'n1/db-2': {} } },
    /^n3 n1$/],
  ['a shared name scales up', { replicas: 3, volumes: { 'n1/data': used(1) }, tasks: [taskOf('db.1@n1')] },
    /^n1 n3 n2$/],
  ['each replica returns to its own', { replicas: 2, volumes: { 'n1/data': used(1, 'db/2'), 'n2/data': used(1) } },
    /^n2 n1$/],
  ['a replica waits for its own', { replicas: 2, volumes: { 'n1/data': used(1, 'db/2') }, n1: DOWN },
    /^n3 volume "data" is on n1/],
  ['one new replica takes a spare', { replicas: 2, volumes: ON_N1 }, /^n1 n3$/],
  ['no replica waits for a spare', { replicas: 2, volumes: ON_N1, n1: DOWN }, /^n3 n2$/],
]
for (const [name, scene, places] of scenes) test(name, t => void t.regex(placesOf(scene), places))
