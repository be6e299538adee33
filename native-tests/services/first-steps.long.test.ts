// The first commands that a Docker Swarm user types, in the usual order and wording, and their output, on a terminal
// where the user would have one.
import type { Test } from 'tap'
import type { ServiceView } from '../../src/daemon/orchestrator/services/views.ts'
import { untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, untilConverged, untilLed, untilRunning, untilSteered } from '../harness/services.ts'
import { curl } from '../harness/traffic.ts'
import { typedAt } from '../harness/typed.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'none',
  needs: { tools: ['ping', 'curl', 'script', 'ip', 'nslookup', 'haproxy'] } })
const QUICK = ['-q', '--update-monitor=200ms']
const ADDRESSES = ['192.168.56.11', '192.168.56.12', '192.168.56.13'] as const

const typed = (node: string, line: string, columns?: number) => typedAt(lab, node, line, columns)

/** Returns a table's headings, and checks that no line is wider than the terminal. */
function headingsOf(t: Test, lines: readonly string[], columns: number): string[] {
  t.ok(lines.every(line => line.length <= columns), `in ${columns} columns:\n${lines.join('\n')}`)
  return lines[0]!.trimEnd().split(/ {3,}/)
}

/** Checks that a command fails with this exit code and a one-line reason. */
async function refused(t: Test, code: number, line: RegExp, ...words: string[]): Promise<void> {
  const answer = await lab.run('node1', 'tapmesh', ...words)
  t.same([answer.code, answer.stdout], [code, ''], words.join(' '))
  t.match(answer.stderr, line)
  t.match(answer.stderr, /^[^\n]+\n$/, 'one line')
}

lab.test('a swarm is initialized, and two nodes join on the usual Swarm port', async t => {
  t.match(await lab.tapmesh('node1', 'info'), /^ Swarm: inactive$/m)
  const said = await lab.tapmesh('node1', 'swarm', 'init', '--advertise-addr', ADDRESSES[0])
  t.match(said, /is now a manager\./)
  const token = await lab.tapmesh('node1', 'swarm', 'join-token', '-q', 'worker')
  for (const n of [2, 3]) {
    const { code, stderr, stdout } = await lab.run(`node${n}`, 'tapmesh', 'swarm', 'join', '--token', token,
      '--advertise-addr', ADDRESSES[n - 1]!, `${ADDRESSES[0]}:2377`)
    t.equal(code, 0, stderr)
    t.match(stdout, /^This node joined .* as a worker\.$/m)
    t.match(stderr, /port 2377 belongs to Docker Swarm; joined through 192\.168\.56\.11:7946 instead/)
  }
  await untilWhole(lab)
  await untilEqual(lab)
  const nodes = await typed('node1', 'tapmesh node ls')
  t.same(headingsOf(t, nodes, 120).slice(0, 5), ['ID', 'HOSTNAME', 'STATUS', 'AVAILABILITY', 'MANAGER STATUS'])
  t.equal(nodes.length, 4)
})

lab.test('a service in a network, and a global service that queries it', async t => {
  t.match(await lab.tapmesh('node1', 'network', 'create', '--driver', 'overlay', 'shop'), /^[0-9a-z]{25}$/)
  await untilEqual(lab)
  await lab.tapmesh('node1', 'service', 'create', ...QUICK, '--name', 'store', '--network', 'shop', 'sleep', '1000000')
  t.match(await lab.tapmesh('node1', 'service', 'inspect', '--pretty', 'store'), /^Networks: shop /m)
  await lab.tapmesh('node1', 'service', 'create', ...QUICK, '--name', 'probe', '--network', 'shop', '--mode', 'global',
    'sleep', '1000000000')
  const rows = await typed('node1', 'tapmesh service ps store')
  t.same(headingsOf(t, rows, 120).filter(one => !['ERROR', 'PORTS'].includes(one)),
    ['ID', 'NAME', 'IMAGE', 'NODE', 'DESIRED STATE', 'CURRENT STATE', 'ADDRESSES'])
  t.match(rows[1], /Running .* 10\.0\.1\.\d+\/24$/)
  const [store] = await liveTasksOf(lab, 'node1', 'store')
  await until('its age is not the wide "less than a second"', () =>
    Date.now() - Date.parse(store!.stateAt) >= 1000)
  headingsOf(t, await typed('node1', 'tapmesh service ps store', 80), 80)
  t.match(await lab.tapmesh('node1', 'service', 'ps', '--format', '{{.Name}} {{.Addresses}}', 'probe'),
    /^(probe\.[0-9a-z]{25} 10\.0\.1\.\d+\/24\n?){3}$/)
})

