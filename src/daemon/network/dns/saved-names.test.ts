// DNS in a planned restart: a daemon, the standby and the next daemon share real sockets on the loopback device.
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import dnsPacket from 'dns-packet'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { answerName } from '../../../cluster/dns/answer.ts'
import { TYPE_A, TYPE_AAAA, TYPE_PTR, TYPE_SRV } from '../../../cluster/dns/message.ts'
import { closeDescriptor, copyDescriptor } from '../../../kernel/descriptor.ts'
import { openBound } from '../../../kernel/socket/listening.ts'
import { TestNode } from '../dataplane/node.test-kit.ts'
import { PassedSockets } from './passed-sockets.ts'
import { DRAIN_MS, type NameSource } from './resolver.ts'
import { savedSource, saveNames, serveSavedNames } from './saved-names.ts'
import { DnsServers } from './servers.ts'
import { type Bound, DnsSockets } from './sockets.ts'

const LOOPBACK = '127.0.0.1'
const VIP = '10.0.1.2'
const CONTAINER = 'c'.repeat(64)
const QUERY = { id: 7, questions: [{ name: 'db', type: 'A' as const }] }
const nothing = (): void => {}

function cluster(): TestNode {
  const node = new TestNode().join()
  node.network('front', 4097)
  node.network('back', 4098)
  node.service('db', { networks: [{ id: 'back', aliases: ['sql'] }] })
  node.put('lease', 'back/vip/db', { address: VIP })
  node.task('n1/t1', 'db', '1', 'running', CONTAINER)
  node.endpoint('n1/1', 'back', '10.0.1.3', { task: 'db.1.t1', taskId: CONTAINER, hostname: 'primary' })
  node.task('n1/t2', 'db', '2', 'starting', null)
  node.endpoint('n1/2', 'back', '10.0.1.4', { task: 'db.2.t2' })
  node.endpoint('n2/1', 'front', '10.0.1.66', { task: 'primary' })
  return node
}

const sourceOf = ({ names }: TestNode): NameSource => ({
  askerOf: task => names.askerOf(task),
  mayAskOutside: ({ id }) => id === 'a',
  isRefused: ({ id }) => id === 'b',
  serversOf: ({ dns = [], id }) => dns.map(address => ({ address, port: 53, netns: `tm-${id}` })),
  denial: ({ id }, protocol) => id === 'b' ? `no ${protocol}` : null,
})

/** Sockets on free ports. The TCP socket's port is in `tcpPort`. */
function openSockets(): Bound & { tcpPort: number } {
  const [udp, tcp] = (['udp', 'tcp'] as const).map(kind => openBound(kind, 0x7f000001, 0))
  const datagrams = createSocket('udp4').bind({ fd: copyDescriptor(udp) })
  const streams = createServer().listen({ fd: copyDescriptor(tcp) })
  const ports = { port: datagrams.address().port, tcpPort: streams.address().port }
  datagrams.close()
  streams.close()
  return { udp, tcp, ...ports }
}

async function exchange(port: number, query: Buffer): Promise<Buffer> {
  const socket = createSocket('udp4')
  socket.send(query, port, LOOPBACK)
  const [reply] = await once(socket, 'message')
  socket.close()
  return reply
}

/** What a daemon leaves whose host is on the network "back". */
function passedOn(t: ExecutionContext) {
  const held = new Map<string, number>()
  const passed = new PassedSockets(held)
  const bound = openSockets()
  passed.give(0, bound)
  for (const fd of [bound.udp, bound.tcp]) closeDescriptor(fd)
  const task = { isHost: true, endpoints: [{ network: 'back' }] }
  passed.giveNames(JSON.stringify(saveNames(sourceOf(cluster()), [{ task, inode: 0, address: LOOPBACK }])))
  t.teardown(() => passed.closeRest())
  const resolve = async () => dnsPacket.decode(await exchange(bound.port, dnsPacket.encode(QUERY))).answers[0]?.data
  return { held, passed, port: bound.port, resolve }
}

function daemonWith(t: ExecutionContext, held: Map<string, number>, node = new TestNode()) {
  const { publisher: { directory, policies }, state } = node
  const servers = new DnsServers({ state, directory, policies }, new FakeClock(), pino({ level: 'silent' }), held)
  t.teardown(() => servers.close())
  return servers
}

test('the saved directory gives the same responses and has the same rules', t => {
  const live = sourceOf(cluster())
  const tasks = [
    { id: 'a', endpoints: [{ network: 'front' }, { network: 'back' }], env: ['PASSWORD=secret'] },
    { id: 'b', endpoints: [{ network: 'back' }], service: { service: 'db' }, dns: ['192.0.2.53'], dnsSearch: ['x'] },
    { id: 'c', endpoints: [{ network: 'front' }] },
  ]
  const text = JSON.stringify(saveNames(live, tasks.map(task => ({ task, inode: 1, address: LOOPBACK }))))
  t.notRegex(text, /secret/)
  const saved = JSON.parse(text)
  const names = ['db', 'sql.back', 'tasks.db', 'db.1.t1', 'primary', '_80._tcp.db', '3.1.0.10.in-addr.arpa', 'x.back',
    'a.b']
  const behavior = (source: NameSource, task) => ({
    verdicts: names.flatMap(name =>
      [TYPE_A, TYPE_AAAA, TYPE_PTR, TYPE_SRV].map(type => answerName(source.askerOf(task), { name, type }, () => 0))
    ),
    rules: [source.mayAskOutside(task), source.isRefused(task), source.serversOf(task), source.denial(task, 'tcp'),
      task.dnsSearch],
  })
  tasks.forEach((task, n) => t.deepEqual(behavior(savedSource(saved), saved.clients[n].task), behavior(live, task)))
  t.is(behavior(live, tasks[0]).verdicts[0].records[0].data, VIP)
})

