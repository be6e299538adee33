// Migrations and rollbacks between a fake Swarm and real daemons, with interruptions.
import { writeFileSync } from 'node:fs'
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { processes } from '../../../daemon/fake-kernel/processes.test-kit.ts'
import { withLock } from './lock.ts'
import { MIGRATION_LABEL, recordOf } from './record.ts'
import { type FakeSwarm, type Intercept, startBoth, volume, withImage } from './swarm.test-kit.ts'

const CHANGES = /^\w+ (?:create|update|remove|import|load|pull)/

/** Repeats a run, which dies before and then after each change that no earlier run has made. @returns those changes */
async function dieAtEachStep(run: (intercept: Intercept) => Promise<{ error: string }>,
  check: (what: string) => Promise<void>): Promise<string[]> {
  const reached = new Set<string>()
  for (;;) {
    let isDead = false
    const dieAt = (point: string): void => {
      // A repeated update of a Swarm service has a new version, so only the first few count.
      isDead ||= CHANGES.test(point) && !reached.has(point) && !/version=(?:\d\d|[7-9])/.test(point)
        && reached.add(point).size > 0
      if (isDead) throw new Error('killed')
    }
    const { error } = await run(async (what, call) => {
      dieAt(`${what} before`)
      await check(what)
      const result = await call()
      dieAt(`${what} after`)
      return result
    })
    if (isDead) continue
    if (error !== '') throw new Error(error)
    return [...reached]
  }
}

test('a migration and its rollback survive an interruption at each step, and never run a service twice', async t => {
  const { client, daemons, migrate, placesOf, swarm, valueIn } = await startBoth(t)
  swarm.nodes[1]!.Spec.Labels = { disk: 'ssd' }
  swarm.configs.push({ ID: 'c', Spec: { Name: 'settings', Data: btoa('a=1') } })
  swarm.addVolume('node1', 'data', 'outdated')
  swarm.addVolume('node2', 'data', 'current')
  swarm.addService('db', { on: ['node2'], network: 'back',
    container: { ...volume('data'), ...swarm.addSecret('password', 'hunter2') } })
  swarm.addService('agent', { network: 'back' })
  for (const service of swarm.services) service.PreviousSpec = withImage(service.Spec, 'local/app:0')
  const before = structuredClone(swarm.services.map(({ PreviousSpec, Spec }) => [Spec, PreviousSpec]))

  const steps = await dieAtEachStep(intercept => migrate({}, intercept), async what => {
    if (!/createService|node2 importVolume/.test(what)) return
    t.deepEqual([...swarm.running('db'), ...swarm.running('agent')], [], what)
    if (what.includes('createService')) t.is(await valueIn('node2', 'data'), 'current')
  })
  for (const step of ['updateNode', 'createNetwork back', 'createConfig settings', 'createSecret password',
    'loadImages',
    'importVolume data', 'createService db']) t.true(steps.some(one => one.includes(step)), step)
  t.deepEqual(await placesOf('db'), ['node2'])
  t.deepEqual((await placesOf('agent')).sort(), ['node1', 'node2'])
  t.is(await valueIn('node1', 'data'), 'outdated')
  t.like(await client.node('node2'), { labels: { disk: 'ssd' } })
  t.like(await client.network('back'), { subnet: '10.7.0.0/24', attachable: false })
  await t.notThrowsAsync(client.createSecret({ name: 'password', data: btoa('hunter2'), keep: true }))
  t.regex((await migrate()).output,
    /^volume data on node1 .* an earlier migration has copied it.*\nNothing to migrate$/s)

  writeFileSync(`${(await daemons['node2']!.client.volume('data')).mountpoint}/value`, 'newer')
  t.regex((await migrate({ rollback: true, dryRun: true })).output, /volume data on node2: WHAT WAS WRITTEN SINCE/)
  swarm.onStart = async (_, task) => {
    t.is(task.Spec.ContainerSpec.Image, 'local/app:1')
    for (const daemon of Object.values(daemons))
      t.false((await daemon.client.tasks()).some(({ state }) => state === 'running'))
  }
  await dieAtEachStep(intercept => migrate({ rollback: true }, intercept), async () => {})
  t.deepEqual(swarm.services.map(({ PreviousSpec, Spec }) => [Spec, PreviousSpec]), before)
  t.deepEqual(swarm.nodes.map(({ Spec }) => Spec.Availability), ['active', 'active'])
  t.deepEqual(swarm.running('db').map(({ NodeID }) => NodeID), ['swarm-node2'])
  t.is(swarm.running('agent').length, 2)
  t.deepEqual(await client.services(), [])

  const again = await migrate()
  t.regex(again.output, /volume data on node2: tapmesh already has one, from an earlier migration/)
  t.regex(again.error, /nothing was changed/)
  t.is(await valueIn('node2', 'data'), 'newer')
})

