// Attaching to a task's terminal through the real server and client.
import { request } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import test, { type ExecutionContext } from 'ava'
import { lengthenTimeouts } from '../../base/patient-timeouts.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import type { AttachedClient, TaskStdio } from '../../daemon/runtime/tasks/views.ts'
import { attach } from './attach.ts'
import { startTestDaemon } from './daemon.test-kit.ts'
import { startTestServer } from './server.test-kit.ts'

/** A server whose every task has these streams. */
function serving(t: ExecutionContext, attachTask: (which: string, client: AttachedClient) => TaskStdio) {
  return startTestServer(t, { attachTask: (task, exchange) => attach(client => attachTask(task, client), exchange) })
}

/** A task that echoes its input, and exits after "bye". */
async function withEcho(t: ExecutionContext) {
  const asked: string[] = []
  return { asked, ...await serving(t, (which, client) => {
    asked.push(`attach ${which}`)
    return {
      input: async octets => {
        await client.output('stdout', octets)
        if (Buffer.from(octets).toString() === 'bye') client.ended({ exitCode: 7, state: 'exited', error: null })
      },
      endInput: () => void asked.push('end of input'),
      resize: ({ columns, rows }) => void asked.push(`resize ${columns}x${rows}`),
      leave: () => void asked.push('leave'),
    }
  }) }
}

async function withTask(t: ExecutionContext) {
  const daemon = await startTestDaemon(t)
  await daemon.client.createNetwork({ name: 'mynet' })
  await daemon.client.runTask({ name: 'shell', networks: [{ network: 'mynet' }], command: ['sh'], stdin: 'open' })
  return daemon
}

test('both directions, the window, and the end', async t => {
  const { asked, client } = await withEcho(t)
  const connection = await client.attachTask('shell')
  connection.resize({ columns: 80, rows: 24 })
  await connection.write(Buffer.from('hi'))
  connection.endInput()
  await connection.write(Buffer.from('bye'))
  const got = []
  for await (const part of connection.output()) {
    got.push(part.from === 'end' ? part : `${part.from} ${Buffer.from(part.octets)}`)
  }
  t.deepEqual(got, ['stdout hi', 'stdout bye', { from: 'end', exitCode: 7, state: 'exited', error: null }])
  await until(() => asked.at(-1) === 'leave', 'he is let go')
  t.deepEqual(asked.slice(-4), ['attach shell', 'resize 80x24', 'end of input', 'leave'])
})

test('a client is detached when it disconnects or sends an invalid frame', async t => {
  const { asked, client, socketPath } = await withEcho(t)
  const connection = await client.attachTask('shell')
  connection.close()
  await until(() => asked.at(-1) === 'leave', 'he is let go')
  asked.length = 0
  const asks = request({ socketPath, method: 'POST', path: '/v1/tasks/shell/attach', agent: false,
    headers: { connection: 'Upgrade', upgrade: 'tapmesh-attach' } })
  const closed = new Promise(resolve => asks.on('upgrade', (_, socket) => {
    socket.on('close', resolve).on('error', () => {}).resume().write('GET / HTTP/1.1\r\n\r\n')
  }).end())
  await closed
  t.deepEqual(asked, ['attach shell', 'leave'])
})

for (const [what, octets] of [['a key', 1], ['more than the kernel holds', 400_000]] as const) {
  test(`${what}, written just before leaving, reaches a task that writes meanwhile`, async t => {
    lengthenTimeouts(2000) // how long a client that leaves waits for its last input to be read
    const task = { read: 0, isLeft: false, write: async () => {} }
    const { client } = await serving(t, (_, attached) => {
      task.write = () => attached.output('stdout', Buffer.from('# '))
      return { input: async typed => void (task.read += typed.length), endInput() {}, resize() {},
        leave: () => void (task.isLeft = true) }
    })
    const connection = await client.attachTask('shell')
    const parts = Array.fromAsync(connection.output())
    void connection.write(Buffer.alloc(octets))
    connection.close()
    void task.write()
    await until(() => task.isLeft, 'he is let go')
    t.is(task.read, octets)
    t.deepEqual(await parts, [])
  })
}

// Serial, so that it runs before the tests above lengthen that wait.
test.serial('a detaching client does not wait indefinitely for a task that reads nothing', async t => {
  const reads = Promise.withResolvers<void>()
  const { client } = await serving(t, () => ({ input: () => reads.promise, endInput() {}, resize() {}, leave() {} }))
  const connection = await client.attachTask('shell')
  void connection.write(Buffer.alloc(4_000_000))
  connection.close()
  t.deepEqual(await Array.fromAsync(connection.output()), [])
  reads.resolve()
})

test('a client that omits "connection: upgrade" gets the output, as in 0.4.0', async t => {
  const { socketPath } = await serving(t, (_, client) => {
    setImmediate(() => client.ended({ exitCode: 7, state: 'exited', error: null }))
    return { input: async () => {}, endInput() {}, resize() {}, leave() {} }
  })
  const socket = connect(socketPath)
  socket.write('POST /v1/tasks/shell/attach HTTP/1.1\r\nhost: tapmesh\r\nconnection: close\r\n'
    + 'upgrade: tapmesh-attach\r\n\r\n')
  t.regex(await text(socket), /^HTTP\/1.1 101 [^]*"exitCode":7/)
})

test('refusals are ordinary HTTP responses', async t => {
  const { client, socketPath } = await withTask(t)
  await t.throwsAsync(client.attachTask('none'), { code: 'TM_NOT_FOUND', message: /"none" not found/ })
  const status = await new Promise(resolve => request({ socketPath, method: 'POST', agent: false,
    path: '/v1/tasks/shell/attach' }, response => resolve(response.resume().statusCode)).end())
  t.is(status, 400)
})

test('an attached client gets the exit code', async t => {
  const { client, processOf } = await withTask(t)
  const connection = await client.attachTask('shell')
  const shell = await processOf('shell')
  shell.exit(7)
  t.deepEqual(await Array.fromAsync(connection.output()), [{ from: 'end', exitCode: 7, state: 'exited', error: null }])
})

test('a server that stops disconnects attached clients', async t => {
  const { client, server } = await withTask(t)
  const connection = await client.attachTask('shell')
  const parts = Array.fromAsync(connection.output())
  await server.close()
  t.deepEqual(await parts, [])
})
