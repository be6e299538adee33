// Services of the directory as rows of the packet path.
import test from 'ava'
import { parseIpv4 } from '../../../base/text.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import type { DirectoryService, DirectoryTask } from '../../../cluster/services/directory.ts'
import type { PublishedPort } from '../../../cluster/services/rows.ts'
import type { PlacedNetwork } from '../../../overlay/forwarding/networks.ts'
import { ServiceRows } from '../../../overlay/forwarding/services.ts'
import type { VirtualService } from '../../../overlay/forwarding/values.ts'
import type { ServiceRow } from '../../../path/fib/rows.ts'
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
  const values = new WatchedMap<VirtualService>()
  const writer = new ServiceRows(values, networks,
    { setService: (mark, row) => row === null ? rows.delete(mark) : rows.set(mark, row) })
  const balancing = new Balancing(services, { services: values, placedNetworks: networks, placedServices: writer.placed })
  /** Sets or deletes a service, and returns all rows. */
  const set = (id: string, given: Partial<DirectoryService> | null = {}, network = 'net'): ServiceRow[] => {
    if (given === null) services.delete(`${network}/${id}`)
    else {
      services.set(`${network}/${id}`, { id, network, name: id, scheduler: 'wrr', weights: {}, ports: [],
        vip: '10.0.1.100', tasks: [], isRemoved: false, ...given })
    }
    balancing.update('n1')
    writer.update()
    return [...rows.values()]
  }
  return { balancing, set }
}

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

test('a service has the mark in the tables that earlier releases gave it, so their flows continue', t => {
  const { set } = bench()
  set('a')
  const rows = set('a', { ports: [port(80, { mode: 'host' })], tasks: [task('1')] }, 'in')
  t.deepEqual(rows.map(({ mark }) => mark), [391029662, 910867531])
})