test('each slot finds its own copy, a bind mount its node, and only the chosen group moves', async t => {
  const { client, migrate, placesOf, swarm, valueIn } = await startBoth(t)
  for (const [name, on] of [['up', ['node1', 'node2']], ['down', ['node2', 'node1']]] as const) {
    for (const host of on) swarm.addVolume(host, name, `${name} on ${host}`)
    swarm.addService(name, { on, stack: 'shop', network: 'front', container: volume(name) })
  }
  const Mounts = [{ Type: 'bind', Source: swarm.directory, Target: '/files' }]
  swarm.addService('files', { on: ['node2', 'node2'], network: 'front', container: { Mounts } })
  swarm.addService('pinned', { on: ['node2'], stack: 'shop', constraints: ['node.id==swarm-node2'] })
  swarm.addService('other', { on: ['node1'], network: 'elsewhere' })
  const { error, output } = await migrate({ names: ['shop'] })
  t.is(error, '')
  t.regex(output, /also move files, which shares/)
  t.deepEqual(await Promise.all(['up', 'down', 'files', 'pinned'].map(placesOf)),
    [['node1', 'node2'], ['node2', 'node1'], ['node2', 'node2'], ['node2']])
  t.is(await valueIn('node1', 'down'), 'down on node1')
  t.deepEqual((await client.service('files')).spec.task.constraints, [])
  t.is(swarm.running('other').length, 1)
  t.false((await client.networks()).some(({ name }) => name === 'elsewhere'))

  t.is((await migrate({ names: ['shop'], rollback: true })).error, '')
  t.deepEqual(swarm.running('down').map(({ NodeID }) => NodeID), ['swarm-node2', 'swarm-node1'])
})

test('a rollback returns each slot to its node, also if nodes have several, and leaves none paused', async t => {
  const { migrate, swarm } = await startBoth(t)
  const on = ['node1', 'node2', 'node2', 'node2', 'node1']
  for (const [n, host] of on.entries()) swarm.addVolume(host, `data-${n + 1}`, host)
  swarm.addService('db', { on, container: volume('data-{{.Task.Slot}}') })
  const stopped = await migrate({},
    (what, call) => (what.includes('importVolume') ? Promise.reject(new Error('full')) : call()))
  t.regex(stopped.output, /copy volume data-3 on node2/)
  t.deepEqual(swarm.running('db'), [])
  // Nodes keep their version here, so a call is identified by the replicas at that time.
  await dieAtEachStep(
    intercept =>
      migrate({ rollback: true },
        (what, call) =>
          intercept(
            `${what.replace(/version=\d+/, '')} ${swarm.running('db').length} ${swarm.nodes[0]!.Spec.Availability}`,
            call,
          )),
    async () => {},
  )
  t.deepEqual(swarm.running('db').map(({ NodeID }) => NodeID), on.map(host => `swarm-${host}`))
  t.deepEqual(swarm.nodes.map(({ Spec }) => Spec.Availability), ['active', 'active'])
})

