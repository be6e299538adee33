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
