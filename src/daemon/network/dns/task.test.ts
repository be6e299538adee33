// What one task hears, from the octets of its question to those of the answer: names of this node's
// networks as they are at that moment, and the outside only as far as the task may ask there.
import test, { type ExecutionContext } from 'ava'
import dnsPacket from 'dns-packet'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { makeRandom } from '../../../base/prng.ts'
import { addressesIn } from '../../../cluster/dns/addresses.ts'
import { SEARCH_MEMORY_MS } from '../../../cluster/dns/search-domains.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import {
  encodeRow, type EndpointRow, type NetworkRow, TABLE_ENDPOINT, TABLE_NETWORK,
} from '../../store/records/shapes.ts'
import { type NetworkRecord, type TaskRecord } from '../../store/state.ts'
import { makeDnsCounts } from './counts.ts'
import { Directory } from '../directory/directory.ts'
import { NameDirectory } from './directory.ts'
import { Forwarder } from './forwarder.ts'
import { answersWith, FakeUpstream, type Says } from './forwarder.test-kit.ts'
import { SHORT_NAME_SILENT_WAIT_MS, SHORT_NAME_WAIT_MS, ShortNames } from './short-names.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { QUERIES_PER_SECOND_MAX, TASK_FORWARDS_MAX, TaskNames } from './task.ts'

/** No machine is so busy that an answer on its loopback takes longer. */
const BUSY_MS = 120_000
const SEARCH = ['corp.example']
const REFUSED = 5
const NXDOMAIN = 3
let lastId = 5

type World = { internal?: boolean; isFirstDead?: boolean; silent?: boolean; lan?: Says; search?: string[]; ttlSeconds?: number }

/** A node with the networks "net" (shared) and "own" (of this node alone). */
async function world(t: ExecutionContext, parts: World = {}) {
  const state = memoryState()
  state.networks.add({ id: 'own-id', name: 'own', subnet: '10.9.0.0/24' } as NetworkRecord)
  state.tasks.add({ id: 'c'.repeat(64), name: 'here', endpoints: [
    { network: 'own-id', address: '10.9.0.2', mac: '02:42:0a:09:00:02' }] } as TaskRecord)
  const records = new ClusterRecords()
  state.set({ link: { records } })
  const put = (table: string, key: string, value: NetworkRow | EndpointRow | null): void => {
    records.apply({ table, key, value: value === null ? null : encodeRow(value), hidden: false,
      stamp: 1n, writer: 'n1' })
  }
  put(TABLE_NETWORK, 'net-id', { name: 'net', subnet: '10.0.1.0/24', gateway: '10.0.1.1',
    vni: 4097, mtu: null, labels: {}, attachable: true, internal: parts.internal ?? false,
    createdAt: '' })
  const endpoint = (address: string, task: string): EndpointRow => ({ network: 'net-id', address,
    mac: '02:42:0a:00:01:02', task, taskId: 'd'.repeat(64), interface: 'eth0', promiscuous: false })
  const clock = new FakeClock(0)
  const counts = makeDnsCounts()
  const upstream = await FakeUpstream.open(parts.silent === true ? () => null
    : parts.lan ?? answersWith('192.0.2.1'))
  const dead = parts.isFirstDead === true ? [await FakeUpstream.open(() => null)] : []
  const servers = [...dead, upstream].map(({ server }) => server)
  const forwarder = new Forwarder({ clock, counts, servers: () => servers, randomId: () => 5, pending: { count: 0 },
    options: () => ({ silenceMs: BUSY_MS, isRotating: false }), timeoutMs: BUSY_MS })
  const shortNames = parts.lan && new ShortNames({ clock, servers: () => servers, randomId: () => ++lastId,
    pending: { count: 0 }, options: () => ({ silenceMs: BUSY_MS, isRotating: false }), timeoutMs: BUSY_MS })
  const learned: string[] = []
  t.teardown(() => {
    shortNames?.close()
    forwarder.close()
    for (const one of [...dead, upstream]) one.close()
  })
  const names = new TaskNames({ clock, counts, forwarder, random: makeRandom(1),
    host: { search: parts.search ?? SEARCH }, shortNames, ttlSeconds: parts.ttlSeconds,
    onForwarded: response => void learned.push(...addressesIn(response).map(({ name }) => name)),
    directory: new NameDirectory({ state, directory: new Directory(state) }) },
  { endpoints: [{ network: 'net-id' }, ...parts.internal === true ? [] : [{ network: 'own-id' }]] })
  const ask = async (name: string, type: 'A' | 'AAAA' = 'A') => {
    const octets = await names.answer(dnsPacket.encode({ id: 7, questions: [{ name, type }] }),
      false)
    return octets === null ? null : { rcode: octets[3]! & 0xf,
      data: (dnsPacket.decode(octets).answers ?? []).map(one => 'data' in one ? one.data : '') }
  }
  return { ask, clock, counts, endpoint, forwarder, learned, names, put, state, upstream }
}