test('a digest is pulled, driver options are kept, and a drained node is drained and left alone', async t => {
  const { client, migrate, placesOf, swarm } = await startBoth(t)
  swarm.nodes[1]!.Spec.Availability = 'drain'
  swarm.addVolume('node1', 'media', 'x', { Options: { type: 'nfs', o: 'addr=192.0.2.1', device: ':/media' } })
  swarm.addService('idle', { on: [], container: volume('media') })
  const [image] = (await client.pullImage('docker.io/library/web:1')).digests
  await client.removeImage('docker.io/library/web:1')
  swarm.addService('web', { on: ['node1'], container: { Image: `web:1@${image!.split('@')[1]}` } })
  const { error, output } = await migrate()
  t.is(error, '')
  t.regex(output, /pull image web:1 on node1.*create volume media on node1, for :\/media.*drain node node2/s)
  t.like(await client.volume('media'), { options: { type: 'nfs', o: 'addr=192.0.2.1', device: ':/media' } })
  t.like(await client.node('node2'), { availability: 'Drain' })
  t.like((await client.serviceTasks('web'))[0], { image: `web:1@${image!.split('@')[1]}` })
  t.deepEqual(await placesOf('web'), ['node1'])
  t.is((await migrate({ rollback: true })).error, '')
  t.is(swarm.running('web').length, 1)
})

test('the plan names what cannot move, and nothing changes', async t => {
  const { client, daemons, migrate, swarm } = await startBoth(t)
  swarm.addVolume('node1', 'taken', 'x')
  await daemons['node2']!.client.createVolume({ name: 'taken' })
  swarm.addVolume('node1', 'shared', 'x')
  swarm.addVolume('node1', 'plugin', 'x', { Driver: 'rexray' })
  for (const name of ['taken', 'shared', 'plugin'])
    swarm.addService(name, { on: ['node1'], network: 'net', container: volume(name) })
  swarm.strays.set('swarm-node1', [{ Id: '1', Names: ['/backup'], State: 'running',
    Mounts: [{ Type: 'volume', Name: 'shared' }], NetworkSettings: { Networks: { net: {} } } }])
  swarm.addService('idle', { on: [], container: swarm.addSecret('needed', 'x') })
  swarm.strays.set('swarm-node2', [{ Id: '2', Names: ['/logs.2'], State: 'running',
    Labels: { 'com.docker.swarm.service.id': 'id-logs' }, Mounts: [{ Type: 'volume', Name: 'a'.repeat(64) }] }])
  swarm.addSecret('spare', 'x')
  Object.assign(swarm.addService('logs', { on: ['node1'] }).Spec.TaskTemplate, { LogDriver: { Name: 'syslog' } })
  swarm.addService('job', { on: ['node1'] }).Spec.Mode = { ReplicatedJob: {} } as never
  swarm.addService('gaps', { on: ['node1'], container: volume('part-{{.Task.Slot}}') })
  swarm.tasks.at(-1)!.Slot = 3
  swarm.addService('twice', { on: ['node1'] })
  await client.createService({ name: 'twice', command: ['app'], replicas: 0 })
  swarm.nodes.push({ ...swarm.nodes[1]!, ID: 'lost', Description: { Hostname: 'node3' }, Status: { State: 'down' } })
  const changes: string[] = []
  const { error, output } = await migrate({}, (what, call) => (changes.push(what), call()))
  const [notes = '', problems = ''] = output.split('Problems:')
  for (const text of ['node node1: its Docker engine has the default log driver journald',
    'secret spare: no running task holds it',
    'container backup on node1: it stays in Docker',
    'service logs: TaskTemplate.LogDriver']) t.true(notes.includes(text), text)
  for (const text of ['Swarm node node3 is down', 'volume taken on node2: tapmesh already has one',
    'container backup uses it too', 'service logs: Swarm deletes its anonymous volumes',
    'its driver "rexray"', 'secret needed: no running task holds it', 'job job: it is running', 'has the slots 3',
    'service twice: tapmesh already has one', 'service logs: on node2, the name local/app:1 no longer stands'])
    t.true(problems.includes(text), text)
  t.is(error, 'the plan has 10 problems, and nothing was changed')
  const discarding = await migrate({ discardAnonymousVolumes: true })
  t.regex(discarding.output, /deletes its anonymous volumes.*Problems:/s)
  t.is(discarding.error, 'the plan has 9 problems, and nothing was changed')
  t.deepEqual(changes.filter(what => CHANGES.test(what) && !what.endsWith('tapmesh-migrate-lock')), [])
})

