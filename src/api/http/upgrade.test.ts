import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { createServer } from '../node-http.ts'
import { inputAfter, serveUpgrades } from './upgrade.ts'

const headers = (path: string, length: string) =>
  `POST ${path} HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n${length}\r\n\r\n`

/** Sends `rest` once the server has the headers. @returns all that the server sends */
async function exchange(t, first: string, rest = ''): Promise<string> {
  const server = createServer(() => {})
  t.teardown(() => void server.close())
  serveUpgrades(server, async (request, response) => {
    if (request.url === '/refused') return void response.writeHead(404).end()
    const body = await text(request)
    request.socket.end(`${body}|${await text(inputAfter(request).iterator({ destroyOnReturn: false }))}`)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const socket = connect(server.address().port, '127.0.0.1')
  const received = text(socket).catch(() => '')
  socket.write(first)
  await once(server, 'upgrade')
  socket.end(rest)
  return received
}

test('the body and the input after it are separate, wherever the request is split', async t => {
  for (const [length, body] of [['Content-Length: 4', 'body'], ['Transfer-Encoding: chunked',
    '4\r\nbody\r\n0\r\n\r\n']]) {
    const sent = `${body}input`
    for (let at = 0; at <= sent.length; at++)
      t.is(await exchange(t, headers('/', length) + sent.slice(0, at), sent.slice(at)), 'body|input',
        `${length}, ${at}`)
  }
})

test('a response closes the connection, also before the body has arrived', async t => {
  t.regex(await exchange(t, headers('/refused', 'Content-Length: 4'), 'body'), /^HTTP\/1.1 404 /)
})

test('an upgrade behind an unfinished request closes the connection', async t => {
  t.is(await exchange(t, `GET / HTTP/1.1\r\nHost: a\r\n\r\n${headers('/', 'Content-Length: 0')}`), '')
})

test('reading the body fails if the client disconnects in it', async t => {
  const server = createServer(() => {})
  t.teardown(() => void server.close())
  const body = new Promise(resolve => serveUpgrades(server, request => resolve(text(request))))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  connect(server.address().port, '127.0.0.1').end(`${headers('/', 'Content-Length: 4')}bo`).resume()
  await t.throwsAsync(body)
})

test('input arrives after a body for which Node has paused the socket', async t => {
  const server = createServer(() => {})
  t.teardown(() => void server.close())
  serveUpgrades(server, async request => {
    await nextTurn()
    await text(request)
    request.socket.write('101 ')
    request.socket.end(await text(inputAfter(request).iterator({ destroyOnReturn: false })))
  })
  const path = `\0tapmesh-test-${randomUUID()}`
  await once(server.listen(path), 'listening')
  for (const bytes of [65_500, 65_536, 70_000, 100_000, 300_000]) {
    const socket = connect(path)
    socket.write(headers('/', `Content-Length: ${bytes}`) + 'x'.repeat(bytes))
    await once(socket, 'readable')
    t.is(await text(socket.end('input')), '101 input')
  }
})
