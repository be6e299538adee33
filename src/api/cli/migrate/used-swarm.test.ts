// What a migration makes of a Swarm that differs from a new one: its leftovers, its settings, and stray deploys.
import { once } from 'node:events'
import { mkdirSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { decodeJournal, JOURNAL_CONFIG } from '../../../cluster/services/migration-journal.ts'
import { migrationProblems } from '../../../daemon/diagnostics/doctor/checks/migration.ts'
import { processes } from '../../../daemon/fake-kernel/processes.test-kit.ts'
import { startBoth, volume, withImage } from './swarm.test-kit.ts'

const failAt = text => (what, call) => (what.includes(text) ? Promise.reject(new Error('killed')) : call())
const nodesOf = (swarm, name) => swarm.running(name).map(({ NodeID }) => NodeID.replace('swarm-', ''))

test('every volume has a line, those of former slots are copied, and others on request', async t => {
  const { client, daemons, migrate, placesOf, swarm, valueIn } = await startBoth(t, ['node1', 'node2', 'node3'])
  swarm.nodes[2].Spec.Availability = 'drain'
  for (const [host, name] of [['node1', 'part-1'], ['node1', 'part-2'], ['node2', 'part-2'], ['node3', 'part-7'],
    ['node1', 'wiki_db'], ['node2', 'dumps']]) swarm.addVolume(host, name, `${name} on ${host}`)
  swarm.addService('db', { on: ['node1'], container: volume('part-{{.Task.Slot}}') })
  await until(() => {
    const [older, newer] = ['node1', 'node2'].map(host => `${swarm.directory}/${host}/part-2/_data/value`)
    writeFileSync(newer, 'part-2 on node2')
    return statSync(newer).ctimeMs > statSync(older).ctimeMs
  }, 'a later change')
  t.regex((await migrate({ copyVolumes: ['wiki'] })).output, /Problems:\n.*volume wiki: no node/)

  const { error, output } = await migrate()
  t.is(error, '')
  t.regex(output, /copy volume part-7 on node3 \(4 KiB\).*drain node node3.*stop in Swarm: db.*copy volume part-1/s)
  t.regex(output, /volume wiki_db on node1 \(4 KiB\): IT IS NOT COPIED.*--copy-volume wiki_db/)
  t.is(await valueIn('node3', 'part-7'), 'part-7 on node3')
  await client.updateService('db', { replicas: 2 })
  await until(async () => (await placesOf('db')).join() === 'node1,node2', 'slot 2 to find its newest data')

  t.regex((await migrate()).output, /node3: ITS VOLUMES ARE NEITHER.*dumps on node2.*NOT COPIED.*Nothing to migrate/s)
  for (let run = 0; run < 2; run++) t.is((await migrate({ copyVolumes: ['wiki_*'] })).error, '')
  t.is(await valueIn('node1', 'wiki_db'), 'wiki_db on node1')
  t.deepEqual((await daemons.node2.client.volumes()).map(({ name }) => name), ['part-2'])
})

test('a copy that was made before an interruption does not count once Swarm has used its volume', async t => {
  const { migrate, swarm } = await startBoth(t)
  for (const host of ['node1', 'node2']) swarm.addVolume(host, 'data', host)
  swarm.addService('app', { on: ['node1'], stack: 'shop' })
  swarm.addService('db', { on: ['node2'], stack: 'shop', container: volume('data') })
  t.regex((await migrate({}, failAt('/services/id-db/update'))).error, /^killed/)
  swarm.running('db')[0].NodeID = 'swarm-node1'
  t.regex((await migrate()).output, /Problems:\n.*volume data on node1: tapmesh already has one, from an earlier/)
})

test('the address pool and the subnet of the ingress network carry over', async t => {
  const { client, migrate, swarm } = await startBoth(t)
  swarm.cluster.DefaultAddrPool = ['172.29.0.0/16']
  swarm.networks.push({ Id: 'i', Name: 'ingress', Driver: 'overlay', Scope: 'swarm', Ingress: true,
    IPAM: { Config: [{ Subnet: '172.29.0.0/24' }] } })
  swarm.addService('web', { on: ['node1'], network: 'front' })
  await client.createNetwork({ name: 'older', subnet: '10.7.1.0/24' })
  t.regex((await migrate({ dryRun: true })).output, /front: it gets another subnet, because .* overlaps .*older/)
  t.deepEqual((await client.networks()).map(({ name }) => name), ['older'])
  t.is((await migrate()).error, '')
  t.deepEqual(Object.fromEntries((await client.networks()).map(({ name, subnet }) => [name, subnet])),
    { older: '10.7.1.0/24', ingress: '172.29.0.0/24', front: '172.29.1.0/24' })
})

test('an image that no registry has is copied, and one whose name has moved is refused', async t => {
  const { client, migrate, placesOf, swarm } = await startBoth(t)
  const Image = `gone.test/app:1@sha256:${'a'.repeat(64)}`
  swarm.addService('web', { on: ['node2'], container: { Image } })
  swarm.addService('rebuilt', { on: ['node1'] })
  swarm.imageIds.set('local/app:1', 'sha256:2')
  t.regex((await migrate()).output, /Problems:\n.*rebuilt: on node1, the name local\/app:1 no longer stands/)
  t.is((await migrate({ names: ['web'] })).error, '')
  t.deepEqual(await placesOf('web'), ['node2'])
  t.like(await client.serviceTasks('web'), [{ image: Image, state: 'running' }])
})

test('what a node would refuse is a problem of the dry run', async t => {
  const { migrate, swarm } = await startBoth(t)
  const server = createServer().listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const { port } = server.address()
  swarm.addService('web', { on: ['node1'] }).Spec.EndpointSpec.Ports = [{ Protocol: 'tcp', TargetPort: 80,
    PublishedPort: port }]
  mkdirSync(`${swarm.directory}/proc/${process.pid}`, { recursive: true })
  writeFileSync(`${swarm.directory}/proc/${process.pid}/comm`, 'nginx\n')
  const Mounts = [{ Type: 'bind', Source: `${swarm.directory}/deleted-{{.Task.Slot}}`, Target: '/files' }]
  swarm.addService('files', { on: ['node2'], container: { Mounts } })
  swarm.addVolume('node1', 'remote', '', { Options: { type: 'fuse.sshfs', device: 'host:/' } })
  swarm.addService('fuse', { on: ['node1'], container: volume('remote') })
  swarm.configs.push({ ID: 'c', Spec: { Name: 'bad', Data: btoa('{{ nothing'), Templating: { Name: 'golang' } } })
  const [, problems] = (await migrate({ dryRun: true })).output.split('Problems:')
  for (const pattern of [new RegExp(`web: nginx .* has its port ${port}/tcp on node1`),
    /remote on node1: .*mount helper/,
    /files: .*does not exist on node2: .*deleted-1/, /config "bad"/]) t.regex(problems, pattern)
})

test('a rollback after a stray deploy finds the service, and puts its slot back with its data', async t => {
  const { client, migrate, swarm } = await startBoth(t)
  swarm.addVolume('node2', 'data', 'rows')
  const db = swarm.addService('db', { on: ['node2'], stack: 'shop', container: volume('data') })
  const deployed = withImage(db.Spec, 'local/app:2')
  const problems = async () =>
    migrationProblems(decodeJournal((await client.config(JOURNAL_CONFIG)).data),
      (await client.services()).map(({ name }) => name), nodesOf(swarm, 'db').map(() => 'db')).map(({ text }) => text)
      .join()
  await migrate({}, failAt('importVolume'))
  t.regex(await problems(), /^the migration of db has not finished/)
  t.regex((await client.doctor()).checks.find(({ name }) => name === 'migration').findings[0].text, /not finished/)
  t.is((await migrate()).error, '')
  t.is(await problems(), '')

  await swarm.setAvailability(swarm.nodes[1], 'pause')
  await swarm.update(db, deployed)
  await swarm.setAvailability(swarm.nodes[1], 'active')
  t.regex(await problems(), /^service db was migrated to tapmesh and runs in Swarm again/)
  t.regex((await migrate()).output, /Problems:\n.*service db: it was started again in Swarm/)
  await migrate({ rollback: true, names: ['shop'] }, failAt('/nodes/swarm-node1/update'))
  t.regex(await problems(), /^the rollback of db has not finished.*may be paused/)
  t.is((await migrate({ rollback: true, names: ['shop'] })).error, '')
  t.deepEqual([nodesOf(swarm, 'db'), db.Spec, await client.services(), await client.configs()], [['node2'], deployed,
    [], []])
})

test('a port that Swarm has chosen keeps its number, and stays automatic in both systems', async t => {
  const { client, migrate, swarm } = await startBoth(t)
  const web = swarm.addService('web', { on: [] })
  const Ports = [{ Protocol: 'udp', TargetPort: 53, PublishMode: 'ingress' }]
  await swarm.update(web, { ...web.Spec, EndpointSpec: { Ports } })
  web.Endpoint.Ports[0].PublishedPort = 31_977
  t.is((await migrate()).error, '')
  const { service } = await client.replaceService('web', { image: 'local/app:1',
    ports: [{ target: 53, protocol: 'udp' }] })
  t.like(service.spec.ports, [{ published: 31_977 }])
  t.is((await migrate({ rollback: true })).error, '')
  t.deepEqual([web.Spec.EndpointSpec.Ports, web.Endpoint.Ports[0].PublishedPort], [Ports, 31_977])
})

test('a service with data starts first, and a second run restarts only the slot that has given up', async t => {
  const { client, daemons, migrate, placesOf, swarm } = await startBoth(t)
  swarm.addVolume('node1', 'data', 'rows')
  swarm.addService('app', { on: ['node2', 'node1'], stack: 'shop', restart: 'none' })
  swarm.addService('db', { on: ['node1'], stack: 'shop', container: volume('data') })
  const { error } = await migrate({}, async (what, call) => {
    if (what.endsWith('createService app')) t.is((await client.service('db')).running, 1)
    return call()
  })
  t.is(error, '')
  processes.get((await daemons.node2.client.tasks()).find(({ name }) => name.startsWith('app.1.')).pid).exit(1)
  await until(async () => (await client.serviceTasks('app'))[0].state === 'failed', 'the failure')
  const [, other] = await client.serviceTasks('app')
  t.like(await migrate(), { error: '' })
  t.deepEqual(await placesOf('app'), ['node2', 'node1'])
  t.is((await client.serviceTasks('app')).at(-1).id, other.id)
})

test('the plan of a rollback has a note if the previous specification cannot return', async t => {
  const { migrate, swarm } = await startBoth(t)
  const add = (name, options, previous = spec => withImage(spec, 'local/app:0')) => {
    const service = swarm.addService(name, { on: ['node2', 'node1'], ...options })
    service.PreviousSpec = previous(service.Spec)
    return service
  }
  add('once', { restart: 'none' })
  add('automatic', {}).Spec.UpdateConfig = { FailureAction: 'rollback' }
  add('rotated', {}, spec => ({ ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks: [{ Target: 'gone' }] } }))
  swarm.addVolume('node1', 'bound', '', { Options: { type: 'none', o: 'bind', device: swarm.directory } })
  swarm.addService('files', { on: [], container: volume('bound') })
  t.is((await migrate()).error, '')
  const { error, output } = await migrate({ rollback: true })
  t.is(error, '')
  t.deepEqual(output.match(/\w+(?=: its previous specification does not return)/g), ['automatic', 'once', 'rotated'])
  t.notRegex(output, /volume bound/)
  for (const { PreviousSpec, Spec } of swarm.services.slice(0, 3)) t.deepEqual(PreviousSpec, Spec)
})

