// A manager calls a newcomer back, on the loopback: what it finds there, and what the newcomer is told.
import { createSocket, type Socket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { joinToken } from './identity.ts'
import { joinCluster } from './join-client.ts'
import { JoinError } from './join-error.ts'
import { makeCluster, NOW_MS, startedFor } from './join.test-kit.ts'
import { ReachCaller, ReachListener, REACH_TIMEOUT_MS, type Reached } from './reach.ts'

const HOST = '127.0.0.1'
const WORD = '0123456789abcdef'.repeat(2)
const manager = await makeCluster()

async function datagrams(t: ExecutionContext): Promise<Socket> {
  const socket = createSocket('udp4').bind({ address: HOST })
  await once(socket, 'listening')
  t.teardown(() => socket.close())
  return socket
}

/** With a socket of its own in place of that of the mesh. */
async function callerFor(t: ExecutionContext): Promise<ReachCaller> {
  const socket = await datagrams(t)
  const caller = new ReachCaller((to, octets) => socket.send(octets, to.port, to.host), () => HOST)
  socket.on('message', octets => caller.hear(octets))
  return caller
}

/** Nothing listens there a moment later, by TCP or UDP. */
async function freePort(): Promise<number> {
  const server = createServer().listen({ host: HOST, port: 0 })
  await once(server, 'listening')
  const { port } = server.address() as { port: number }
  server.close()
  return port
}

test('who listens there with the word is reached both ways, and at the port of its tunnels', async t => {
  const caller = await callerFor(t)
  const tunnel = await datagrams(t)
  const port = await freePort()
  const listener = await ReachListener.open({ host: HOST, port }, WORD)
  const frame = once(tunnel, 'message')
  const request = { address: HOST, port, tunnelPort: tunnel.address().port, word: WORD }
  t.deepEqual(await caller.reach(request), { stream: 'reached', datagram: true })
  t.true(listener.isHeard)
  t.is((await frame)[0].length, 8, 'a VXLAN header that says nothing')
  const beganMs = performance.now()
  await listener.close()
  t.true(performance.now() - beganMs < REACH_TIMEOUT_MS / 2, 'no connection is left to wait for')
  await t.notThrowsAsync(async () =>
    (await ReachListener.open({ host: HOST, port }, WORD)).close(), 'the port is free again')
})

test('nobody there, and somebody else', async t => {
  const caller = await callerFor(t)
  const request = { address: HOST, port: await freePort(), tunnelPort: 9, word: WORD }
  t.deepEqual(await caller.reach(request), { stream: 'refused', datagram: false })
  const other = await ReachListener.open({ host: HOST, port: request.port }, 'f'.repeat(32))
  t.deepEqual(await caller.reach(request), { stream: 'taken', datagram: false })
  t.false(other.isHeard)
  await other.close()
})

test('datagrams of the mesh are not taken for answers', async t => {
  const caller = await callerFor(t)
  for (const text of ['', 'tapmesh-reach ', `tapmesh-reach ${'x'.repeat(32)}`, `\u00f4${WORD}`]) {
    t.false(caller.hear(Buffer.from(text, 'latin1')), text)
  }
  t.true(caller.hear(Buffer.from(`tapmesh-reach ${WORD}`)), 'nobody waits for it any more')
})

const ways: [name: string, reached: Reached, isTunnelHeard: boolean, says: RegExp | null][] = [
  ['all ways are open', { stream: 'reached', datagram: true }, true, null],
  ['no way in', { stream: 'silent', datagram: false }, false,
    /^node-1 cannot reach 127\.0\.0\.1:\d+, neither by UDP nor TCP; open the ports$/],
  ['UDP is shut', { stream: 'reached', datagram: false }, false,
    /^node-1 cannot reach 127\.0\.0\.1:\d+\/udp, only by TCP; /],
  ['TCP is shut', { stream: 'refused', datagram: true }, true,
    /^node-1 cannot reach 127\.0\.0\.1:\d+\/tcp \(refused\), only by UDP; /],
  ['the tunnels are shut', { stream: 'reached', datagram: true }, false,
    /^node-1 cannot reach 127\.0\.0\.1:4789\/udp, where frames are to arrive; /],
  ['the address is that of another machine', { stream: 'taken', datagram: false }, false,
    /^at 127\.0\.0\.1:\d+ node-1 finds another machine than this one; /],
]
for (const [name, reached, isTunnelHeard, says] of ways) {
  test(`who joins is let in, or told which way is shut: ${name}`, async t => {
    const member = await startedFor(t, manager, { reach: async () => reached })
    const joining = joinCluster({
      target: member.target, token: joinToken(manager, 'worker')!, nodeName: 'node-4',
      address: HOST, port: await freePort(), version: '0.1.0', clock: new FakeClock(NOW_MS),
      reach: { tunnelPort: 4789, isTunnelHeard: () => isTunnelHeard, hint: 'open the ports',
        explain: error => error },
    })
    if (says === null) return void t.is((await joining).through, 'node-1')
    const error = await t.throwsAsync<JoinError>(joining, { instanceOf: JoinError, message: says })
    t.is(error?.reason, 'not-reached')
    t.false(member.events.some(({ type }) => type === 'joined'), 'nothing is to be undone')
  })
}

test('a manager of an older version, which calls nobody back, lets in as it did', async t => {
  const member = await startedFor(t, manager)
  const { through } = await joinCluster({
    target: member.target, token: joinToken(manager, 'worker')!, nodeName: 'node-4', address: HOST,
    port: await freePort(), version: '0.1.0', clock: new FakeClock(NOW_MS),
    reach: { tunnelPort: 4789, isTunnelHeard: () => false, hint: '', explain: error => error },
  })
  t.is(through, 'node-1')
})
