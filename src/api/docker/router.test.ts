import test from 'ava'
import { addWorker } from '../server/daemon.test-kit.ts'
import { BODY_OCTETS_MAX } from '../http/http.ts'
import { dockerLab, filters, serveDocker, swarmLab } from './docker.test-kit.ts'
import { ROUTES } from './routes.ts'

const pathOf = ({ path }: { path: string }) => path.replaceAll(/[:*]\w+/g, 'x')

test('clients negotiate a version, and one outside the range is refused', async t => {
  const { docker } = await dockerLab(t)
  t.like(await docker.call('HEAD', '/_ping'), { status: 200, headers: { 'api-version': '1.44', 'swarm': 'inactive' } })
  for (const prefix of ['', '/v1.24', '/v1.41', '/v1.44']) {
    t.like(await docker.get(`${prefix}/version`), { ApiVersion: '1.44', MinAPIVersion: '1.24' })
  }
  for (const [version, fault] of [['1.45', 'new'], ['1.100', 'new'], ['2.0', 'new'], ['1.23', 'old'], ['1.4', 'old']]) {
    const { status, body, headers } = await docker.call('GET', `/v${version}/info`)
    t.deepEqual([status, headers['api-version']], [400, '1.44'])
    t.true(body.message.startsWith(`client version ${version} is too ${fault}.`))
  }
})

test('malformed and oversized bodies are refused without quoting them', async t => {
  const { docker } = await swarmLab(t)
  for (const text of ['{"Data": hunter2}', '{"Name": "a"', '[]', '"hunter2"', '{"Labels": 7}']) {
    const { status, body } = await docker.call('POST', '/secrets/create', text)
    t.is(status, 400, text)
    t.notRegex(body.message, /hunter2/)
  }
  t.like(await docker.call('POST', '/secrets/create', ' '.repeat(BODY_OCTETS_MAX + 1)),
    { status: 413, body: { message: `request body exceeds ${BODY_OCTETS_MAX} bytes` } })
  t.is((await docker.call('GET', '/nodes/%zz')).status, 400)
})

test('malformed and unknown filters are refused, also when the list is empty', async t => {
  const { docker } = await swarmLab(t)
  for (const subject of ['nodes', 'networks', 'secrets', 'configs', 'services', 'tasks']) {
    for (const query of ['filters={', 'filters=[]', filters({ name: 'web' }), filters({ color: ['red'] })]) {
      const { status, body } = await docker.call('GET', `/${subject}?${query}`)
      t.is(status, 400, `${subject} ${query}`)
      t.regex(body.message, /^invalid filter/)
    }
  }
})

test('other routes are reported as not implemented', async t => {
  const { docker } = await dockerLab(t)
  const { status, body } = await docker.call('POST', '/v1.44/build')
  t.is(status, 501)
  t.regex(body.message, /does not implement POST \/build/)
  t.is((await docker.call('GET', '/plugins/x/json')).status, 404, 'so that `docker inspect` reports a missing object')
})

test('read-only access passes only routes that are declared as reads', async t => {
  const { readOnly } = await swarmLab(t)
  t.deepEqual(ROUTES.filter(({ method, reads }) => reads && method !== 'GET' && method !== 'HEAD').map(pathOf),
    ['/containers/x/wait'])
  for (const route of [...ROUTES.filter(({ reads }) => !reads), { method: 'POST', path: '/build' }]) {
    const { status, body } = await readOnly.call(route.method, `/v1.44${pathOf(route)}`)
    t.is(status, 403, route.path)
    if (route.method !== 'HEAD') t.regex(body.message, /--docker-api full/)
  }
})

test('read-only access gets no files or streams of containers, images and volumes, whatever a route declares', async t => {
  const { readOnly } = await swarmLab(t)
  // Before you extend this list, check that the route returns neither files nor credentials.
  const allowed = ['GET /containers/json', 'GET /containers/x/json', 'GET /containers/x/logs', 'GET /containers/x/stats',
    'GET /containers/x/top', 'POST /containers/x/wait', 'GET /images/json', 'GET /images/x/json', 'GET /images/x/history',
    'GET /volumes', 'GET /volumes/x']
  for (const route of ROUTES.filter(({ path }) => /^\/(containers|exec|images|volumes)\b/.test(path))) {
    const request = `${route.method} ${pathOf(route)}`
    const { status } = await readOnly.call(route.method, pathOf(route))
    t.is(status !== 403, route.reads && allowed.includes(request), `${request}: ${status}`)
  }
})

test('routes for managers respond with 503 on a worker and outside a cluster', async t => {
  const lab = await dockerLab(t)
  const routes = ROUTES.filter(({ manager }) => manager !== undefined)
  const check = async (docker: typeof lab.docker, message: RegExp) => {
    for (const route of routes) {
      const { status, body } = await docker.call(route.method, pathOf(route))
      t.is(status, 503, route.path)
      t.regex(body.message, message)
    }
  }
  await check(lab.docker, /not part of a cluster/)
  await lab.client.initCluster({})
  const worker = await serveDocker(t, await addWorker(t, lab))
  await check(worker, /^This node is not a swarm manager: .*only managers can .*node1/)
  t.like((await worker.get('/info')).Swarm, { LocalNodeState: 'active', ControlAvailable: false, Cluster: undefined })
})

test('older clients get a note in /info, which keeps them from printing false warnings', async t => {
  const { docker } = await dockerLab(t)
  t.is((await docker.get('/v1.41/info')).Warnings.length, 1)
  t.like(await docker.get('/info'), { Warnings: null, MemoryLimit: true })
})
