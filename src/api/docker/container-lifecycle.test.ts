import { readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { buffer, json } from 'node:stream/consumers'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { lanHosts } from '../../daemon/fake-kernel/kernel.test-kit.ts'
import { dockerLab, filters, swarmLab } from './docker.test-kit.ts'
import { encodeFrames } from './streams.ts'

const Image = 'app:1'

async function containerLab(t: ExecutionContext) {
  const lab = await swarmLab(t)
  const { control, docker } = lab
  await control.tasks.images.pull(Image)
  const create = (name: string, HostConfig = {}, config = {}) =>
    docker.post(`/containers/create?name=${name}`, { Image, HostConfig, ...config })
  return {
    ...lab,
    create,
    run: async (...args: Parameters<typeof create>) => docker.post(`/containers/${(await create(...args)).Id}/start`),
    inspect: (name: string) => docker.get(`/containers/${name}/json`),
    status: async (path: string, body?: object) => (await docker.call('POST', `/containers/${path}`, body)).status,
    actions: () => control.events.history().filter(one => one.type === 'container').map(one => one.action).join(' '),
  }
}

test('a port on a floating address gives a warning', async t => {
  const { address, client, control, docker } = await dockerLab(t)
  lanHosts.add(address)
  t.teardown(() => lanHosts.delete(address))
  await client.initCluster({})
  await control.tasks.images.pull(Image)
  const create = () => client.createFloatingAddress({ address: '192.0.3.1' }).then(() => true, () => false)
  await until(create, 'the daemon has seen the LAN, and accepts the address')
  const warnings = async (name: string, HostIp: string) =>
    (await docker.post(`/containers/create?name=${name}`,
      { Image, HostConfig: { PortBindings: { '80/tcp': [{ HostIp, HostPort: '500' }] } } })).Warnings.join()
  t.regex(await warnings('floats', '192.0.3.1'), /192\.0\.3\.1 is a floating address: .* only while this node/)
  t.notRegex(await warnings('stays', '127.0.0.1'), /floating/)
})

test('a container keeps its ID, volumes and log over its runs, and has an address only during them', async t => {
  const { actions, client, create, docker, inspect, processOf, status } = await containerLab(t)
  const { Id, Warnings } = await create('web', { NetworkMode: 'mynet' }, { Volumes: { '/data': {} } })
  t.deepEqual(Warnings, [])
  const created = await inspect('web')
  t.like(created, { State: { Status: 'created', Running: false },
    NetworkSettings: { Networks: { mynet: { NetworkID: (await client.network('mynet')).id, IPAddress: '' } } } })
  t.deepEqual([await status('web/stop'), await status('web/kill'), await status('web/pause')], [304, 409, 409])
  for (const code of [3, 4]) {
    const exit = await docker.open('POST', '/containers/web/wait?condition=next-exit')
    const output = await docker.open('POST', '/containers/web/attach?stream=1&stdout=1')
    t.deepEqual((await Promise.all([status('web/start'), status('web/start')])).sort(), [204, 304])
    t.regex((await inspect('web')).NetworkSettings.Networks.mynet.IPAddress, /^10\./)
    const process = await processOf('web')
    process.write(`${code}\n`)
    process.exit(code)
    t.deepEqual(await json(exit), { StatusCode: code })
    t.deepEqual(await buffer(output), encodeFrames('stdout', [Buffer.from(`${code}\n`)]))
  }
  t.regex(await docker.get('/containers/web/logs?stdout=1'), /3\n.*4\n/)
  t.is(await status('web/rename?name=site'), 204)
  t.like(await inspect('site'), { Id, Mounts: created.Mounts, State: { Status: 'exited', ExitCode: 4 } })
  await docker.delete('/containers/site?v=1')
  t.deepEqual((await docker.get('/volumes')).Volumes, [])
  t.is(actions(), 'create attach start die attach start die rename destroy')
})

async function addressLab(t: ExecutionContext) {
  const lab = await containerLab(t)
  await lab.docker.post('/networks/create', { Name: 'near', Driver: 'bridge',
    IPAM: { Config: [{ Subnet: '10.8.0.0/29' }] } })
  const addresses = (...names: string[]) =>
    Promise.all(names.map(async name => (await lab.client.task(name)).endpoints.map(({ address }) => address)))
  return { ...lab, addresses }
}

test('containers get their addresses back after a restart, a crash and a reboot', async t => {
  const { addresses, client, docker, processOf, restart, run, status } = await addressLab(t)
  const modes = { a: 'near', b: 'near', c: 'mynet', d: 'mynet' }
  const names = Object.keys(modes)
  for (const [name, NetworkMode] of Object.entries(modes))
    await run(name, { NetworkMode, RestartPolicy: { Name: 'always' } })
  await docker.post('/networks/mynet/connect', { Container: 'a' })
  const before = await addresses(...names)
  const check = async (what: string) => {
    await Promise.all(names.map(processOf))
    await until(async () => (await client.tasks()).every(({ state }) => state === 'running'), what)
    t.deepEqual(await addresses(...names), before, what)
  }
  await Promise.all(names.toReversed().map(name => status(`${name}/restart`)))
  await check('restart')
  for (const process of await Promise.all(names.map(processOf))) process.exit(1)
  await check('crash')
  const running = await Promise.all(names.map(processOf))
  await restart(() => running.forEach(process => process.exit(137)))
  await check('reboot')
})

test('a container leaves the addresses that stopped containers have requested', async t => {
  const { addresses, create, docker, run, status } = await addressLab(t)
  const request = (name: string, IPv4Address: string) =>
    create(name, {}, { NetworkingConfig: { EndpointsConfig: { near: { IPAMConfig: { IPv4Address } } } } })
  await request('b', '10.8.0.2')
  await run('a', { NetworkMode: 'near' })
  t.deepEqual(await addresses('a'), [['10.8.0.3']])
  await status('a/stop')
  await request('c', '10.8.0.3')
  for (const name of ['a', 'b', 'c']) await docker.post(`/containers/${name}/start`)
  t.deepEqual(await addresses('a'), [['10.8.0.4']])
})

test('a container starts even if its address was taken', async t => {
  const { addresses, client, create, docker, run, status } = await addressLab(t)
  await run('a', { NetworkMode: 'near' })
  await status('a/stop')
  await create('b', {}, {
    NetworkingConfig: { EndpointsConfig: { near: { IPAMConfig: { IPv4Address: '10.8.0.2' } } } },
  })
  for (const name of ['b', 'a']) await docker.post(`/containers/${name}/start`)
  t.is((await client.task('b')).endpoints[0]!.address, '10.8.0.2')
  t.deepEqual(await addresses('a'), [['10.8.0.3']])
})

test('inspect returns what was sent, and read-only access gets no credentials', async t => {
  const { create, inspect, readOnly } = await containerLab(t)
  const HostConfig = { Binds: ['data:/data:ro,z'], Tmpfs: { '/run': 'size=3M' }, CapDrop: ['net_raw'], Memory: 1 << 26,
    ExtraHosts: ['db:10.0.0.5'], CpuShares: 512, PortBindings: { '80/tcp': [{ HostIp: '', HostPort: '8080' }] } }
  const Config = { Cmd: ['-v'], Env: ['A=hunter2', 'B'], StopSignal: 'SIGINT', StopTimeout: 3, Labels: { a: 'b' },
    Healthcheck: { Test: ['CMD-SHELL', 'true'] } }
  const LogConfig = { Type: 'splunk', Config: { token: 'hunter2' } }
  const { Warnings } = await create('web', { ...HostConfig, LogConfig, Future: 1 }, Config)
  t.deepEqual(Warnings.map((text: string) => text.split(' ')[0]),
    ['HostConfig.CpuShares', 'HostConfig.LogConfig', 'HostConfig.Future', 'published'])
  t.like(await inspect('web'), { HostConfig, Config: { ...Config, Image, Entrypoint: ['/bin/app'] }, Args: ['-v'] })
  t.notRegex(JSON.stringify(await readOnly.get('/containers/web/json')), /hunter2/)
})

test('a request that cannot be honored creates nothing', async t => {
  const { client, create, status } = await containerLab(t)
  const port = (binding: object, key = '80/tcp') => ({ PortBindings: { [key]: [binding] } })
  for (const HostConfig of [{ Privileged: true }, { PidMode: 'host' }, { SecurityOpt: ['apparmor=strict'] },
    { NetworkMode: 'container:' }, { Binds: ['./a:/a'] }, { Binds: ['a:/a', 'b:/a/'] }, { Mounts: [{}] },
    { RestartPolicy: { Name: 'often' } }, { AutoRemove: true, RestartPolicy: { Name: 'always' } }, { Memory: 5 },
    { ConsoleSize: 'big' }, port({ HostPort: '70000' }), port({ HostIp: '::1' }), port({}, '80/sctp')]) {
    t.is(await status('create', { Image, HostConfig }), 400, JSON.stringify(HostConfig))
  }
  t.is(await status('create?name=../a', { Image }), 400)
  t.is(await status('create', { Image: 'other:1' }), 404)
  t.is(await status('create', { Image, HostConfig: { NetworkMode: 'other' } }), 404)
  t.deepEqual(await client.tasks(), [])
  await create('web')
  t.is(await status('create?name=web', { Image }), 409)
})

test('on-failure restarts up to its limit, and a stop suspends any policy', async t => {
  const { inspect, processOf, run, status } = await containerLab(t)
  await run('job', { RestartPolicy: { Name: 'on-failure', MaximumRetryCount: 2 } })
  for (let runs = 0; runs < 3; runs++) (await processOf('job')).exit(1)
  await until(async () => (await inspect('job')).State.Status === 'exited', 'the last exit')
  t.is((await inspect('job')).RestartCount, 2)
  t.is(await status('job/update', { RestartPolicy: { Name: 'always' } }), 200)
  t.is((await inspect('job')).State.Status, 'exited')
  await status('job/start')
  ;(await processOf('job')).exit(0)
  await processOf('job')
  await status('job/stop')
  t.like(await inspect('job'), { RestartCount: 1, State: { Status: 'exited' } })
})

test('after a reboot, the restart policy decides which containers run', async t => {
  const { client, control, create, processOf, restart, run, status } = await containerLab(t)
  const policies = ['no', 'always', 'unless-stopped']
  for (const Name of policies) {
    for (const name of [Name, `stopped-${Name}`]) await run(name, { RestartPolicy: { Name } })
    await status(`stopped-${Name}/stop`)
  }
  await create('new', { RestartPolicy: { Name: 'always' } })
  await create('new-rm', { AutoRemove: true })
  await run('rm', { AutoRemove: true })
  for (const { id } of control.tasks.list()) {
    await control.containers.update(control.tasks.find(id),
      container => ({ container: { ...container, bootId: 'earlier' }, resources: null }))
  }
  const running = await Promise.all([...policies, 'rm'].map(processOf))
  await restart(() => running.forEach(process => process.exit(137)))
  await Promise.all(['always', 'stopped-always', 'unless-stopped'].map(processOf))
  await until(async () => (await client.tasks()).every(({ name }) => name !== 'rm'), 'the removal')
  t.deepEqual((await client.tasks()).filter(task => task.state === 'exited' && !task.restarting).map(task => task.name),
    ['no', 'stopped-no', 'stopped-unless-stopped', 'new', 'new-rm'])
})

test('a start that fails keeps the files of the container, and no start follows a link in them', async t => {
  const { config, control, create, folder, inspect, status } = await containerLab(t)
  const { Id } = await create('web', { NetworkMode: 'mynet' })
  const marker = `${config.paths.state}/images/layers/${Id}/upper/.dockerenv`
  writeFileSync(`${folder}/outside`, 'kept')
  rmSync(marker)
  symlinkSync(`${folder}/outside`, marker)
  control.tasks.unit.check = () => {
    control.tasks.unit.check = () => {}
    throw new Error('not now')
  }
  t.is(await status('web/start'), 500)
  t.like(await inspect('web'), { State: { Status: 'created', ExitCode: 128, Error: 'not now' },
    NetworkSettings: { Networks: { mynet: { IPAddress: '' } } } })
  t.is(await status('web/start'), 204)
  t.is(readFileSync(marker, 'utf8'), 'kept')
})

test('AutoRemove applies to an exit and to a failed start, but not to a restart', async t => {
  const { client, create, docker, processOf, run, status } = await containerLab(t)
  await run('web', { AutoRemove: true }, { Volumes: { '/data': {} } })
  t.is(await status('web/restart'), 204)
  const removal = await docker.open('POST', '/containers/web/wait?condition=removed')
  ;(await processOf('web')).exit(7)
  t.deepEqual(await json(removal), { StatusCode: 7 })
  await create('typo', { AutoRemove: true }, { Entrypoint: ['nope'] })
  t.is(await status('typo/start'), 400)
  t.deepEqual([await client.tasks(), (await docker.get('/volumes')).Volumes], [[], []])
})

test('a paused container refuses exec, attach and start, and can be stopped', async t => {
  const { actions, docker, run, status } = await containerLab(t)
  await run('web')
  t.deepEqual([await status('web/unpause'), await status('web/pause')], [409, 204])
  t.like(await docker.get('/containers/json'), [{ State: 'paused' }])
  for (const verb of ['exec', 'attach', 'start', 'pause'])
    t.is(await status(`web/${verb}`, { Cmd: ['app'] }), 409, verb)
  t.is(await status('web/stop'), 204)
  t.is(actions(), 'create start pause kill unpause stop die')
})

test('prune removes the stopped containers that match, and no volume', async t => {
  const { create, docker, run } = await containerLab(t)
  await run('up')
  await create('kept', {}, { Labels: { keep: '' } })
  const { Id } = await create('old', {}, { Volumes: { '/data': {} } })
  const prune = async (filter: object) => (await docker.post(`/containers/prune?${filters(filter)}`)).ContainersDeleted
  t.deepEqual(await prune({ until: ['1h'] }), [])
  t.deepEqual(await prune({ 'label!': ['keep'] }), [Id])
  t.is((await docker.get('/volumes')).Volumes.length, 1)
})

test('network prune keeps the network of a stopped container', async t => {
  const { create, docker } = await containerLab(t)
  const prune = async () => (await docker.post('/networks/prune')).NetworksDeleted
  await create('web', { NetworkMode: 'mynet' })
  t.deepEqual(await prune(), [])
  await docker.delete('/containers/web')
  t.deepEqual(await prune(), ['mynet'])
})

test('a file that cannot be executed gets the words from which clients derive the exit code 126', async t => {
  const { create, docker, inspect } = await containerLab(t)
  await create('directory', { NetworkMode: 'mynet' }, { Entrypoint: ['/bin'] })
  await create('file', { NetworkMode: 'mynet', Binds: ['/etc/passwd:/run.sh'] }, { Entrypoint: ['./run.sh'] })
  await create('missing', { NetworkMode: 'mynet' }, { Entrypoint: ['/bin/none'] })
  for (const [name, message] of [['directory', /permission denied/], ['file', /permission denied/], ['missing',
    /not found/]] as const) {
    await t.throwsAsync(docker.post(`/containers/${name}/start`), { message })
    const { State } = await inspect(name)
    t.like(State, { Status: 'created', ExitCode: name === 'missing' ? 127 : 126 })
    t.regex(State.Error, message)
  }
})

test('a client that has stopped reading holds the log of one run only, and gets no output of the next', async t => {
  const { client, docker, processOf, run, status } = await containerLab(t)
  await run('c', { NetworkMode: 'mynet' })
  const { directory } = await client.task('c')
  const holds = () => readdirSync(directory).filter(name => name.includes('.hold-')).length
  const stalled = await docker.open('POST', '/containers/c/attach?stream=1&stdout=1')
  const line = `${'a'.repeat(999)}\n`
  ;(await processOf('c')).write(line.repeat(4000))
  await status('c/stop')
  t.is(holds(), 1)
  await status('c/start')
  await until(() => holds() === 0, 'the release of the log')
  ;(await processOf('c')).write('next run\n')
  const output = String(await buffer(stalled))
  t.deepEqual([output.split(line).length - 1, output.includes('next run')], [4000, false])
})

test('a missing source of volumes is not reported as a missing image', async t => {
  const { create } = await containerLab(t)
  await t.throwsAsync(create('c', { VolumesFrom: ['gone'] }), {
    message: /400 HostConfig.VolumesFrom: No such container: gone/,
  })
})