test('nothing stops without confirmation, with another secret of the same name, or after a task has moved', async t => {
  const { client, migrate, swarm } = await startBoth(t)
  swarm.addVolume('node1', 'data', 'x')
  const { Spec } = swarm.addService('db', { on: ['node1'],
    container: { ...volume('data'), ...swarm.addSecret('key', 'one') } })
  t.is((await migrate({ confirm: () => Promise.reject(new Error('declined')) })).error, 'declined')
  t.deepEqual([await client.secrets(), await client.images()], [[], []])
  await client.createSecret({ name: 'key', data: btoa('two') })
  t.regex((await migrate({ dryRun: true })).output, /Problems:\n.*cannot copy secret "key"/)
  await client.removeSecret('key')
  t.regex((await migrate({ confirm: async () => void (swarm.tasks[0]!.NodeID = 'swarm-node2') })).error,
    /moved since the plan/)
  t.is(swarm.services[0]!.Spec, Spec)
})

test('a container that outlives its task, or a copy that fails, keeps the service from starting', async t => {
  const { client, daemons, migrate, swarm } = await startBoth(t)
  swarm.addVolume('node2', 'data', 'x')
  const service = swarm.addService('db', { on: ['node2'], container: volume('data') })
  const stray = { Id: '1', Names: ['/stray'], ImageID: 'sha256:1', State: 'running',
    Labels: { 'com.docker.swarm.service.id': service.ID } }
  swarm.strays.set('swarm-node2', [stray])
  let listings = 0
  const { error } = await migrate({}, (what, call) => {
    if (what.startsWith('node2 get /containers/json') && ++listings === 4) stray.State = 'exited'
    if (!what.includes('importVolume')) return call()
    t.is(stray.State, 'exited')
    // Another container takes the volume while it is read.
    swarm.strays.set('swarm-node2', [{ Id: '2', Names: ['/writer'], State: 'running',
      Mounts: [{ Type: 'volume', Name: 'data' }] }])
    return call()
  })
  t.regex(error, /container writer uses volume "data".*may be down: db.*--rollback/)
  t.deepEqual([await client.services(), await daemons['node2']!.client.volumes()], [[], []])

  // A user who starts it again by hand, even briefly, makes any copy outdated.
  swarm.strays.clear()
  for (const Replicas of [1, 0]) {
    await swarm.update(service, { ...service.Spec, Mode: { Replicated: { Replicas } } })
    t.regex((await migrate()).output, /service db: it was started again in Swarm/)
  }
  t.is((await migrate({ rollback: true })).error, '')
  t.is(recordOf(service.Spec), null)
})

test('a volume of another migration that appears after the plan does not count as the copy', async t => {
  const { client, daemons, migrate, swarm } = await startBoth(t)
  swarm.addVolume('node2', 'data', 'current')
  swarm.addService('db', { on: ['node2'], container: volume('data') })
  const { error } = await migrate({ confirm: async () => {
    await daemons['node2']!.client.createVolume({ name: 'data', labels: { [MIGRATION_LABEL]: 'earlier' } })
  } })
  t.regex(error, /tapmesh already has another volume "data"/)
  t.deepEqual(await client.services(), [])
})

