// DNS with other resolvers (drill, musl), long answers, upstream servers, internal networks and daemon restarts.
// It changes the resolv.conf of node2 and node3.
// job: dns-and-ingress 2
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import t from 'tap'
import { HOST_LOOK_MS } from '../../src/daemon/network/dns/host.ts'
import { useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { untilConverged } from '../harness/services.ts'
import { untilReached } from '../harness/traffic.ts'
import { until } from '../harness/wait.ts'
import { compileMuslLookup, DnsLab, INET, PATIENT, SLEEP } from './dns-lab.ts'
import { OUTSIDE_ADDRESS, OUTSIDE_NAME } from './name-server.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { reconcileSeconds: 3 },
  needs: { tools: ['dig', 'drill', 'getent', 'nft', 'ping', 'python3', 'ss'] } })
const names = new DnsLab(lab)
const { dig, digWhole, inTask, outOf, vipOf } = names
const directory = mkdtempSync(join(tmpdir(), 'musl-'))
let outside: Running

t.teardown(() => rmSync(directory, { recursive: true }))

lab.test('D1: drill shows the VIP of a service, and not the address of its task', async t => {
  outside = await names.startNameServer('inet', INET)
  await names.setUp()
  await lab.runTask('node2', 'db', 'demo', ...SLEEP)
  const [[address]] = await Promise.all([names.serve({ name: 'go-demo-db' }),
    names.serve({ name: 'whoami', replicas: 3 }), names.untilKnown('db')])
  const drill = await outOf('node2', 'util', 'drill', 'go-demo-db')
  const vip = /^go-demo-db\.\t600\tIN\tA\t([\d.]+)$/m.exec(drill)?.[1]
  t.ok(vip, drill)
  t.not(vip, address)
  for (const node of lab.nodes) t.equal(await vipOf('go-demo-db', node), vip)
})

lab.test('a program of musl finds names, forward and back', async t => {
  const program = await compileMuslLookup(directory)
  const [address] = await dig('node3', 'tasks.go-demo-db')
  const words = ['whoami', 'WhoAmI.demo.', 'tasks.whoami', OUTSIDE_NAME, 'never-heard-of', address!]
  const text = await outOf('node3', 'util', program, ...words)
  const found = new Map(text.split('\n').map(line => {
    const [, word = '', answer = ''] = /^(.*?): (.*) after \d+ ms$/.exec(line) ?? []
    return [word, answer]
  }))
  const vip = await vipOf('whoami')
  t.same([found.get('whoami'), found.get('WhoAmI.demo.')], [vip, vip], 'and no IPv6 address')
  t.same(found.get('tasks.whoami')?.split(' ').sort(), await dig('node3', 'tasks.whoami'))
  t.equal(found.get(OUTSIDE_NAME), OUTSIDE_ADDRESS)
  t.equal(found.get('never-heard-of'), 'Name does not resolve')
  t.match(found.get(address!), /^go-demo-db\.1\.\w{25}\.demo$/)
}, { tools: ['musl-gcc'] })

lab.test('an answer that is too long for a datagram comes whole over TCP', async t => {
  await lab.client('node1').createService(
    { name: 'many', networks: [{ network: 'demo' }], endpointMode: 'dnsrr', replicas: 34, command: SLEEP })
  await untilConverged(lab, 'many', 34, 180_000)
  t.equal((await dig('node1', '+tcp', 'many')).length, 34)
  t.match(await digWhole('node1', '+noedns', '+ignore', 'many'), /flags: qr aa tc rd ra/)
  t.equal((await dig('node1', '+noedns', 'many')).length, 34, 'dig goes on over TCP')
  t.equal((await dig('node1', '+ignore', 'many')).length, 34, 'with EDNS they fit')
  await lab.client('node1').removeService('many')
})

