// docs/openapi.json against the server: the same routes, the same shapes, and what the server
// answers over its socket fits what the file says of it.
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { text as textOf } from 'node:stream/consumers'
import test from 'ava'
import { Validator } from '@seriousme/openapi-schema-validator'
import { until } from '../../base/until.test-kit.ts'
import { lanHosts } from '../../daemon/fake-kernel/kernel.test-kit.ts'
import { makeClient } from '../client.ts'
import { policyOf } from '../kubernetes/policy/objects.test-kit.ts'
import { translatePolicy } from '../kubernetes/policy/translate.ts'
import { ROUTES } from '../routes.ts'
import { addWorker, startNode, startTestDaemon, untilKeysMayRotate } from '../server/daemon.test-kit.ts'
import { BODY_OCTETS_MAX } from '../http/http.ts'
import { startTestServer } from '../server/server.test-kit.ts'
import {
  answerMisfit, bodyMisfit, file, type Heard, type Json, operations,
} from './answers.test-kit.ts'
import { makeDocument } from './document.ts'

const { version } = JSON.parse(readFileSync(
  new URL('../../../package.json', import.meta.url), 'utf8')) as { version: string }

test('the file is what scripts/openapi makes of the server', t => {
  t.deepEqual(file, JSON.parse(JSON.stringify(makeDocument(version))),
    'run scripts/openapi and commit docs/openapi.json')
})

test('the file is OpenAPI 3.1', async t => {
  const result = await new Validator().validate(structuredClone(file) as Json)
  t.deepEqual(result, { valid: true })
})

test('every route has its own method and path, and at most one path parameter, input and response', t => {
  t.is(operations.size, Object.keys(ROUTES).length)
  for (const [id, route] of Object.entries(ROUTES)) {
    const countOf = (...keys: string[]) => keys.filter(key => key in route).length
    t.true(route.path.split(':').length <= 2, id)
    t.true(countOf('body', 'query') <= 1 && countOf('json', 'list', 'lines', 'raw') <= 1, id)
  }
})

test('every operation is a function of the client of the same name', t => {
  const client = makeClient() as Record<string, unknown>
  const names = [...operations.values()].map(({ operationId }) => operationId)
  t.deepEqual(names.filter(name => typeof client[name] !== 'function'), [])
  t.is(new Set(names).size, names.length)
})

// ---- what the server answers ----

function ask(socketPath: string, method: string, path: string, body = ''): Promise<Heard> {
  return new Promise((resolve, reject) => {
    const asked = request({ socketPath, method, path, agent: false }, response => {
      let text = ''
      response.setEncoding('utf8').on('data', part => (text += part)).on('error', reject)
      const type = (response.headers['content-type'] ?? '').replace(/;.*/, '')
      const done = () => resolve({ status: response.statusCode ?? 0, text: text.replace(/(?<=\n)[^\n]*$/, ''), type })
      response.on('end', done)
      // Some streams have no end.
      if (type !== 'application/x-ndjson') return
      response.on('data', () => {
        if (!text.includes('\n')) return
        done()
        asked.destroy()
      })
    })
    asked.on('error', reject)
    asked.end(body)
  })
}

const NETWORK = { name: 'mynet', labels: { a: 'b' } }
const SERVICE = { name: 'web', command: ['app'], networks: [{ network: 'mynet' }],
  ports: [{ target: 80 }], constraints: ['node.role==manager'] }
const POLICY = { name: 'web', targets: [{ service: 'web' }], ingress: [{
  peers: [{ stack: 'shop' }, { cidr: '10.0.0.0/8' }], ports: [{ protocol: 'tcp', first: 80, last: 80 }, { protocol: 'icmp' }],
}] }

