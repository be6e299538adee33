// Services of the directory as rows of the packet path: marks and numbers stay with whom they are.
import test from 'ava'
import { formatIpv4, parseIpv4 } from '../../../base/text.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import type { DirectoryService, DirectoryTask } from '../../../cluster/services/directory.ts'
import type { PublishedPort } from '../../../cluster/services/rows.ts'
import { BACKENDS_MAX } from '../../../path/conntrack/memory.ts'
import { PUBLISHED_MAX } from '../../../path/fib/published.ts'
import type { ServiceRow } from '../../../path/fib/rows.ts'
import { SERVICES_MAX } from '../../../path/fib/services.ts'
import type { PlacedNetwork } from '../endpoints/placed-network.ts'
import { Balancing } from './services.ts'

function task(slot: string, over: Partial<DirectoryTask> = {}): DirectoryTask {
  return { name: `web.${slot}`, hostname: 'h', node: 'n1', slot, address: `10.0.1.${slot}`, isTaking: true, ...over }
}

function port(published: number, over: Partial<PublishedPort> = {}): PublishedPort {
  return { mode: 'ingress', protocol: 'tcp', published, target: 80, source: 'node', ...over }
}

function bench() {
  const services = new WatchedMap<DirectoryService>()
  const networks = new WatchedMap<PlacedNetwork>()
  for (const [index, id] of ['net', 'other', 'in'].entries()) networks.set(id, { index, isIngress: id === 'in' })
  const rows = new Map<number, ServiceRow>()
  const balancing = new Balancing(services, networks,
    { setService: (mark, row) => row === null ? rows.delete(mark) : rows.set(mark, row) })
  /** Sets or deletes a service, and returns all rows. */
  const set = (id: string, given: Partial<DirectoryService> | null = {}, network = 'net'): ServiceRow[] => {
    if (given === null) services.delete(`${network}/${id}`)
    else {
      services.set(`${network}/${id}`, { id, network, name: id, scheduler: 'wrr', weights: {}, ports: [],
        vip: '10.0.1.100', tasks: [], isRemoved: false, ...given })
    }
    balancing.update('n1')
    return rows.size > 100 ? [] : [...rows.values()]
  }
  return { balancing, rows, set }
}

test('marks begin at 0x100, one for each service in each network, and are not given again', t => {
  const { balancing, set } = bench()
  set('a')
  set('a', {}, 'other')
  t.deepEqual(balancing.all.map(({ mark }) => mark), [256, 257])
  set('a', null, 'other')
  set('a')
  set('b')
  t.deepEqual(balancing.all.map(({ mark }) => mark), [256, 258])
})

test('the marks in the tables do not depend on the order in which a daemon learns of the services', t => {
  const [before, after] = [bench(), bench()]
  before.set('a')
  after.set('b')
  const marks = before.set('b').map(({ mark }) => mark)
  t.deepEqual(after.set('a').map(({ mark }) => mark).toReversed(), marks)
  t.not(marks[0], marks[1])
})

test('a backend has its number for as long as it is there', t => {
  const { set } = bench()
  const ids = (...tasks: DirectoryTask[]) => set('a', { tasks })[0]!.backends.map(({ id }) => id)
  t.deepEqual(ids(task('3'), task('4')), [0, 1])
  t.deepEqual(ids(task('4')), [1])
  t.deepEqual(ids(task('3'), task('4')), [2, 1], 'it was gone: its flows are not those of now')
})

test('when all numbers were given, those that rest longest are given again', t => {
  const { balancing, set } = bench()
  const tasks = (from: number, count: number) =>
    Array.from({ length: count }, (_, n) => task('1', { address: formatIpv4((from << 24) + n) }))
  const ids = (from: number, count: number) => set('a', { tasks: tasks(from, count) })[0]!.backends.map(({ id }) => id)
  t.is(ids(1, BACKENDS_MAX - 1).length, BACKENDS_MAX - 1)
  t.deepEqual(ids(2, 3), [BACKENDS_MAX - 1, 0, 1])
  t.is(balancing.leftOut, 0)
  t.is(ids(3, BACKENDS_MAX + 2).length, BACKENDS_MAX)
  set('b', { tasks: tasks(4, 1) })
  t.is(balancing.leftOut, 3)
  t.is(set('a', null)[0]!.backends.length, 1, 'a backend that was left out gets the room')
  t.is(balancing.leftOut, 0)
})

test('a service for which there is no room is left out until there is', t => {
  const { balancing, rows, set } = bench()
  for (let n = 0; n <= SERVICES_MAX; n++) set(String(n))
  t.deepEqual([rows.size, balancing.leftOut], [SERVICES_MAX, 1])
  set('0', null)
  t.deepEqual([rows.size, balancing.leftOut], [SERVICES_MAX, 0])
})

test('published ports for which there is no room are left out, and counted', t => {
  const { balancing, set } = bench()
  const ports = Array.from({ length: PUBLISHED_MAX + 3 }, (_, n) => port(n + 1))
  t.is(set('a', { ports }, 'in')[0]!.published!.length, PUBLISHED_MAX)
  t.is(balancing.leftOut, 3)
  t.deepEqual([set('a', {}, 'in'), balancing.leftOut], [[], 0])
})

test('weights come by slot, and who does not take connections has none', t => {
  const [row] = bench().set('a', { weights: { 1: 5, 2: 7 },
    tasks: [task('1'), task('2', { isTaking: false }), task('3')] })
  t.deepEqual(row!.backends.map(({ weight }) => weight), [5, 0, 1])
  t.like(row, { scheduler: 'wrr', network: 0, address: parseIpv4('10.0.1.100') })
})

test('without VIP, or in a network that this node does not have, nothing is balanced', t => {
  const { balancing, set } = bench()
  t.deepEqual([set('a', { vip: null }), set('a', {}, 'elsewhere'), balancing.all], [[], [], []])
})

test('each address of a published port has its own row', t => {
  const ports = [port(81), port(80, { hostIp: '10.1.0.1' }), port(80, { hostIp: '127.0.0.1' })]
  t.deepEqual(bench().set('a', { ports }, 'in')[0]!.published!.map(({ address }) => address),
    [0, parseIpv4('10.1.0.1'), parseIpv4('127.0.0.1')])
})

test('a port of mode host is published only while a task is here, and each change is reported once', t => {
  const { balancing, set } = bench()
  const reported: unknown[] = []
  balancing.published.watch((_, after) => reported.push(after?.service))
  const ports = [port(80, { mode: 'host' })]
  const elsewhere = task('1', { node: 'n2' })
  for (const tasks of [[elsewhere], [elsewhere, task('2')], [task('2'), task('3')], []]) {
    set('a', { ports, tasks }, 'in')
  }
  t.deepEqual(reported, ['a', undefined])
})