lab.test('D7: without tasks there is no address, and nobody outside hears of it',
  async t => {
    await lab.sh('node2', 'echo search corp.example >>/etc/resolv.conf')
    await lab.client('node1').updateService('go-demo-db', { replicas: 0 })
    await names.untilTasks('go-demo-db', 0)
    // The daemon reads resolv.conf again only after this time.
    await pause(HOST_LOOK_MS)
    t.match(await digWhole('node2', 'go-demo-db'), /status: NXDOMAIN/)
    // The C library goes on with the host's search domains; not even so does the name leave.
    await lab.runTask('node2', 'searcher', 'demo', 'sleep', '10000')
    t.not((await inTask('node2', 'searcher', 'getent', 'ahosts', 'go-demo-db')).code, 0)
    t.not((await inTask('node2', 'searcher', 'getent', 'ahosts', 'never-heard-of')).code, 0)
    await until('the other name is heard of outside, with the search domain', () =>
      outside.stdout.includes('never-heard-of.corp.example'))
    t.notMatch(outside.stdout, /go-demo-db|whoami|never-heard-of A/)
  })

lab.test('names are served again after the daemon was killed, and healed when taken away',
  async () => {
    await lab.daemon('node3', 'kill')
    await lab.daemon('node3', 'start')
    const { address } = (await lab.task('node2', 'db')).endpoints[0]!
    await until('the name is answered again', async () =>
      (await lab.run('node3/util', 'dig', '@127.0.0.11', '+short', '+tries=1', 'db'))
        .stdout.trim() === address)
  })

/** Binds port 53 of all addresses, UDP and TCP, as name servers do, and answers with a word. */
const OWN_SERVER = `import select, socket
udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); udp.bind(('', 53))
tcp = socket.socket(); tcp.bind(('', 53)); tcp.listen()
while True:
    for one in select.select([udp, tcp], [], [])[0]:
        if one is udp: udp.sendto(b'own', udp.recvfrom(99)[1])
        else: stream = tcp.accept()[0]; stream.sendall(b'own'); stream.close()`
const ASK_SERVER = `import socket, sys
udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); udp.settimeout(60)
udp.connect((sys.argv[1], 53)); udp.send(b'x')
print(udp.recv(9).decode(), socket.create_connection((sys.argv[1], 53), 60).recv(9).decode())`

lab.test('a task can serve names itself, at port 53 of all addresses, and hears ours as before',
  async t => {
    await lab.bareTask('node3', 'server', 'demo', { user: 'nobody', command: ['python3', '-c', OWN_SERVER] })
    await until('it has the port', async () => await lab.out('node3/server', 'ss', '-Hltn', 'src 0.0.0.0:53') !== '')
    await names.untilKnown('server')
    const { address } = (await lab.task('node2', 'db')).endpoints[0]!
    const own = (await lab.task('node3', 'server')).endpoints[0]!.address
    const namesAreOurs = async (seconds = 2) => {
      const asked = await Promise.all([['+notcp'], ['+tcp']].map(way => lab.run('node3/server', 'dig',
        '@127.0.0.11', '+short', '+tries=1', `+time=${seconds}`, ...way, 'db')))
      return asked.every(({ stdout }) => stdout.trim() === address)
    }
    const askedFrom = (where: string) => lab.out(where, 'python3', '-c', ASK_SERVER, own)
    t.ok(await namesAreOurs(60))
    await untilReached(lab, 'node1/util', own)
    t.equal(await askedFrom('node1/util'), 'own own\n')
    await lab.daemon('node3', 'restart')
    await until('names are answered by the next daemon', namesAreOurs)
    t.equal(await askedFrom('node3/server'), 'own own\n')
    await lab.out('node3/server', 'nft', 'flush', 'ruleset')
    await until('names are answered after a change of the packet filter', namesAreOurs)
    await lab.client('node3').removeTask('server', true)
  })

lab.test('the sockets of a task go with it', async t => {
  const { pid } = await lab.status('node1')
  const open = async () => Number(await lab.sh('node1', `ls /proc/${pid}/fd | wc -l`))
  const before = await open()
  const tasks = 5
  for (let n = 0; n < tasks; n++) {
    await lab.bareTask('node1', 'short', 'demo')
    await lab.client('node1').removeTask('short', true)
  }
  // Connections to other nodes come and go meanwhile.
  await until('no descriptor is left for each task', async () => await open() < before + tasks)
  t.pass()
})