test('the saved directory has the VIP of a service without a ready task', t => {
  const node = cluster()
  node.task('n1/t1', 'db', '1', 'shutdown', CONTAINER)
  const asker = savedSource(JSON.parse(JSON.stringify(saveNames(sourceOf(node), []))))
    .askerOf({ endpoints: [{ network: 'back' }] })
  t.like(answerName(asker, { name: 'db', type: TYPE_A }, () => 0), { records: [{ data: VIP }] })
})

test('the standby gets the settings of the daemon', t => {
  const passed = new PassedSockets(new Map())
  const settings = { ttlSeconds: 5, forwardShortNames: true }
  passed.giveNames(JSON.stringify({ ...saveNames(sourceOf(cluster()), []), settings }))
  const standby = serveSavedNames(passed, new FakeClock())!
  t.deepEqual(standby.settings, settings)
  standby.close()
  passed.closeRest()
})

test('names of an unknown version are not used', t => {
  const passed = new PassedSockets(new Map())
  t.is(serveSavedNames(passed, new FakeClock()), null)
  passed.giveNames('{"version":0}')
  t.is(serveSavedNames(passed, new FakeClock()), null)
  passed.closeRest()
})

test('the next daemon leaves the sockets to the standby until it takes over', async t => {
  const { held, passed, port, resolve } = passedOn(t)
  const standby = serveSavedNames(passed, new FakeClock())!
  const daemon = daemonWith(t, held)
  t.is(daemon.serveHost(true), port)
  t.is(await resolve(), VIP)
  t.is(daemon.counts()['dns.queries'], 0)
  daemon.takeOver()
  await standby.drain()
  t.is(await resolve(), undefined, 'this daemon has no such name')
  t.deepEqual([...held.keys()], [])
})

test('a daemon that stops before it has taken over passes on the names that it got', async t => {
  const { held, resolve } = passedOn(t)
  const daemon = daemonWith(t, held)
  daemon.serveHost(true)
  daemon.passOn()
  daemon.takeOver()
  const standby = serveSavedNames(new PassedSockets(held), new FakeClock())!
  t.teardown(() => standby.close())
  t.is(await resolve(), VIP)
})

test('a daemon resolves from its last directory after its cluster has stopped', async t => {
  const { held, resolve } = passedOn(t)
  const node = cluster()
  node.state.exposures.list = () => [{ network: 'back' }]
  const daemon = daemonWith(t, held, node)
  daemon.serveHost(true)
  daemon.takeOver()
  daemon.passOn()
  node.state.set({ link: null })
  t.is(await resolve(), VIP)
})

test('draining sockets respond to what they have read, and leave the rest queued', async t => {
  const bound = openSockets()
  const copies = { port: bound.port, udp: copyDescriptor(bound.udp), tcp: copyDescriptor(bound.tcp) }
  const open = (passed: Bound, answer) => {
    const parts = { address: LOOPBACK, passed, answer, onLack: nothing, onFull: nothing, onFailure: nothing }
    const sockets = DnsSockets.open(null, parts)
    t.teardown(() => sockets.close())
    return sockets
  }
  const [read, upstream] = [Promise.withResolvers<void>(), Promise.withResolvers<Buffer>()]
  let count = 0
  const first = open(bound, () => {
    if (++count === 2) read.resolve()
    return upstream.promise
  })
  const stream = connect(bound.tcpPort, LOOPBACK)
  stream.write(dnsPacket.streamEncode(QUERY))
  const early = [exchange(bound.port, Buffer.from('?')), once(stream, 'data').then(([reply]) => reply.subarray(2))]
  await read.promise
  const drained = first.drain()
  const late = exchange(bound.port, Buffer.from('?'))
  upstream.resolve(Buffer.from('first'))
  t.deepEqual((await Promise.all(early)).map(String), ['first', 'first'])
  stream.end()
  await drained
  open(copies, () => Buffer.from('second'))
  t.is(String(await late), 'second')
})

test('an idle connection delays the end of a resolver only until the limit', async t => {
  const passed = new PassedSockets(new Map())
  const bound = openSockets()
  passed.give(0, bound)
  passed.giveNames(
    JSON.stringify(saveNames(sourceOf(cluster()), [{ task: { endpoints: [] }, inode: 0, address: LOOPBACK }])),
  )
  t.teardown(() => passed.closeRest())
  const clock = new FakeClock()
  const resolver = serveSavedNames(passed, clock)!
  const stream = connect(bound.tcpPort, LOOPBACK)
  stream.write(dnsPacket.streamEncode(QUERY))
  await once(stream, 'data')
  const drained = resolver.drain()
  clock.advance(DRAIN_MS)
  await Promise.all([drained, once(stream, 'close')])
  t.is(resolver.served.size, 0)
})
