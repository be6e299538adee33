// Names that are asked outside: of the servers in their order, once for all who ask the same,
// believed only when they fit, kept for their time, and never for longer than four seconds.
import test, { type ExecutionContext } from 'ava'
import dnsPacket from 'dns-packet'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { stopTime, untilReal } from '../../../base/virtual-time.test-kit.ts'
import { type Query, RCODES, readQuery } from '../../../cluster/dns/message.ts'
import { makeDnsCounts } from './counts.ts'
import { FORWARDS_MAX, Forwarder, type Way } from './forwarder.ts'
import {
  answersWith, FakeUpstream, NXDOMAIN, REFUSED, type Says, SERVFAIL,
} from './forwarder.test-kit.ts'
import { SUSPECT_SILENCE_MS } from './patience.ts'
import type { NameServer } from './upstream.ts'

const UDP: Way = { isTcp: false, limitOctets: 512 }
const TCP: Way = { isTcp: true, limitOctets: 65_535 }

function queryFor(name: string, type: 'A' | 'AAAA' = 'A', id = 1): Query {
  const reading = readQuery(dnsPacket.encode({ id, flags: dnsPacket.RECURSION_DESIRED,
    questions: [{ name, type }] }))
  if (reading.kind !== 'query') throw new Error('no query')
  return reading.query
}

/** No machine is so busy that an answer on its loopback takes longer. */
const BUSY_MS = 120_000

async function world(t: ExecutionContext, ...says: Says[]) {
  const upstreams = await Promise.all(says.map(one => FakeUpstream.open(one)))
  const clock = new FakeClock(0)
  const counts = makeDnsCounts()
  let servers: NameServer[] = upstreams.map(({ server }) => server)
  let ids = 0
  const options = { silenceMs: BUSY_MS, isRotating: false }
  const parts = { clock, counts, servers: () => servers, options: () => options,
    pending: { count: 0 }, randomId: () => ++ids, timeoutMs: BUSY_MS }
  const forwarder = new Forwarder(parts)
  t.teardown(() => {
    forwarder.close()
    for (const one of upstreams) one.close()
  })
  const steps: string[] = []
  const ask = async (name: string, way = UDP, below: string | null = null, id = 1) => {
    const octets = await forwarder.forward(queryFor(name, 'A', id), below, way,
      step => steps.push(step))
    const { answers = [], id: theirs } = dnsPacket.decode(octets)
    return { id: theirs, rcode: octets[3]! & 0xf, isCut: (octets[2]! & 2) !== 0,
      data: answers.map(one => 'data' in one ? one.data : ''),
      ttl: answers.map(one => 'ttl' in one ? one.ttl : 0) }
  }
  return { ask, clock, counts, forwarder, options, parts, steps, upstreams,
    useServers: (fresh: NameServer[]) => { servers = fresh } }
}

test('an answer comes with the id of the question, and of the server with another', async t => {
  const { ask, upstreams } = await world(t, answersWith('192.0.2.1'))
  t.like(await ask('example.com', UDP, null, 77), { id: 77, rcode: 0, data: ['192.0.2.1'] })
  t.is(upstreams[0]!.asked[0]!.id, 1)
})

test('the port is another one for each question', async t => {
  const { ask, upstreams } = await world(t, answersWith('192.0.2.1'))
  for (let n = 0; n < 8; n++) await ask(`n${n}.example`)
  t.true(new Set(upstreams[0]!.asked.map(({ port }) => port)).size > 4)
})

const races: [what: string, says: Says[], rcode: number, data: string[]][] = [
  ['one is silent', [() => null, answersWith('192.0.2.2')], 0, ['192.0.2.2']],
  ['one refuses', [() => ({ flags: REFUSED }), answersWith('192.0.2.2')], 0, ['192.0.2.2']],
  ['one fails', [() => ({ flags: SERVFAIL }), answersWith('192.0.2.2')], 0, ['192.0.2.2']],
  ['all fail', [() => ({ flags: SERVFAIL }), () => ({ flags: REFUSED })], SERVFAIL, []],
  ['there is no such name', [() => ({ flags: NXDOMAIN }), answersWith('192.0.2.2')], NXDOMAIN, []],
]
for (const [what, says, rcode, data] of races) {
  test(`the first good answer counts: ${what}`, async t => {
    const { ask, options } = await world(t, ...says)
    options.silenceMs = what === 'one is silent' ? 50 : BUSY_MS
    t.like(await ask('example.com'), { rcode, data })
  })
}

/** As a server of a company does that must look for it. */
const INTERNAL_MS = 40