/** In an order in which each finds what it needs: route, its words, and a body. */
const walk: [route: string, words: string[], body?: Json][] = [
  ['GET /v1/cluster', []],
  ['POST /v1/cluster/init', [], { name: 'lab' }],
  ['GET /v1/cluster', []],
  ['GET /v1/cluster/tokens/:role', ['worker']],
  ['POST /v1/cluster/tokens/:role/rotate', ['manager'], {}],
  ['GET /v1/cluster/backup', []],
  ['GET /v1/cluster/tables', []],
  ['GET /v1/cluster/tables/:table', ['network']],
  ['POST /v1/floating-addresses', [], { address: '192.0.3.1', constraints: ['node.role==manager'] }],
  ['GET /v1/floating-addresses', []],
  ['GET /v1/floating-addresses/:floating', ['192.0.3.1']],
  ['POST /v1/floating-addresses/:floating/update', ['192.0.3.1'], { constraintsRemove: ['node.role==manager'] }],
  ['DELETE /v1/floating-addresses/:floating', ['192.0.3.1', '?force=true']],
  ['GET /v1/cluster/watch', []],
  ['GET /v1/cluster/volumes', []],
  ['GET /v1/nodes', []],
  ['GET /v1/nodes/:node', ['node1']],
  ['POST /v1/nodes/:node/update', ['node1'], { availability: 'active', labelsAdd: { a: 'b' } }],
  ['GET /v1/nodes/:node/ping', ['node2', '?count=1']],
  ['GET /v1/peers', []],
  ['POST /v1/networks', [], NETWORK],
  ['GET /v1/networks', []],
  ['GET /v1/networks/:network', ['mynet']],
  ['POST /v1/vteps', [], { address: '192.168.56.12', network: 'mynet' }],
  ['GET /v1/vteps', []],
  ['GET /v1/fdb/vteps', []],
  ['DELETE /v1/vteps/:address', ['192.168.56.12', '?network=mynet']],
  ['GET /v1/fdb', []],
  ['GET /v1/host/plan', []],
  ['POST /v1/tasks', [], { name: 'one', networks: [{ network: 'mynet' }], command: ['app'] }],
  ['GET /v1/tasks', []],
  ['GET /v1/fdb/entries', []],
  ['GET /v1/tasks/:task', ['one']],
  ['GET /v1/tasks/:task/exec', ['one', '?user=www-data']],
  ['POST /v1/networks', [], { name: 'other', subnet: '10.9.0.0/24' }],
  ['POST /v1/networks/:network/connect', ['other'], { task: 'one', address: '10.9.0.9' }],
  ['POST /v1/networks/:network/disconnect', ['other'], { task: 'one' }],
  ['POST /v1/networks/:network/expose', ['other'], { route: true }],
  ['POST /v1/networks/:network/hide', ['other']],
  ['GET /v1/status', []],
  ['GET /v1/stats', []],
  ['GET /v1/traffic', ['?node=all']],
  ['GET /v1/connections', ['?denied=true&policy=db&withinMs=1000']],
  ['GET /v1/flows', ['?perTask=true&withinMs=1000']],
  ['POST /v1/packets', [], { nodes: 'all', network: 'mynet', hops: ['dropped'] }],
  ['GET /v1/metrics', []],
  ['GET /v1/ping', ['?to=one&count=1']],
  ['POST /v1/doctor/clean', [], {}],
  ['POST /v1/trace', [], { from: 'one', protocol: 'icmp' }],
  ['POST /v1/trace/what-if', [], { packet: 'icmp one > 10.0.1.9' }],
  ['POST /v1/tasks/:task/kill', ['one'], { signal: 'hup' }],
  ['POST /v1/tasks/:task/stop', ['one'], { graceMs: 0 }],
  ['GET /v1/tasks/:task/wait', ['one']],
  ['GET /v1/tasks/:task/logs', ['one', '?tail=1']],
  ['DELETE /v1/tasks/:task', ['one', '?force=1&volumes=1']],
  ['POST /v1/faults', [], { to: ['node2'], lossPercent: 5, delayMs: 20, jitterMs: 5 }],
  ['GET /v1/faults', []],
  ['DELETE /v1/faults/:fault', ['1']],
  ['DELETE /v1/faults', []],
  ['POST /v1/volumes', [], { name: 'data', labels: { a: 'b' } }],
  ['GET /v1/volumes', []],
  ['GET /v1/volumes/:volume', ['data']],
  ['GET /v1/volumes/:volume/export', ['data']],
  ['POST /v1/volumes/:volume/import', ['copy']],
  ['DELETE /v1/volumes/:volume', ['data']],
  ['POST /v1/volumes/prune', [], { all: true, labels: ['a=b'] }],
  ['POST /v1/images/pull', [], { name: 'nginx' }],
  ['GET /v1/images', []],
  ['GET /v1/images/pulls', []],
  ['POST /v1/images/load', [], { path: '/srv/app.tar' }],
  ['GET /v1/images/save', ['?names=nginx']],
  ['POST /v1/images/import', ['?name=root:1']],
  ['POST /v1/images/tag', [], { name: 'nginx', tag: 'web:1' }],
  ['GET /v1/images/history', ['?name=nginx']],
  ['GET /v1/disk', []],
  ['POST /v1/disk/prune', [], { labels: ['none'] }],
  ['POST /v1/images/remove', [], { name: 'nginx', force: true }],
  ['POST /v1/images/prune', [], { all: true }],
  ['POST /v1/registries/login', [], { registry: 'a.example', username: 'joe', password: 'x' }],
  ['POST /v1/registries/share', [], { image: 'a.example/app:1' }],
  ['POST /v1/registries/logout', [], { registry: 'a.example' }],
  ['POST /v1/services', [], SERVICE],
  ['GET /v1/services', []],
  ['GET /v1/services/:service/logs', ['web', '?follow=false&tail=9']],
  ['GET /v1/networks/:network/services', ['mynet']],
  ['GET /v1/nodes/:node/tasks', ['node1']],
  ['POST /v1/services/:service/rebalance', ['web'], {}],
  ['GET /v1/services/:service', ['web']],
  ['GET /v1/services/:service/tasks', ['web']],
  ['POST /v1/services/:service/update', ['web'], { replicas: 3, update: { order: 'start-first' } }],
  ['POST /v1/services/:service/replace', ['web'], { command: ['app'] }],
  ['POST /v1/services/:service/rollback', ['web'], {}],
  ['POST /v1/policies', [], POLICY],
  ['POST /v1/kubernetes', [], { sequence: 0, changes: [{ kind: 'policy', key: 'shop/web',
    value: translatePolicy(policyOf('shop/web', { ingress: [{ ports: [{ port: 'http' }] }] })) }] }],
  ['GET /v1/policies', []],
  ['GET /v1/policies/:policy', ['web']],
  ['POST /v1/policies/:policy/replace', ['web'], { ...POLICY, audit: true, version: 1 }],
  ['DELETE /v1/policies/:policy', ['web', '?version=2']],
  ['POST /v1/secrets', [], { name: 'key', data: 'YWJj' }],
  ['GET /v1/secrets', []],
  ['GET /v1/secrets/:secret', ['key']],
  ['DELETE /v1/secrets/:secret', ['key']],
  ['POST /v1/configs', [], { name: 'site.conf', labels: { a: 'b' }, data: 'YWJj' }],
  ['GET /v1/configs', []],
  ['GET /v1/configs/:config', ['site.conf']],
  ['DELETE /v1/configs/:config', ['site.conf']],
  ['POST /v1/service-batches', [], { services: [{ name: 'batched', replicas: 0, command: ['sleep', '1'] }] }],
  ['POST /v1/services/check', [], { services: [{ name: 'web', stopGraceMs: -1 }] }],
  ['GET /v1/lb/services', []],
  ['GET /v1/lb/rules', []],
  ['GET /v1/lb/flows', ['?service=web&limit=10']],
  ['GET /v1/dns/names', []],
  ['GET /v1/dns/why', ['?name=web&type=A']],
  ['DELETE /v1/services/:service', ['web']],
  ['POST /v1/networks/prune', [], { labels: ['c=d'] }],
  ['DELETE /v1/networks/:network', ['other']],
  ['POST /v1/cluster/update', [], { onPartition: 'continue' }],
  ['POST /v1/cluster/feature-level', [], { max: null }],
  ['GET /v1/cluster/feature-level', []],
  ['POST /v1/cluster/keys/rotate', [], {}],
  ['DELETE /v1/nodes/:node', ['node2', '?force=true']],
  ['POST /v1/cluster/leave', [], { force: true }],
  ['POST /v1/cluster/join', [], { token: 'TMTKN-1-a-b', seeds: ['192.168.56.11'] }],
]

