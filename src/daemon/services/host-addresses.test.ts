// Ports that are published on one address of the nodes.
import test from 'ava'
import { bench, input, port } from './services.test-kit.ts'

const LOOPBACK = { hostIp: '127.0.0.1' }

test('a port with an address is stored where older releases do not publish it', async t => {
  const { services, writes } = bench()
  const { service } = await services.create(input({ ports: [port(9001, 80, LOOPBACK), port(9002, 80)] }))
  t.deepEqual(JSON.parse(Buffer.from(writes[0][0].value)).spec.ports.map(one => one.published), [9002])
  t.like(service.spec.ports, [{ published: 9002, hostIp: undefined }, { published: 9001, ...LOOPBACK }])
  t.is((await services.replace('web', input({ ports: [port(9001, 80, LOOPBACK), port(9002, 80)] }))).service.version, 1)
})

test('one port can have several addresses, but only one target', async t => {
  const { services } = bench()
  const { pending } = await services.create(input({ ports: [port(9001, 80, LOOPBACK), port(9001, 80, { hostIp: '192.168.56.12' })] }))
  t.deepEqual(pending, ['ports with a host address are not served by nodes running an older release (node1, node2, node3); upgrade them'])
  for (const added of [port(9001, 80), port(9001, 81, { hostIp: '192.168.56.13' })]) {
    await t.throwsAsync(services.update('web', { portsAdd: [added] }), { message: /9001\/tcp is published twice/ })
  }
})

test('an address that no node advertises gives a warning', async t => {
  const { pending } = await bench().services.create(input({ ports: [port(9001, 80, { hostIp: '192.168.65.11' })] }))
  t.regex(pending.join(), /^no node advertises 192\.168\.65\.11/)
})

test('a program on another node does not block a port on the address of this one', async t => {
  const { services } = bench()
  await t.throwsAsync(services.create(input({ ports: [port(25, 25, { hostIp: '192.168.56.12' })] })), { message: /smtpd/ })
  await t.notThrowsAsync(services.create(input({ ports: [port(25, 25, { hostIp: '192.168.56.11' })] })))
})

test('a port is removed only from the address that is named', async t => {
  const { services } = bench()
  await services.create(input({ ports: [port(9001, 80, LOOPBACK), port(9001, 80, { hostIp: '127.0.0.2' })] }))
  const change = { portsRemove: [{ target: 80, protocol: 'tcp', hostIp: '127.0.0.2' }] }
  t.deepEqual((await services.update('web', change)).service.spec.ports.map(({ hostIp }) => hostIp), ['127.0.0.1'])
  await t.throwsAsync(services.update('web', change), { message: /80\/tcp on 127\.0\.0\.2/ })
})
