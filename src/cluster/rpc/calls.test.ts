// Requests and responses over real connections: their form on the wire, their limits, and refusals.
import { randomBytes } from 'node:crypto'
import test from 'ava'
import { UsageError } from '../../base/errors.ts'
import { clientOf, makeCluster, makeMember, startedFor, type TestMember } from '../identity/join.test-kit.ts'
import { CONTENT_OCTETS_MAX } from '../secrets/limits.ts'
import { LOG_OCTETS_MAX, OBSERVED_OCTETS_MAX } from './calls.ts'
import type { Line } from './dial.ts'
import { refuse, writeLine } from './protocol.ts'

const manager = await makeCluster()
const worker = await makeMember(manager)
const LOG = { container: 'ab'.repeat(32), from: null, tail: 3 }
const PROGRAM = { program: 'nginx', path: '/opt/bin:/bin', workdir: null, rootfs: null }
const CONFIG = { kind: 'config', name: 'long' } as const

const ask = <T>(member: TestMember, use: (line: Line) => Promise<T>): Promise<T> =>
  clientOf(manager, [member]).node(worker.certificate.nodeId, use)

test('a request and its response have the form that released nodes use', async t => {
  const member = await startedFor(t, worker)
  const { dispatcher, handlers } = member
  handlers.register('log', () => ({ octets: Buffer.from('hi'), next: 2, isOver: true }))
  const lines: string[] = []
  const answer = dispatcher.answer.bind(dispatcher)
  dispatcher.answer = async (line, connection) => {
    const response = await answer(line, connection)
    lines.push(line, writeLine(response))
    return response
  }
  await ask(member, line => line.call('log', { ...LOG, asStored: undefined }))
  t.deepEqual(lines, [
    `{"type":"log","protocol":1,"version":"0.1.0","container":"${LOG.container}","from":null,"tail":3}`,
    '{"type":"log","octets":"aGk=","next":2,"isOver":true}\n',
  ])
})

test('the longest log parts and observations come over one connection', async t => {
  const member = await startedFor(t, worker)
  const part = { octets: randomBytes(LOG_OCTETS_MAX), next: LOG_OCTETS_MAX, isOver: false }
  const long = 'x'.repeat(OBSERVED_OCTETS_MAX - 100)
  member.handlers.register('log', () => part)
  member.handlers.observe('traffic', async body => ({ body, long }))
  await ask(member, async line => {
    for (const body of [{ since: 3 }, null]) {
      t.deepEqual(await line.call('log', LOG), { type: 'log', ...part })
      t.deepEqual(await line.observe('traffic', body), { body, long })
    }
  })
  t.like({ ...member.server.counters, ...member.dispatcher.counters }, { accepted: 1, log: 2, observe: 2 })
})

test('any other call ends its connection', async t => {
  const member = await startedFor(t, worker)
  member.handlers.register('program', ({ program }) => ({ isThere: program === 'nginx' }))
  await ask(member, async line => {
    t.true((await line.call('program', PROGRAM)).isThere)
    await t.throwsAsync(line.call('program', PROGRAM), { message: /closed the connection/ })
  })
})

test('the longest config comes whole, from the first manager that has it', async t => {
  const [without, member] = [await startedFor(t, manager), await startedFor(t, manager)]
  const octets = randomBytes(CONTENT_OCTETS_MAX.config)
  without.handlers.register('content', () => refuse('no-content', 'not here'))
  member.handlers.register('content', () => ({ octets }))
  const content = await clientOf(worker, [without, member]).anyManager(line => line.call('content', CONFIG))
  t.true(octets.equals(content.octets))
  t.deepEqual(without.events, [], 'a routine refusal is not logged')
})

test('a handler learns who calls, and its refusal is counted and logged', async t => {
  const member = await startedFor(t, manager)
  member.handlers.register('content', (_request, caller) => refuse('not-entitled', `not for ${caller.member.nodeName}`))
  await t.throwsAsync(clientOf(worker, [member]).anyManager(line => line.call('content', CONFIG)),
    { message: 'not for node-2' })
  t.is(member.dispatcher.counters['not-entitled'], 1)
  t.like(member.events, [{ type: 'refused', reason: 'not-entitled' }])
})

test('a call without a handler is refused, and an unknown subject names the release', async t => {
  const member = await startedFor(t, worker)
  await t.throwsAsync(ask(member, line => line.call('program', PROGRAM)), { message: /does not support program/ })
  await t.throwsAsync(ask(member, line => line.observe('traffic', null)),
    { message: 'node-2 runs tapmesh 0.1.0, which does not support traffic queries' })
})

test('an observer\'s error reaches the client, and is not logged', async t => {
  const member = await startedFor(t, worker)
  member.handlers.observe('traffic', () => Promise.reject(new UsageError('no network "x"')))
  await t.throwsAsync(ask(member, line => line.observe('traffic', null)), { message: 'no network "x"' })
  t.deepEqual(member.events, [])
})
