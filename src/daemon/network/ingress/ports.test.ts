// Reserving one port on several addresses, with real sockets on loopback.
import { once } from 'node:events'
import { createServer } from 'node:net'
import { networkInterfaces } from 'node:os'
import test from 'ava'
import { OWN_HOSTS, unusedPort } from '../../../base/own-address.test-kit.ts'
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
