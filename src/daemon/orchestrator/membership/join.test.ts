// Which addresses are contacted for the nodes that the user names.
import { once } from 'node:events'
import { createServer } from 'node:net'
import test from 'ava'
import { systemClock } from '../../../base/clock.ts'
import { familyOf } from '../../../base/ip.ts'
import { OWN_HOSTS, unusedPort } from '../../../base/own-address.test-kit.ts'
import { formatToken, SECRET_OCTETS } from '../../../cluster/identity/token.ts'
import { CONNECTION_TIMEOUT_MS } from '../../../cluster/rpc/protocol.ts'
import { recordsOf } from '../../store/records/records.test-kit.ts'
import { networkIdOf } from '../../store/records/shapes.ts'
import { ingressNotices, joinCluster, targetsOf } from './join.ts'

const rows: [seed: string, asked: string[]][] = [
  ['node1', ['node1 7946']],
  ['192.168.56.11:7000', ['192.168.56.11 7000']],
  ['192.168.56.11:2377', ['192.168.56.11 2377', '192.168.56.11 7946']],
  ['FD00::01', ['fd00::1 7946']],
  ['[fd00::1]:2377', ['fd00::1 2377', 'fd00::1 7946']],
]
for (const [seed, asked] of rows) {
  test(`join ${seed}`, t => {
    t.deepEqual(targetsOf([seed]).map(({ host, port }) => `${host} ${port}`), asked)
  })
}

test('an invalid address is refused', t => {
  for (const seed of ['a:0', 'a:65536', ':2377', 'a b:x']) {
    t.throws(() => targetsOf([seed]), { code: 'TM_USAGE' }, seed)
  }
})

test('an IPv6 address without brackets, or with a zone, is refused with the cause', t => {
  for (const seed of ['fd00::1:7946', 'fe80::1%eth0', '[fe80::1%eth0]:7946']) {
    t.throws(() => targetsOf([seed]), { code: 'TM_USAGE', message: /needs brackets|zone/ }, seed)
  }
})

test('a node behind NAT whose join times out is advised to try the private address', async t => {
  const server = createServer(socket => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const setTimer = setTimeout
  globalThis.setTimeout = (run, ms, ...args) => setTimer(run, ms === CONNECTION_TIMEOUT_MS ? 0 : ms, ...args)
  t.teardown(() => {
    globalThis.setTimeout = setTimer
    server.close()
  })
  const host = { clock: systemClock, version: '1', addresses: async () => [],
    plane: { datapath: { counts: () => ({}) } },
    config: { node: { name: 'node2' }, mesh: { port: 7946 }, underlay: { port: 4789 } } }
  const token = formatToken({ authorityDigest: new Uint8Array(32), secret: new Uint8Array(SECRET_OCTETS) })
  const joinAs = (advertised: string) => {
    const pair = { advertised, local: '127.0.0.1' }
    return joinCluster(host, { token, seeds: [`127.0.0.1:${server.address().port}`] }, { mesh: pair, data: pair })
  }
  await t.throwsAsync(joinAs('203.0.113.12'), { message: /timed out.*same NAT.*its private address/ })
  // The shortened timeout may end before or after the connection is accepted.
  await t.throwsAsync(joinAs('127.0.0.1'), { message: /timed out.*(?:to that port|MTU of the path)$/ })
})

test('the error names each host that has failed once, and a missing address family', async t => {
  const [port, other] = [unusedPort(), unusedPort()]
  const token = formatToken({ authorityDigest: new Uint8Array(32), secret: new Uint8Array(SECRET_OCTETS) })
  const host = { clock: systemClock, version: '1', addresses: async () => [], log: { warn() {} },
    plane: { datapath: { counts: () => ({}) } },
    config: { node: { name: 'node2' }, mesh: { port: 7946 }, underlay: { port: 4789 } } }
  const failure = async (local: string, seeds: string[], more = {}): Promise<string> => {
    const pair = { advertised: local, local }
    const own = { mesh: pair, data: pair, family: familyOf(local), ...more }
    return (await t.throwsAsync(joinCluster(host, { token, seeds }, own))).message
  }
  const [first, second] = OWN_HOSTS.map(one => `${one}:${port}`)
  const text = await failure('127.0.0.1', [`${OWN_HOSTS[0]}:${other}`, first, second])
  t.deepEqual([`:${other}`, first, second, 'only IPv'].map(word => text.includes(word)), [false, true, true, false])
  t.regex(await failure('::1', [first]), /this node has only IPv6: specify/)
  t.notRegex(await failure('::1', [first], { address6: '::1' }), /this node has only/)
  t.regex(await failure('127.0.0.1', []), /specify the address of at least one/)
})

test('a join waits for the rows that show whether it has an ingress address', async t => {
  const isReady = async (state: string, hasIngress: boolean): Promise<boolean> => {
    const records = recordsOf({})
    if (hasIngress) records.networks.set(networkIdOf('ingress'), { subnet: '10.0.0.0/24' })
    let result
    const until = async holds => {
      result = holds()
      records.networks.clear()
    }
    t.deepEqual(await ingressNotices({}, { nodeId: 'n1', records, replica: { state }, node: { until } }), [])
    return result
  }
  t.deepEqual([await isReady('current', true), await isReady('comparing', false), await isReady('comparing', true),
    await isReady('fetching', false)], [true, true, false, false])
})
