// `join` on a member: when it reconnects, and what it reports if that fails.
import test from 'ava'
import { joinToken } from '../../../cluster/identity/identity.ts'
import { formatToken, SECRET_OCTETS } from '../../../cluster/identity/token.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { startMember } from './host.test-kit.ts'
import { memberOf } from './members.test-kit.ts'
import { isRejoin } from './rejoin.ts'
import { manager } from './trust-parts.test-kit.ts'

const PEER = { nodeId: 'n2', nodeName: 'node2' }
const token = joinToken(manager, 'worker')

/** Only 192.0.2.2 at the gossip port responds, as `remote` describes it. Each wait for gossip takes its time at once. */
async function setUp(t) {
  const { clock, cluster, life } = await startMember(t)
  const remote = { peer: PEER, keys: 'equal', attempts: 0, connectsAt: Infinity, error: null, refusal: null }
  Object.defineProperty(life.node.transport, 'isListening', { value: true, configurable: true })
  Object.defineProperty(life.trust.reconnection, 'refusal', { get: () => remote.refusal })
  Object.assign(life.trust.reconnection, {
    isConnected: () => remote.attempts >= remote.connectsAt,
    async reconnect({ host, port }, isNamed) {
      if (host !== '192.0.2.2' || port !== 7946 || !isNamed) throw new RpcError('unreachable', `${host} is down`)
      remote.attempts += 1
      return remote.error === null ? remote : Promise.reject(remote.error)
    },
  })
  life.node.until = async (_, ms) => clock.leap(ms)
  return { life, remote, join: (spec = {}) => cluster.join({ seeds: ['192.0.2.2'], ...spec }) }
}

test('a token reconnects only a member of that cluster that is cut off', async t => {
  const { addNode, cluster, life, members } = await startMember(t)
  const foreign = formatToken({ authorityDigest: new Uint8Array(32), secret: new Uint8Array(SECRET_OCTETS) })
  const rejoins = () => [undefined, token, foreign].map(one => isRejoin(life, { token: one }))
  addNode('n2')
  t.deepEqual(rejoins(), [true, false, false])
  await t.throwsAsync(cluster.join({ token, seeds: [] }), { message: /or omit the token to reconnect/ })
  members[0] = memberOf('n2', { state: 'suspect' })
  t.deepEqual(rejoins(), [true, true, false])
  members.length = 0
  life.replica.may = () => false
  t.true(rejoins()[1])
  delete life.replica.may
  addNode('n3', { hidden: true })
  t.true(rejoins()[1])
})

test('every address is tried until gossip works, and only hosts that fail are reported', async t => {
  const { join, remote } = await setUp(t)
  remote.connectsAt = 3
  t.like(await join({ seeds: ['192.0.2.3', '192.0.2.2:2377'] }),
    { through: '192.0.2.2:7946', reconnected: true, notices: ['192.0.2.3 is down'] })
  t.is(remote.attempts, 3)
  t.false('notices' in await join())
  t.regex((await join({ listen: 'eth0' })).notices.join(), /the options were ignored/)
})

test('a failure names its cause', async t => {
  const { join, life, remote } = await setUp(t)
  const initial = { ...remote }
  for (const [change, message] of [
    [{ error: new RpcError('wrong-cluster', '') }, /192.0.2.2:7946 belongs to another/],
    [{ error: new RpcError('no-answer', 'silent') }, /^silent$/],
    [{ peer: manager.certificate }, /is this node;/],
    [{ keys: 'newer', refusal: 'withheld' }, /^withheld$/],
    [{ keys: 'newer' }, /^this node has outdated gossip keys/],
    [{ keys: 'older', refusal: 'withheld' }, /^node2 has outdated gossip keys/],
    [{}, /accepts this node, but gossip fails/],
  ]) {
    Object.assign(remote, initial, change)
    await t.throwsAsync(join(), { message })
  }
  Object.defineProperty(life.node, 'nameHolder', { value: { host: '192.0.2.9' } })
  await t.throwsAsync(join(), { message: /is using this node's name/ })
  Object.defineProperty(life.node.transport, 'isListening', { value: false })
  await t.throwsAsync(join(), { message: /its own address is unavailable/ })
})