lab.test('in a task: names, addresses and routes', async t => {
  const id = await lab.tapmesh('node2', 'ps', '-q', '--filter', 'label=com.docker.swarm.service.name=probe')
  t.match(id, /^[0-9a-f]{12}$/)
  await untilEqual(lab)
  const inTask = async (command: string) => (await typed('node2', `tapmesh exec -it ${id} ${command}`)).join('\n')
  const { vips } = await lab.api<ServiceView>('node1', 'services/store')
  const vip = vips[0]!.address.split('/')[0]!
  const asked = await inTask('nslookup store')
  t.match(asked, /Server:\s+127\.0\.0\.11/)
  t.match(asked, `Address: ${vip}`)
  t.match(await inTask('ping -c 1 -W 60 store'), /1 received/)
  t.match(await inTask('ping -c 1 -W 60 tasks.store'), /1 received/)
  t.match(await inTask('ip addr'), /inet 10\.0\.1\.\d+\/24 .*eth0/)
  t.match(await inTask('ip route'), /^default via 172\.18\.0\.1 dev eth1/m)
  await lab.tapmesh('node1', 'service', 'scale', '-q', 'store=0')
  await untilEqual(lab)
  await until('nobody has that name', async () => /NXDOMAIN/.test(
    (await lab.run('node2', 'tapmesh', 'exec', id, 'nslookup', 'store')).stdout))
})

lab.test('a published port: one request to each of three nodes shows load balancing', async t => {
  await lab.tapmesh('node1', 'service', 'create', '--name', 'front', '-p', '8000:8000', '--network', 'shop', '-d',
    'tapmesh', 'whoami', '--port', '8000')
  await untilRunning(lab, 'node1', 'front', 1)
  t.match(await lab.tapmesh('node1', 'service', 'ls'), /front .* 1\/1 .*\*:8000->8000\/tcp/)
  for (const count of [2, 3]) {
    await lab.tapmesh('node1', 'service', 'scale', '-q', `front=${count}`)
    await untilConverged(lab, 'front', count)
    await untilLed(lab, 'front', count)
    for (const node of lab.nodes) await untilSteered(lab, node, 8000)
    const pages = await Promise.all(ADDRESSES.map(address => curl(lab, 'client', `http://${address}:8000/`)))
    const names = pages.map(page => /^Hostname: (.+)$/m.exec(page)![1])
    t.equal(new Set(names).size, count, names.join(', '))
  }
  const again = await curl(lab, 'client', '--http1.0', `http://${ADDRESSES[1]}:8000/?[1-3]`)
  t.equal(new Set([...again.matchAll(/^Hostname: (.+)$/gm)].map(([, name]) => name)).size, 3)
})

lab.test("the list of a node's containers fits the terminal's width", async t => {
  const [task] = await liveTasksOf(lab, 'node1', 'front')
  const node = task!.node!.name
  for (const [columns, headings] of [
    [260, ['ID', 'NAME', 'COMMAND', 'CREATED', 'STATUS', 'PORTS', 'NETNS', 'ADDRESSES']],
    [120, ['ID', 'NAME', 'COMMAND', 'STATUS', 'PORTS', 'ADDRESSES']],
    [80, ['ID', 'NAME', 'STATUS', 'PORTS']],
  ] as const) {
    const rows = await typed(node, 'tapmesh container ls', columns)
    t.same(headingsOf(t, rows, columns), headings)
    t.match(rows.find(row => row.includes('front.')), / Up .* 8000->8000\/tcp/)
  }
  await lab.runTask(node, 'alone', 'shop', 'sleep', '1000000')
  const narrow = await typed(node, 'tapmesh ps --filter name=alone', 80)
  // The CREATED column fits only when the age is as short as "1 second ago".
  t.same(headingsOf(t, narrow, 80).filter(one => one !== 'CREATED'), ['ID', 'NAME', 'COMMAND', 'STATUS', 'ADDRESSES'])
  t.match((await typed(node, 'tapmesh container exec -it alone sh -c "hostname; ip -br a"')).join('\n'), /eth0/)
  t.equal(await lab.tapmesh(node, 'ps', '--format', '{{.Image}} {{.Ports}}', '--filter', 'name=front.'),
    'tapmesh 8000->8000/tcp')
})

lab.test('published ports: marks with their names, and the gateway network under its old name', async t => {
  const rules = (await typed('node1', 'tapmesh lb rules')).join('\n')
  const [, mark] = /^published +ingress +\* +tcp +8000 +(0x[\da-f]+) +front$/m.exec(rules)!
  const list = (await typed('node1', 'tapmesh lb ls')).join('\n')
  t.match(list, new RegExp(`^FWM  ${Number(mark)} rr +front: published 8000/tcp(\\n  -> .*){3}$`, 'm'))
  t.match(list, /^FWM {2}\d+ rr +front: 10\.0\.1\.\d+ in shop$/m)
  const [bridge] = JSON.parse(await lab.tapmesh('node1', 'network', 'inspect', 'docker_gwbridge')) as
    { IPAM: { Config: object[] } }[]
  t.match(bridge!.IPAM.Config, [{ Subnet: '172.18.0.0/16' }])
  t.match(await lab.tapmesh('node1', 'network', 'ls'), /ingress +overlay +swarm/)
})

