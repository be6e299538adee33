// Deploying a stack again.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { ConflictError, NoMajorityError } from '../../../base/errors.ts'
import { clusterLab } from '../cli.test-kit.ts'

async function bench(t: ExecutionContext) {
  const daemon = await clusterLab(t)
  const write = (name: string, text: string): void => writeFileSync(join(daemon.folder, name), text)
  const deploy = (text: string, ...words: string[]) => {
    write('stack.yml', text)
    return daemon.run('stack', 'deploy', ...words, '-c', join(daemon.folder, 'stack.yml'), 's')
  }
  const specOf = async (name: string) => (await daemon.client.service(name)).spec
  return { ...daemon, deploy, specOf, write }
}

test('a service that the daemon would refuse is named with its line, and nothing changes', async t => {
  const { client, deploy, lastInput } = await bench(t)
  await deploy('services: {a: {image: x}, gone: {image: x}}')
  await client.createService({ name: 'other', command: ['app'], replicas: 0, ports: [{ published: 80, target: 80 }] })
  const state = async () => [(await client.services()).map(({ name, version }) => [name, version]),
    (await client.networks()).map(({ name }) => name)]
  const before = await state()
  const { code, stderr, stdout } = await deploy(
    'services:\n  a: {image: y}\n  b: {image: x, networks: [new], ports: ["80:1"]}\nnetworks: {new: }', '--prune')
  t.like(lastInput('checkServices'),
    { services: [{ name: 's_a' }, { name: 's_b' }], remove: ['s_gone'], networks: [{ name: 's_new' }] })
  t.deepEqual([code, stdout, await state()], [1, '', before])
  t.regex(stderr, /^tapmesh: \S+stack\.yml:3: services\.b: port .*other.*; nothing was changed\n$/)
})

test('replicas stay when the file has none, also if they change during the deploy', async t => {
  const { client, deploy, handlers, run, specOf } = await bench(t)
  await deploy('services: {a: {image: x}}')
  t.is((await specOf('s_a')).replicas, 1)
  await run('service', 'scale', '-d', 's_a=3')
  await deploy('services: {a: {image: y}}')
  t.is((await specOf('s_a')).replicas, 3)

  const { checkServices } = handlers
  handlers.checkServices = async (...args) => {
    await client.updateService('s_a', { replicas: 5 })
    return checkServices(...args)
  }
  t.like(await deploy('services: {a: {image: z}}'), { code: 0 })
  t.like(await specOf('s_a'), { replicas: 5, image: { reference: 'docker.io/library/z:latest' } })
  await deploy('services: {a: {image: z, deploy: {replicas: 2}}}')
  t.is((await specOf('s_a')).replicas, 2)
})

for (const kind of ['secret', 'config'] as const) {
  test(`a changed ${kind} file becomes a new version at the same target`, async t => {
    const { client, deploy, specOf, write } = await bench(t)
    // No update runs, so the first version stays as the target of a rollback.
    await client.updateNode('self', { availability: 'pause' })
    const deployWith = async (content: string) => {
      write('key', content)
      t.like(await deploy(`services: {a: {image: x, ${kind}s: [key]}}\n${kind}s: {key: {file: key}}`),
        { code: 0, stderr: '' })
      const [{ name, target }] = (await specOf('s_a'))[`${kind}s`]!
      return [name, target, (await client[`${kind}s`]()).map(one => one.name).join()]
    }
    t.deepEqual(await deployWith('one'), ['s_key', 'key', 's_key'])
    t.deepEqual(await deployWith('two'), ['s_key.v2', 'key', 's_key,s_key.v2'])
    t.deepEqual(await deployWith('two'), ['s_key.v2', 'key', 's_key,s_key.v2'])
    t.deepEqual(await deployWith('three'), ['s_key.v3', 'key', 's_key,s_key.v2,s_key.v3'])
    t.deepEqual(await deployWith('four'), ['s_key.v4', 'key', 's_key,s_key.v3,s_key.v4'])
    t.deepEqual(await deployWith('three'), ['s_key.v3', 'key', 's_key,s_key.v3,s_key.v4'])
  })
}

test('a config of that name that is not of the stack gets no new version', async t => {
  const { client, deploy, write } = await bench(t)
  await client.createConfig({ name: 'shared', data: btoa('one') })
  write('key', 'two')
  const { code, stderr } = await deploy('services: {a: {image: x}}\nconfigs: {key: {file: key, name: shared}}')
  t.is(code, 1)
  t.regex(stderr,
    /:2: configs\.key: config "shared" already exists with different content and is not part of stack/)
})

test('a port is given up before another service takes it, and an exchange is refused', async t => {
  const { deploy } = await bench(t)
  const stack = (a: number, b: number) =>
    `services: {a: {image: x, ports: ["${a}:1"]}, b: {image: x, ports: ["${b}:1"]}}`
  await deploy(stack(80, 81))
  t.regex((await deploy(stack(81, 82))).stdout, /^Updating service s_b .*\nUpdating service s_a /)
  const { code, stderr, stdout } = await deploy(stack(82, 81))
  t.deepEqual([code, stdout], [1, ''])
  t.regex(stderr, /services\.b: cannot swap published ports with service "s_a"; deploy once without port 81\/tcp/)
})