lab.test('tapmesh dns why explains, and dns ls lists', async t => {
  const why = await lab.tapmesh('node1', 'dns', 'why', '--task', 'util', 'whoami')
  t.match(why, /^whoami A, queried by task util: demo\n {2}1\. network demo: "whoami" matches service /)
  t.match(why, /NOERROR in [\d.]+ ms\n {2}A 10\.0\.1\.\d+ \(TTL 600 s\)$/)
  t.match(await lab.tapmesh('node1', 'dns', 'why', 'go-demo-db'), /has no tasks\n.*NXDOMAIN/s)
  t.match(await lab.tapmesh('node1', 'dns', 'why', OUTSIDE_NAME),
    new RegExp(`198\\.51\\.100\\.8: NOERROR|cached response .* s old: NOERROR`))
  t.match(await lab.tapmesh('node3', 'dns', 'ls'), /^demo +whoami +service +10\.0\.1\.\d+$/m)
})

lab.test('nothing leaves a task whose networks are internal', async t => {
  await lab.client('node1').createNetwork({ name: 'inner', internal: true })
  await lab.runTask('node1', 'shut', 'inner', 'sleep', '10000')
  t.match(await outOf('node1', 'shut', 'dig', ...PATIENT, 'other.outside.example'), /status: NXDOMAIN/)
  t.match(await outOf('node1', 'shut', 'dig', ...PATIENT, '+short', 'shut'), /^10\./)
  await dig('node1', 'later.outside.example')
  await until('a later query of another task arrives outside', () => outside.stdout.includes('later.outside'))
  t.notMatch(outside.stdout, /other\.outside|shut/)
})

lab.test('there, a program of musl hears that a name is not found', async t => {
  const text = await outOf('node1', 'shut', await compileMuslLookup(directory), 'other.outside.example')
  t.match(text, /^other\.outside\.example: Name does not resolve after \d+ ms$/)
}, { tools: ['musl-gcc'] })

lab.test('the host\'s name servers are asked in their order, in the host\'s own namespace',
  async t => {
    // As in a container of Docker, whose name server has the address of the tasks'.
    const internal = await names.startNameServer('node3', '127.0.0.11', 'db.corp.example', '40')
    await lab.sh('node3', `printf '%s\\n' 'options timeout:30' 'nameserver 127.0.0.11' 'nameserver ${INET}' \\
      >/etc/resolv.conf`)
    await until('the daemon asks there', async () => (await lab.status('node3')).dns.upstreams.length === 2)
    const lateResponses = () => lab.count('node3', 'dns.upstream_late')
    const internalNames: string[] = []
    let queries = 0
    for (const transport of ['+notcp', '+tcp']) {
      // Each of two servers has two seconds, whatever the options say. After that the next one is rightly asked.
      await until('the first server responds in time', async () => {
        const [name, before] = [`n${queries++}.db.corp.example`, await lateResponses()]
        const addresses = await dig('node3', transport, name)
        if (await lateResponses() !== before) return false
        t.same(addresses, [OUTSIDE_ADDRESS], transport)
        return internalNames.push(name)
      })
    }
    await internal.stop()
    t.same(await dig('node3', `next.${OUTSIDE_NAME}`), [OUTSIDE_ADDRESS], 'the next one, when it is gone')
    await until('the next server has logged that query', () => outside.stdout.includes(`next.${OUTSIDE_NAME}`))
    t.same(internalNames.filter(name => outside.stdout.includes(name)), [], 'who would deny it is not asked')
  })

lab.test('short names of the LAN resolve with musl and glibc, and a public server never gets a label alone', async t => {
  const router = await names.startNameServer('node3', '127.0.0.53', 'nas.lan')
  const bare = await names.startNameServer('node3', '127.0.0.54', 'printer')
  const program = await compileMuslLookup(directory)
  const configure = (text: string) => lab.sh('node3', `printf '${text}' >/etc/resolv.conf`)
  // On a busy machine a response can be later than the resolver waits for a short name.
  const resolves = (...command: string[]) => until(`${command.join(' ')} prints the address`,
    async () => (await outOf('node3', 'util', ...command)).includes(OUTSIDE_ADDRESS))
  await configure('search corp.example lan\\nnameserver 127.0.0.53\\n')
  await resolves(program, 'nas')
  await resolves('getent', 'ahosts', 'nas')
  await configure(`nameserver ${INET}\\nnameserver 127.0.0.54\\n`)
  await resolves(program, 'printer')
  await resolves('getent', 'ahosts', 'printer')
  t.notMatch(outside.stdout, /^printer /m)
  await configure(`nameserver ${INET}\\n`)
  await Promise.all([router.stop(), bare.stop()])
}, { tools: ['musl-gcc'] })
