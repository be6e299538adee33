// The join server against those who mean no good: repeated requests, rubbish, slowness and many
// connections at once. Whatever comes is counted, and members are served all the while.
import { connect as connectTcp } from 'node:net'
import { connect as connectTls } from 'node:tls'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { OWN_HOST, unusedPort } from '../../base/own-address.test-kit.ts'
import { NodeTransport } from '../mesh/transport.node.ts'
import { makeKeyPair } from '../identity/certificates.ts'
import {
  Failures, FAILURES_MAX, Reservations, RESERVATIONS_MAX, SOURCES_MAX,
} from '../identity/join-authority.ts'
import {
  connectTo, joinRequest, letIn, makeCluster, NOW_MS, requestLine, startedFor, until,
  type TestMember,
} from '../identity/join.test-kit.ts'
import type { Request } from './calls.ts'
import { dial, type Line } from './dial.ts'
import { LineReader } from './line-reader.ts'
import { REQUEST_OCTETS_MAX, RPC_ALPN } from './protocol.ts'
import { JOIN_CONNECTIONS_MAX } from './server.ts'

const manager = await makeCluster()
const keys = makeKeyPair()

const join = (line: Pick<Line, 'exporter'>, change: Partial<Request<'join'>> = {}): Request<'join'> =>
  joinRequest(manager, keys, line, change)

/** What comes after hello when `text` is said. */
async function said(t: ExecutionContext, member: TestMember, text: string): Promise<unknown> {
  const socket = await connectTo(t, member)
  const lines = new LineReader(socket, 65_536)
  await lines.next()
  socket.write(text)
  const line = await lines.next()
  socket.destroy()
  return line === null ? null : JSON.parse(line)
}

test('a request that was recorded is worth nothing on another connection', async t => {
  const member = await startedFor(t, manager)
  const target = member.target
  const dialling = {
    target, authorityDigest: manager.authority.digest, clock: new FakeClock(NOW_MS), version: '0.1.0',
  }
  let recorded = ''
  const first = await dial(dialling, line => {
    recorded = `${requestLine('join', join(line))}\n`
    return line.exchange('join', join(line))
  })
  t.like(first, { type: 'joined' })
  t.like(await said(t, member, recorded), { type: 'refused', reason: 'bad-proof' })
  t.is(member.dispatcher.counters['bad-proof'], 1)
  t.is(member.dispatcher.counters.joined, 1)
})

test('only the holder of a key has it certified', async t => {
  const member = await startedFor(t, manager)
  const other = makeKeyPair().publicKey.export({ type: 'spki', format: 'der' })
  const dialling = {
    target: member.target, authorityDigest: manager.authority.digest,
    clock: new FakeClock(NOW_MS), version: '0.1.0',
  }
  const changes: Partial<Request<'join'>>[] = [
    { publicKey: other },
    { publicKey: Buffer.alloc(3) },
    { proof: Buffer.alloc(0) },
    { proof: Buffer.alloc(64) },
  ]
  for (const change of changes) {
    const answer = await dial(dialling, line => line.exchange('join', join(line, change)))
    t.like(answer, { type: 'refused', reason: 'bad-proof' }, JSON.stringify(change))
  }
})

const rubbish: [name: string, text: string, reason: string | null][] = [
  ['an empty line', '\n', 'bad-request'],
  ['words', 'hello\n', 'bad-request'],
  ['a number', '7\n', 'bad-request'],
  ['another request', '{"type":"steal","protocol":1}\n', 'bad-request'],
  ['a later protocol', '{"type":"join","protocol":2,"new":true}\n', 'other-protocol'],
  ['depth', `${'['.repeat(2000)}\n`, 'bad-request'],
  ['octets that are no text', '\u0000\ufffd\n', 'bad-request'],
  ['a prototype', '{"__proto__":{"type":"keys"},"protocol":1}\n', 'bad-request'],
  ['more than a request may have', 'x'.repeat(REQUEST_OCTETS_MAX + 1), null],
]
for (const [name, text, reason] of rubbish) {
  test(`asked with ${name}: ${reason ?? 'hung up on'}`, async t => {
    const member = await startedFor(t, manager)
    const answer = await said(t, member, text)
    if (reason === null) t.is(answer, null)
    else t.like(answer, { type: 'refused', reason })
    t.is((await letIn(manager, member.target)).through, 'node-1')
  })
}