test('a service narrows a port to one address before another service takes a second address', async t => {
  const { deploy } = await bench(t)
  await deploy('services: {a: {image: x}, b: {image: x, ports: ["80:1"]}}')
  const { stdout } = await deploy(
    'services: {a: {image: x, ports: ["10.1.0.1:80:1"]}, b: {image: x, ports: ["10.1.0.2:80:1"]}}')
  t.regex(stdout, /^Updating service s_b .*\nUpdating service s_a /)
})

test('a late failure removes a new stack, and reports what it changed of an existing one', async t => {
  const { client, deploy, handlers } = await bench(t)
  const { createService } = handlers
  handlers.createService = (input, exchange) =>
    input.name === 's_bad' ? Promise.reject(new ConflictError('taken')) : createService(input, exchange)
  t.regex((await deploy('services:\n  a: {image: x}\n  bad: {image: x}')).stderr,
    /^tapmesh: \S+:3: services\.bad: taken\n$/)
  t.deepEqual(await client.services(), [])
  t.false((await client.networks()).some(({ name }) => name === 's_default'))
  await deploy('services: {a: {image: x}}')
  t.regex((await deploy('services: {a: {image: y}, bad: {image: x}}')).stderr,
    /partly deployed \(changed or removed: s_a\)/)
})

const manyServices = (count: number, more = ''): string =>
  `services:\n${Array.from({ length: count }, (_, n) => `  s${n}: {image: x, ports: ["80"]}\n`).join('')}${more}`

test('many new services are created in batches, in order and with their own ports, once their image is pinned', async t => {
  const { client, deploy, handlers } = await bench(t)
  const { createServices } = handlers
  const sizes: number[] = []
  handlers.createServices = (body, exchange) => sizes.push(body.services.length) && createServices(body, exchange)
  const { code, stdout } = await deploy(manyServices(60))
  t.deepEqual([code, sizes, stdout.match(/Creating service/g).length], [0, [50, 9], 60])
  const ports = (await client.services()).filter(({ name }) => name.startsWith('s_')).map(({ spec }) => spec.ports[0].published)
  t.is(new Set(ports).size, 60)
})

test('a batch creates all of its services or none, and a deployment repeats a refused one service by service', async t => {
  const { client, deploy, handlers } = await bench(t)
  const twice = ['a', 'b', 'a'].map(name => ({ name, image: 'x' }))
  await t.throwsAsync(client.createServices(twice), { instanceOf: ConflictError })
  t.deepEqual(await client.services(), [])
  let calls = 0
  handlers.createServices = () => Promise.reject(new ConflictError(`refused ${++calls}`))
  t.like(await deploy(manyServices(12)), { code: 0 })
  t.deepEqual([calls, (await client.services()).length], [1, 12])
})

test('a deployment that loses the majority ends at once, without trying to remove what it created', async t => {
  const { deploy, handlers } = await bench(t)
  handlers.createService = () => Promise.reject(new NoMajorityError('the change was not made', 'unchanged'))
  handlers.removeNetwork = () => t.fail()
  const { code, stderr } = await deploy('services: {a: {image: x}}')
  t.is(code, 1)
  t.regex(stderr, /partly deployed; deploy it again\n.*the change was not made/)
})

test('settings of an existing network and flags without effect are reported', async t => {
  const { deploy } = await bench(t)
  await deploy('services: {a: {image: x}}')
  const { code, stderr } = await deploy('services: {a: {image: x}}\nnetworks: {default: {internal: true}}',
    '--with-registry-auth', '-q')
  t.is(code, 0)
  t.deepEqual(stderr.match(/ignored: [\w-]+/g),
    ['ignored: --quiet', 'ignored: internal', 'ignored: --with-registry-auth'])
  t.like(await deploy('services: {a: {image: x}}', '--detach=flase'), { code: 2, stdout: '' })
})

test('a network named "host" from an earlier release is still used, with a warning', async t => {
  const { client, deploy, handlers } = await bench(t)
  // This release refuses to create one, so "mynet" takes its place.
  const { createService } = handlers
  const host = { ...await client.network('mynet'), name: 'host' }
  handlers.networks = () => [host]
  handlers.checkServices = () => ({ problems: [] })
  handlers.createService = (input, exchange) =>
    createService({ ...input, networks: [{ network: 'mynet', aliases: [] }] }, exchange)
  const { code, stderr } = await deploy(
    'services: {a: {image: x, networks: [host]}}\nnetworks: {host: {external: true}}')
  t.is(code, 0)
  t.regex(stderr, /networks\.host: "host" is an ordinary overlay network here/)
})

test("a service on Docker's bridge network gets no overlay network, with a warning", async t => {
  const { deploy, specOf } = await bench(t)
  const { stderr } = await deploy('services: {a: {image: x, networks: [bridge]}}\nnetworks: {bridge: {external: true}}')
  t.regex(stderr, /:2: networks\.bridge: ignored: tapmesh has no bridge network/)
  t.deepEqual((await specOf('s_a')).task.networks, [])
})