test('a service is refused while its running tasks differ from its specification', async t => {
  const { migrate, swarm } = await startBoth(t)
  const update = (name: string, State: string | undefined, template: object, others: object = {}): void => {
    const service = swarm.addService(name, { on: ['node1'] })
    const { Spec } = service
    swarm.running(name)[0]!.CreatedAt = '2026-01-01T00:00:00.123456789Z'
    Object.assign(service, { PreviousSpec: Spec, UpdateStatus: { State, StartedAt: '2026-01-02T00:00:00Z' },
      Spec: { ...Spec, ...others, TaskTemplate: { ...Spec.TaskTemplate, ...template, Runtime: 'container' } } })
  }
  const broken = { ContainerSpec: { Image: 'local/app:2' } }
  const ports = { EndpointSpec: { Ports: [{ Protocol: 'tcp', TargetPort: 80, PublishMode: 'host' }] } }
  update('paused', 'paused', broken)
  update('stuck', 'rollback_paused', broken)
  update('unreported', undefined, broken)
  update('ports', 'paused', {}, ports)
  update('placed', undefined, { Placement: { Constraints: ['node.role==manager'] } })
  update('labeled', 'paused', {}, { Labels: { team: 'a' }, UpdateConfig: { Parallelism: 2 } })
  update('replaced', 'paused', {}, ports)
  swarm.running('replaced')[0]!.CreatedAt = '2026-01-02T00:00:01Z'
  update('failed', 'paused', broken)
  swarm.running('failed')[0]!.Status.State = 'failed'

  const { error, output } = await migrate()
  t.deepEqual(output.match(/(?<=running tasks differ.*`docker service rollback )\w+/g),
    ['paused', 'ports', 'stuck', 'unreported'])
  t.is(error, 'the plan has 4 problems, and nothing was changed')
})

/** "seed" has completed, "setup" has on node1, and "pool" in its first slot. */
function addCompleted(swarm: FakeSwarm): void {
  swarm.addVolume('node2', 'dump', 'rows')
  swarm.addService('seed', { on: ['node2'], stack: 'shop', restart: 'none', container: volume('dump') })
  swarm.addService('setup', { stack: 'shop', restart: 'on-failure' })
  swarm.addService('pool', { on: ['node1', 'node2', 'node1'], stack: 'shop', restart: 'on-failure' })
  for (const name of ['seed', 'setup', 'pool']) swarm.complete(name)
}

const startedIn = (swarm: FakeSwarm) => ({
  seed: swarm.running('seed').length,
  setup: swarm.running('setup').map(({ NodeID }) => NodeID),
  pool: swarm.running('pool').length,
})

test('what has completed in either system runs in neither again', async t => {
  const { client, daemons, migrate, placesOf, swarm, valueIn } = await startBoth(t)
  addCompleted(swarm)
  await dieAtEachStep(intercept => migrate({}, intercept), async () => {})
  t.like(await client.serviceTasks('seed'), [{ state: 'complete', node: { name: 'node2' } }])
  t.like(await client.service('pool'), { running: 2, completed: 1, spec: { replicas: 3 } })
  t.deepEqual((await client.service('setup')).spec.task.constraints, [])
  t.is(await valueIn('node2', 'dump'), 'rows')
  t.deepEqual(await placesOf('setup'), ['node2'])
  t.deepEqual(await placesOf('pool'), ['node2', 'node1'])

  const complete = async (service: string): Promise<void> => {
    const { node: { name: node }, slot } = (await client.serviceTasks(service)).find(({ state }) => state === 'running')
    const { pid } = (await daemons[node!]!.client.tasks()).find(({ name }) => name.startsWith(`${service}.${slot}.`))!
    processes.get(pid!)!.exit(0)
    await until(async () => (await client.serviceTasks(service)).find(task => task.slot === slot).state === 'complete',
      `${service} to complete`)
  }
  await complete('setup')
  t.regex((await migrate({ rollback: true, confirm: () => complete('pool') })).error, /"pool" has completed or started/)
  t.regex((await migrate({ rollback: true, dryRun: true })).output, /1 of 3 replicas; `docker service scale pool=3`/)
  await dieAtEachStep(intercept => migrate({ rollback: true }, intercept), async () => {})
  t.deepEqual(startedIn(swarm), { seed: 0, setup: [], pool: 1 })
  t.like(swarm.services[0], { Version: { Index: 1 }, Spec: { Mode: { Replicated: { Replicas: 1 } } } })
})

test('a task with a bind mount that completes during the migration runs once', async t => {
  const { client, daemons, migrate, swarm } = await startBoth(t)
  const Mounts = [{ Type: 'bind', Source: daemons['node1']!.folder, Target: '/files' }]
  swarm.addService('import', { on: ['node1'], restart: 'none', container: { Mounts } })
  const { error } = await migrate({}, async (what, call) => {
    const result = await call()
    if (!what.includes('createService')) return result
    const hasState = (wanted: string) => async () => (await client.serviceTasks('import'))[0]?.state === wanted
    await until(hasState('running'), 'the start')
    processes.get((await client.tasks())[0]!.pid!)!.exit(0)
    await until(hasState('complete'), 'the exit')
    return result
  })
  t.is(error, '')
  t.like(await client.service('import'), { generation: 1, spec: { task: { constraints: [] } } })
  t.is((await client.serviceTasks('import')).length, 1)
})

test('the rollback of an interrupted migration does not run completed tasks', async t => {
  const { migrate, swarm } = await startBoth(t)
  addCompleted(swarm)
  const failed = await migrate({},
    (what, call) => (what.includes('importVolume') ? Promise.reject(new Error('full')) : call()))
  t.regex(failed.error, /^full/)
  t.is((await migrate({ rollback: true })).error, '')
  t.deepEqual(startedIn(swarm), { seed: 0, setup: ['swarm-node2'], pool: 2 })
  t.deepEqual(swarm.services[1].Spec.TaskTemplate.Placement.Constraints, [])
})

test('nothing stops if a slot would get the data of a completed one, or a task completes after the plan', async t => {
  const { migrate, swarm } = await startBoth(t)
  swarm.addService('shards', { on: ['node1', 'node2'], restart: 'none', container: volume('part-{{.Task.Slot}}') })
  swarm.addService('import', { on: ['node1'], restart: 'none' })
  swarm.complete('shards')
  t.regex((await migrate()).output, /Problems:\n.*shards: some of its slots have completed/)
  t.regex((await migrate({ names: ['import'], confirm: async () => swarm.complete('import') })).error,
    /"import" has completed or started since the plan/)
  t.deepEqual(swarm.services.map(({ Spec }) => recordOf(Spec)), [null, null])
})

test('a secret is read only from its own mount', async t => {
  const { client, migrate, swarm } = await startBoth(t)
  swarm.addService('db', { on: ['node1'], container: swarm.addSecret('key', 'one') })
  writeFileSync(`${swarm.directory}/proc/1/mountinfo`, '0 1 0:1 /id-key /run/secrets/key ro\n')
  t.regex((await migrate({ dryRun: true })).output, /cannot read secret "key" from container 1: another file hides it/)
  t.deepEqual(await client.secrets(), [])
})

test('one command runs at a time, on this node and in the cluster', async t => {
  const { client, migrate } = await startBoth(t)
  const self = await client.node('node1')
  await withLock(client, self,
    async () => t.regex((await migrate()).error, /another `tapmesh migrate` is running on this node/))
  await withLock(client, { ...self, id: `${self.id}x`, name: 'node9' },
    async () => t.regex((await migrate({ rollback: true })).error, /is running on node9/))
  t.deepEqual(await migrate({ rollback: true }), { output: 'Nothing to roll back', error: '' })
})
