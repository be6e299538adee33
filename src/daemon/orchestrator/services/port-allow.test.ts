// Ports that accept only some clients.
import test from 'ava'
import { bench, input, port } from './services.test-kit.ts'

const OFFICE = { allow: ['192.0.2.0/24'] }

test('a restricted port is stored where older releases do not publish it', async t => {
  const { services, writes } = bench(true, 3)
  const ports = [port(9001, 80, OFFICE), port(9002, 80), port(9003, 80, { ...OFFICE, hostIp: '127.0.0.1' })]
  const { service } = await services.create(input({ ports }))
  const { spec } = JSON.parse(Buffer.from(writes[0][0].value))
  t.deepEqual([spec.ports.map(one => one.published), spec.boundPorts], [[9002], undefined])
  t.like(service.spec.ports, [{ published: 9002, allow: undefined }, { published: 9001, ...OFFICE }, OFFICE])
  t.is((await services.replace('web', input({ ports }))).service.version, 1)
})

test('consecutive ports keep their own lists', async t => {
  const ports = [port(9001, 81, OFFICE), port(9002, 82, OFFICE), port(9003, 83, { allow: ['10.0.0.0/8'] })]
  const { service } = await bench().services.create(input({ ports }))
  t.deepEqual(service.spec.ports.map(({ allow }) => allow), [OFFICE.allow, OFFICE.allow, ['10.0.0.0/8']])
})

test('adding a port again replaces its list, keeps it if none is given, and replaces no task', async t => {
  const { services } = bench()
  await services.create(input({ ports: [port(9001, 80)] }))
  const after = async change => {
    const { service } = await services.update('web', change)
    t.is(service.generation, 1)
    return service.spec.ports.map(({ allow }) => allow)
  }
  t.deepEqual(await after({ portsAdd: [port(9001, 80, OFFICE)] }), [OFFICE.allow])
  t.deepEqual(await after({ portsAdd: [port(9001, 80)] }), [OFFICE.allow])
  t.deepEqual(await after({ portsAdd: [port(9001, 80, { family: 'ipv4' })] }), [OFFICE.allow])
  t.deepEqual(await after({ portsRemove: [{ target: 80, protocol: 'tcp' }], portsAdd: [port(9001, 80)] }), [undefined])
})

test('joining the families of a port does not open the restricted one', async t => {
  const { services } = bench()
  await services.create(input({ ports: [port(9001, 80, { family: 'ipv6' }), port(9001, 80, { family: 'ipv4', ...OFFICE })] }))
  const { service } = await services.update('web', { portsAdd: [port(9001, 80, { family: 'both' })] })
  t.like(service.spec.ports, [{ family: 'both', ...OFFICE }])
})

test('a port on the host network cannot be restricted', async t => {
  const ports = [port(80, 80, { mode: 'host', ...OFFICE })]
  await t.throwsAsync(bench().services.create(input({ hostNetwork: true, networks: [], ports })),
    { message: /cannot be restricted with allow=/ })
})