test('a cluster that is held at an older level starts a service without its completed slots', async t => {
  const { client, migrate, placesOf, swarm } = await startBoth(t)
  await client.setFeatureLevel({ max: 8 })
  swarm.addService('pool', { on: ['node1', 'node2'], restart: 'on-failure' })
  swarm.complete('pool')
  t.regex((await migrate()).output, /pool: completed tasks do not run again, so it gets 1 of 2 replicas/)
  t.deepEqual(await placesOf('pool'), ['node2'])
})

test('a rollback is refused if a prune has removed a volume or an image, or another service has the port', async t => {
  const { migrate, swarm } = await startBoth(t)
  swarm.addVolume('node2', 'data', 'rows')
  const { Spec } = swarm.addService('db', { on: ['node2'], container: volume('data') })
  const Ports = Spec.EndpointSpec.Ports = [{ Protocol: 'udp', TargetPort: 53, PublishedPort: 31_978 }]
  t.is((await migrate()).error, '')
  t.regex((await migrate({ copyVolumes: ['*'] })).output, /data on node2 .*an earlier migration has copied it\n.*Done/s)
  swarm.volumes.clear()
  swarm.imageHolders.set('local/app:1', [])
  swarm.addService('dns', { on: [] }).Endpoint = { Ports }
  const { error, output } = await migrate({ rollback: true, names: ['db'] })
  t.regex(output, /dns has its port 31978.*volume data on node2: Docker no longer.*local\/app:1: Docker no longer/s)
  t.regex(error, /nothing was changed/)
})

