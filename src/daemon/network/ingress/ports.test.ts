// Reserving one port on several addresses, and reporting the ports of programs, with real sockets on loopback.
import { once } from 'node:events'
import { createServer } from 'node:net'
import { networkInterfaces } from 'node:os'
import test from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { OWN_HOSTS, unusedPort } from '../../../base/own-address.test-kit.ts'
import { until } from '../../../base/until.test-kit.ts'
import { nodeKey } from '../../store/records/shapes.ts'
import { HostPorts } from './host-ports.ts'
import { IngressPorts } from './ports.ts'

test('a program blocks a port only on its own address', async t => {
  const published = unusedPort()
  const [first, busy, third] = OWN_HOSTS.map(hostIp => ({ protocol: 'tcp', published, hostIp }))
  const server = createServer().listen(published, busy.hostIp)
  await once(server, 'listening')
  const ports = new IngressPorts()
  t.teardown(() => {
    server.close()
    ports.take([])
  })
  t.deepEqual(ports.take([first, busy]), [first])
  t.deepEqual([...ports.refused.keys()], [`${busy.hostIp}:${published}/tcp`])
  t.notThrows(() => ports.check([first, third], 'node1'))
  t.throws(() => ports.check([busy], 'node1'),
    { message: new RegExp(`^port ${busy.hostIp}:${published}/tcp is in use on node1`) })
})

test('the next daemon takes over the sockets that are passed on, and releases those that it does not need', t => {
  const published = unusedPort()
  const [kept, dropped] = OWN_HOSTS.map(hostIp => ({ protocol: 'udp', published, hostIp }))
  const passed = new Map()
  new IngressPorts(passed).take([kept, dropped])
  const fds = [...passed.values()]
  const next = new IngressPorts(passed)
  t.notThrows(() => next.check([kept], 'node1'))
  t.deepEqual([next.take([kept], true), [...passed.values()]], [[kept], fds])
  t.deepEqual([next.take([kept]), [...passed.values()]], [[kept], [fds[0]]])
  next.take([])
  t.is(passed.size, 0)
})

const withIpv6 = Object.values(networkInterfaces()).flat().some(one => one?.address === '::1') ? test : test.skip

withIpv6('a program blocks a port only in its own family', async t => {
  // This binds all addresses, so it avoids the ports of unusedPort() in other processes.
  const port = { protocol: 'tcp', published: 24_000 + process.pid % 5000, family: 'both' }
  const server = createServer().listen({ port: port.published, host: '::1' })
  await once(server, 'listening')
  const ports = new IngressPorts()
  t.teardown(() => {
    server.close()
    ports.take([])
  })
  t.throws(() => ports.check([port], 'node1'), { message: /^port \[::\]:\d+\/tcp is in use .* family=ipv4$/ })
  t.deepEqual(ports.take([port]), [{ ...port, family: 'ipv4' }])
  t.deepEqual([...ports.refused.keys()], [`[::]:${port.published}/tcp`])
})

/** A node whose search for the programs on its ports has started, and not yet ended. */
function searchingNode() {
  const written = []
  const linkOf = nodeId =>
    ({ nodeId, records: { ports: new Map() }, write: rows => written.push(...rows.map(({ key }) => [nodeId, key])) })
  const state = { link: linkOf('first') }
  const hostPorts = new HostPorts({ state, clock: new FakeClock(), config: { timers: { reconcileSeconds: 1 } },
    plane: { tunnel: { held: new Map() } } })
  hostPorts.follow(state.link)
  return { hostPorts, linkOf, state, written }
}

test('a node that leaves during the search for programs writes nothing', async t => {
  const { state, written } = searchingNode()
  let hasEnded = false
  // The search ends by reading the link again.
  Object.defineProperty(state, 'link', { get() {
    hasEnded = true
    return null
  } })
  await until(() => hasEnded || written.length > 0, 'the search has ended')
  t.deepEqual(written, [])
})

test('a node that joins another cluster during the search for programs writes its ports only there', async t => {
  const { hostPorts, linkOf, state, written } = searchingNode()
  state.link = linkOf('second')
  hostPorts.follow(state.link)
  await until(() => written.length > 0, 'the ports are written')
  t.deepEqual(written, [['second', nodeKey('second')]])
})
