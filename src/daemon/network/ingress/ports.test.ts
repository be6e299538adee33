// Reserving one port on several addresses, with real sockets on loopback.
import { once } from 'node:events'
import { createServer } from 'node:net'
import test from 'ava'
import { IngressPorts } from './ports.ts'

test('a program blocks a port only on its own address', async t => {
  const server = createServer().listen(0, '127.0.0.2')
  await once(server, 'listening')
  const ports = new IngressPorts()
  t.teardown(() => {
    server.close()
    ports.take([])
  })
  const published = server.address().port
  const [first, busy, third] = [1, 2, 3].map(n => ({ protocol: 'tcp', published, hostIp: `127.0.0.${n}` }))
  t.deepEqual(ports.take([first, busy]), [first])
  t.deepEqual([...ports.refused.keys()], [`127.0.0.2:${published}/tcp`])
  t.notThrows(() => ports.check([first, third], 'node1'))
  t.throws(() => ports.check([busy], 'node1'), { message: /^port 127\.0\.0\.2:\d+\/tcp is in use on node1/ })
})
