// The server and its routes over a real Unix socket.
import { stat, writeFile } from 'node:fs/promises'
import { request } from 'node:http'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { spawnSync } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { LimitError } from '../../base/errors.ts'
import { lengthenSocketTimeouts } from '../../base/patient-timeouts.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { pausePacketWorker } from '../../daemon/fake-kernel/workers.test-kit.ts'
import { makeClient } from '../client.ts'
import { startTestDaemon, type TestDaemon } from './daemon.test-kit.ts'
import { BODY_OCTETS_MAX } from '../http/http.ts'
import { startTestServer } from './server.test-kit.ts'
import { CONNECTIONS_MAX, startServer } from './server.ts'

lengthenSocketTimeouts(2000) // how long a second daemon waits for the name of the first

type Answer = { status: number; headers: Record<string, unknown>; text: string }

/** One raw request; `body` goes out as it is. */
function raw(socketPath: string, method: string, path: string, body = ''): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const asked = request({ socketPath, method, path, agent: false }, response => {
      let text = ''
      response.setEncoding('utf8').on('data', part => (text += part)).on('error', reject)
      response.on('end', () => {
        resolve({ status: response.statusCode ?? 0, headers: response.headers, text })
      })
    })
    asked.on('error', reject)
    asked.end(body)
  })
}

