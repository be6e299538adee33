import { json } from 'node:stream/consumers'
import test from 'ava'
import { filters, swarmLab } from './docker.test-kit.ts'

const networks = [{ network: 'mynet' }]

test('the list shows running tasks newest first, and applies all, limit and filters', async t => {
  const { client, docker, processOf } = await swarmLab(t)
  await client.createNetwork({ name: 'front' })
  await client.runTask({ name: 'web', command: ['sleep', '60'], labels: { tier: 'a' }, networks: [{ network: 'front' }] })
  await client.runTask({ name: 'web2', networks, image: 'nginx' })
  await client.runTask({ name: 'job', networks, command: ['sleep', '1'] })
  ;(await processOf('job')).exit(3)
  await client.waitTask('job')
  const names = async (query: string) =>
    (await docker.get(`/containers/json?${query}`)).map(({ Names }: any) => Names[0].slice(1)).join(' ')
  t.is(await names(''), 'web2 web')
  t.is(await names('all=1'), 'job web2 web')
  t.is(await names('limit=1'), 'job')
  for (const [filter, expected] of [
    [{ name: ['^/web$'] }, 'web'], [{ name: ['eb'] }, 'web2 web'], [{ label: ['tier=a'] }, 'web'], [{ exited: ['3'] }, 'job'],
    [{ status: ['exited'] }, 'job'], [{ network: ['front'] }, 'web'], [{ ancestor: ['nginx:latest'] }, 'web2'],
    [{ 'is-task': ['true'] }, ''], [{ health: ['none'], name: ['2'] }, 'web2'], [{ publish: ['80'] }, ''],
  ] as const) t.is(await names(`all=1&${filters(filter)}`), expected, JSON.stringify(filter))
  for (const filter of [{ status: ['up'] }, { name: ['(a'] }, { exited: ['x'] }, { publish: ['http'] }, { color: ['red'] }]) {
    t.is((await docker.call('GET', `/containers/json?${filters(filter)}`)).status, 400, JSON.stringify(filter))
  }
  const { id } = await client.network('front')
  t.like((await docker.get('/containers/json'))[1], { State: 'running', Command: 'sleep 60', Labels: { tier: 'a' },
    NetworkSettings: { Networks: { front: { NetworkID: id, IPAddress: (await client.task('web')).endpoints[0]!.address } } } })
})

test('read-only access sees no environment value, and can change nothing', async t => {
  const { client, docker, readOnly } = await swarmLab(t)
  await client.runTask({ name: 'db', networks, command: ['sleep', '60'], env: ['PASSWORD=hunter2'] })
  t.like(await docker.get('/containers/db/json'),
    { Name: '/db', State: { Status: 'running', Running: true }, Config: { Env: ['PASSWORD=hunter2'] } })
  t.deepEqual((await readOnly.get('/containers/db/json')).Config.Env, ['PASSWORD='])
  const { Id } = await docker.post('/containers/db/exec', { Cmd: ['login', 'hunter2'] })
  for (const path of ['/containers/db/json', '/containers/json', `/events?since=0&until=${Date.now() / 1000 + 0.01}`]) {
    t.notRegex(String(await (await readOnly.open('GET', path)).toArray()), /hunter2/)
  }
  for (const [method, path] of [
    ...['exec', 'kill', 'stop', 'attach'].map(verb => ['POST', `/containers/db/${verb}`]), ['DELETE', '/containers/db?force=1'],
    ['POST', `/exec/${Id}/start`], ['POST', `/exec/${Id}/resize`], ['GET', `/exec/${Id}/json`],
    ['POST', '/volumes/create'], ['DELETE', '/volumes/a'], ['POST', '/images/create?fromImage=a'], ['DELETE', '/images/a'],
  ] as [string, string][]) t.is((await readOnly.call(method, path)).status, 403, path)
})

test('kill, stop, wait and remove have the effects and status codes of Docker', async t => {
  const { client, docker, processOf } = await swarmLab(t)
  const status = async (method: string, path: string) => (await docker.call(method, `/containers/${path}`)).status
  // After its removal, a name of hexadecimal digits could match the random ID of another task.
  for (const name of ['x', 'b', 'c']) await client.runTask({ name, networks, command: ['sleep', '60'] })
  const x = await processOf('x')
  const [exit, removal] = [await docker.open('POST', '/containers/x/wait'),
    await docker.open('POST', '/containers/x/wait?condition=removed')]
  t.is(await status('POST', 'x/kill?signal=HUP'), 204)
  t.is(await status('POST', 'x/kill?signal=NOPE'), 400)
  t.is(await status('DELETE', 'x'), 409)
  t.is(await status('POST', 'x/stop?t=0&signal=SIGINT'), 204)
  t.deepEqual(x.signals.slice(0, 3), [1, 2, 'SIGKILL'])
  t.deepEqual(await json(exit), { StatusCode: 137 })
  t.is(await status('POST', 'x/stop'), 304)
  t.is(await status('POST', 'x/kill'), 409)
  t.is(await status('DELETE', 'x'), 204)
  t.deepEqual(await json(removal), { StatusCode: 137 })
  t.like(await docker.call('GET', '/containers/x/json'), { status: 404, body: { message: 'No such container: x' } })
  await docker.post('/containers/b/kill')
  t.like((await docker.get('/containers/b/json')).State, { Status: 'exited', ExitCode: 137 })
  t.is(await status('DELETE', 'c?force=1'), 204)
  t.deepEqual((await client.tasks()).map(({ name }) => name), ['b'])
})

test('an exec instance is validated when it is created', async t => {
  const { client, docker } = await swarmLab(t)
  await client.runTask({ name: 'a', networks, command: ['sleep', '60'] })
  const create = (body: unknown) => docker.call('POST', '/containers/a/exec', body)
  for (const body of [{}, { Cmd: ['a\0b'] }, { Cmd: ['id'], WorkingDir: 'tmp' }, { Cmd: ['id'], User: 'no-such-user' },
    { Cmd: ['id'], Env: ['=x'] }, { Cmd: ['id'], DetachKeys: 'ctrl-' }, { Cmd: ['x'.repeat(70_000)] }, { Cmd: 'id' }]) {
    t.is((await create(body)).status, 400, JSON.stringify(body).slice(0, 60))
  }
  const { status, body: { Id } } = await create({ Cmd: ['id', '-u'], User: null })
  t.is(status, 201)
  t.like(await docker.get(`/exec/${Id}/json`), { Running: false, ExitCode: null, ProcessConfig: { arguments: ['-u'] } })
  await docker.post('/containers/a/kill')
  t.is((await create({ Cmd: ['id'] })).status, 409)
  t.is((await docker.call('POST', `/exec/${Id}/start`, {})).status, 409)
  t.is((await docker.call('POST', '/exec/nope/start', {})).status, 404)
})
