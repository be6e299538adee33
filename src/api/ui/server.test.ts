// The web UI's server against a simulated cluster: what it serves, to which clients, and what it withholds.
import test, { type ExecutionContext } from 'ava'
import { request } from 'node:http'
import { lengthenTimeouts } from '../../base/patient-timeouts.test-kit.ts'
import { ANSWER_TIMEOUT_MS, makeClient } from '../client.ts'
import { type Changes, type News, withChanges } from './changes.ts'
import { type MadeUp, serveMadeUp, TRACED } from './cluster.test-kit.ts'
import { emptyView, SELF, type View } from './model.ts'
import { startUi } from './server.ts'
import { LOG_LINE_LENGTH_MAX, LOG_LINES_MAX, type Logs } from './service-details.ts'

const DEADLINE_MS = 60_000
// A request that a silent node leaves open must not time out and be repeated.
lengthenTimeouts(ANSWER_TIMEOUT_MS)

async function serve(t: ExecutionContext, more: Partial<MadeUp> & { token?: string } = {}) {
  const cluster = await serveMadeUp({ nodes: 3, tasksOfNode: 2, services: 2, ...more })
  const options = { client: makeClient({ socketPath: cluster.socketPath }), host: '127.0.0.1', proxies: [],
    token: more.token ?? null }
  const ui = await startUi({ ...options, port: 0 })
  t.teardown(() => {
    ui.close()
    cluster.close()
  })
  const url = `http://127.0.0.1:${ui.port}`
  const ask = (path: string, init: RequestInit = {}) =>
    fetch(url + path, { signal: AbortSignal.timeout(DEADLINE_MS), ...init })
  return { ask, cluster, options, ui }
}

/** Reads events until `isEnough`. */
async function listen(answer: Response, isEnough: (view: View, heard: News[]) => boolean) {
  const heard: News[] = []
  let view = emptyView()
  let text = ''
  for await (const part of answer.body!.pipeThrough(new TextDecoderStream())) {
    const events = (text + part).split('\n\n')
    text = events.pop()!
    for (const event of events.filter(one => !one.startsWith(':'))) {
      const news = JSON.parse(event.replace(/^data: /, '')) as News
      heard.push(news)
      if (news.changes !== null) view = withChanges(view, news.changes as Changes)
      if (isEnough(view, heard)) return { heard, view }
    }
  }
  throw new Error(`it ended before that: ${text}`)
}

