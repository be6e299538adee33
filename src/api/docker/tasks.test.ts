import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { filters, swarmLab } from './docker.test-kit.ts'

test('tasks have what proxies need, and each filter selects them', async t => {
  const { client, docker } = await swarmLab(t)
  const { service } = await client.createService({ name: 'web', image: 'web:1', replicas: 2, labels: { tier: 'front' },
    networks: [{ network: 'mynet' }], ports: [{ target: 80 }],
    pinned: { name: 'web:1', reference: `docker.io/library/web@sha256:${'a'.repeat(64)}`, fault: null } })
  await client.createService({ name: 'nowhere', image: 'web:1', constraints: ['node.hostname==other'] })
  const tasks = (values: object) => docker.get(`/tasks?${filters(values)}`)
  await until(async () => (await client.service('web')).running === 2, 'two running tasks')
  const [first] = await tasks({ 'service': { [service.id]: true }, 'desired-state': { running: true } })
  const [network, node] = [await client.network('mynet'), await client.node('self')]
  t.like(first, { ServiceID: service.id, Slot: 1, NodeID: node.id, DesiredState: 'running', Status: { State: 'running' },
    NetworksAttachments: [{ Network: { ID: network.id, Spec: { Name: 'mynet' } } }, { Network: { Spec: { Ingress: true } } }] })
  t.regex(first.NetworksAttachments[0].Addresses[0], /^10\.[\d.]+\/24$/)
  t.regex(first.Spec.ContainerSpec.Image, /^web:1@sha256:/)
  for (const id of [first.ID, first.ID.slice(0, 12)]) t.deepEqual(await docker.get(`/tasks/${id}`), first)
  for (const [values, count] of [[{}, 3], [{ service: ['web', service.id] }, 2], [{ label: ['tier=front'] }, 2],
    [{ node: ['node1'] }, 2], [{ name: ['web.2'] }, 1], [{ id: [first.ID] }, 1], [{ 'desired-state': ['shutdown'] }, 0],
    [{ runtime: ['plugin'] }, 0]] as const) t.is((await tasks(values)).length, count, JSON.stringify(values))

  const [pending] = await tasks({ service: ['nowhere'] })
  t.like(pending, { Slot: 1, NodeID: undefined, Status: { State: 'pending' } })
  t.regex(pending.Status.Err, /no suitable node/)
  t.deepEqual(await docker.get(`/tasks/${pending.ID}`), pending)
  t.is((await docker.call('GET', '/tasks/none')).status, 404)
  t.is((await docker.call('GET', `/tasks?${filters({ service: ['none'] })}`)).status, 404)
  t.is((await docker.call('GET', `/tasks?${filters({ slot: ['1'] })}`)).status, 400)
})

test('an old task keeps its spec and is not up to date; read-only access shows no environment values', async t => {
  const { client, docker, readOnly } = await swarmLab(t)
  await client.createService({ name: 'web', image: 'web:1', replicas: 2, env: ['TOKEN=first-value'],
    update: { delayMs: 3_600_000 } })
  await until(async () => (await client.service('web')).running === 2, 'two running tasks')
  await client.updateService('web', { envAdd: ['TOKEN=second-value'] })
  const envs = async (values: object) => (await docker.get(`/tasks?${filters(values)}`))
    .filter(task => task.Status.State === 'running').map(task => task.Spec.ContainerSpec.Env[0]).sort()
  await until(async () => (await envs({})).join() === 'TOKEN=first-value,TOKEN=second-value', 'one replaced task')
  t.deepEqual(await envs({ '_up-to-date': ['true'] }), ['TOKEN=second-value'])
  const [{ ID }] = await docker.get('/tasks')
  for (const path of ['/services', '/services/web?insertDefaults=1', '/tasks', `/tasks/${ID}`]) {
    const text = JSON.stringify(await readOnly.get(path))
    t.regex(text, /"TOKEN="/)
    t.notRegex(text, /-value/)
  }
})