test('a server that answers later than the next one would is waited for, and asked alone',
  async t => {
    const { ask, upstreams } = await world(t, asked => new Promise(resolve => {
      setTimeout(() => resolve(answersWith('10.9.0.1')(asked)), INTERNAL_MS)
    }), () => ({ flags: NXDOMAIN }))
    for (const name of ['a.corp.example', 'b.corp.example', 'c.corp.example']) {
      t.like(await ask(name), { rcode: 0, data: ['10.9.0.1'] })
    }
    t.is(upstreams[1]!.asked.length, 0)
  })

test.serial('a silent server costs its time once, and is the first again when it is heard', async t => {
  const timers = stopTime(t)
  let isDead = true
  const { ask, counts, options, steps, upstreams } = await world(t,
    asked => isDead ? null : answersWith('192.0.2.1')(asked), answersWith('192.0.2.2'))
  options.silenceMs = 2 * SUSPECT_SILENCE_MS
  for (const [name, silenceMs] of [['one.example', options.silenceMs], ['two.example', SUSPECT_SILENCE_MS]] as const) {
    const answer = ask(name)
    await untilReal(() => upstreams[0]!.asked.some(asked => asked.name === name))
    timers.advance(silenceMs)
    t.deepEqual((await answer).data, ['192.0.2.2'])
  }
  const late = (ms: number) => `${upstreams[0]!.server.address}: no response within ${ms} ms`
  t.deepEqual(steps.filter(step => step.includes('within')),
    [late(2 * SUSPECT_SILENCE_MS), late(SUSPECT_SILENCE_MS)])
  t.is(counts.upstream_late, 2)
  isDead = false
  t.deepEqual((await ask('three.example')).data, ['192.0.2.1'])
  options.silenceMs = BUSY_MS
  const before = upstreams[1]!.asked.length
  t.deepEqual((await ask('four.example')).data, ['192.0.2.1'])
  t.is(upstreams[1]!.asked.length, before)
})

test('that the second server knows no such name is not kept: the first may', async t => {
  const soa = { name: 'example', type: 'SOA' as const, ttl: 60,
    data: { mname: 'a', rname: 'b', minimum: 60 } }
  let flags = SERVFAIL
  const { ask } = await world(t, asked => flags === SERVFAIL ? { flags }
    : answersWith('192.0.2.1')(asked), () => ({ flags: NXDOMAIN, authorities: [soa] }))
  t.like(await ask('a.example'), { rcode: NXDOMAIN })
  flags = 0
  t.like(await ask('a.example'), { data: ['192.0.2.1'] })
})

test('servers take turns where the host says so', async t => {
  const { ask, options, upstreams } = await world(t, answersWith('192.0.2.1'),
    answersWith('192.0.2.2'))
  options.isRotating = true
  for (let n = 0; n < 4; n++) await ask(`n${n}.example`)
  t.deepEqual(upstreams.map(({ asked }) => asked.length), [2, 2])
})

test('nobody is asked where nobody is named', async t => {
  const { ask, counts } = await world(t)
  t.like(await ask('example.com'), { rcode: SERVFAIL })
  t.is(counts.servfail, 1)
})

test('a host without a name server says so at once', async t => {
  const { ask, counts, upstreams, useServers } = await world(t, answersWith('192.0.2.1'))
  const { server } = upstreams[0]!
  upstreams.shift()!.close()
  useServers([server])
  t.like(await ask('example.com'), { rcode: SERVFAIL }, 'and is not waited for')
  t.is(counts.upstream_failed, 1)
})

test('a lost question is sent again, before the next server is asked', async t => {
  let times = 0
  const { ask } = await world(t, asked => ++times === 1 ? null : answersWith('192.0.2.1')(asked),
    () => ({ flags: NXDOMAIN }))
  t.like(await ask('example.com'), { data: ['192.0.2.1'] })
})

test.serial('what does not fit the question is not believed, and counted', async t => {
  const timers = stopTime(t)
  const { ask, counts, options } = await world(t, ({ name, id }) => dnsPacket.encode({ type: 'response',
    id: id ^ 1, questions: [{ name, type: 'A' }],
    answers: [{ name, type: 'A', data: '6.6.6.6' }] }),
  ({ octets }) => octets, answersWith('192.0.2.3'))
  // Shorter than the time after which a question is sent again, so each server answers once.
  options.silenceMs = 100
  const answer = ask('example.com')
  for (const strange of [1, 2]) {
    await untilReal(() => counts.upstream_strange === strange)
    timers.advance(options.silenceMs)
  }
  t.like(await answer, { data: ['192.0.2.3'] })
  t.true(counts.upstream_strange >= 2)
})

