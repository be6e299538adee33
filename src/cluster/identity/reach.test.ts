// A manager calls a joining node back over loopback: what the manager finds, and what it reports to that node.
import { createSocket, type Socket } from 'node:dgram'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { Socket as Stream } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { OWN_HOST, unusedPort } from '../../base/own-address.test-kit.ts'
import { stopTime, untilReal } from '../../base/virtual-time.test-kit.ts'
import { RpcError } from '../rpc/error.ts'
import { refuse } from '../rpc/protocol.ts'
import { joinToken } from './identity.ts'
import { joinCluster } from './join-client.ts'
import type { Response } from '../rpc/calls.ts'
import { makeCluster, NOW_MS, startedFor } from './join.test-kit.ts'
import { ReachCaller, ReachListener, REACH_TIMEOUT_MS, type Reached } from './reach.ts'

const WORD = '0123456789abcdef'.repeat(2)
const manager = await makeCluster()

async function datagrams(t: ExecutionContext): Promise<Socket> {
  const socket = createSocket('udp4').bind({ address: OWN_HOST })
  await once(socket, 'listening')
  t.teardown(() => socket.close())
  return socket
}

/** Uses its own socket instead of the gossip socket. */
async function callerFor(t: ExecutionContext): Promise<ReachCaller> {
  const socket = await datagrams(t)
  const caller = new ReachCaller((to, octets) => socket.send(octets, to.port, to.host), () => OWN_HOST)
  socket.on('message', octets => caller.hear(octets))
  return caller
}

test.serial('a listener with the right nonce is reached by TCP and UDP, and on its VXLAN port', async t => {
  stopTime(t)
  // Without its idle timeout, a connection that is left open makes close() hang.
  const onConnection = (message: unknown) => (message as { socket: Stream }).socket.setTimeout(0)
  subscribe('net.server.socket', onConnection)
  t.teardown(() => unsubscribe('net.server.socket', onConnection))
  const caller = await callerFor(t)
  const tunnel = await datagrams(t)
  const port = unusedPort()
  const listener = await ReachListener.open({ host: OWN_HOST, port }, WORD)
  const frame = once(tunnel, 'message')
  const request = { address: OWN_HOST, port, tunnelPort: tunnel.address().port, word: WORD }
  t.deepEqual(await caller.reach(request), { stream: 'reached', datagram: true })
  t.true(listener.isHeard)
  t.is((await frame)[0].length, 8, 'a VXLAN header that says nothing')
  await t.notThrowsAsync(listener.close(), 'no connection is left to wait for')
  await t.notThrowsAsync(async () =>
    (await ReachListener.open({ host: OWN_HOST, port }, WORD)).close(), 'the port is free again')
})

test.serial("no listener, and another host's listener", async t => {
  const clock = stopTime(t)
  const caller = await callerFor(t)
  const streams: Stream[] = []
  const onStream = (message: unknown) => streams.push((message as { socket: Stream }).socket)
  subscribe('net.client.socket', onStream)
  t.teardown(() => unsubscribe('net.client.socket', onStream))
  /** The wait for a datagram expires only after the stream has ended. */
  const reach = async (): Promise<Reached> => {
    const reached = caller.reach(request)
    await untilReal(() => streams[0]?.closed === true)
    streams.length = 0
    clock.advance(REACH_TIMEOUT_MS)
    return reached
  }
  const request = { address: OWN_HOST, port: unusedPort(), tunnelPort: unusedPort(), word: WORD }
  t.deepEqual(await reach(), { stream: 'refused', datagram: false })
  const other = await ReachListener.open({ host: OWN_HOST, port: request.port }, 'f'.repeat(32))
  t.deepEqual(await reach(), { stream: 'taken', datagram: false })
  t.false(other.isHeard)
  await other.close()
})

test('gossip datagrams are not mistaken for replies', async t => {
  const caller = await callerFor(t)
  for (const text of ['', 'tapmesh-reach ', `tapmesh-reach ${'x'.repeat(32)}`, `\u00f4${WORD}`]) {
    t.false(caller.hear(Buffer.from(text, 'latin1')), text)
  }
  t.true(caller.hear(Buffer.from(`tapmesh-reach ${WORD}`)), 'nobody waits for it any more')
})

test.serial('a stall of the joining node does not use up the wait for the VXLAN port test', async t => {
  const member = await startedFor(t, manager, { reach: async () => ({ stream: 'reached', datagram: true }) })
  let looks = 0
  const isTunnelHeard = (): boolean => {
    if (looks === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1100)
    return ++looks > 3
  }
  const { through } = await joinCluster({
    target: member.target, token: joinToken(manager, 'worker')!, nodeName: 'node-4', address: OWN_HOST,
    port: unusedPort(), version: '0.1.0', clock: new FakeClock(NOW_MS),
    reach: { tunnelPort: 4789, isTunnelHeard, hint: '', explain: error => error },
  })
  t.is(through, 'node-1')
})