lab.test('a container that is removed by hand is replaced', async () => {
  const [victim] = await liveTasksOf(lab, 'node1', 'front')
  await lab.tapmesh(victim!.node!.name, 'container', 'rm', '-f', victim!.container!)
  await until('another one runs in its place', async () => {
    const tasks = await liveTasksOf(lab, 'node1', 'front')
    return tasks.length === 3 && !tasks.some(({ id }) => id === victim!.id)
  })
})

lab.test('an unknown image is reported, and the name of a program runs that program', async t => {
  for (const image of ['nginx:latest', 'someone/whoami', 'no-such-mongo']) {
    t.match(await lab.run('node1', 'tapmesh', 'run', '--network', 'shop', image),
      { code: 125, stderr: new RegExp(`^tapmesh: No such image: ${image.replace(/:latest$/, '')}:latest \\(.*\\)\n$`) })
  }
  const create = ['service', 'create', '--name', 'named']
  await refused(t, 1, /executable "nginx:2" not found on any node; to run an image, omit the "--"/,
    'service', 'update', '--args', 'nginx:2', 'front')
  await lab.tapmesh('node1', ...create, ...QUICK, 'sleep', '1000')
  // A name counts as a program if any node has it, whichever node gets the request.
  await lab.sh('node3', 'mkdir -p /run/own; ln -s /bin/sleep /run/own/only-here')
  await lab.tapmesh('node1', 'service', 'create', ...QUICK, '--name', 'there', '--constraint', 'node.hostname==node3',
    '/run/own/only-here', '1000')
  await lab.tapmesh('node1', 'service', 'rm', 'named', 'there')
})

lab.test('a daemon that goes to the background explains how to keep it running', async t => {
  for (const node of lab.nodes) {
    await lab.sh(node, `printf 'defaults\\n timeout client 9s\\n timeout server 9s\\n timeout connect 9s\\n`
      + `listen a\\n mode http\\n bind :8099\\n' >/run/own.cfg`)
  }
  const hint = 'haproxy daemonized; run it in the foreground with: haproxy -f /run/own.cfg -db'
  const alone = await lab.run('node1', 'tapmesh', 'run', '--name', 'gone', '--network', 'shop', '--', 'haproxy', '-D',
    '-f', '/run/own.cfg')
  t.same([alone.code, alone.stderr], [0, `tapmesh: ${hint}\n`])
  t.match(await lab.tapmesh('node1', 'ps', '-a', '--no-trunc', '--filter', 'name=gone'), `ago: ${hint}`)
  const { code, stderr } = await lab.run('node1', 'tapmesh', 'service', 'create', '--name', 'proxy', '--network', 'shop',
    '--restart-delay', '100ms', '--', 'haproxy', '-D', '-f', '/run/own.cfg')
  t.equal(code, 1)
  // Another task may fail between two polls of the command.
  t.match(stderr, new RegExp(`proxy\\.1 failed (?:[3-9]|\\d\\d+) times: ${hint}`))
  t.match(await lab.tapmesh('node1', 'service', 'ps', '--no-trunc', 'proxy'), new RegExp(`Complete .* ago +"${hint}"`))
  await lab.tapmesh('node1', 'service', 'update', '-q', '--args', 'haproxy -f /run/own.cfg -db', 'proxy')
  t.equal((await liveTasksOf(lab, 'node1', 'proxy')).length, 1)
})

lab.test('options that belong to another command point to it', async t => {
  await refused(t, 2, /use --env-add/, 'service', 'update', '--env', 'A=1', 'front')
  await refused(t, 2, /use --publish-add/, 'service', 'update', '-p', '8001:8000', 'front')
  await refused(t, 2, /only services can publish ports/, 'run', '-p', '8001:8000', 'sleep', '9')
})

lab.test('services are removed, and the last node leaves', async t => {
  await lab.tapmesh('node1', 'service', 'rm', 'front', 'probe', 'proxy', 'store')
  t.equal((await lab.tapmesh('node1', 'service', 'ls', '-q')), '')
  for (const node of ['node3', 'node2', 'node1']) await lab.tapmesh(node, 'swarm', 'leave', '--force')
  t.match(await lab.tapmesh('node1', 'info'), /^ Swarm: inactive$/m)
})
