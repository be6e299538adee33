import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import test from 'ava'
import { ipOfOctets } from '../ip-octets.ts'
import { tcpSockets } from './tcp-listeners.ts'

test('both ends of a connection are listed apart from the listener, up to the limit', async t => {
  const server = createServer().listen(0, '127.0.0.2')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const client = connect({ port, host: '127.0.0.2', localAddress: '127.0.0.3' })
  const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')])
  t.teardown(() => [client.destroy(), accepted.destroy(), server.close()])
  const { connections, listeners } = tcpSockets(Infinity)!
  const lines = connections.map(one =>
    `${ipOfOctets(one.address)}:${one.port} ${ipOfOctets(one.remoteAddress)}:${one.remotePort}`
  )
  const ends = [`127.0.0.2:${port}`, `127.0.0.3:${client.localPort}`]
  t.deepEqual(lines.filter(line => line.split(' ').includes(ends[0]!)).sort(), [ends.join(' '),
    ends.toReversed().join(' ')])
  t.true(listeners.some(one => one.port === port))
  t.is(tcpSockets(1)!.connections.length, 1)
})