test('a row is a name at once, and is none any more when it is gone', async t => {
  const { ask, endpoint, put } = await world(t)
  t.like(await ask('web'), { rcode: NXDOMAIN })
  put(TABLE_ENDPOINT, 'n2/1', endpoint('10.0.1.9', 'web'))
  t.like(await ask('web'), { rcode: 0, data: ['10.0.1.9'] })
  t.like(await ask('web.net'), { rcode: 0, data: ['10.0.1.9'] })
  put(TABLE_ENDPOINT, 'n2/1', endpoint('10.0.1.10', 'web'))
  t.like(await ask('web'), { data: ['10.0.1.10'] })
  put(TABLE_ENDPOINT, 'n2/1', null)
  t.like(await ask('web'), { rcode: NXDOMAIN, data: [] })
})

test('a row of a network that cannot be read takes no name from others', async t => {
  const { ask, put } = await world(t)
  put(TABLE_NETWORK, 'bad-id', { name: 'bad', subnet: '10.0.300.0/24', gateway: '10.0.1.1',
    vni: 4098, mtu: null, labels: {}, attachable: true, internal: false, createdAt: '' })
  t.like(await ask('here'), { rcode: 0, data: ['10.9.0.2'] })
  t.like(await ask('nobody.bad'), { rcode: 0 })
})

test('networks of this node alone have names, too', async t => {
  const { ask, counts } = await world(t)
  t.like(await ask('here'), { rcode: 0, data: ['10.9.0.2'] })
  t.like(await ask('here.own'), { rcode: 0, data: ['10.9.0.2'] })
  t.is(counts.own, 2)
})

test('other names come from outside', async t => {
  const { ask, counts } = await world(t)
  t.like(await ask('example.com'), { rcode: 0, data: ['192.0.2.1'] })
  t.is(counts.forwarded, 1)
})

test('a name of ours with a search domain does not leave, unless it is asked for by itself',
  async t => {
    const { ask, clock, endpoint, put, upstream } = await world(t)
    put(TABLE_ENDPOINT, 'n2/1', endpoint('10.0.1.9', 'web'))
    t.like(await ask('web', 'AAAA'), { rcode: 0, data: [] })
    t.like(await ask('web.corp.example', 'AAAA'), { rcode: NXDOMAIN })
    t.is(upstream.asked.length, 0)
    clock.advance(SEARCH_MEMORY_MS + 1)
    t.like(await ask('web.corp.example'), { rcode: 0, data: ['192.0.2.1'] })
    await ask('unknown')
    t.like(await ask('unknown.corp.example'), { rcode: 0, data: ['192.0.2.1'] })
  })

test('where all networks are internal, nothing is asked outside', async t => {
  const { ask, counts, endpoint, put, upstream } = await world(t, { internal: true })
  put(TABLE_ENDPOINT, 'n2/1', endpoint('10.0.1.9', 'web'))
  t.like(await ask('example.com'), { rcode: NXDOMAIN })
  t.like(await ask('web'), { rcode: 0, data: ['10.0.1.9'] })
  t.is(counts.internal, 1)
  t.is(upstream.asked.length, 0)
})

/** A router that has an IPv4 address for these names. */
const router = (...known: string[]): Says => asked => !known.includes(asked.name) ? { flags: NXDOMAIN }
  : asked.type === 'A' ? answersWith('192.168.1.5')(asked) : {}

test('a short name is found with the first search domain that has it, and policies learn the whole name', async t => {
  const { ask, learned, upstream } = await world(t, { lan: router('nas.lan', 'nas.home', 'nas'),
    search: ['corp.example', 'Lan.', 'home'] })
  t.like(await ask('nas'), { rcode: 0, data: ['nas.lan', '192.168.1.5'] })
  t.deepEqual(upstream.asked.map(({ name }) => name), ['nas.corp.example', 'nas.lan'])
  t.deepEqual(await ask('nas', 'AAAA'), { rcode: 0, data: [] })
  t.deepEqual(learned, ['nas.lan'])
})

test('a private server gets the label alone, also after a domain that has no addresses', async t => {
  const { ask } = await world(t, { lan: asked => asked.name.includes('.') ? {} : router('nas')(asked) })
  t.deepEqual(await ask('nas'), { rcode: 0, data: ['192.168.1.5'] })
  t.like(await ask('printer'), { rcode: NXDOMAIN })
})

test('only servers with a private address get a label alone', t => {
  const isAsked = (address: string) => new ShortNames({ servers: () => [{ address, port: 53 }] }).hasPrivateServer
  for (const one of ['192.168.1.1', '127.0.0.53', '100.100.100.100', 'fd00::1', 'fe80::1%eth0']) t.true(isAsked(one), one)
  for (const one of ['198.51.100.8', '172.32.0.1', '2001:db8::53']) t.false(isAsked(one), one)
})

