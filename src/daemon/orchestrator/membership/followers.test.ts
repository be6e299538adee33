import { setImmediate as turn } from 'node:timers/promises'
import test from 'ava'
import { LimitError } from '../../../base/errors.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { EVERY_SECOND } from '../../../base/loop.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { nextTurn } from '../../../base/next-turn.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { put, putNode, putService, putTask, recordsOf } from '../../store/records/records.test-kit.ts'
import { daemonFollowers, Followers, where } from './followers.ts'

function partsOf() {
  const errors: string[] = []
  return withLoops({ clock: new FakeClock(), errors, log: { info() {}, error: ({ err }) => errors.push(err.message) } })
}

test('a follower runs once for the changes of a turn, and only for its inputs', async t => {
  const rows = new WatchedMap<number>()
  const runs: string[] = []
  const followers = new Followers({} as ClusterLink, [
    { follow: () => runs.push('always') },
    { follow: () => runs.push('any'), inputs: () => [rows] },
    { follow: () => runs.push('b'), inputs: () => [where(rows, key => key === 'b')] },
  ], partsOf())
  const runsAfter = async (change: () => void): Promise<string[]> => {
    change()
    await turn()
    return runs.splice(0)
  }
  t.deepEqual(await runsAfter(() => followers.start()), ['always', 'any', 'b'])
  t.deepEqual(await runsAfter(() => rows.set('a', 1).set('a', 2)), ['always', 'any'])
  t.deepEqual(await runsAfter(() => rows.set('b', 1)), ['always', 'any', 'b'])
  t.deepEqual(await runsAfter(() => followers.schedule()), ['always'])
  t.deepEqual(await runsAfter(() => {
    rows.set('b', 2)
    followers.stop()
    followers.schedule()
  }), [])
})

test('a start after the stop does nothing', async t => {
  const rows = new WatchedMap<number>()
  let runs = 0
  const followers = new Followers({} as ClusterLink, [{ follow: () => runs++, inputs: () => [rows] }], partsOf())
  followers.stop()
  followers.start()
  rows.set('a', 1)
  await turn()
  t.is(runs, 0)
})

test('a follower whose write is refused is logged once and retried, and the others still run', async t => {
  const parts = partsOf()
  const runs: string[] = []
  const write = () => {
    if (runs.push('writer') < 4) throw new LimitError('full')
  }
  const followers = new Followers({} as ClusterLink,
    [{ follow: write, inputs: () => [] }, { follow: () => runs.push('next'), inputs: () => [] }], parts)
  followers.start()
  t.like(parts.loops.faults(), [{ error: { message: 'full' } }])
  for (let count = 0; count < 5; count += 1) {
    parts.clock.advance(EVERY_SECOND.firstMs)
    await nextTurn()
  }
  t.deepEqual([runs, parts.errors], [['writer', 'next', 'writer', 'writer'], ['full']])
  t.deepEqual(parts.loops.faults(), [])
})

test('any other error of a follower is not caught', t => {
  const followers = new Followers({} as ClusterLink, [{ follow: () => JSON.parse('') }], partsOf())
  t.throws(() => followers.start(), { instanceOf: SyntaxError })
})

test('each part of the daemon runs for the rows that concern it on this node', async t => {
  const records = recordsOf({}, {})
  const runs = new Set<string>()
  const part = (name: string) => ({ follow: () => runs.add(name), followReplica() {} })
  const [networks, published] = [new WatchedMap(), new WatchedMap()]
  const parts = Object.fromEntries(['volumes', 'subnets', 'ports', 'floating', 'ingress', 'keeper']
    .map(name => [name, part(name)]))
  const always = { follow() {} }
  const followers = new Followers({ nodeId: 'n1', records },
    daemonFollowers({ ...parts, leases: always, agent: always, networks, published }), partsOf())
  followers.start()
  t.is(runs.size, 6)
  const { facts } = records
  const service = (ports: object[]) => ({ id: 'web', spec: specOf('web', 1, {}, { ports }) })
  const putTasks = (node: string) => () => putTask(records, `web.1@${node}`, 't')
  for (const [change, expected] of [
    [() => putNode(records, 'n1', { version: '2' }), 'volumes floating keeper'],
    [() => putNode(records, 'n2', { version: '2' }), 'floating'],
    [() => put(records, 'volume', 'n1/data', { uses: {} }), 'volumes'],
    [() => put(records, 'volume', 'n2/data', { uses: {} }), ''],
    [() => put(records, 'volume', 'n9/data', { uses: {} }), 'volumes'],
    [() => networks.set('net', {}), 'subnets ingress'],
    [() => published.set('80', {}), 'ingress'],
    [() => records.leases.set('net/node/n2', {}), ''],
    [() => records.leases.set('net/node/n1', {}), 'ingress'],
    [() => putService(records, 'db'), ''],
    [() => records.services.set('db', { ...records.services.get('db'), pins: [] }), 'keeper'],
    [() => facts.services.set('web', service([{ published: 80, target: 80, protocol: 'tcp', mode: 'ingress' }])), 'ingress'],
    [putTasks('n1'), ''],
    [() => records.floating.set('192.0.2.9', {}), 'floating ingress'],
    [() => putService(records, 'cache'), 'floating'],
    [() => put(records, 'task', 'n1/t', null), 'floating'],
    [putTasks('n2'), ''],
    [() => records.closedTunnels.set('node2', true), 'floating'],
    [putTasks('n3'), 'floating'],
  ]) {
    runs.clear()
    change()
    await turn()
    t.is([...runs].join(' '), expected, String(change))
  }
  followers.stop()
})
