import { createInterface } from 'node:readline'
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { EVENT_HISTORY_MAX } from '../../daemon/diagnostics/events/event-log.ts'
import { type DockerClient, dockerLab, filters, swarmLab } from './docker.test-kit.ts'
import { EVENTS_BEHIND_MAX } from './events.ts'

const networks = [{ network: 'mynet' }]

async function watch(docker: DockerClient, query = '') {
  const response = await docker.open('GET', `/events?${query}`)
  const lines: string[] = []
  createInterface(response).on('line', line => lines.push(line)).on('error', () => {})
  const events = (): any[] => lines.map(line => JSON.parse(line))
  const texts = () => events().map(({ Action, Actor, Type }) => `${Type} ${Action} ${Actor.Attributes.name}`)
  return { lines, events, texts, seen: (text: string) => until(() => texts().includes(text), text),
    ended: () => until(() => response.readableEnded, 'the end of the events') }
}

test('the life of a container is reported, live and from the history', async t => {
  const { client, docker } = await swarmLab(t)
  const live = await watch(docker, filters({ container: ['web'], label: ['tier=a'] }))
  await client.runTask({ name: 'other', networks, command: ['sleep', '60'] })
  const { id } = await client.runTask({ name: 'web', networks, command: ['sleep', '60'], labels: { tier: 'a' },
    health: { command: ['true'] } })
  await live.seen('container health_status: healthy web')
  await docker.post('/containers/web/stop')
  await docker.delete('/containers/web')
  await live.seen('container destroy web')
  t.deepEqual(live.events().map(({ Action }) => Action),
    ['create', 'start', 'health_status: healthy', 'kill', 'stop', 'die', 'destroy'])
  t.like(live.events()[5], { status: 'die', id, scope: 'local', Actor: { ID: id, Attributes: { exitCode: '143', tier: 'a' } } })

  const all = await watch(docker, 'since=0')
  await all.seen('container destroy web')
  const ofWeb = all.events().filter(({ Actor }) => [Actor.ID, Actor.Attributes.container].includes(id))
  t.regex(ofWeb.map(({ Action }) => Action).join(' '), /^create connect start .* die disconnect destroy$/)

  const timeOf = (n: number) => /"timeNano":(\d+)(\d{9})/.exec(live.lines[n]!)!.slice(1).join('.')
  const past = await watch(docker, `since=${timeOf(1)}&until=${timeOf(5)}&${filters({ event: ['health_status', 'die', 'create'] })}`)
  await past.ended()
  t.deepEqual(past.lines, [live.lines[2], live.lines[5]])
  const none = await watch(docker, 'until=0')
  await none.ended()
  t.deepEqual(none.lines, [])
  const unknown = await watch(docker, `since=0&${filters({ color: ['red'] })}`)
  await unknown.seen('container destroy web')
  for (const query of ['since=2&until=1', 'since=2&until=0', 'since=now', 'filters=red']) {
    t.is((await docker.call('GET', `/events?${query}`)).status, 400, query)
  }
})

test('changes of services, nodes, networks, secrets and configs are reported once', async t => {
  const { client, readOnly } = await swarmLab(t)
  const live = await watch(readOnly, filters({ scope: ['swarm'] }))
  await client.createService({ name: 'web', command: ['sleep', '60'] })
  await client.updateService('web', { replicas: 2 })
  await client.removeService('web')
  await client.updateNode('node1', { availability: 'pause' })
  await client.createNetwork({ name: 'back' })
  await client.removeNetwork('back')
  await client.createSecret({ name: 'key', data: 'eA==' })
  await client.createConfig({ name: 'site', data: 'eA==' })
  await client.removeSecret('key')
  await live.seen('secret remove key')
  t.deepEqual(live.texts(), ['service create web', 'service update web', 'service remove web', 'node update node1',
    'network create back', 'network remove back', 'secret create key', 'config create site', 'secret remove key'])
  t.like(live.events()[1].Actor.Attributes, { 'replicas.old': '1', 'replicas.new': '2' })
  t.like(live.events()[3].Actor.Attributes, { 'availability.old': 'active', 'availability.new': 'pause' })
})

test('the history is bounded, and a client that falls behind is disconnected', async t => {
  const { control, docker } = await dockerLab(t)
  const response = (await docker.open('GET', '/events')).on('error', () => {})
  for (let n = 0; n <= EVENTS_BEHIND_MAX; n++) {
    control.events.add({ type: 'service', action: 'update', id: String(n), scope: 'swarm', attributes: {} })
  }
  await new Promise(resolve => response.on('close', resolve).resume())
  t.false(response.complete)
  t.is(new Set(control.events.history().map(({ timeMicros }) => timeMicros)).size, EVENT_HISTORY_MAX)
  t.is(control.events.history().at(-1)!.id, String(EVENTS_BEHIND_MAX))
})