test('a name in another network hides no host of the LAN, even if that network is named like the domain', async t => {
  const { ask, endpoint, put } = await world(t, { lan: router('node1.lan'), search: ['lan'] })
  put(TABLE_NETWORK, 'far-id', { name: 'lan', subnet: '10.0.2.0/24', gateway: '10.0.2.1',
    vni: 4098, mtu: null, labels: {}, attachable: true, internal: false, createdAt: '' })
  put(TABLE_ENDPOINT, 'n2/1', { ...endpoint('10.0.2.9', 'node1'), network: 'far-id' })
  t.like(await ask('node1'), { rcode: 0, data: ['node1.lan', '192.168.1.5'] })
  t.like(await ask('node1.lan'), { rcode: 0, data: ['192.168.1.5'] })
})

test('the names of a stopped container stay in its networks until it is removed', async t => {
  const { ask, clock, state, upstream } = await world(t, { lan: answersWith('192.168.1.5'), search: ['lan.'] })
  const stopped = (name: string, network: string) => ({ id: name, name, hostname: `${name}-host.example`, endpoints: [],
    container: { networks: [{ network, aliases: [`${name}-Alias`, 'shop.example.com'] }] } })
  for (const [name, network] of [['a', 'own-id'], ['b', 'net-id'], ['c', 'far-id']]) state.tasks.add(stopped(name, network))
  for (const name of ['a', 'a-alias', 'a-host', 'a.own', 'b', 'b-alias', 'b.lan']) {
    t.like(await ask(name), { rcode: NXDOMAIN }, name)
  }
  t.deepEqual(upstream.asked, [])
  clock.advance(SEARCH_MEMORY_MS + 1)
  state.tasks.delete(state.tasks.get('a'))
  for (const name of ['a', 'c', 'shop.example.com']) t.like(await ask(name), { rcode: 0 }, name)
})

test('a short name is found by the second server if the first is dead', async t => {
  const { ask, clock } = await world(t, { lan: router('nas.lan'), search: ['lan'], isFirstDead: true })
  const asked = ask('nas')
  clock.advance(SHORT_NAME_WAIT_MS)
  t.like(await asked, { rcode: 0, data: ['nas.lan', '192.168.1.5'] })
})

test('no name of its networks is searched for in the LAN, and no name at all from an internal network', async t => {
  const open = await world(t, { lan: answersWith('192.168.1.5'), search: ['lan'] })
  t.deepEqual(await open.ask('here', 'AAAA'), { rcode: 0, data: [] })
  t.like(await open.ask('0123456789ab'), { rcode: NXDOMAIN })
  const closed = await world(t, { lan: answersWith('192.168.1.5'), internal: true })
  t.like(await closed.ask('nas'), { rcode: NXDOMAIN })
  t.deepEqual([open.upstream.asked, closed.upstream.asked], [[], []])
})

test('a missing name fails fast while upstream is silent, and counts as no failure', async t => {
  const { ask, clock, counts } = await world(t, { lan: () => null })
  for (const waitMs of [SHORT_NAME_WAIT_MS, SHORT_NAME_SILENT_WAIT_MS]) {
    const asked = ask('db')
    clock.advance(waitMs)
    t.like(await asked, { rcode: NXDOMAIN })
  }
  t.like(counts, { servfail: 0, upstream_late: 0, upstream_failed: 0 })
})

test('the TTL of cluster names can be set', async t => {
  for (const [ttlSeconds, ttl] of [[undefined, 600], [5, 5], [0, 0]]) {
    const { names } = await world(t, { ttlSeconds })
    const reply = await names.answer(dnsPacket.encode({ questions: [{ name: 'here', type: 'A' }] }), false)
    t.like(dnsPacket.decode(reply!).answers, [{ ttl }])
  }
})

test('one task asks not for more than its share', async t => {
  const { ask, clock, counts } = await world(t)
  for (let n = 0; n < QUERIES_PER_SECOND_MAX; n++) void ask('web')
  t.is(await ask('web'), null)
  t.is(counts.limited, 1)
  clock.advance(1000)
  t.like(await ask('web'), { rcode: NXDOMAIN })
})

test('nor does it wait for more outside', async t => {
  const { ask, counts, forwarder } = await world(t, { silent: true })
  const waiting = Array.from({ length: TASK_FORWARDS_MAX }, () => ask('example.com'))
  t.like(await ask('example.com'), { rcode: REFUSED })
  t.is(counts.task_forwards_full, 1)
  forwarder.close()
  await Promise.all(waiting)
})

const strange: [what: string, octets: Buffer, rcode: number | null][] = [
  ['half a header', Buffer.from('too short'), null],
  ['no question', Buffer.from('123400000000000000000000', 'hex'), 1],
  ['another class', dnsPacket.encode({ id: 1,
    questions: [{ name: 'web', type: 'A', class: 'CH' }] }), REFUSED],
]
for (const [what, octets, rcode] of strange) {
  test(`what is no question for us: ${what}`, async t => {
    const { names } = await world(t)
    const reply = await names.answer(octets, false)
    t.is(reply === null ? null : reply[3]! & 0xf, rcode)
  })
}