/** "GET /v1/tasks/:task" and ["web", "?force=1"] -> "/v1/tasks/web?force=1" */
function pathOf(route: string, words: readonly string[]): string {
  const left = [...words]
  const path = route.replace(/^\S+ /, '').replaceAll(/:\w+/g, () => left.shift() ?? '')
  return path + left.join('')
}

/** Each watches the node for three seconds. */
const SLOW = ['GET /v1/doctor', 'GET /v1/report']

test('a diagnosis and a report fit the file', async t => {
  const { socketPath } = await startTestDaemon(t)
  await Promise.all(SLOW.map(async route => {
    const heard = await ask(socketPath, 'GET', pathOf(route, []))
    t.deepEqual([heard.status, answerMisfit(route, heard)], [200, ''], route)
  }))
})

test('what the server answers fits the file, route by route', async t => {
  const daemon = await startTestDaemon(t)
  const { client, processOf, requests, socketPath } = daemon
  lanHosts.add(daemon.address)
  t.teardown(() => lanHosts.delete(daemon.address))
  const faults: string[] = []
  for (const [route, words, given] of walk) {
    let body = given
    if (route === 'POST /v1/cluster/join') {
      const other = await startNode(t, 'node3')
      body = { token: (await other.client.initCluster({})).worker.token, seeds: [other.address] }
    }
    if (route === 'POST /v1/cluster/keys/rotate') await untilKeysMayRotate(daemon)
    if (body !== undefined) t.is(bodyMisfit(route, body), '', route)
    const [method = ''] = route.split(' ')
    const upload = route === 'POST /v1/volumes/:volume/import' ? await textOf(client.exportVolume('data'))
      : route === 'POST /v1/images/import' ? 'files' : ''
    const asking = ask(socketPath, method, pathOf(route, words), body === undefined ? upload : JSON.stringify(body))
    if (route === 'GET /v1/cluster/watch') {
      await until(() => requests('watchCluster').length === 1, 'the watch')
      await addWorker(t, daemon)
    }
    const heard = await asking
    const misfit = answerMisfit(route, heard)
    if (misfit !== '' || heard.status >= 300) faults.push(`${route}: ${misfit} ${heard.text}`)
    if (route === 'POST /v1/services') {
      const web = await processOf('web.1')
      web.write('hello\n')
      await until(async () => (await client.service('web')).running === 1, 'the task')
      await until(async () => (await client.balanced()).some(({ backends }) => backends.length > 0), 'a backend')
    }
  }
  t.deepEqual(faults, [])
  t.deepEqual([...operations.keys()].filter(key => !SLOW.includes(key) && !walk.some(([route]) => route === key)),
    ['POST /v1/tasks/:task/attach'], 'it has a test of its own: server/attach.test.ts')
})