test('a slot that fails at its start in Swarm, and leaves its data, starts again', async t => {
  const { migrate, swarm } = await startBoth(t)
  swarm.addVolume('node2', 'uploads', 'files')
  swarm.addService('app', { on: ['node2'], container: volume('uploads') })
  t.is((await migrate()).error, '')
  swarm.crashesOnce.add('app')
  const { error, output } = await migrate({ rollback: true })
  t.is(error, '')
  t.regex(output, /Stopping app in Swarm, because a task has failed/)
  t.deepEqual(nodesOf(swarm, 'app'), ['node2'])
})

test('a service that a program has created without a placement or an endpoint gets neither', async t => {
  const { migrate, swarm } = await startBoth(t)
  for (const service of [swarm.addService('web', { on: ['node2', 'node1'] }), swarm.addService('agent', {})]) {
    delete service.Spec.EndpointSpec
    delete service.Spec.TaskTemplate.Placement
    service.PreviousSpec = { ...service.Spec, Labels: { version: '1' } }
  }
  const specs = () => JSON.parse(JSON.stringify(swarm.services.map(({ PreviousSpec, Spec }) => [PreviousSpec, Spec])))
  const before = specs()
  t.is((await migrate()).error, '')
  t.is((await migrate({ rollback: true })).error, '')
  t.deepEqual(specs(), before)
})

