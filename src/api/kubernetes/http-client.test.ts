// The client and both of its users, against an HTTPS server on loopback.
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import type { RequestListener } from 'node:http'
import { createServer } from 'node:https'
import { X509Certificate } from 'node:crypto'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { systemClock } from '../../base/clock.ts'
import { certify, makeAuthority } from '../../cluster/identity/ca.ts'
import { makeKeyPair } from '../../cluster/identity/certificates.ts'
import { connectKubernetes } from './api.ts'
import { KubernetesError, parseRetryAfterMs, RETRY_AFTER_MS_MAX } from './http-client.ts'
import { makeGet } from './policy/requests.ts'

const [authorityKeys, keys] = [makeKeyPair(), makeKeyPair()]
const authority = await makeAuthority('c'.repeat(25), authorityKeys, Date.now())
const certificate = await certify(authority, authorityKeys.privateKey,
  { nodeId: 'n'.repeat(25), nodeName: 'api', role: 'worker', address: '127.0.0.1' }, keys.publicKey, Date.now())
const pem = ({ octets }: { octets: Uint8Array }): string => new X509Certificate(octets).toString()

async function serve(t: ExecutionContext, respond: RequestListener) {
  const account = mkdtempSync(join(tmpdir(), 'tapmesh-account-'))
  for (const [name, text] of Object.entries({ 'ca.crt': pem(authority), token: 'first', namespace: 'tapmesh' }))
    writeFileSync(join(account, name), text)
  const key = keys.privateKey.export({ type: 'pkcs8', format: 'pem' })
  const seen = { connections: 0, waitsMs: [] as number[] }
  const https = createServer({ key, cert: pem(certificate), keepAliveTimeout: 0 }, respond)
  await once(https.on('connection', () => seen.connections++).listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    https.close().closeAllConnections()
    rmSync(account, { recursive: true })
  })
  const server = { account, host: '127.0.0.1', port: (https.address() as AddressInfo).port }
  const { signal } = new AbortController()
  const after = (ms: number, run: () => void) => (seen.waitsMs.push(ms), systemClock.after(0, run))
  return { account, https, seen, get: (query = {}) => makeGet(server)('/api/v1/pods', query, signal),
    kubernetes: connectKubernetes(server, { clock: { ...systemClock, after }, random: () => 0, signal }) }
}

test('Retry-After is seconds or a date, and is bounded', t => {
  const nowMs = Date.UTC(2026, 0, 1)
  const parse = (value?: string, date?: string) => parseRetryAfterMs({ 'retry-after': value, date }, nowMs)
  t.deepEqual(['0', '30', '9'.repeat(400), 'Thu, 01 Jan 2026 00:00:07 GMT', 'Wed, 31 Dec 2025 00:00:00 GMT',
    'Fri, 01 Jan 2027 00:00:00 GMT'].map(value => parse(value)),
    [0, 30_000, RETRY_AFTER_MS_MAX, 7000, 0, RETRY_AFTER_MS_MAX])
  t.is(parse('Mon, 01 Jan 2001 00:00:09 GMT', 'Mon, 01 Jan 2001 00:00:00 GMT'), 9000, "by the server's clock")
  for (const value of [undefined, '', 'soon', '-1', '1.5']) t.is(parse(value), 0)
})

test('nodes are listed in pages on one connection, and a throttled page is repeated', async t => {
  const urls: string[] = []
  const { kubernetes, seen } = await serve(t, ({ url }, response) => {
    if (urls.push(url!) === 2) return void response.writeHead(429, { 'retry-after': '7' }).end('{}')
    response.end(
      JSON.stringify({ metadata: { resourceVersion: '1', continue: urls.length === 1 ? 'a+b' : '' },
        items: [{ metadata: { name: `n${urls.length}`, creationTimestamp: '' }, spec: {}, status: {} }] }, null, 2),
    )
  })
  t.deepEqual((await kubernetes.nodes()).map(({ name }) => name), ['n1', 'n3'])
  t.deepEqual(urls, ['', '&continue=a%2Bb', '&continue=a%2Bb'].map(rest => `/api/v1/nodes?limit=500${rest}`))
  t.deepEqual(seen, { connections: 1, waitsMs: [7000] })
})

test('only 429, 5xx and failed connections are transient', async t => {
  let status = 0
  const { get, https, kubernetes } = await serve(t,
    (_, response) => response.writeHead(status, { 'retry-after': '3' }).end())
  for (status of [401, 403, 404, 410, 429, 500, 503]) {
    const expected = { status, isTransient: status >= 429, retryAfterMs: status >= 429 ? 3000 : 0 }
    t.like(await t.throwsAsync(kubernetes.read(), { instanceOf: KubernetesError }), expected)
    t.like(await t.throwsAsync(Array.fromAsync(get())), expected)
  }
  https.close().closeAllConnections()
  t.like(await t.throwsAsync(kubernetes.read(), { message: /cannot reach the Kubernetes API/ }), { isTransient: true })
})

test('a write reports a conflict, a node can be absent, and each request has the current token', async t => {
  const requests: string[] = []
  const { account, kubernetes } = await serve(t, async (request, response) => {
    const { headers, method, url } = request
    requests.push(`${method} ${url} ${headers.authorization} ${(await request.toArray()).join('')}`)
    response.writeHead(method === 'PATCH' ? 409 : 404).end()
  })
  t.false(await kubernetes.write(null, '7'))
  writeFileSync(join(account, 'token'), 'second')
  t.false(await kubernetes.hasNode('a'))
  t.deepEqual(requests, ['PATCH /api/v1/namespaces/tapmesh/secrets/tapmesh Bearer first '
    + '{"metadata":{"resourceVersion":"7"},"data":{"cluster":null}}', 'GET /api/v1/nodes/a Bearer second '])
  await t.throwsAsync(kubernetes.clearNetworkUnavailable('a'), { message: /this node was deleted/ })
})

test('a watch that is cut ends after its last complete event', async t => {
  const { get, https } = await serve(t, (_, response) => response.write('{"n":1}\n{"n":'))
  const events: unknown[] = []
  for await (const event of get({ watch: 'true' })) {
    events.push(event)
    https.closeAllConnections()
  }
  t.deepEqual(events, [{ n: 1 }])
})

test('a page that is cut is a transient failure', async t => {
  const { get } = await serve(t, (_, response) => response.write('{"items":', () => response.destroy()))
  t.like(await t.throwsAsync(Array.fromAsync(get())), { isTransient: true })
})

test('an invalid response is neither quoted nor transient', async t => {
  const { get } = await serve(t, (_, response) => response.end('zzz\n'))
  for (const query of [{}, { watch: 'true' }]) {
    const error = await t.throwsAsync(Array.fromAsync(get(query)), { instanceOf: KubernetesError })
    t.deepEqual([error.isTransient, /zz/.test(error.message)], [false, false])
  }
})
