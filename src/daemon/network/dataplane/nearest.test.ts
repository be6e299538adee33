// Which tasks of a service with `nearest` get the new connections of a node, as the rows of the cluster change.
import test from 'ava'
import { makeRandom, pick } from '../../../base/prng.ts'
import { describeNetwork, fakeTap, TestNode } from './node.test-kit.ts'

const SEED = Number(process.env['TAPMESH_SEED'] ?? 1)
const VNI = 4097
const VIP = '10.0.1.100'
/** Task N runs on the Nth node, at 10.0.1.1N. */
const NODES = ['me', 'n2', 'n3', 'n4']

function cluster(nearest: string, weights = {}) {
  const node = new TestNode().join()
  const label = (id: string, zone?: string): void =>
    node.put('node-spec', id, { availability: 'active', labels: { zone } })
  const task = (n: number, state: string): void => node.task(`${NODES[n - 1]}/t${n}`, 'web', String(n), state, `c${n}`)
  node.network('red', VNI)
  node.service('web', { networks: [{ id: 'red', aliases: [] }], nearest, identity: { id: '0'.repeat(16), level: 7 } }, {
    weights,
  })
  node.put('lease', 'red/vip/web', { address: VIP })
  node.run(101, 0, 'red', '10.0.1.11', { id: 'c1' })
  node.state.taps.set(101, fakeTap())
  for (const [index, id] of NODES.entries()) {
    node.node(id, `192.168.56.1${index + 1}`)
    if (index > 0) node.endpoint(`${id}/1`, 'red', `10.0.1.1${index + 1}`, { taskId: `c${index + 1}` })
    task(index + 1, 'running')
  }
  /** The numbers of the tasks in the packet worker's round. */
  const chosen = (): number[] =>
    [...describeNetwork(node.tables, VNI, [VIP]).byAddress[0].matchAll(/10\.0\.1\.1(\d)/g)].map(([, n]) => Number(n))
  return { chosen, label, node, task }
}

test('the own task comes first, then the zone, then any', t => {
  const { chosen, label, task } = cluster('node.labels.zone')
  for (const [index, zone] of ['a', 'a', 'b', 'b'].entries()) label(NODES[index], zone)
  t.deepEqual(chosen(), [1])
  task(1, 'draining')
  t.deepEqual(chosen(), [2])
  task(2, 'failed')
  t.deepEqual(chosen(), [3, 4])
  task(1, 'running')
  t.deepEqual(chosen(), [1])
})

test('the labels of both nodes count, and nodes without the label share no zone', t => {
  const { chosen, label, task } = cluster('node.labels.zone')
  task(1, 'draining')
  label('n2', 'a')
  label('n3', 'b')
  t.deepEqual(chosen(), [2, 3, 4])
  label('me', 'b')
  t.deepEqual(chosen(), [3])
  label('n4', 'b')
  t.deepEqual(chosen(), [3, 4])
  label('me', '')
  label('n4', '')
  t.deepEqual(chosen(), [2, 3, 4])
})

for (const nearest of ['node', 'node.labels.constructor']) {
  test(`${nearest} has no zones, and passes over a task with weight 0`, t => {
    const { chosen, label } = cluster(nearest, { 1: 0 })
    label('me', 'a')
    label('n2', 'a')
    t.deepEqual(chosen(), [2, 3, 4])
  })
}

test('a doubtful node is the last resort, and one that is down is not used', async t => {
  const { chosen, label, node, task } = cluster('node.labels.zone')
  const { doubtful } = node.state.link.records
  task(1, 'draining')
  label('me', 'a')
  label('n2', 'a')
  t.deepEqual(chosen(), [2])
  await Promise.resolve()
  const { generation } = node.publisher
  doubtful.set('n2', true)
  await Promise.resolve()
  t.is(node.publisher.generation, generation + 1, 'it is published without a change of the rows')
  t.deepEqual(chosen(), [3, 4])
  for (const name of ['n3', 'n4']) doubtful.set(name, true)
  t.deepEqual(chosen(), [2, 3, 4])
  doubtful.clear()
  t.deepEqual(chosen(), [2])
  node.node('n2', '192.168.56.12', {}, { hidden: true })
  t.deepEqual(chosen(), [3, 4])
})

test(`after every random change, the tables agree with the definition: TAPMESH_SEED=${SEED}`, t => {
  const random = makeRandom(SEED)
  const { chosen, label, node, task } = cluster('node.labels.zone')
  const facts = NODES.map((id, index) => ({ id, n: index + 1, zone: '', isReady: true, isDoubtful: false }))
  const [own] = facts
  for (let step = 0; step < 500; step++) {
    const one = facts[pick(random, facts.length)]
    const change = pick(random, 3)
    if (change === 0) {
      one.zone = ['', 'a', 'b'][pick(random, 3)]
      label(one.id, one.zone || undefined)
    } else if (change === 1 || one === own) {
      one.isReady = pick(random, 4) < (one === own ? 1 : 3)
      task(one.n, one.isReady ? 'running' : 'draining')
    } else {
      one.isDoubtful = pick(random, 3) === 0
      node.state.link.records.doubtful.put(one.id, one.isDoubtful || undefined)
    }
    const ready = facts.filter(({ isReady }) => isReady)
    const heard = ready.filter(({ isDoubtful }) => !isDoubtful)
    const groups = [heard.filter(fact => fact === own), heard.filter(({ zone }) => zone && zone === own.zone), heard,
      ready]
    t.deepEqual(chosen(), groups.find(group => group.length > 0)?.map(({ n }) => n) ?? [], `step ${step}`)
  }
})
