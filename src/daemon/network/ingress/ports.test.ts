// Reserving one port on several addresses, with real sockets on loopback.
import { once } from 'node:events'
import { createServer } from 'node:net'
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
