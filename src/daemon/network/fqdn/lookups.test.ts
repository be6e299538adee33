import { appendFileSync, existsSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import dnsPacket from 'dns-packet'
import { Journal } from './journal.ts'
import { type Grants, Lookups, NODE_LOOKUPS_MAX, TASK_LOOKUPS_MAX } from './lookups.ts'
import { CHANGE_INTERVAL_MS, CHANGES_BURST } from './pacer.ts'
import { elementKey } from './sets.ts'

const ADDRESS = '192.0.2.1'
const grantee = (device: string) => ({ device, addresses: ['172.18.0.2'], groups: ['g'] })
const GRANTS: Grants = { tasks: { a: grantee('a'), b: grantee('b') }, groups: { g: ['*.test'] },
  inside: ['10.0.0.0/24'] }

const response = (name: string, ttl: number, addresses = [ADDRESS]): Buffer =>
  dnsPacket.encode({ type: 'response', questions: [{ name, type: 'A' }],
    answers: addresses.map(data => ({ name, ttl, data, type: data.includes(':') ? 'AAAA' : 'A' })) })
const block = (n: number): string[] => Array.from({ length: 256 }, (_, last) => `198.18.${n}.${last}`)

function world(t: ExecutionContext) {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const path = join(directory, 'lookups')
  const kernel = { nowMs: 1, writes: 0, isFailing: false, open: new Set<string>(), elements: new Map<string, number>() }
  const start = (): Lookups => {
    const lookups = new Lookups({ path, graceMs: 10_000 }, () => {}, {
      nowMs: () => kernel.nowMs,
      pause: async ms => void (kernel.nowMs += ms),
      openDestinations: async () => new Map([['172.18.0.2', kernel.open]]),
      sets: { names: async () => [], has: () => true, close() {}, put(set, elements) {
        if (kernel.isFailing) throw new Error('no memory')
        kernel.writes += elements.length
        for (const { key, timeoutMs } of elements)
          kernel.elements.set(set + key.toString('hex'), kernel.nowMs + timeoutMs)
        return true
      } },
    })
    t.teardown(() => lookups.close())
    return lookups
  }
  /** The kinds of connections that pass. */
  const passing = (task = 'a', address = ADDRESS): string =>
    ['new', 'open'].filter(kind =>
      (kernel.elements.get(`fqdn-g-${kind}4${elementKey(task, address).toString('hex')}`) ?? 0) > kernel.nowMs
    ).join()
  const lookups = start()
  lookups.setGrants(GRANTS)
  return { directory, kernel, lookups, passing, path, start }
}

test('an address is allowed for its task, for the longest TTL of its names plus the grace period', async t => {
  const { kernel, lookups, passing } = world(t)
  await lookups.learn('a', response('long.test', 100))
  await lookups.learn('a', response('short.test', 0))
  await lookups.learn('a', response('not.allowed', 1000))
  kernel.nowMs += 110_000
  t.deepEqual([passing('a'), passing('b')], ['new,open', ''])
  kernel.nowMs += 5000
  t.is(passing(), 'open')
  t.deepEqual(lookups.currentNames('a', ADDRESS), ['not.allowed'])
})

test('repeated lookups renew the address, but seldom write', async t => {
  const { kernel, lookups, passing } = world(t)
  for (let n = 0; n < 60; n++, kernel.nowMs += 1000) await lookups.learn('a', response('zero.test', 0))
  t.deepEqual([passing(), kernel.writes], ['new,open', 20])
})

test('after a burst, only the new addresses of that task wait', async t => {
  const { kernel, lookups, passing } = world(t)
  for (const address of block(0).slice(0, CHANGES_BURST)) await lookups.learn('a', response('x.test', 5, [address]))
  await lookups.learn('a', response('x.test', 5, ['198.18.0.0']))
  await lookups.learn('a', response('not.allowed', 5))
  await lookups.learn('b', response('x.test', 5))
  t.is(kernel.nowMs, 1)
  await lookups.learn('a', response('x.test', 5))
  t.deepEqual([kernel.nowMs, passing()], [CHANGE_INTERVAL_MS, 'new,open'])
})

test('no name stands for the node, its networks or a link-local address', async t => {
  const { kernel, lookups, passing } = world(t)
  await lookups.learn('a',
    response('x.test', 5, ['10.0.0.7', '127.0.0.1', '169.254.1.1', '::1', 'fe80::1', '::ffff:a00:7']))
  t.is(kernel.writes, 0)
  await lookups.learn('a', response('x.test', 5))
  lookups.setGrants({ ...GRANTS, inside: [`${ADDRESS}/32`] })
  t.is(passing(), '')
})

test('a task that no policy selects is recorded only while it is watched, and named after its end', async t => {
  const { lookups, path } = world(t)
  lookups.setGrants({ tasks: {}, groups: {}, inside: [] })
  await lookups.learn('c', response('x.test', 5))
  t.is(lookups.nameOf('c', ADDRESS), null)
  lookups.isWatched = () => true
  await lookups.learn('c', response('x.test', 5))
  lookups.prune(() => false)
  t.deepEqual([lookups.nameOf('c', ADDRESS), lookups.currentNames('c', ADDRESS), existsSync(path)], ['x.test', [],
    false])
})

test('processes share lookups and revocations, also after an incomplete write', async t => {
  const { kernel, lookups, passing, path, start } = world(t)
  const standby = start()
  appendFileSync(path, '{"lookup":{"ta')
  await standby.learn('a', response('x.test', 5))
  kernel.elements.clear()
  lookups.fill('a', ['g'])
  t.is(passing(), 'new,open')
  lookups.setGrants({ ...GRANTS, tasks: { b: grantee('b') } })
  await standby.learn('a', response('x.test', 500))
  t.is(passing(), '')
})

test('the next lookup repairs a failed write, even without a journal', async t => {
  const { directory, kernel, lookups, passing } = world(t)
  rmSync(directory, { recursive: true })
  for (const isFailing of [true, false]) {
    kernel.isFailing = isFailing
    await lookups.learn('a', response('x.test', 5))
  }
  t.deepEqual([passing(), lookups.counts.fqdn_failed], ['new,open', 3])
})

test('at the limit of a task, unneeded addresses go first, and those in use last', async t => {
  const { kernel, lookups, passing, start } = world(t)
  await lookups.learn('a', response('used.test', 0))
  await lookups.learn('a', response('cached.test', 100, ['192.0.2.2']))
  kernel.open.add(ADDRESS)
  kernel.nowMs += 20_000
  const fill = async (name: string): Promise<void> => {
    for (let n = 0; n <= TASK_LOOKUPS_MAX / 256; n++) await lookups.learn('a', response(name, 1000, block(n)))
  }
  await fill('not.allowed')
  t.deepEqual([passing('a', '192.0.2.2'), lookups.counts.fqdn_evicted], ['new,open', 0])
  await fill('many.test')
  t.deepEqual([passing(), passing('a', '192.0.2.2'), start().nameOf('a', '192.0.2.2')], ['open', '', null])
  t.true(lookups.counts.fqdn_evicted > 0)
})

test('at the limit of the node, the largest task makes room', async t => {
  const { lookups } = world(t)
  lookups.setGrants({ tasks: {}, groups: {}, inside: [] })
  lookups.isWatched = () => true
  await lookups.learn('small', response('x.test', 0))
  const large = response('x.test', 5, block(0))
  for (let n = 0; n <= NODE_LOOKUPS_MAX / 256; n++) await lookups.learn(`t${n}`, large)
  t.deepEqual([lookups.nameOf('small', ADDRESS), lookups.nameOf('t0', '198.18.0.0')], ['x.test', null])
})

test('the journal stays small, and a reader follows its rewrites', t => {
  const path = join(world(t).directory, 'journal')
  let last = ''
  const [writer, reader] = [new Journal(path, () => [last]), new Journal<string>(path, () => [])]
  for (let n = 0; n < 40; n++) {
    writer.read()
    writer.append([last = String(n).padEnd(100_000)])
    t.is(Number(reader.read().at(-1)), n)
    t.true(statSync(path).size < 1_500_000)
  }
  for (const journal of [writer, reader]) journal.close()
})
