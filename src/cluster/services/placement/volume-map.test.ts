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
}

/** Without volumes, the order of preference is n3, n2, n1. */
const LOAD = [taskOf('web.1@n1'), taskOf('web.2@n1'), taskOf('web.3@n2')]

function placesOf({ volumes, sources = ['data'], replicas = 1, constraints = [], tasks = [], n1 }: Scene): string {
  const mounts = sources.map(source => ({ type: 'volume' as const, source, target: `/${source}` }))
  const service = serviceOf('db', replicas, { mounts, constraints })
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

const scenes: [name: string, scene: Scene, places: RegExp][] = [
  ['no node has the volume', { volumes: {} }, /^n3$/],
  ['one node has it', { volumes: ON_N1 }, /^n1$/],
  ['its node is down', { volumes: ON_N1, n1: DOWN }, /^volume "data" is on n1, which is down; /],
  ['its node is not listed', { volumes: { 'n9/data': {} } }, /^volume "data" is on node n9, .*node rm -f n9`$/],
  ['a constraint excludes its node', { volumes: ON_N1, constraints: ['node.hostname!=n1'] }, /^n3$/],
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
