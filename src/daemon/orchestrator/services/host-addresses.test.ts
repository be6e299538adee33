// Ports that are published on one address of the nodes.
import test from 'ava'
import { floatingKey } from '../../../cluster/floating/rows.ts'
import { serviceIdOf } from '../../../cluster/services/rows.ts'
import { storedConstraint } from '../../../cluster/services/spec/constraints.ts'
import { conflictProblems } from '../../diagnostics/doctor/checks/ports.ts'
import { Directory } from '../../network/directory/directory.ts'
import { unservedAddresses } from '../../network/ingress/host-ports.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { portConflictsOf } from '../../store/records/facts.ts'
import { TABLE_CLUSTER } from '../../store/records/shapes.ts'
import { bench, INGRESS, input, port } from './services.test-kit.ts'

const LOOPBACK = { hostIp: '127.0.0.1' }
const NODE1 = { hostIp: '192.168.56.11' }

test('a port with an address is stored where older releases do not publish it', async t => {
  const { services, writes } = bench(true, 3)
  const { service } = await services.create(input({ ports: [port(9001, 80, LOOPBACK), port(9002, 80)] }))
  t.deepEqual(JSON.parse(Buffer.from(writes[0][0].value)).spec.ports.map(one => one.published), [9002])
  t.like(service.spec.ports, [{ published: 9002, hostIp: undefined }, { published: 9001, ...LOOPBACK }])
  t.is((await services.replace('web', input({ ports: [port(9001, 80, LOOPBACK), port(9002, 80)] }))).service.version, 1)
})

test('one port can have several addresses, each with its own target', async t => {
  const { services } = bench()
  await services.create(input({ ports: [port(9001, 80, LOOPBACK), port(9001, 80, { hostIp: '192.168.56.12' })] }))
  for (const added of [port(9001, 80), port(9001, 81, LOOPBACK)]) {
    await t.throwsAsync(services.update('web', { portsAdd: [added] }), { message: /9001\/tcp is published twice/ })
  }
  await t.notThrowsAsync(services.update('web', { portsAdd: [port(9001, 81, { hostIp: '192.168.56.13' })] }))
})

test('an address that no node advertises gives a warning', async t => {
  const { pending } = await bench().services.create(input({ ports: [port(9001, 80, { hostIp: '192.168.65.11' })] }))
  t.regex(pending.join(), /^no node advertises 192\.168\.65\.11/)
})

test('the public address of a node behind NAT gives a warning that names its local one', t => {
  const node = { name: 'node1', address: '203.0.113.11', localAddress: '172.30.0.11',
    localMeshAddress: '172.30.0.11', labels: {} }
  const records = { nodes: new Map([['a', node]]), floating: new Map([['192.0.2.10', {}]]),
    dataAddresses: new Map([['a', { advertised: node.address, local: node.localAddress }]]) }
  const warnings = hostIp => unservedAddresses(records, [port(9001, 80, { hostIp })]).join()
  t.is(warnings('192.0.2.10'), '', 'a floating address')
  t.regex(warnings(node.address), /^203\.0\.113\.11 is translated by NAT; publish on 172\.30\.0\.11 instead/)
  t.notRegex(warnings(node.localAddress), /NAT|no node advertises/)
})

test('a program on another node does not block a port on the address of this one', async t => {
  const { services } = bench()
  await t.throwsAsync(services.create(input({ ports: [port(25, 25, { hostIp: '192.168.56.12' })] })), { message: /smtpd/ })
  await t.notThrowsAsync(services.create(input({ ports: [port(25, 25, { hostIp: '192.168.56.11' })] })))
})

test('a program on a node that may hold a floating address gives a warning for a port on that address', async t => {
  const address = '192.168.56.20'
  const warnings = async (constraints: string[], published: number, protocol = 'tcp') => {
    const { put, services } = bench()
    put(TABLE_CLUSTER, floatingKey(address), { constraints: constraints.map(storedConstraint), createdAt: 0, updatedAt: 0 })
    return (await services.create(input({ ports: [port(published, 80, { hostIp: address, protocol })] }))).pending.join()
  }
  t.regex(await warnings([], 25), /^ports of floating address 192\.168\.56\.20 are in use: 25\/tcp on node2 by smtpd /)
  t.is(await warnings(['node.hostname!=node2'], 25), '')
  t.is(await warnings([], 26), '')
  t.is(await warnings([], 25, 'udp'), '')
})

