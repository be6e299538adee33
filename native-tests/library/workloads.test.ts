// `tapmesh/overlay` under a program that does ordinary work: it blocks its event loop, replaces backends, lets the
// library choose addresses, and attaches the namespaces of other processes. node3 has a kernel VXLAN device.
import { useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'
import { Program } from './driver.ts'

const VIP = '10.9.0.100'
const JOIN = "overlay.join(['192.168.56.11'], { timeoutMs: 60000 })"
const LONG = '{ timeoutMs: 60000 }'
const lab = useLab({ nodes: 3, daemons: false, needs: { tools: ['nft', 'nsenter', 'ping', 'unshare'] } })
let one: Program
let two: Program

const pings = async (node: string, namespace: string, address: string) =>
  (await lab.run(node, 'ip', 'netns', 'exec', namespace, 'ping', '-c1', '-W10', address)).code === 0
const script = (node: string, namespace: string, text: string) =>
  lab.start(node, 'ip', 'netns', 'exec', namespace, process.execPath, '-e', text)

/** It responds to all data with the name of its namespace. */
async function serve(node: string, namespace: string): Promise<void> {
  const server = script(node, namespace, `net.createServer(socket => socket.on('error', () => {})
    .on('data', () => socket.write('${namespace};'))).listen(7, () => console.log('listening'))`)
  await until(`${namespace} listens`, () => server.stdout !== '')
}

/** One connection from node1 to the VIP. */
function connect(namespace = 'client'): { ask(): Promise<string>; close(): Promise<unknown> } {
  const client = script('node1', namespace, `const socket = net.connect(7, '${VIP}'); socket.pipe(process.stdout)
    process.stdin.on('data', data => String(data) === 'end' ? socket.end() : socket.write(data))
    socket.on('close', () => process.exit())`)
  let count = 0
  return {
    async ask() {
      const index = count++
      client.write('?')
      return until('the backend responds', () => client.stdout.split(';').slice(0, -1)[index])
    },
    close: () => (client.write('end'), client.exited()),
  }
}

async function askOnce(): Promise<string> {
  const connection = connect()
  return connection.ask().finally(connection.close)
}

lab.test('hosts that attach at the same moment get different addresses, until the subnet is full', async t => {
  one = new Program(lab, 'node1')
  two = new Program(lab, 'node2')
  for (const program of [one, two]) await program.run("open({ subnet: '10.9.0.0/28' })")
  await two.run(JOIN)
  await one.until('overlay.peers().length === 1')
  const attach = 'Promise.all([0, 1, 2, 3, 4, 5].map(n => overlay.attach(`n${n}`)))'
  const endpoints = (await Promise.all([one.run(attach), two.run(attach)])).flat()
  t.has(endpoints[0], { host: 'node1', namespace: 'n0', state: 'active' })
  endpoints.push(await one.run("overlay.attach('last')"))
  t.equal(new Set(endpoints.map(({ address }) => address)).size, 13)
  await one.until('overlay.endpoints().length === 13')
  await t.rejects(one.run("overlay.attach('more')"), /^TM_LIMIT: .*10\.9\.0\.0\/28 has no free address/)
  for (const program of [one, two]) {
    t.same(await program.run("events.filter(({ type }) => type === 'conflict')"), [])
    await program.run('overlay[Symbol.asyncDispose]()')
  }
  t.equal(await lab.out('node1', 'ip', 'netns', 'list'), '')
})

lab.test('waitForEndpoint() resolves when the first ping succeeds, and the getters show each change at once', async t => {
  await one.run("open({ staticPeers: ['192.168.56.13'] })")
  await two.run('open()')
  await two.run(JOIN)
  t.same(await one.run("overlay.attach('client', { address: '10.9.0.11' }).then(() => overlay.endpoints())"),
    [{ address: '10.9.0.11', host: 'node1', namespace: 'client', state: 'active' }])
  await t.rejects(one.run("overlay.waitForEndpoint({ namespace: 'client', host: 'node2' }, { timeoutMs: 50 })"),
    /^TM_TIMEOUT: waitForEndpoint: no active endpoint matches .*"node2".* after 50 ms; check/)
  await t.rejects(one.run('overlay.waitForEndpoint({})'), /^TM_USAGE: .*must include "address", "host" or "namespace"/)
  const waiting = one.run(`overlay.waitForEndpoint({ namespace: 'old' }, ${LONG})`)
  const attached = await two.run("overlay.attach('old')")
  t.same(await waiting, attached)
  t.ok(await pings('node1', 'client', attached.address))
  const { counters } = await one.run('overlay.counters()')
  t.ok(counters['bytes.tap_in'] > 0)
  t.equal(counters['bytes.tap_in'], counters['octets.tap_in'])
})

lab.test('a host whose event loop is blocked still gossips, and learns of new endpoints', async t => {
  const blocked = one.run(`void process.getBuiltinModule('child_process')
    .execSync('touch /run/blocked; until test -e /run/released; do sleep 0.1; done')`)
  await until('node1 blocks', async () => (await lab.run('node1', 'test', '-e', '/run/blocked')).code === 0)
  await two.run("overlay.attach('new', { address: '10.9.0.22' })")
  await two.run(`overlay.waitForEndpoint({ host: 'node1' }, ${LONG})`)
  t.ok(await pings('node2', 'new', '10.9.0.11'))
  await lab.out('node1', 'touch', '/run/released')
  await blocked
  t.ok(await one.until("events.some(({ endpoint }) => endpoint?.namespace === 'new')"))
})

lab.test("a backend that leaves a VIP keeps another host's connection, and drain() waits for its end", async t => {
  await Promise.all([serve('node2', 'old'), serve('node2', 'new')])
  await two.run(`overlay.setVip('${VIP}', { backends: ['old'] })`)
  await one.until('overlay.vips().length === 1')
  const connection = connect()
  t.equal(await connection.ask(), 'old')
  await two.run(`overlay.setVip('${VIP}', { backends: ['new'] })`)
  await one.until("String(overlay.vips()[0].backends) === '10.9.0.22'")
  await t.rejects(two.run("overlay.drain('old', { timeoutMs: 500 })"),
    /^TM_TIMEOUT: drain: namespace "old" may still have connections from node1 after 500 ms/)
  t.equal(await askOnce(), 'new')
  t.equal(await connection.ask(), 'old')
  await Promise.all([two.run(`overlay.drain('old', ${LONG})`), connection.close()])
})

lab.test('drain() does not wait for a client that was detached with an open connection', async t => {
  await one.run("overlay.attach('leaver')")
  await one.run(`overlay.waitForEndpoint({ namespace: 'new' }, ${LONG})`)
  t.equal(await connect('leaver').ask(), 'new')
  await one.run("overlay.detach('leaver')")
  await two.run(`overlay.drain('new', ${LONG})`)
  await one.until('overlay.vips()[0].backends.length === 0')
  await two.run(`overlay.setVip('${VIP}', { backends: ['new'] })`)
  await one.until('overlay.vips()[0].backends.length === 1')
})

lab.test('drain() takes a backend out of its VIP, and a removed VIP keeps its connections', async t => {
  const connection = connect()
  t.equal(await connection.ask(), 'new')
  await t.rejects(two.run("overlay.drain('new', { timeoutMs: 1 })"), /^TM_TIMEOUT/)
  t.same(await two.run('overlay.vips()[0].backends'), [])
  await two.run(`overlay.removeVip('${VIP}')`)
  await one.until('overlay.vips().length === 0')
  t.equal(await connection.ask(), 'new')
  await Promise.all([two.run(`overlay.drain('new', ${LONG})`), connection.close()])
  await t.rejects(two.run("overlay.drain('none')"), /^TM_NOT_FOUND/)
})

lab.test('a closed tunnel is reported on both hosts and avoided, until it opens again', async t => {
  const tunnelIs = (state: string) =>
    Promise.all(
      [one, two].map(program => program.until(`events.findLast(({ peer }) => peer).peer.tunnel === '${state}'`)),
    )
  await one.run("overlay.attach('local')")
  await serve('node1', 'local')
  await one.run(`overlay.setVip('${VIP}', { backends: ['local'] })`)
  await two.run(`overlay.setVip('${VIP}', { backends: ['new'] })`)
  await one.until('overlay.vips()[0].backends.length === 2')
  await tunnelIs('open')
  await lab.out('node2', 'nft', `add table inet block; add chain inet block in { type filter hook input priority 0; };
    add rule inet block in udp dport 4789 drop`)
  await tunnelIs('closed')
  t.has(await one.run('overlay.peers()'), [{ name: 'node2', tunnel: 'closed' }])
  t.same([await askOnce(), await askOnce(), await askOnce()], ['local', 'local', 'local'])
  await lab.out('node2', 'nft', 'delete table inet block')
  await tunnelIs('open')
  await until('node2 gets connections again', async () => await askOnce() === 'new')
})

lab.test('attach takes a process ID or a path, and brings up lo in a namespace that exists', async t => {
  const process = lab.start('node1', 'unshare', '--net', 'sh', '-c', 'echo $$ && exec sleep 600')
  const pid = await until('the process has its namespace', () => Number.parseInt(process.stdout) || undefined)
  const inside = (...command: string[]) => lab.out('node1', 'nsenter', '-t', String(pid), '-n', ...command)
  for (const option of [`pid: ${pid}`, `path: '/proc/${pid}/ns/net'`]) {
    const { address } = await one.run(`overlay.attach('job', { ${option} })`)
    for (const target of [address, '10.9.0.11']) await inside('ping', '-c1', '-W10', target)
    t.notMatch(await lab.out('node1', 'ip', 'netns', 'list'), 'job')
    await one.run("overlay.detach('job')")
    t.notMatch(await inside('ip', 'link'), 'eth0')
  }
  const refusals: [string, RegExp][] = [
    [`'job', { pid: ${pid}, existing: true }`, /^TM_USAGE: .*only one of "existing", "pid" and "path"/],
    [`'job', { path: '/proc/${pid}/ns/uts' }`, /^TM_USAGE: .*another kind of namespace/],
    ["'job', { pid: process.pid }", /^TM_USAGE: .*the host's network namespace/],
    ["'job', { pid: 4194304 }", /^TM_NOT_FOUND: no network namespace at \/proc\/4194304\/ns\/net/],
    ["'job', { path: '/dev/null' }", /^TM_NOT_FOUND: no network namespace at \/dev\/null/],
    ["'job', { path: '/dev/null/net' }", /^TM_NOT_FOUND: no network namespace at \/dev\/null\/net/],
    [`'/proc/${pid}/ns/net'`, /^TM_USAGE: .*choose a name, and attach it with the option "pid" or "path"/],
  ]
  for (const [args, error] of refusals) await t.rejects(one.run(`overlay.attach(${args})`), error, args)
})

lab.test('a kernel VXLAN device exchanges frames with the hosts that list it as a static peer', async t => {
  await lab.sh('node3', `ip link add name vx0 mtu 1450 type vxlan id 4097 local 192.168.56.13 dstport 4789
    for host in 11 12; do bridge fdb append 00:00:00:00:00:00 dev vx0 dst 192.168.56.$host; done
    ip address add 10.9.0.50/24 dev vx0 && ip link set dev vx0 up`)
  t.ok(await pings('node1', 'client', '10.9.0.50'))
  await lab.sh('node3', 'ip neighbour flush dev vx0 && ping -c1 -W10 10.9.0.11')
  t.ok(await two.until('overlay.counters().drops.unknown_vtep > 0'), 'node2 does not list it')
})

lab.test('close() ends the calls that wait', async t => {
  await t.rejects(one.run(`Promise.all([overlay.waitForEndpoint({ host: 'none' }, ${LONG}), overlay.close()])`),
    /^TM_CLOSED: waitForEndpoint/)
})
