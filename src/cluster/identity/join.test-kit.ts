// Members for tests: a join authority behind a listener on loopback that hands over connections as
// the mesh's does, and clocks that a test turns.
import { once } from 'node:events'
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { connect, type TLSSocket } from 'node:tls'
import type { ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { lengthenTimeouts } from '../../base/patient-timeouts.test-kit.ts'
import type { Target } from '../mesh/address.ts'
import type { Request } from '../rpc/calls.ts'
import { RpcClient, type RpcCluster } from '../rpc/client.ts'
import type { Line } from '../rpc/dial.ts'
import { type DispatcherOptions, RpcDispatcher } from '../rpc/dispatcher.ts'
import { RpcHandlers } from '../rpc/handlers.ts'
import { RPC_ALPN, writeLine } from '../rpc/protocol.ts'
import { RpcServer } from '../rpc/server.ts'
import { formatBase36 } from './base36.ts'
import { certify } from './ca.ts'
import { makeKeyPair, type KeyPair } from './certificates.ts'
import { createCluster, joinToken, type Identity } from './identity.ts'
import { keyRequest } from './join-answers.ts'
import { type Candidate, JoinAuthority, type JoinAuthorityOptions } from './join-authority.ts'
import { joinCluster, type Joined } from './join-client.ts'
import type { Member } from './member.ts'

// The handshake and connection timeouts. Tests of timeouts pass shorter ones.
lengthenTimeouts(5000)

export const NOW_MS = Date.UTC(2026, 10, 21, 12)
const FACTS = {
  clusterName: 'lab', insecure: false, nodeName: 'node-1', address: '192.168.56.11',
}

export function makeCluster(nowMs = NOW_MS): Promise<Identity> {
  return createCluster(FACTS, nowMs)
}

/** Another member of the cluster of `manager`, as if it had joined. */
export async function makeMember(
  manager: Identity, change: Partial<Member> = {}, nowMs = NOW_MS,
): Promise<Identity> {
  const member: Member = {
    nodeId: 'w'.repeat(25), nodeName: 'node-2', role: 'worker', address: '192.168.56.12', ...change,
  }
  const keys = makeKeyPair()
  const certificate = await certify(
    manager.authority, manager.authorityKey!, member, keys.publicKey, nowMs)
  const isManager = member.role === 'manager'
  return {
    ...manager, certificate, privateKey: keys.privateKey,
    authorityKey: isManager ? manager.authorityKey : null,
    secrets: isManager ? manager.secrets : null,
  }
}

type TestEvent =
  | { type: 'joined' | 'renewed'; candidate: Candidate }
  | { type: 'refused'; reason: string; text: string; source: string }

export type TestMember = {
  identity: Identity
  readonly target: Target
  readonly clock: FakeClock
  readonly handlers: RpcHandlers
  readonly dispatcher: RpcDispatcher
  readonly server: RpcServer
  readonly events: TestEvent[]
  close(): Promise<void>
}

async function startMember(
  identity: Identity, change: Partial<JoinAuthorityOptions & DispatcherOptions>
    & { connectionTimeoutMs?: number; onCrowd?: (source: string) => void } = {},
): Promise<TestMember> {
  const { connectionTimeoutMs, onCrowd, ...options } = change
  const clock = new FakeClock(NOW_MS)
  const events: TestEvent[] = []
  const { handlers = new RpcHandlers() } = options
  const shared = { clock, identity: () => member.identity, isRemoved: () => false }
  void new JoinAuthority(handlers, {
    ...shared, seeds: () => [{ host: '192.168.56.11', port: 7946 }], objection: () => null,
    reach: async () => ({ stream: 'reached', datagram: true }),
    onCertified: candidate => events.push({ type: candidate.isRenewal ? 'renewed' : 'joined', candidate }), ...options,
  })
  const dispatcher = new RpcDispatcher({
    ...shared, version: '0.1.0', handlers, managers: () => [],
    onRefusal: (source, refusal) => events.push({ type: 'refused', source, ...refusal }), ...options,
  })
  const server = new RpcServer({ dispatcher, identity, connectionTimeoutMs, onCrowd })
  const listener = await listen(socket => server.accept(socket))
  const close = async () => {
    server.close()
    await closeListener(listener)
  }
  const member: TestMember = {
    identity, target: targetOf(listener), clock, handlers, dispatcher, server, events, close,
  }
  return member
}

/** Hands over what begins with the first octet of TLS, that octet put back; cuts the rest. */
async function listen(accept: (socket: Socket) => void): Promise<Server> {
  const listener = createServer(socket => {
    socket.on('error', () => {})
    socket.once('data', first => {
      if (first[0] !== 0x16) return void socket.destroy()
      socket.removeAllListeners()
      socket.pause()
      socket.unshift(first)
      accept(socket)
    })
  })
  await listenOnLoopback(listener)
  return listener
}

export async function listenOnLoopback(listener: Server): Promise<Target> {
  await new Promise<void>(resolve => listener.listen(0, '127.0.0.1', resolve))
  return targetOf(listener)
}

export function closeListener(listener: Server): Promise<void> {
  return new Promise(resolve => { listener.close(() => resolve()) })
}

function targetOf(listener: Server): Target {
  return { host: '127.0.0.1', port: (listener.address() as AddressInfo).port }
}

/** The same, closed at the end of a test. */
export async function startedFor(
  t: ExecutionContext, identity: Identity, change: Parameters<typeof startMember>[1] = {},
): Promise<TestMember> {
  const member = await startMember(identity, change)
  t.teardown(() => member.close())
  return member
}

/** A right request to join as a worker, for the connection whose keying material is given. */
export function joinRequest(
  manager: Identity, keys: KeyPair, line: Pick<Line, 'exporter'>, change: Partial<Request<'join'>> = {},
): Request<'join'> {
  return {
    ...keyRequest(keys, line), port: 7946, secret: formatBase36(manager.secrets!.worker), nodeName: 'node-3',
    address: '192.168.56.13', ...change,
  }
}

/** A request as it is sent, without the line end. */
export function requestLine(type: string, request: object): string {
  return writeLine({ type, protocol: 1, version: '0.1.0', ...request }).trimEnd()
}

/** The client of `identity`, which takes `members` for the managers and finds every node at the first of them. */
export function clientOf(identity: Identity, members: readonly Pick<TestMember, 'target'>[],
  { clock = new FakeClock(NOW_MS), ...change }: Partial<RpcCluster & { clock: FakeClock }> = {}): RpcClient {
  return new RpcClient({
    identity, addressOf: () => members[0]?.target, isRemoved: () => false,
    managers: () => members.map(({ target }) => ({ id: '', address: target })), ...change,
  }, { clock, version: '0.1.0' })
}

/** Join at `target` as anybody would. */
export function letIn(manager: Identity, target: Target): Promise<Joined> {
  return joinCluster({
    target, token: joinToken(manager, 'worker')!, nodeName: 'node-4', address: '192.168.56.14',
    port: 7946, version: '0.1.0', clock: new FakeClock(NOW_MS),
  })
}

/** A connection by somebody who makes sure of nothing, closed at the end of the test. */
export async function connectTo(t: ExecutionContext, { target }: TestMember): Promise<TLSSocket> {
  const socket = connect({
    ...target, minVersion: 'TLSv1.3', ALPNProtocols: [RPC_ALPN], rejectUnauthorized: false,
  })
  socket.on('error', () => {})
  t.teardown(() => socket.destroy())
  await once(socket, 'secureConnect')
  return socket
}

/** Waits for `condition` to hold; long enough for a machine that does much else, too. */
export async function until(condition: () => boolean): Promise<boolean> {
  const deadlineMs = performance.now() + 60_000
  while (!condition() && performance.now() < deadlineMs) await new Promise(resolve => setTimeout(resolve, 1))
  return condition()
}
