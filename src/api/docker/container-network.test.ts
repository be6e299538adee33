// Containers and tasks with `--network container:NAME`, on the fake kernel.
import { readFileSync, writeFileSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { serviceAttachmentOf } from '../values/network-attachment.ts'
import { swarmLab } from './docker.test-kit.ts'

const Image = 'app:1'
const JOIN = { NetworkMode: 'container:vpn' }

async function guestLab(t: ExecutionContext, owner: object = {}) {
  const lab = await swarmLab(t)
  const { control, docker } = lab
  await control.tasks.images.pull(Image)
  const create = (name: string, HostConfig: object, config = {}) =>
    docker.post(`/containers/create?name=${name}`, { Image, HostConfig, ...config })
  const run = async (...args: Parameters<typeof create>): Promise<string> => {
    const { Id } = await create(...args)
    await docker.post(`/containers/${Id}/start`)
    return Id
  }
  /** The status and the message. */
  const refusal = async (path: string, body?: object) => {
    const response = await docker.call('POST', path, body)
    return `${response.status} ${JSON.stringify(response.body)}`
  }
  const ownerId = await run('vpn', { NetworkMode: 'mynet', ...owner }, { Hostname: 'gateway' })
  return { ...lab, create, ownerId, refusal, run, inspect: (name: string) => docker.get(`/containers/${name}/json`) }
}

test("a guest has its owner's hostname and files, and no address of its own", async t => {
  const { client, control, docker, inspect, ownerId, run } = await guestLab(t)
  await run('app', JOIN)
  await run('chained', { NetworkMode: 'container:app', CapAdd: ['NET_ADMIN'] })
  const shown = await inspect('app')
  t.like(shown, { Config: { Hostname: 'gateway' }, HostConfig: { NetworkMode: `container:${ownerId}` } })
  t.deepEqual([shown.NetworkSettings.Networks, shown.NetworkSettings.Ports], [{}, {}])
  const owner = await client.task('vpn')
  writeFileSync(`${owner.directory}/resolv.conf`, 'nameserver 127.0.0.1\n')
  for (const name of ['app', 'chained']) {
    const { directory, endpoints, wayOut } = await client.task(name)
    t.deepEqual([endpoints, wayOut], [[], null])
    t.is(readFileSync(`${directory}/resolv.conf`, 'utf8'), 'nameserver 127.0.0.1\n')
    t.true(readFileSync(`${directory}/hosts`, 'utf8').includes(`${owner.endpoints[0]!.address}\tgateway\n`))
    t.is(control.tasks.find(name).netnsOwner, ownerId)
  }
  t.like(await client.dnsWhy({ name: 'vpn', task: 'chained' }), { networks: ['mynet'], rcode: 'NOERROR' })
  for (const name of ['chained', 'app']) await docker.delete(`/containers/${name}?force=1`)
  t.like(await client.task('vpn'), { pid: owner.pid, endpoints: owner.endpoints })
  t.true('multicast' in control.tasks.find('vpn').appliedSettings!,
    "the routes that a guest with NET_ADMIN has set stay the namespace's own")
})

test('options that configure a network conflict with it', async t => {
  const { client, create, refusal, run } = await guestLab(t)
  const rows: [object, object, RegExp][] = [
    [{}, { Hostname: 'other' }, /hostname and the network mode/],
    [{ Dns: ['10.0.0.9'] }, {}, /dns and the network mode/],
    [{ ExtraHosts: ['a:10.0.0.9'] }, {}, /custom host-to-IP mapping/],
    [{ Links: ['vpn:db'] }, {}, /can't be used with links/],
    [{ PortBindings: { '80/tcp': [{}] } }, {}, /port publishing/],
    [{ PublishAllPorts: true }, {}, /port publishing/],
    [{}, { ExposedPorts: { '80/tcp': {} } }, /port exposing/],
    [{}, { MacAddress: '02:00:00:00:00:01' }, /MacAddress/],
    [{}, { Labels: { 'tapmesh.permitted-addresses': '10.0.0.9' } }, /permitted addresses/],
    [{}, { NetworkingConfig: { EndpointsConfig: { mynet: {} } } }, /other networks/],
    [{ NetworkMode: 'container:' }, {}, /container:NAME/],
  ]
  for (const [host, config, message] of rows) {
    const text = await refusal('/containers/create', { Image, HostConfig: { ...JOIN, ...host }, ...config })
    t.regex(text, /^400 /)
    t.regex(text, message)
  }
  t.is((await client.tasks()).length, 1)
  t.regex((await create('idle', { ...JOIN, DnsSearch: ['example'] })).Warnings.join(), /DnsSearch is ignored/)
  await run('app', JOIN)
  for (const Container of ['idle', 'app']) {
    t.regex(await refusal('/networks/mynet/connect', { Container }), /^4\d\d .*shares the network namespace/)
  }
})

test('a guest follows its owner by ID, and starts only while that runs', async t => {
  const { control, create, docker, inspect, refusal, run } = await guestLab(t)
  await run('app', JOIN)
  await docker.post('/containers/vpn/rename?name=tunnel')
  await docker.post('/containers/tunnel/stop')
  t.true((await inspect('app')).State.Running)
  t.is(control.tasks.find('app').netnsOwner, undefined)
  t.regex(await refusal('/containers/app/restart'), /^409 .*non running container: tunnel/)
  t.like((await inspect('app')).State, { Running: false, ExitCode: 128 })
  await docker.post('/containers/tunnel/start')
  await docker.post('/containers/app/start')
  await docker.delete('/containers/tunnel?force=1')
  await run('vpn', { NetworkMode: 'host' })
  t.regex(await refusal('/containers/app/restart'), /^404 .*No such container: [0-9a-f]{64}/)

  await create('early', { NetworkMode: 'container:late' })
  t.regex(await refusal('/containers/early/start'), /^404 .*No such container: late/)
  await docker.post('/containers/vpn/rename?name=late')
  await docker.post('/containers/early/start')
  t.true(control.tasks.find('early').hostNetwork)
  t.deepEqual((await inspect('early')).NetworkSettings.Networks, {})
  await create('self', { NetworkMode: 'container:self' })
  t.regex(await refusal('/containers/self/start'), /^400 .*cannot join own network/)
})

test('after a reboot, a guest waits for its owner without using up its restarts', async t => {
  const lab = await guestLab(t, { RestartPolicy: { Name: 'always' } })
  const { client, create, docker, processOf, restart, run } = lab
  const RestartPolicy = { Name: 'on-failure', MaximumRetryCount: 1 }
  await create('chained', { NetworkMode: 'container:app', RestartPolicy })
  await run('app', { ...JOIN, RestartPolicy })
  await docker.post('/containers/chained/start')
  const names = ['vpn', 'app', 'chained']
  const pids = () => Promise.all(names.map(async name => (await client.task(name)).pid))
  const before = await pids()
  await (await restart()).control.tasks.recovered
  t.deepEqual(await pids(), before)
  const running = await Promise.all(names.map(name => processOf(name)))
  const { control } = await restart(() => running.forEach(one => one.exit(137)))
  await until(async () => (await pids()).every(pid => pid !== null && !before.includes(pid)), 'all run again')
  for (const name of names) t.is(control.tasks.find(name).container!.restartCount, 1, name)
})

test("doctor names a guest that has lost its owner's network, until it is restarted", async t => {
  const { client, docker, run } = await guestLab(t)
  const findings = async (): Promise<string[]> =>
    (await client.doctor()).checks.find(({ name }) => name === 'tasks')!.findings
      .map(({ mend, text }) => `${text.replace(/ has only the loopback interface.*shared/, '')}; ${mend}`)
  await run('app', JOIN)
  await docker.post('/containers/vpn/stop')
  t.deepEqual(await findings(), ['task app, vpn, has stopped; start vpn, then: docker restart app'])
  await docker.post('/containers/vpn/start')
  t.deepEqual(await findings(), ['task app, vpn, was restarted; docker restart app'])
  await docker.post('/containers/app/restart')
  t.deepEqual(await findings(), [])
  await client.removeTask('vpn', true)
  t.deepEqual(await findings(), ['task app was removed; recreate app with the network of a running task'])
})

test('`run` joins any task of its node, and a service cannot', async t => {
  const { client, ownerId, refusal } = await guestLab(t)
  const guest = { command: ['sleep', '9'], networks: [{ network: 'container:vpn' }] }
  t.like(await client.runTask(guest), { hostname: 'gateway', networkContainer: ownerId, endpoints: [], wayOut: null })
  const rows: [object, RegExp][] = [[{ hostname: 'a' }, /--hostname/], [{ dnsSearch: ['a'] }, /--dns-search/],
    [{ promiscuous: true }, /--promiscuous/], [{ command: [] }, /requires a command/],
    [{ networks: [...guest.networks, { network: 'host' }] }, /another --network/],
    [{ networks: [{ network: 'container:vpn', address: '10.0.1.9' }] }, /an address/],
    [{ networks: [{ network: 'container:none' }] }, /"none" not found/]]
  for (const [options, message] of rows) await t.throwsAsync(client.runTask({ ...guest, ...options }), { message })
  t.is((await client.tasks()).length, 2)
  t.throws(() => serviceAttachmentOf('container:vpn', '--network'), { message: /^a service cannot use/ })
  t.regex(await refusal('/services/create',
    { Name: 'web', TaskTemplate: { ContainerSpec: { Image }, Networks: [{ Target: 'container:vpn' }] } }),
    /^400 .*a service cannot use/)
})