test('a task that waits does not block the stop, but one that is stuck or keeps failing is refused', async t => {
  const { client, migrate, swarm } = await startBoth(t)
  swarm.addService('agent', {})
  swarm.running('agent')[1].Status = { State: 'pending' }
  swarm.addService('once', { on: ['node1'] }).Spec.TaskTemplate.RestartPolicy.MaxAttempts = 1
  swarm.complete('once')
  swarm.addService('stuck', { on: ['node1'] })
  swarm.tasks.push({ ...swarm.tasks.at(-1), ID: 'old', DesiredState: 'shutdown', UpdatedAt: '2020-01-01T00:00:00Z' })
  swarm.addService('looping', { on: ['node1'], container: volume('data') })
  const last = Object.assign(swarm.tasks.at(-1), { CreatedAt: new Date().toISOString() })
  for (const ID of ['1', '2'])
    swarm.tasks.push({ ...last, ID, CreatedAt: ID, DesiredState: 'shutdown', Status: { State: 'failed' } })
  t.regex((await migrate()).output,
    /Problems:\n.*looping: slot 1 keeps failing.*\n.*stuck: Swarm has shut down its task old/)
  t.is((await migrate({ names: ['agent', 'once'] })).error, '')
  swarm.services.at(-1).Spec.TaskTemplate.ContainerSpec.Mounts = []
  t.regex((await migrate({ names: ['looping'], dryRun: true })).output,
    /looping: it has slots that are pending or have failed/)
  t.like(await client.serviceTasks('once'), [{ id: '', state: 'complete' }])
})

test('a failed rollback that the user has finished with another version is not resumed', async t => {
  const { client, migrate, swarm } = await startBoth(t)
  const web = swarm.addService('web', { on: ['node1'] })
  const deployed = withImage(web.Spec, 'local/app:2')
  await migrate()
  await migrate({ rollback: true }, failAt('/nodes/swarm-node2/update'))
  await swarm.update(web, deployed)
  t.is((await migrate({ rollback: true })).error, '')
  t.deepEqual([web.Spec, await client.configs()], [deployed, []])
})

