import { once } from 'node:events'
import { existsSync, statSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import test from 'ava'
import { parseConfig } from '../../daemon/common/config.ts'
import { dockerClient, dockerLab } from './docker.test-kit.ts'
import { hostSocketPath, serveHostSocket } from './host-socket.ts'
import { PIPELINED_MAX, serveDockerApi } from './server.ts'

const configOf = (settings: object) => parseConfig(JSON.stringify(settings), 'test')
const ping = (headers = '') => `GET /_ping HTTP/1.1\r\nHost: docker\r\n${headers}\r\n`

/** Everything that the server sends until it closes the connection. */
function exchange(socketPath: string, requests: string): Promise<string> {
  const socket = connect(socketPath)
  socket.write(requests)
  return text(socket).catch(() => '')
}

test('the host socket is in the run directory, closed to others, and removed at the end', async t => {
  const { control, folder, log } = await dockerLab(t)
  const path = join(folder, 'docker.sock')
  await serveHostSocket(configOf({ paths: { run: folder }, dockerApi: { enabled: false } }), control, log)
  t.false(existsSync(path))
  const close = await serveHostSocket(configOf({ paths: { run: folder } }), control, log)
  t.is(await dockerClient(path).get('/_ping'), 'OK')
  t.is(statSync(path).mode & 0o777, 0o660)
  await close()
  t.false(existsSync(path))
})

test('a path that is in use or too long is logged, and does not stop the daemon', async t => {
  const { control, folder, log, logged, readOnly } = await dockerLab(t)
  for (const [socket, reason] of [[readOnly.socketPath, /another process/], [join(folder, 'x'.repeat(108)), /longer/]] as const) {
    await (await serveHostSocket(configOf({ dockerApi: { socket } }), control, log))()
    t.regex(logged.findLast(line => line.includes('dockerApi.socket'))!, reason)
  }
  t.is((await readOnly.call('POST', '/swarm/init')).status, 403)
})

test("the path of a Docker engine is used only if it is configured", t => {
  t.throws(() => hostSocketPath(configOf({ paths: { run: '/run/' } })), { message: /belongs to the Docker engine/ })
  t.throws(() => hostSocketPath(configOf({ paths: { run: '/x' }, docker: { engine: '/x/docker.sock' } })))
  t.is(hostSocketPath(configOf({ dockerApi: { socket: '/run/docker.sock' } })), '/run/docker.sock')
})

test('a client at its connection limit does not affect other sockets', async t => {
  const { control, docker, folder, log } = await dockerLab(t)
  const socketPath = join(folder, 'limited.sock')
  const server = await serveDockerApi({ socketPath, access: 'read-only', control, log, connectionsMax: 1 })
  const first = connect(socketPath)
  t.teardown(() => server.close())
  t.teardown(() => void first.destroy())
  first.write('GET /_ping HTTP/1.1\r\n')
  await once(first, 'connect')
  t.is(await exchange(socketPath, ping()), '')
  t.is(await docker.get('/_ping'), 'OK')
})

test('pipelined requests are served in order, up to a limit', async t => {
  const { docker: { socketPath, get } } = await dockerLab(t)
  const served = async (requests: string) => (await exchange(socketPath, requests)).split('200 OK').length - 1
  t.is(await served(ping().repeat(PIPELINED_MAX - 1) + ping('Connection: close\r\n')), PIPELINED_MAX)
  t.is(await served(ping().repeat(PIPELINED_MAX + 1)), 0)
  t.is(await served(ping() + ping('Connection: Upgrade\r\nUpgrade: tcp\r\n')), 0)
  t.is(await get('/_ping'), 'OK')
})

test('the body of an upgrade request is read', async t => {
  const { client, docker } = await dockerLab(t)
  await client.initCluster({})
  const { status } = await docker.call('POST', '/networks/create', { Name: 'back' }, { connection: 'Upgrade', upgrade: 'tcp' })
  t.is(status, 201)
})
