// The plugin socket for Docker Engine: its ownership, and the responses to invalid calls.
import { mkdtemp, rm, stat } from 'node:fs/promises'
import { request } from 'node:http'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import type { EngineEndpoints } from '../../daemon/runtime/engines/endpoints.ts'
import { checkPluginSocket, PLUGIN_BODY_OCTETS_MAX, startPluginServer } from './plugin-server.ts'

async function makePath(t: ExecutionContext): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'tapmesh-docker-'))
  t.teardown(() => rm(folder, { recursive: true, force: true }))
  return join(folder, 'plugins', 'tapmesh.sock')
}

/** A driver whose daemon has no network and fails at everything else. */
async function serve(t: ExecutionContext): Promise<string> {
  const plugin = await makePath(t)
  const server = await startPluginServer({ settings: { plugin, engine: `${plugin}.none` },
    control: { networks: () => [], durably: async change => change() },
    engines: {} as EngineEndpoints, log: pino({ level: 'silent' }) })
  t.teardown(server.close)
  return plugin
}

function ask(socketPath: string, path: string, body = '{}', method = 'POST'): Promise<[status: number, answer: unknown]> {
  return new Promise((resolve, reject) => {
    request({ socketPath, path, method, agent: false }, async response => {
      resolve([response.statusCode ?? 0, JSON.parse(Buffer.concat(await response.toArray()).toString())])
    }).on('error', reject).end(body)
  })
}

test('it is created with its directory, for root and one group only', async t => {
  const plugin = await serve(t)
  t.is((await stat(plugin)).mode & 0o777, 0o660)
  t.deepEqual(await ask(plugin, '/Plugin.Activate', ''), [200, { Implements: ['NetworkDriver', 'IpamDriver'] }])
})

test('unknown calls get 404, and errors are in the formats of both kinds of drivers', async t => {
  const plugin = await serve(t)
  t.is((await ask(plugin, '/NetworkDriver.Fly'))[0], 404)
  t.is((await ask(plugin, '/Plugin.Activate', '', 'PUT'))[0], 404)
  const [status, { Err, Error }] = await ask(plugin, '/IpamDriver.RequestPool', '{"Options":{"network":"x"}}') as
    [number, { Err: string; Error: string }]
  t.deepEqual([status, Err], [200, Error])
  t.regex(Err, /^tapmesh network "x" not found/)
  t.deepEqual(await ask(plugin, '/Plugin.Activate', 'x'.repeat(PLUGIN_BODY_OCTETS_MAX + 1)),
    [200, { Err: 'request body exceeds 1048576 bytes', Error: 'request body exceeds 1048576 bytes' }])
  const id = 'a1'.repeat(32)
  t.like((await ask(plugin, '/NetworkDriver.Leave', JSON.stringify({ NetworkID: id, EndpointID: id })))[1],
    { Err: 'internal error in the tapmesh daemon; see its log' })
})

test('a socket on which another plugin listens is refused', async t => {
  const plugin = `${(await makePath(t)).replace('/plugins/', '/')}`
  const other = createServer(socket => socket.destroy())
  await new Promise<void>(resolve => other.listen(plugin, resolve))
  await t.throwsAsync(checkPluginSocket(plugin), { message: /^docker\.plugin: .*tapmesh\.sock is already in use/ })
  await new Promise(resolve => other.close(resolve))
  await t.notThrowsAsync(checkPluginSocket(plugin))
})