test('an answer is kept for its time, and gets older', async t => {
  const { ask, clock, counts, upstreams } = await world(t, answersWith('192.0.2.1', 60))
  await ask('example.com')
  clock.advance(20_000)
  t.like(await ask('EXAMPLE.com', UDP, null, 9), { id: 9, ttl: [40], data: ['192.0.2.1'] })
  t.is(counts.cached, 1)
  clock.advance(40_000)
  t.like(await ask('example.com'), { ttl: [60] })
  t.is(upstreams[0]!.asked.length, 2)
})

test('other servers, other answers', async t => {
  const { ask, upstreams, useServers } = await world(t, answersWith('192.0.2.1'),
    answersWith('192.0.2.2'))
  useServers([upstreams[0]!.server])
  t.like(await ask('example.com'), { data: ['192.0.2.1'] })
  useServers([upstreams[1]!.server])
  t.like(await ask('example.com'), { data: ['192.0.2.2'] })
})

test('who asks the same at the same time waits for the same answer', async t => {
  const { ask, upstreams } = await world(t, answersWith('192.0.2.1'))
  const answers = await Promise.all([1, 2, 3].map(id => ask('example.com', UDP, null, id)))
  t.deepEqual(answers.map(({ id }) => id), [1, 2, 3])
  t.is(upstreams[0]!.asked.length, 1)
})

test('over TCP the outside is asked over TCP', async t => {
  const many: Says = ({ name, isTcp }) => isTcp
    ? { answers: Array.from({ length: 60 }, () => ({ name, type: 'A' as const, ttl: 9,
      data: '192.0.2.1' })) } : { flags: dnsPacket.TRUNCATED_RESPONSE }
  const { ask } = await world(t, many)
  t.like(await ask('example.com'), { isCut: true, data: [] })
  t.is((await ask('example.com', TCP)).data.length, 60)
})

test('what is kept from TCP does not fit into a datagram', async t => {
  const { ask } = await world(t, ({ name }) => ({
    answers: Array.from({ length: 60 }, () => ({ name, type: 'A' as const, ttl: 9,
      data: '192.0.2.1' })) }))
  t.is((await ask('example.com', TCP)).data.length, 60)
  t.like(await ask('example.com'), { isCut: true, data: [] })
})

test('a name below one of our networks is told only where there is more of that name', async t => {
  const soa = { type: 'SOA' as const, ttl: 60, data: { mname: 'a', rname: 'b', minimum: 60 } }
  const { ask, upstreams } = await world(t, ({ name }) => name === 'demo'
    ? { flags: NXDOMAIN, authorities: [{ name: '.', ...soa }] }
    : name === 'dev' ? { answers: [{ name, ...soa }] }
      : { answers: [{ name, type: 'A', ttl: 60, data: '192.0.2.1' }] })
  t.like(await ask('secret.demo', UDP, 'demo'), { rcode: NXDOMAIN })
  t.like(await ask('other.demo', UDP, 'demo'), { rcode: NXDOMAIN })
  t.deepEqual(upstreams[0]!.asked.map(({ name }) => name), ['demo'])
  t.like(await ask('go.dev', UDP, 'dev'), { rcode: 0, data: ['192.0.2.1'] })
})

test('more than it can wait for is refused, and what waits is let go at the end', async t => {
  const { counts, forwarder, parts } = await world(t, () => null)
  const waiting = Array.from({ length: FORWARDS_MAX }, (_, n) =>
    forwarder.forward(queryFor(`n${n % 4}.example`), null, UDP))
  t.is(parts.pending.count, FORWARDS_MAX)
  const refused = await forwarder.forward(queryFor('one.more'), null, UDP)
  t.is(refused[3]! & 0xf, RCODES.REFUSED)
  t.is(counts.forwards_full, 1)
  forwarder.close()
  const replies = await Promise.all(waiting)
  t.true(replies.every(reply => (reply[3]! & 0xf) === SERVFAIL))
  t.is(parts.pending.count, 0)
})

test('nobody waits for longer than the time limit', async t => {
  const { ask, counts, parts } = await world(t, () => null)
  parts.timeoutMs = 100
  t.like(await ask('example.com'), { rcode: SERVFAIL })
  t.is(counts.upstream_late, 1)
})

test('a label that contains a dot does not share the cached response of two labels', async t => {
  const { ask, counts, forwarder } = await world(t, answersWith('192.0.2.1'))
  await ask('a.b.example')
  const dotted = queryFor('a.b.example')
  dotted.question.write('\x03a.b')
  forwarder.close() // only the cache can answer now
  await forwarder.forward(dotted, null, UDP)
  t.is(counts.cached, 0)
})