test('a slot that waits for the node of a later one is refused if their numbers matter', async t => {
  const { migrate, swarm } = await startBoth(t)
  swarm.addService('shards', { on: ['node1', 'node2'], container: volume('part-{{.Task.Slot}}') })
  Object.assign(swarm.running('shards')[0], { NodeID: undefined, Status: { State: 'pending' } })
  t.regex((await migrate()).output, /Problems:\n.*shards: .* its slot 1 waits for a node/)
})

test('only the failures of its present version count against a slot, and one does while it waits to restart', async t => {
  const { migrate, swarm } = await startBoth(t)
  const db = swarm.addService('db', { on: ['node1'], container: volume('data') })
  const last = Object.assign(swarm.tasks[0], { CreatedAt: new Date().toISOString() })
  const fail = (ID, Spec, State) =>
    swarm.tasks.push({ ...last, ID, Spec, CreatedAt: ID, DesiredState: 'shutdown', Status: { State } })
  const problems = async () => (await migrate({ dryRun: true })).output.split('Problems:\n')[1] ?? ''
  db.PreviousSpec = withImage(db.Spec, 'local/app:broken')
  for (const ID of ['1', '2']) fail(ID, db.PreviousSpec.TaskTemplate, 'failed')
  t.is(await problems(), '', 'a second rollback would deploy the broken version')

  fail('20', last.Spec, 'rejected')
  t.is(await problems(), '')
  last.Status = { State: 'ready' }
  t.regex(await problems(), /slot 1 keeps failing.*docker service rollback db/)
  delete db.PreviousSpec
  t.regex(await problems(), /slot 1 keeps failing[^`]*$/)
  Object.assign(db, { PreviousSpec: db.Spec, UpdateStatus: { State: 'rollback_started' } })
  t.regex(await problems(), /Swarm is rolling it back[^`]*$/)
})

test('a service that uses up its attempts after the plan was made still moves, and returns', async t => {
  const { migrate, placesOf, swarm } = await startBoth(t)
  swarm.addService('app', { on: ['node2'] })
  const confirm = async () => {
    Object.assign(swarm.tasks[0], { DesiredState: 'shutdown', Status: { ...swarm.tasks[0].Status, State: 'failed' } })
  }
  t.is((await migrate({ confirm })).error, '')
  t.deepEqual(await placesOf('app'), ['node2'])
  t.is((await migrate({ rollback: true })).error, '')
  t.deepEqual([nodesOf(swarm, 'app'), swarm.services[0].Spec.Labels], [['node2'], {}])
})

test('a plan that no longer holds is not reported as an outage', async t => {
  const { migrate, swarm } = await startBoth(t)
  swarm.addService('once', { on: ['node1', 'node2'], restart: 'none' })
  const { error } = await migrate({ confirm: async () => swarm.complete('once') })
  t.regex(error, /has completed or started since the plan was made; no further service was stopped/)
  t.deepEqual(nodesOf(swarm, 'once'), ['node2'])
})

test('the dry run adds the reservations of the plan to those of the services in tapmesh', async t => {
  const { client, migrate, placesOf, swarm } = await startBoth(t)
  const bytes = Math.ceil((await client.node('node2')).resources.memoryOctets * 0.6)
  await client.createService({ name: 'cache', image: 'local/app:1', constraints: ['node.hostname==node2'],
    resources: { reserveMemoryOctets: bytes } })
  await until(async () => (await client.service('cache')).running === 1, 'the task')
  const db = swarm.addService('db', { on: ['node2'], container: volume('data') })
  db.Spec.TaskTemplate.Resources = { Reservations: { MemoryBytes: bytes } }
  swarm.addVolume('node2', 'data', 'rows')
  t.regex((await migrate({ dryRun: true })).output, /Problems:\n.*node node2: .*cache, db would reserve .* of memory/)
  await client.removeService('cache')
  t.is((await migrate()).error, '')
  t.deepEqual(await placesOf('db'), ['node2'])
})

test('another config does not replace the journal', async t => {
  const { client, migrate, swarm } = await startBoth(t)
  swarm.addService('web', { on: ['node1'] })
  await migrate()
  await t.throwsAsync(client.createConfig({ name: JOURNAL_CONFIG, data: btoa('notes') }), { message: /already exists/ })
  t.is((await migrate({ rollback: true })).error, '')
})