const ways: [name: string, reached: Reached, isTunnelHeard: boolean, says: RegExp | null][] = [
  ['all ways are open', { stream: 'reached', datagram: true }, true, null],
  ['no way in', { stream: 'silent', datagram: false }, false,
    /^node-1 cannot reach 127[.\d]+:\d+ over UDP or TCP; open the ports$/],
  ['UDP is shut', { stream: 'reached', datagram: false }, false,
    /^node-1 cannot reach 127[.\d]+:\d+\/udp, although TCP works; /],
  ['TCP is shut', { stream: 'refused', datagram: true }, true,
    /^node-1 cannot reach 127[.\d]+:\d+\/tcp \(refused\), although UDP works; /],
  ['the tunnels are shut', { stream: 'reached', datagram: true }, false,
    /^node-1 cannot reach 127[.\d]+:4789\/udp, the VXLAN port; /],
  ['the address is that of another machine', { stream: 'taken', datagram: false }, false,
    /^node-1 reaches a different host at 127[.\d]+:\d+; /],
]
for (const [name, reached, isTunnelHeard, says] of ways) {
  test(`a joining node is admitted, or learns which path is blocked: ${name}`, async t => {
    const member = await startedFor(t, manager, { reach: async () => reached })
    const joining = joinCluster({
      target: member.target, token: joinToken(manager, 'worker')!, nodeName: 'node-4',
      address: OWN_HOST, port: unusedPort(), version: '0.1.0', clock: new FakeClock(NOW_MS),
      reach: { tunnelPort: 4789, isTunnelHeard: () => isTunnelHeard, hint: 'open the ports',
        explain: error => error },
    })
    if (says === null) return void t.is((await joining).through, 'node-1')
    const error = await t.throwsAsync<RpcError>(joining, { instanceOf: RpcError, message: says })
    t.is(error?.reason, 'not-reached')
    t.false(member.events.some(({ type }) => type === 'joined'), 'nothing is to be undone')
  })
}

const SILENT = { stream: 'silent', datagram: false } as const
const REACHED = { stream: 'reached', datagram: true } as const
const BEHIND_NAT = { advertised: { host: '203.0.113.11', port: 7946 }, local: '172.30.0.11' }
/** Null: admitted without a notice. The manager is a stub, so nothing is sent to these addresses. */
const natWays: [name: string, response: Response<'reach'>, says: RegExp | null][] = [
  ['1:1 NAT', { ...REACHED, source: '203.0.113.12' }, null],
  ['a mistyped address', { ...SILENT, source: '203.0.113.21' },
    /^refused: node-1 cannot reach 203.0.113.12:\d+ over UDP or TCP; .* try --advertise-addr 203.0.113.21, or /],
  ['changed ports', { ...REACHED, datagramSource: { host: '203.0.113.12', port: 1 } },
    /^refused: NAT changes ports: .* from 203.0.113.12:1; give this node a 1:1 NAT mapping/],
  ['another outbound address', { ...REACHED, datagramSource: { host: '203.0.113.1', port: 1 } },
    /^refused: .* from 203.0.113.1, not from the advertised address/],
  ['only the local address works, and the manager has no NAT', { ...SILENT, isLocal: true },
    /^refused: node-1 cannot reach 203.0.113.12/],
  ['no hairpin, and no node outside', { ...SILENT, isLocal: true, manager: BEHIND_NAT },
    /^node-1 reaches this node only at .* could test 203.0.113.12/],
  ['no hairpin, and a node outside succeeds',
    { ...SILENT, isLocal: true, manager: BEHIND_NAT, witness: { name: 'far', isReached: true } }, null],
  ['no hairpin, and a node outside fails',
    { ...SILENT, isLocal: true, manager: BEHIND_NAT, witness: { name: 'far', isReached: false } },
    /^refused: far cannot reach 203.0.113.12/],
]
for (const [name, response, says] of natWays) {
  test(`a join from behind NAT: ${name}`, async t => {
    const member = await startedFor(t, manager, { reach: async () => response })
    const outcome = await joinCluster({
      target: member.target, token: joinToken(manager, 'worker')!, nodeName: 'node-4', address: '203.0.113.12',
      port: unusedPort(), version: '0.1.0', clock: new FakeClock(NOW_MS),
      reach: { localAddress: OWN_HOST, tunnelPort: 4789, isTunnelHeard: () => true, hint: '', explain: error => error },
    }).then(({ notices }) => notices.join(), error => `refused: ${error.message}`)
    t.regex(outcome, says ?? /^$/)
    t.is(member.events.some(({ type }) => type === 'joined'), !outcome.startsWith('refused'))
  })
}

test('an older manager, which does not call back, admits nodes as before', async t => {
  const member = await startedFor(t, manager)
  member.handlers.register('reach', () => refuse('bad-request', 'malformed request'))
  const { through } = await joinCluster({
    target: member.target, token: joinToken(manager, 'worker')!, nodeName: 'node-4', address: OWN_HOST,
    port: unusedPort(), version: '0.1.0', clock: new FakeClock(NOW_MS),
    reach: { tunnelPort: 4789, isTunnelHeard: () => false, hint: '', explain: error => error },
  })
  t.is(through, 'node-1')
})
