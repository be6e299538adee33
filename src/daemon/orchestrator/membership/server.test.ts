// Which nodes a manager admits, and how it tests their addresses.
import test from 'ava'
import { FEATURE_LEVEL } from '../../../cluster/features/level.ts'
import { formatBase36 } from '../../../cluster/identity/base36.ts'
import { makeKeyPair } from '../../../cluster/identity/certificates.ts'
import { keyRequest } from '../../../cluster/identity/join-answers.ts'
import { joinVersion } from '../../../cluster/legacy/capabilities.ts'
import { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { MANAGER, put, putEndpoint, putNetwork, putRole, putSettings,
  putVoters } from '../../store/records/records.test-kit.ts'
import { memberOf } from './members.test-kit.ts'
import { checkReach } from './reach-check.ts'
import { makeServer } from './server.ts'
import { manager, trustPartsOf } from './trust-parts.test-kit.ts'

const exporter = new Uint8Array(32)
const secret = formatBase36(manager.secrets.worker)
const ID = 'x'.repeat(25)

function setUp(t) {
  const parts = trustPartsOf(manager)
  const handlers = new RpcHandlers()
  const keys = { untilSwitched: async () => parts.calls.push('switched'), handout: { revocations: count => [count] } }
  const server = makeServer(parts, handlers, keys, {})
  t.teardown(() => server.close())
  /** @returns the refusal, or "admitted" */
  const ask = async (call: 'join' | 'renew', { level = FEATURE_LEVEL, nodeName = 'new', ...request } = {}) => {
    const answer = await handlers.get(call)(
      { ...keyRequest(makeKeyPair(), { exporter }), secret, nodeName, address: '192.0.2.100', ...request },
      { member: { nodeId: ID, nodeName, role: 'worker' }, exporter, source: '', checkAgain: () => null,
        version: level < 3 ? '1' : joinVersion('1', level) },
    )
    return answer.text ?? 'admitted'
  }
  return { ...parts, ask, handlers, server }
}

test('a name or an address of a live node is refused, including those of this node', async t => {
  const { ask, members } = setUp(t)
  members.push(memberOf('n2', { host6: 'fd00::2' }), memberOf('n3', { state: 'dead' }))
  for (const nodeName of ['NODE2', 'node-1']) t.regex(await ask('join', { nodeName }), /^the name .* is already in use/)
  for (const request of [{ address: '192.0.2.2' }, { address6: 'fd00::2' }, { address: manager.certificate.address }]) {
    t.regex(await ask('join', request), /^the address .* is already in use/)
  }
  t.is(await ask('join', { nodeName: 'node3', address: '192.0.2.3' }), 'admitted')
})

test('a name that was just given is held, until its node leaves', async t => {
  const { ask, server } = setUp(t)
  t.deepEqual([await ask('join'), await ask('join')], ['admitted', 'another node just joined as new'])
  server.freeName('new')
  t.is(await ask('join'), 'admitted')
})

test('a join needs a majority and the current keys, but a renewal needs neither', async t => {
  const { ask, calls, cluster, members, records } = setUp(t)
  await ask('join', { nodeName: 'first' })
  t.deepEqual(calls.splice(0), ['switched'])
  cluster.change = () => Promise.reject(new Error('no majority'))
  t.is(await ask('join'), 'no majority')
  putVoters(records, ['n1'])
  members.push(memberOf('n100', { id: ID, name: 'new' }), memberOf('n2', { name: 'NEW' }))
  t.deepEqual([await ask('renew', { level: 2, address: 'fd00::9' }), calls], ['admitted', []])
  t.regex(await ask('renew', { nodeName: 'NEW' }), /already in use/)
})

test('a new node needs an address family in common with every node, also with those that are down', async t => {
  const { addNode, ask, handlers, members } = setUp(t)
  t.regex((await handlers.get('reach')({ secret, address: 'fd00::9' }, { source: '' })).text,
    /no common address family/)
  const address = { host: 'fd00::3', port: 7946 }
  addNode('n2', { address: 'fd00::2', hidden: true })
  members.push(memberOf('n3', { address }), memberOf('n4', { address, state: 'dead' }),
    memberOf('n5', { address, id: null }))
  t.regex(await ask('join'), /new has only IPv4, and node2, node3 have only IPv6/)
  t.regex(await ask('join', { nodeName: 'node2' }), /and node3 has only IPv6/, 'it replaces the node with its name')
  t.is(await ask('join', { address6: 'fd00::9' }), 'admitted')
})

for (const [what, fill, needed] of [
  ['a plain network', ({ records }) => (putNetwork(records, 'net'), putVoters(records, [])), 2],
  ['large rows', ({ node }) => node.tables.hasLargeRows = true, 3],
  ['a manager that steps down', ({ addNode, records }) => {
    addNode('n2', { ...MANAGER, hidden: true })
    putRole(records, 'n2', 'worker')
  }, 3],
  ['a policy',
    ({ records }) =>
      put(records, 'policy', 'p', { spec: { name: 'p', targets: [{}], egress: [] }, version: 1, createdAt: 1,
        updatedAt: 1 }), 3],
  ['an address pool', ({ records }) => putSettings(records, { pool: { ranges: ['10.0.0.0/8'], subnetSize: 24 } }), 3],
  ['a default-deny network', ({ records }) => putNetwork(records, 'net', { defaultDeny: true }), 3],
  ['a dual-stack network', ({ records }) => putNetwork(records, 'net', { subnet6: 'fd00::/64' }), 3],
  ['voters', ({ records }) => putVoters(records, ['n1']), 4],
  ['permitted addresses', ({ records }) => putEndpoint(records, 'n1/1', { permitted: ['10.0.0.9'] }), 5],
  ['rows with positions', ({ node }) => node.tables.hasMarkedRows = true, 6],
]) {
  test(`a cluster with ${what} admits nodes from feature level ${needed}`, async t => {
    const parts = setUp(t)
    fill(parts)
    if (needed > 2) {
      const advice = needed === 3 ? 'node, then' : `node, or run .* --max ${Math.min(needed - 1, 4)}\``
      t.regex(await parts.ask('join', { level: needed - 1 }), new RegExp(`level ${needed}; upgrade the ${advice}`))
    }
    t.is(await parts.ask('join', { level: needed }), 'admitted')
  })
}

test('the ring comes with revocations only on request', t => {
  const ring = setUp(t).handlers.get('ring')
  t.deepEqual([ring({}).revocations, ring({ revocationsMax: 3 }).revocations], [undefined, [3]])
})

const [REACHED, MISSED, INSIDE] = [{ datagram: true, stream: 'reached' }, { datagram: false }, { isLocal: true }]
const REQUEST = { address: '203.0.113.9', localAddress: '10.0.0.9', sparePort: 9 }

/** A manager behind NAT. @param witnesses what the nodes n2, n3 and so on report; null: no response */
function natCluster(own, ...witnesses) {
  return { address: { host: '203.0.113.1' }, localAddress: { host: '10.0.0.1' }, route: address => address,
    reachCaller: { reach: async ({ sparePort }) => ({ ...own, sparePort }) },
    health: { members: () => witnesses.map((_, n) => memberOf(`n${n + 2}`)) },
    rpc: { node: async id => witnesses[Number(id.slice(1)) - 2] ?? Promise.reject(new Error('down')) } }
}

test('only IPv4 nodes of this release learn their source address and the NAT of the manager', async t => {
  const extras = async (cluster, request, source = '203.0.113.8') => {
    const answer = await checkReach(cluster, { ...REQUEST, ...request }, source)
    return [answer.source, answer.manager?.local, answer.sparePort]
  }
  const cluster = natCluster(REACHED)
  t.deepEqual(await extras(cluster, {}), ['203.0.113.8', '10.0.0.1', 9])
  t.deepEqual(await extras(cluster, {}, 'fd00::8'), [undefined, '10.0.0.1', 9])
  t.deepEqual(await extras(cluster, { localAddress: undefined }), [undefined, undefined, 9])
  t.deepEqual(await extras(cluster, { address: 'fd00::9' }), [undefined, undefined, undefined])
  t.deepEqual(await extras({ ...cluster, localAddress: cluster.address }, {}), ['203.0.113.8', undefined, undefined])
})

test('three nodes outside test an address that a manager behind the same NAT cannot', async t => {
  const witness = async cluster => (await checkReach(cluster, REQUEST, '')).witness
  t.deepEqual(await witness(natCluster(INSIDE, MISSED, { ...INSIDE, ...REACHED })), { name: 'node3', isReached: true })
  t.deepEqual(await witness(natCluster(INSIDE, null, INSIDE, MISSED, REACHED)), { name: 'node4', isReached: false })
  const cluster = natCluster(INSIDE, REACHED)
  const only = fields => ({ ...cluster, health: { members: () => [memberOf('n2', fields)] } })
  for (const other of [natCluster(MISSED, REACHED), natCluster({ ...INSIDE, ...REACHED }, REACHED),
    { ...cluster, localAddress: cluster.address }, { ...cluster, route: () => ({ host: '10.0.0.2' }) },
    only({ state: 'suspect' }), only({ address: { host: 'fd00::2' } })]) t.is(await witness(other), undefined)
})