test('who says nothing, or not all, is cut off in time', async t => {
  const member = await startedFor(t, manager, { connectionTimeoutMs: 200 })
  const options = { ...member.target, ALPNProtocols: [RPC_ALPN], rejectUnauthorized: false }
  const silent = connectTls(options)
  const slow = connectTls(options, () => slow.write('{"type":'))
  const raw = connectTcp(member.target, () => raw.write(Buffer.of(0x16, 3, 1)))
  // However far each has come by then: on a busy machine that may be not even the handshake.
  await Promise.all([silent, slow, raw].map(socket => {
    t.teardown(() => socket.destroy())
    return new Promise(resolve => socket.on('error', () => {}).on('close', resolve).resume())
  }))
  t.true(await until(() => member.server.counters.timedOut === 3))
})

test('who holds all connections cannot keep others out, also from behind the same address', async t => {
  const crowds: string[] = []
  const member = await startedFor(t, manager,
    { connectionTimeoutMs: 60_000, onCrowd: source => crowds.push(source) })
  const { counters } = member.server
  const held = Array.from({ length: JOIN_CONNECTIONS_MAX }, () => {
    const socket = connectTcp({ ...member.target, localAddress: '127.0.0.2' })
    socket.on('error', () => {}).write(Buffer.of(0x16))
    t.teardown(() => socket.destroy())
    return socket
  })
  t.true(await until(() => counters.accepted === JOIN_CONNECTIONS_MAX))
  t.deepEqual(crowds, [])
  t.is((await letIn(manager, member.target)).through, 'node-1')
  t.deepEqual(crowds, ['127.0.0.2'])
  t.is(counters.displaced, 1)
  t.true(await until(() => held.filter(socket => socket.closed).length === 1))
  for (const socket of held) socket.destroy()
  t.true(await until(() => counters.handshakesFailed >= JOIN_CONNECTIONS_MAX))
})

test('the listener of the mesh hands joiners over', async t => {
  const member = await startedFor(t, manager)
  const transport = new NodeTransport({
    address: { host: OWN_HOST, port: unusedPort() }, onTls: socket => member.server.accept(socket),
  })
  t.teardown(() => transport.close())
  await transport.open({
    datagram: () => {}, reader: () => t.fail() as never, stream: () => t.fail(),
    exchanged: () => t.fail(),
  })
  const { through } = await letIn(manager, transport.address)
  t.is(through, 'node-1')
  t.is(transport.counters.streamsGivenAway, 1)
  t.is(member.server.counters.answered, 1)
})

test('a server that is closed cuts off all', async t => {
  const member = await startedFor(t, manager)
  const socket = await connectTo(t, member)
  // Not once(), which rejects if the connection is reset.
  const closed = new Promise(resolve => socket.resume().on('close', resolve))
  member.server.close()
  await closed
  t.pass()
})

test('failures are bounded, per source and in all', t => {
  const failures = new Failures()
  for (let i = 0; i < 3 * SOURCES_MAX; i += 1) failures.record(`source ${i}`, i)
  for (let i = 0; i < FAILURES_MAX - 1; i += 1) failures.record('a', 10_000 + i)
  t.is(failures.waitMs('a', 10_100), 0)
  failures.record('a', 10_100)
  t.is(failures.waitMs('a', 10_100), 59_900)
  t.is(failures.waitMs('b', 10_100), 0)
  t.is(failures.waitMs('a', 70_000), 0)
})

test('reservations are bounded and end', t => {
  const names = new Reservations()
  names.hold('node-1', ['a', 'id'], 0)
  t.true(names.isFree('node-1', 'a', 0))
  t.false(names.isFree('node-1', 'b', 29_999))
  t.true(names.isFree('node-1', 'b', 30_000))
  t.true(names.isFree('node-2', 'b', 0))
  for (let i = 0; i < RESERVATIONS_MAX; i += 1) names.hold(`other-${i}`, ['c'], 0)
  t.true(names.isFree('node-1', 'b', 0))
})