const refusals: [what: string, ask: [string, string, string?], status: number, text: RegExp][] = [
  ['an unknown path', ['GET', '/v2/x'], 404, /"TM_NOT_FOUND".*no such API route: GET \/v2\/x/],
  ['a broken escape', ['GET', '/v1/tasks/%zz'], 404, /TM_NOT_FOUND/],
  ['a wrong method', ['POST', '/v1/status', '{}'], 405, /POST not allowed; .* supports GET"/],
  ['a method that is none of ours', ['PATCH', '/v1/networks'], 405, /supports GET and POST/],
  ['a network that is not there', ['GET', '/v1/networks/none'], 404, /network \\"none\\" not found/],
  ['a task that is not there', ['GET', '/v1/tasks/none/logs'], 404, /task \\"none\\" not found/],
  ['a body that is not JSON', ['POST', '/v1/networks', '{'], 400, /body is not valid JSON/],
  ['a body without a name', ['POST', '/v1/networks'], 400, /"name":/],
  ['an unknown query', ['GET', '/v1/networks?x=1'], 400, /\\"x\\"/],
  ['a query given twice', ['DELETE', '/v1/tasks/t?force=1&force=1'], 400, /force: must be true/],
  ['a wrong VTEP', ['DELETE', '/v1/vteps/node2'], 400, /invalid address \\"node2\\"/],
  ['an oversized body', ['POST', '/v1/networks', ' '.repeat(BODY_OCTETS_MAX + 1)], 413, /TM_LIMIT/],
]
for (const [what, ask, status, text] of refusals) {
  test(`refused with ${status}: ${what}`, async t => {
    const { socketPath } = await startTestDaemon(t)
    const answer = await raw(socketPath, ...ask)
    t.is(answer.status, status)
    t.regex(answer.text, text)
    t.regex(String(answer.headers['content-type']), /^application\/json/)
    t.deepEqual(Object.keys(JSON.parse(answer.text).error), ['code', 'message', 'facts'])
  })
}

test('the socket is for its owner and group only', async t => {
  const { socketPath } = await startTestDaemon(t)
  t.is((await stat(socketPath)).mode & 0o777, 0o660)
})

test('a change is confirmed only when the packet workers have applied it', async t => {
  const { address, client } = await startTestDaemon(t)
  const resume = pausePacketWorker(address)
  let isConfirmed = false
  const adding = client.addVtep({ address: '192.0.2.1' }).then(() => { isConfirmed = true })
  await until(async () => (await client.vteps()).length === 1, 'the VTEP to be recorded')
  await client.vteps()
  t.false(isConfirmed)
  resume()
  await adding
})

test('networks: create, list, show, remove', async t => {
  const { client } = await startTestDaemon(t)
  const made = await client.createNetwork({ name: 'mynet', vni: 4100, labels: { a: 'b' } })
  t.like(made, { name: 'mynet', vni: 4100, labels: { a: 'b' }, attachable: true, internal: false })
  t.deepEqual(await client.networks(), [made])
  t.deepEqual(await client.network('mynet'), { ...made, lacks: [] })
  await t.throwsAsync(client.createNetwork({ name: 'mynet' }), {
    code: 'TM_CONFLICT', message: /"mynet" already exists/,
  })
  t.like((await client.status()).networks, [{ name: 'mynet' }])
  await client.removeNetwork('mynet')
  t.deepEqual(await client.networks(), [])
  await t.throwsAsync(client.network('mynet'), { code: 'TM_NOT_FOUND' })
})

test('tables: VTEPs and what was learned', async t => {
  const { client } = await startTestDaemon(t)
  await client.createNetwork({ name: 'mynet' })
  const view = await client.addVtep({ address: '192.168.56.12:4790', network: 'mynet' })
  t.like(view, { address: '192.168.56.12', port: 4790, network: 'mynet' })
  t.deepEqual(await client.vteps(), [view])
  await client.removeVtep({ address: '192.168.56.12:4790', network: 'mynet' })
  t.deepEqual(await client.vteps(), [])
  t.deepEqual(await client.learned(), [])
})

test('tasks: run, show, kill, stop, remove', async t => {
  const { client, processOf, requests } = await startTestDaemon(t)
  await client.createNetwork({ name: 'mynet' })
  const body = { name: 'web', networks: [{ network: 'mynet' }], command: ['sleep', '9'] }
  const { id } = await client.runTask(body)
  t.like(await client.tasks(), [{ id, name: 'web' }])
  t.is((await client.task(id.slice(0, 8))).name, 'web')
  await t.throwsAsync(client.removeTask('web'), { code: 'TM_CONFLICT' })
  const { signals } = await processOf('web')
  await client.killTask('web', 'int')
  t.like(await client.stopTask('web', 1500), { state: 'exited', exitCode: 143 })
  t.deepEqual(signals, ['SIGINT', 15])
  t.deepEqual(requests('stopTask'), [['web', { graceMs: 1500 }]])
  await client.removeTask('web')
  t.deepEqual(await client.tasks(), [])
  await client.runTask(body)
  await client.removeTask('web', true)
  t.deepEqual(await client.tasks(), [])
})

test('a network that is replaced by a non-attachable one during the pull is refused', async t => {
  const { client, control: { tasks } } = await startTestDaemon(t)
  await client.createNetwork({ name: 'mynet' })
  const withFiles = tasks.withFiles.bind(tasks)
  tasks.withFiles = async (spec, change) => {
    await client.removeNetwork('mynet')
    await client.createNetwork({ name: 'mynet', attachable: false })
    return withFiles(spec, change)
  }
  await t.throwsAsync(client.runTask({ networks: [{ network: 'mynet' }], image: 'app' }), { message: /attachable/ })
})

async function withTask(t: ExecutionContext): Promise<TestDaemon> {
  const daemon = await startTestDaemon(t)
  await daemon.client.createNetwork({ name: 'mynet' })
  await daemon.client.runTask({ name: 'web', networks: [{ network: 'mynet' }], command: ['app'] })
  return daemon
}

test('wait answers when the process has ended', async t => {
  const { client, processOf } = await withTask(t)
  const web = await processOf('web')
  const wait = client.waitTask('web')
  web.exit(3)
  t.deepEqual(await wait, { exitCode: 3, state: 'exited', error: null })
})

test('whoever hangs up no longer waits in the daemon', async t => {
  const { client, socketPath, logged, requests } = await withTask(t)
  const abort = new AbortController()
  const wait = client.waitTask('web', abort.signal)
  const log = client.taskLog('web', { follow: true })
  const first = log.next()
  await until(() => requests('waitTask').length + requests('taskLog').length === 2, 'both to wait')
  abort.abort()
  await t.throwsAsync(wait, { name: 'AbortError' })
  await until(() => logged.some(line => line.includes('client disconnected')), 'the daemon to notice')
  t.is((await raw(socketPath, 'POST', '/v1/tasks/web/kill', '{}')).status, 204)
  t.true((await first).done)
})

test('a log is sent whole, from its tail, and while it grows', async t => {
  const { client, processOf } = await withTask(t)
  const web = await processOf('web')
  web.write('one\ntwo\n')
  const read = async (log: AsyncIterable<Buffer>) => {
    let text = ''
    for await (const part of log) text += part.toString()
    return text
  }
  t.is(await read(client.taskLog('web')), 'one\ntwo\n')
  t.is(await read(client.taskLog('web', { tail: 1 })), 'two\n')
  const follow = client.taskLog('web', { follow: true })
  t.is(String((await follow.next()).value), 'one\ntwo\n')
  web.write('three\n')
  web.exit(0)
  t.is(await read(follow), 'three\n')
})

test('what nobody foresaw is logged with its stack and answered without it', async t => {
  const { handlers, socketPath, logged } = await startTestDaemon(t)
  handlers.createNetwork = () => Promise.reject(new TypeError('secret inner state'))
  const { status, text } = await raw(socketPath, 'POST', '/v1/networks', '{"name":"broken"}')
  t.is(status, 500)
  t.regex(text, /"TM_INTERNAL","message":"internal error; see the daemon log"/)
  t.notRegex(text, /secret/)
  t.true(logged.some(line => line.includes('secret inner state') && line.includes('.ts:')))
})

test('a second daemon is refused and told who is there', async t => {
  const { socketPath, handlers } = await startTestDaemon(t)
  await t.throwsAsync(startServer({ socketPath, handlers, log: pino({ level: 'silent' }) }), {
    code: 'TM_CONFLICT',
    message: `another daemon (node1, pid ${process.pid}) is listening on ${socketPath}; stop it first`,
  })
})

test('a socket that a dead daemon left is replaced', async t => {
  const { folder, handlers } = await startTestDaemon(t)
  const socketPath = join(folder, 'stale.sock')
  const script = 'require("net").createServer().listen(process.argv[1], '
    + '() => process.kill(process.pid, "SIGKILL"))'
  spawnSync(process.execPath, ['-e', script, socketPath])
  t.true((await stat(socketPath)).isSocket())
  const server = await startServer({ socketPath, handlers, log: pino({ level: 'silent' }) })
  t.is((await makeClient({ socketPath }).status()).node, 'node1')
  await server.close()
  await t.throwsAsync(stat(socketPath), { code: 'ENOENT' })
})

test('what is no socket is left alone', async t => {
  const { folder, handlers } = await startTestDaemon(t)
  const socketPath = join(folder, 'file')
  await writeFile(socketPath, 'precious')
  await t.throwsAsync(startServer({ socketPath, handlers, log: pino({ level: 'silent' }) }), {
    code: 'TM_CONFLICT', message: /is not a socket/,
  })
})

test('a path longer than a socket may have is refused', async t => {
  const { folder, handlers } = await startTestDaemon(t)
  const socketPath = join(folder, 'x'.repeat(107))
  await t.throwsAsync(startServer({ socketPath, handlers, log: pino({ level: 'silent' }) }), {
    code: 'TM_CONFIG', message: /longer than 107 bytes/,
  })
})

test('closing tells those who wait, and ends', async t => {
  const { client, requests, server, socketPath } = await withTask(t)
  const wait = client.waitTask('web')
  const refused = t.throwsAsync(wait, { code: 'TM_STOPPING' })
  const idle = connect(socketPath)
  // The server may close before it has taken this one, which is told as a reset then.
  idle.on('error', () => {})
  await until(() => requests('waitTask').length === 1, 'the wait')
  await server.close()
  await refused
  await until(() => idle.destroyed, 'the idle connection to be closed')
  await t.throwsAsync(client.status(), {
    code: 'TM_API', message: `cannot connect to the tapmesh daemon at ${socketPath}; is it running? `
      + 'Run `systemctl start tapmesh` or `tapmesh daemon`',
  })
})

test('one connection too many is refused, said, and does no harm', async t => {
  const { client, socketPath, logged } = await startTestDaemon(t)
  const idle = Array.from({ length: CONNECTIONS_MAX }, () => connect(socketPath))
  // A slow machine may let the server give up on some of them first.
  for (const socket of idle) socket.on('error', () => {})
  await Promise.all(idle.map(socket => new Promise(resolve => socket.once('connect', resolve))))
  await t.throwsAsync(client.status(), { message: /closed the connection before/ })
  t.true(logged.some(line => line.includes('API connection refused: connection limit reached')))
  for (const socket of idle) socket.destroy()
  await until(() => client.status().then(() => true, () => false), 'the server to notice the closed connections')
})

test('a client waits longer than its timeout for the setup of a task', async t => {
  const { socketPath } = await startTestServer(t,
    { runTask: () => delay(50).then(() => Promise.reject(new LimitError('not set up'))) })
  const client = makeClient({ socketPath, timeoutMs: 1 })
  await t.throwsAsync(client.runTask({ networks: [{ network: 'a' }], command: ['app'] }), { message: 'not set up' })
})

test('a daemon that hangs is given up on, and a stranger is called one', async t => {
  const { folder } = await startTestDaemon(t)
  const socketPath = join(folder, 'strange.sock')
  const strange = createServer(socket => {
    // On a slow machine the client gives up before its question is read.
    socket.on('error', () => {})
    socket.once('data', octets => {
      if (String(octets).includes('/v1/networks')) socket.end('HTTP/1.0 200 OK\r\n\r\nhello')
      if (String(octets).includes('/v1/tasks')) socket.destroy()
    })
  })
  await new Promise<void>(resolve => strange.listen(socketPath, resolve))
  t.teardown(() => strange.close())
  const client = makeClient({ socketPath })
  await t.throwsAsync(makeClient({ socketPath, timeoutMs: 100 }).status(),
    { message: /did not respond within 0.1 s/ })
  await t.throwsAsync(client.networks(), { message: /not a compatible tapmesh daemon/ })
  await t.throwsAsync(client.tasks(), { message: /closed the connection/ })
})

test('a request that the HTTP server refuses before the router sees it gets an error with the cause', async t => {
  const { folder, socketPath } = await startTestServer(t)
  await t.throwsAsync(makeClient({ socketPath }).task('x'.repeat(20_000)), { message: /request .* is too long/ })

  // What Node sends when the daemon, or the client, has stalled for longer than HEADERS_TIMEOUT_MS.
  const latePath = join(folder, 'late.sock')
  const late = createServer(socket => socket.resume().end('HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n'))
  await new Promise<void>(resolve => late.listen(latePath, resolve))
  t.teardown(() => late.close())
  await t.throwsAsync(makeClient({ socketPath: latePath }).status(), { message: /did not read the request in time/ })
})