test('a port is removed only from the address that is named', async t => {
  const { services } = bench()
  await services.create(input({ ports: [port(9001, 80, LOOPBACK), port(9001, 80, { hostIp: '127.0.0.2' })] }))
  const change = { portsRemove: [{ target: 80, protocol: 'tcp', hostIp: '127.0.0.2' }] }
  t.deepEqual((await services.update('web', change)).service.spec.ports.map(({ hostIp }) => hostIp), ['127.0.0.1'])
  await t.throwsAsync(services.update('web', change), { message: /80\/tcp on 127\.0\.0\.2/ })
})

for (const protocol of ['tcp', 'udp']) {
  for (const modes of [['ingress', 'ingress'], ['ingress', 'host'], ['host', 'ingress']]) {
    test(`two services share a ${protocol} port only on different addresses: ${modes.join(' and ')}`, async t => {
      const create = ({ services }, name, address) => services.create(input({ name,
        ports: [port(9001, 80, { protocol, mode: modes[name === 'a' ? 0 : 1], ...address })] }))
      const taken = `9001/${protocol} is already published by service "a"`
      for (const [first, second, message] of [
        [NODE1, LOOPBACK, null],
        [NODE1, NODE1, `port 192.168.56.11:${taken}; choose another port or address`],
        [NODE1, {}, `port ${taken} on 192.168.56.11; choose another port or address`],
        [{}, NODE1, `port 192.168.56.11:${taken} on all addresses; choose another port`],
      ]) {
        const manager = bench()
        await create(manager, 'a', first)
        if (message === null) await t.notThrowsAsync(create(manager, 'b', second))
        else await t.throwsAsync(create(manager, 'b', second), { code: 'TM_CONFLICT', message })
      }
    })
  }
}

test('a new address of a published port is checked against programs on the nodes', async t => {
  const { services } = bench()
  await services.create(input({ ports: [port(25, 25, NODE1)] }))
  await t.throwsAsync(services.update('web', { portsAdd: [port(25, 25, { hostIp: '192.168.56.12' })] }),
    { message: /smtpd/ })
})

/** Two managers create "old" and, a millisecond later, "new" before they receive each other's rows. */
async function createConcurrently(older, newer) {
  const managers = [bench(), bench()]
  const { clock } = managers[1].parts
  const nowMs = clock.wallMs()
  clock.wallMs = () => nowMs + 1
  await managers[0].services.create(input({ name: 'old', ports: [port(9001, 80, older)] }))
  await managers[1].services.create(input({ name: 'new', ports: [port(9001, 80, newer), port(9002, 80)] }))
  for (const [n, { records }] of managers.entries()) {
    for (const write of managers[1 - n].writes.flat()) {
      records.apply({ ...write, hidden: false, stamp: 3n, writer: 'n2' })
    }
  }
  return managers
}

const servedPorts = records => Object.fromEntries(
  [...new Directory(memoryState({ link: { records } })).update().services.values()]
  .filter(({ network }) => network === INGRESS)
  .map(({ name, ports }) => [name, ports.map(({ published }) => published).sort()]))

test('after concurrent creations every node gives an overlapping port to the older service', async t => {
  for (const [older, newer] of [[NODE1, NODE1], [NODE1, {}], [{}, NODE1], [{}, {}]]) {
    for (const { records, services } of await createConcurrently(older, newer)) {
      t.deepEqual(servedPorts(records), { old: [9001], new: [9002] })
      t.like(portConflictsOf(records),
        [{ id: serviceIdOf('new'), service: 'new', holder: 'old', port: { published: 9001 } }])
      t.regex(conflictProblems(portConflictsOf(records))[0].text,
        /9001\/tcp of service "new" is not served: service "old"/)
      await t.notThrowsAsync(services.update('old', { replicas: 2 }))
      await t.throwsAsync(services.update('new', { replicas: 2 }), { message: /already published by service "old"/ })
      await services.remove('old')
      t.deepEqual([servedPorts(records), portConflictsOf(records)], [{ new: [9001, 9002] }, []])
    }
  }
})

test('concurrent creations on different addresses, or both in host mode, do not conflict', async t => {
  for (const [older, newer] of [[NODE1, LOOPBACK], [{ mode: 'host' }, { mode: 'host' }]]) {
    for (const { records } of await createConcurrently(older, newer)) {
      t.deepEqual([servedPorts(records), portConflictsOf(records)], [{ old: [9001], new: [9001, 9002] }, []])
    }
  }
})
