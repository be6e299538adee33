// The marks of virtual services, the numbers of their backends, and the limits of the tables.
import test from 'ava'
import { formatIpv4 } from '../../base/text.ts'
import { WatchedMap } from '../../base/watched-map.ts'
import { BACKENDS_MAX } from '../../path/conntrack/memory.ts'
import { PUBLISHED_MAX } from '../../path/fib/published.ts'
import type { PublishedRow, ServiceRow } from '../../path/fib/rows.ts'
import { SERVICES_MAX } from '../../path/fib/services.ts'
import type { PlacedNetwork } from './networks.ts'
import { ServiceRows } from './services.ts'
import type { Backend, VirtualService } from './values.ts'

const backend = (host: number, weight = 1): Backend => ({ address: formatIpv4(0x0a000100 + host), weight })
const port = (number: number): PublishedRow => ({ protocol: 6, port: number, target: 80, isPreserving: false })

function bench() {
  const services = new WatchedMap<VirtualService>()
  const networks = new WatchedMap<PlacedNetwork>()
  networks.set('net', { index: 0, vni: 1, strict: true, isIngress: false, isSealed: false })
  const rows = new Map<number, ServiceRow>()
  const writer = new ServiceRows(services, networks, {
    setService: (mark, row) => row === null ? rows.delete(mark) : rows.set(mark, row),
  })
  /** Sets or deletes a service, and returns its row. */
  const set = (key: string, given: Partial<VirtualService> | null = {}): ServiceRow | undefined => {
    if (given === null) services.delete(key)
    else services.set(key, { network: 'net', vip: '10.0.1.100', scheduler: 'rr', backends: [], ...given })
    writer.update()
    return rows.get(writer.placed.get(key)?.row.mark ?? 0)
  }
  return { rows, set, writer }
}

test('marks start at 0x100, stay with their service, and are not used again', t => {
  const { set, writer } = bench()
  const marks = (): number[] => Array.from(writer.placed.values(), ({ mark }) => mark)
  set('a')
  set('b')
  t.deepEqual(marks(), [256, 257])
  set('b', null)
  set('a')
  set('c')
  t.deepEqual(marks(), [256, 258])
})

test('the marks in the tables do not depend on the order of the services', t => {
  const [before, after] = [bench(), bench()]
  const marks = ['a', 'b'].map(key => before.set(key)!.mark)
  t.deepEqual(['b', 'a'].map(key => after.set(key)!.mark).toReversed(), marks)
  t.not(marks[0], marks[1])
})

test('a backend keeps its number, and gets a new one when it returns', t => {
  const { set } = bench()
  const ids = (...hosts: number[]): number[] =>
    set('a', { backends: hosts.map(host => backend(host)) })!.backends.map(({ id }) => id)
  t.deepEqual([ids(3, 4), ids(4), ids(3, 4)], [[0, 1], [1], [2, 1]])
})

test('backends with one address are one, with the highest weight', t => {
  const { backends } = bench().set('a', { backends: [backend(3, 0), backend(4), backend(3, 5), backend(3, 2)] })!
  t.deepEqual(backends.map(({ address, weight }) => [formatIpv4(address), weight]), [['10.0.1.3', 5], ['10.0.1.4', 1]])
})

test('when all numbers have been used, those that have been free longest are used again', t => {
  const { rows, set, writer } = bench()
  const many = (from: number, length: number): Backend[] => Array.from({ length }, (_, n) => backend((from << 24) + n))
  const ids = (from: number, count: number): number[] =>
    set('a', { backends: many(from, count) })!.backends.map(({ id }) => id)
  t.is(ids(1, BACKENDS_MAX - 1).length, BACKENDS_MAX - 1)
  t.deepEqual(ids(2, 3), [BACKENDS_MAX - 1, 0, 1])
  t.is(writer.leftOut, 0)
  t.is(ids(3, BACKENDS_MAX + 2).length, BACKENDS_MAX)
  set('b', { backends: many(4, 1) })
  t.is(writer.leftOut, 3)
  set('a', null)
  t.deepEqual(Array.from(rows.values(), ({ backends }) => backends.length), [1], 'the omitted backend gets the space')
  t.is(writer.leftOut, 0)
})

test('a service for which there is no space is left out until there is', t => {
  const { rows, set, writer } = bench()
  for (let n = 0; n <= SERVICES_MAX; n++) set(String(n))
  t.deepEqual([rows.size, writer.leftOut], [SERVICES_MAX, 1])
  set('0', null)
  t.deepEqual([rows.size, writer.leftOut], [SERVICES_MAX, 0])
})

test('published ports for which there is no space are left out, and counted', t => {
  const { rows, set, writer } = bench()
  const published = Array.from({ length: PUBLISHED_MAX + 3 }, (_, n) => port(n + 1))
  t.deepEqual([set('a', { published })!.published!.length, writer.leftOut], [PUBLISHED_MAX, 3])
  set('a', null)
  t.deepEqual([rows.size, writer.leftOut], [0, 0])
})

test('a service without a VIP has its published ports only while it has a backend', t => {
  const { set } = bench()
  const published = [port(80)]
  t.deepEqual(set('a', { vip: null, published })!.published, [])
  t.deepEqual(set('a', { vip: null, published, backends: [backend(3)] })!.published, published)
  t.deepEqual(set('a', { published })!.published, published)
})