const json = (body: unknown, headers = {}): RequestInit =>
  ({ method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json', ...headers } })

test('the web UI loads only its own resources, and cannot be framed', async t => {
  const { ask } = await serve(t)
  const page = await ask('/')
  t.is(page.status, 200)
  t.regex(page.headers.get('content-security-policy')!, /^default-src 'self';.*frame-ancestors 'none'$/)
  const html = await page.text()
  const files = [...html.matchAll(/(?:src|href)="([^"]+)"/g)].map(([, path]) => path!)
  t.deepEqual(files, ['icon.svg', 'page.css', 'map/map.css', 'page.js'])
  for (const file of files) t.is((await ask(`/${file}`)).status, 200, file)
  t.is((await ask('/main.tsx')).status, 404)
  t.is((await ask('/', { method: 'POST' })).status, 404)
})

test('the whole view is sent first, then only changes', async t => {
  const { ask, cluster } = await serve(t)
  const { heard, view } = await listen(await ask('/events'), ({ drops, links, nodes, problems }) => {
    if (nodes.size > 0) cluster.drops['vip_no_backend'] = 5
    return drops.size > 0 && links.size > 0 && problems.size > 0
  })
  t.like([...view.problems.values()], [{ kind: 'doctor', subject: 'node1', detail: 'UDP port 4789 is blocked' }])
  t.deepEqual([...view.nodes.keys()], ['node1', 'node2', 'node3'])
  t.is(view.tasks.size, 6)
  t.deepEqual([...view.drops.values()], [{ node: 'node1', reason: 'vip_no_backend', frames: 5 }])
  t.like(view.about.get(SELF), { cluster: 'made-up', role: 'manager', mayChange: false })
  t.is(heard.filter(({ changes }) => changes?.nodes !== undefined).length, 1)
})

test('while no browser is connected, the daemon gets no requests', async t => {
  const { ask, cluster } = await serve(t)
  t.deepEqual(cluster.asked, [])
  await listen(await ask('/events'), () => true)
  t.true(cluster.asked.length > 5)
})

test('nodes that do not report their traffic delay nothing else', async t => {
  const { ask, cluster } = await serve(t)
  cluster.isTrafficSilent = true
  const { view } = await listen(await ask('/events'), ({ services }) => {
    if (services.size > 0) cluster.services[0]!.running = 1
    return services.get('service1')?.running === 1
  })
  t.is(view.flows.size, 0)
  t.is(cluster.asked.filter(path => path.startsWith('GET /v1/traffic')).length, 1)
})

test('a worker is queried only for its own traffic', async t => {
  const worker = await serve(t, { role: 'worker' })
  await listen(await worker.ask('/events'), () => true)
  t.true(worker.cluster.asked.includes('GET /v1/traffic?node=self'))
})

test('the loss of the daemon is reported, and the last view stays', async t => {
  const { ask, cluster } = await serve(t)
  const answer = await ask('/events')
  let isGone = false
  const { view } = await listen(answer, ({ about, nodes }) => {
    if (!isGone && nodes.size > 0) {
      isGone = true
      cluster.close()
    }
    // A request that is in flight when the daemon stops fails with a different message first.
    return about.get(SELF)?.fault.includes('cannot connect to the tapmesh daemon') === true
  })
  t.is(view.nodes.size, 3)
})

test('traces are passed on as the daemon reports them', async t => {
  const { ask, cluster } = await serve(t)
  const answer = await ask('/trace', json({ to: 'service2' }))
  t.deepEqual(JSON.parse(await answer.text()), TRACED)
  t.true(cluster.asked.includes('POST /v1/trace'))
  t.is((await ask('/trace', { method: 'POST', body: '{}' })).status, 400)
  t.is((await ask('/trace', json('x'.repeat(20_000)))).status, 400)
})

test('findings from an older daemon get a severity', async t => {
  const { ask } = await serve(t)
  t.like(await (await ask('/doctor', json({}))).json(), { checks: [{ findings: [{ severity: 'error' }] }] })
})

test('nothing can be changed without a token, and the number of replicas with one', async t => {
  const body = { service: 'service1', replicas: 4 }
  const open = await serve(t)
  const refused = await open.ask('/scale', json(body))
  t.is(refused.status, 403)
  t.regex(await refused.text(), /read-only.*tapmesh ui --token/)
  const guarded = await serve(t, { token: 'the right one' })
  t.is((await guarded.ask('/scale', json(body))).status, 401)
  t.is((await guarded.ask('/events')).status, 401)
  t.is((await guarded.ask('/scale', json(body, { 'tapmesh-token': 'the right one' }))).status, 200)
  t.true(guarded.cluster.asked.includes('POST /v1/services/service1/update'))
  t.is((await guarded.ask('/scale', json({ ...body, replicas: -1 }, { 'tapmesh-token': 'the right one' }))).status, 400)
})

test('logs require the token, and are bounded plain text', async t => {
  const open = await serve(t)
  t.is((await open.ask('/logs', json({ service: 'service1' }))).status, 403)
  t.deepEqual(open.cluster.asked, [])
  const { ask, cluster } = await serve(t, { token: 'right' })
  const read = (body: object) => ask('/logs', json({ service: 'service1', ...body }, { 'tapmesh-token': 'right' }))
  t.is((await ask('/logs', json({ service: 'service1' }))).status, 401)
  for (const body of [{ service: 1 }, { task: 1 }]) t.is((await read(body)).status, 400)
  cluster.logs = [{ task: 'new', time: '3', line: 'x'.repeat(9000) }, { task: 'old', time: '1', line: '\u001b[31mred' },
    ...Array.from({ length: 1000 }, () => ({ task: 'busy', time: '2', line: '' })), { note: 'node3 is down' }]
  const { lines, notes } = await (await read({})).json() as Logs
  t.deepEqual([lines.length, lines.at(-1)!.text.length, notes], [LOG_LINES_MAX, LOG_LINE_LENGTH_MAX + 1, ['node3 is down']])
  t.like(await (await read({ task: 'old' })).json(), { lines: [{ text: 'red' }] })
})

for (const token of [undefined, 'right']) {
  test(`health check output is ${token ? 'shown with' : 'hidden without'} a token`, async t => {
    const { ask, cluster } = await serve(t, { token })
    const headers = token ? { 'tapmesh-token': token } : {}
    const error = 'unhealthy: hunter2'
    cluster.finding = `service1.1 is ${error}`
    cluster.tasks = [{ id: 'a', name: 'service1.1', slot: 1, state: 'failed', error, node: null, addresses: [] }]
    Object.assign(cluster.services[0]!, { running: 0, update: { state: 'paused', message: `update paused: ${error}` } })
    const { view } = await listen(await ask('/events', { headers }), ({ doctor }) => doctor.size > 0)
    const texts = [view.services, view.problems, view.doctor].map(items => JSON.stringify([...items]))
    for (const path of ['/tasks', '/doctor']) {
      texts.push(await (await ask(path, json({ service: 'service1' }, headers))).text())
    }
    for (const text of texts) {
      t.regex(text, /unhealthy: /)
      t.is(text.includes('hunter2'), token !== undefined, text)
    }
  })
}

test('a foreign host name gets neither data nor files', async t => {
  const { ui } = await serve(t)
  const statusOf = (path: string) => new Promise(resolve => request({ port: ui.port, host: '127.0.0.1', path,
    headers: { host: 'evil.example' } }, answer => {
    answer.resume()
    resolve(answer.statusCode)
  }).end())
  t.deepEqual(await Promise.all(['/', '/events'].map(statusOf)), [403, 403])
})

test('an address that is in use or belongs to another machine is reported', async t => {
  const { options, ui } = await serve(t)
  await t.throwsAsync(startUi({ ...options, port: ui.port }),
    { message: new RegExp(`^127.0.0.1:${ui.port} is already in use`) })
  await t.throwsAsync(startUi({ ...options, host: '192.0.2.1', port: 0 }), { message: /not an address of this host/ })
})

test('the data sent to the browser contains no command and no environment', async t => {
  const { ask, cluster } = await serve(t)
  const { spec } = cluster.services[0]!
  Object.assign(spec, { task: { constraints: [], command: ['secret-word'], env: ['PASSWORD=secret-word'] }, labels: { a: 'secret-word' } })
  const { heard } = await listen(await ask('/events'), () => true)
  t.false(JSON.stringify(heard).includes('secret-word'))
})