test('a body with an unknown field is refused by the file and by the server', async t => {
  const { socketPath } = await startTestServer(t)
  for (const [route, words, body] of walk.filter(([, , one]) => one !== undefined)) {
    const wrong = { ...body, strange: 1 }
    t.regex(bodyMisfit(route, wrong), /additional properties/, route)
    const [method = ''] = route.split(' ')
    const heard = await ask(socketPath, method, pathOf(route, words), JSON.stringify(wrong))
    t.is(heard.status, 400, route)
    t.regex(heard.text, /strange/, route)
  }
})

const refusals: [what: string, route: string, words: string[], body: string, status: number][] = [
  ['a body that does not fit', 'POST /v1/networks', [], '{"name":"-"}', 400],
  ['a network that is not there', 'GET /v1/networks/:network', ['none'], '', 404],
  ['to leave a cluster in none', 'POST /v1/cluster/leave', [], '{}', 409],
  ['an oversized body', 'POST /v1/tasks', [], ' '.repeat(BODY_OCTETS_MAX + 1), 413],
  ['what nobody foresaw', 'POST /v1/networks', [], '{"name":"broken"}', 500],
]
for (const [what, route, words, body, status] of refusals) {
  test(`a refusal fits the file: ${what}`, async t => {
    const { handlers, socketPath } = await startTestDaemon(t)
    handlers.createNetwork = () => Promise.reject(new TypeError('broken'))
    const [method = ''] = route.split(' ')
    const heard = await ask(socketPath, method, pathOf(route, words), body)
    t.is(heard.status, status)
    t.is(answerMisfit(route, heard), '', heard.text)
  })
}
