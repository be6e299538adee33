// The time limit of request bodies.
import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { text } from 'node:stream/consumers'
import test from 'ava'
import { limitBodyTime, withUpload } from './streams.ts'

test('a body that does not arrive in time gets status 408', async t => {
  const server = createServer((request, response) => limitBodyTime(request, response, 1)).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  socket.write('POST / HTTP/1.1\r\nHost: tapmesh\r\nContent-Length: 2\r\n\r\n{')
  t.regex(await text(socket), /^HTTP\/1.1 408 /)
})

test('an upload is exempt from a limit that has already started', async t => {
  const server = createServer(async (request, response) => {
    limitBodyTime(request, response, 1)
    setTimeout(() => socket.write('b'), 10)
    response.end(await withUpload({ request, response, signal: new AbortController().signal }, text))
  }).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  socket.write('POST / HTTP/1.1\r\nHost: tapmesh\r\nConnection: close\r\nContent-Length: 2\r\n\r\na')
  t.regex(await text(socket), /^HTTP\/1.1 200 [^]*ab$/)
})
