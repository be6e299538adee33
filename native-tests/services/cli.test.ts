// Services from the command line: the walk that users of Swarm know, row by row, and the errors for bad input.
// job: service-commands 2
import { answerMisfit, operations } from '../../src/api/openapi/answers.test-kit.ts'
import { rowsOf, untilEqual } from '../harness/cluster.ts'
import { SOCKET, useLab } from '../harness/lab.ts'
import {
  liveTasksOf, placeOf, serviceOf, serviceOutput, tapmeshInSync, untilConverged, untilRunning,
} from '../harness/services.ts'
import { ping } from '../harness/traffic.ts'
import { until, within } from '../harness/wait.ts'

/** To wait until tasks run, and not to watch them for longer. */
const QUICK = ['-q', '--update-monitor', '200ms']

const lab = useLab({ nodes: 3, peers: 'cluster', needs: { tools: ['ping', 'curl', 'script'] } })

const tapmesh = (node: string, ...words: string[]) => tapmeshInSync(lab, node, ...words)
const tasksOf = (node: string, name: string) => lab.client(node).serviceTasks(name)

/** The lines of a command's stdout, which must not fail, without spaces at their ends. */
async function lines(node: string, ...words: string[]): Promise<string[]> {
  return (await tapmesh(node, ...words)).split('\n').map(line => line.trimEnd())
}

/** The cells of a table's rows, without its heading. */
async function cells(node: string, ...words: string[]): Promise<string[][]> {
  return (await lines(node, ...words)).slice(1).map(line => line.split(/ {2,}/))
}

async function vipOf(name: string): Promise<string> {
  return until(`${name} has an address`, async () =>
    (await serviceOf(lab, 'node1', name)).vips[0]?.address)
}

lab.test('C1: a service in a network; inspect --pretty lists the id of the network', async t => {
  const network = await tapmesh('node1', 'network', 'create', '-d', 'overlay', 'go-demo')
  const id = await tapmesh('node1', 'service', 'create', ...QUICK, '--name', 'go-demo-db',
    '--network', 'go-demo', '--', 'sleep', '1000000')
  t.match(id, /^[0-9a-z]{25}$/)
  const pretty = await tapmesh('node2', 'service', 'inspect', '--pretty', 'go-demo-db')
  t.match(pretty, `Networks: go-demo (${network})`)
  t.match(pretty, /\nService Mode:\tReplicated\n Replicas:\t1\n/)
  await untilEqual(lab)
  t.equal((await liveTasksOf(lab, 'node3', 'go-demo-db')).length, 1)
})

lab.test('C2: a global service has exactly one task on each node', async t => {
  await tapmesh('node1', 'service', 'create', ...QUICK, '--name', 'util', '--network',
    'go-demo', '--mode', 'global', '--', 'sleep', '1000000000')
  const rows = await cells('node2', 'service', 'ps', 'util')
  t.same(rows.map(row => row[3]).sort(), lab.nodes)
  for (const row of rows) t.match(row[1], /^util\.[0-9a-z]{25}$/)
})

lab.test('C3: two replicas are spread over two nodes', async t => {
  await lab.createNetwork('mynet', ['node1'])
  await tapmesh('node1', 'service', 'create', ...QUICK, '--network', 'mynet', '--name', 'test',
    '--replicas', '2', '--', 'ping', '127.0.0.1')
  const tasks = await untilRunning(lab, 'node1', 'test', 2)
  t.equal(new Set(tasks.map(task => task.node!.name)).size, 2)
})

lab.test('C4: service ps has the columns of Docker', async t => {
  const [heading, ...rows] = await lines('node3', 'service', 'ps', 'test')
  t.match(heading, new RegExp('^ID +NAME +IMAGE +NODE +DESIRED STATE +CURRENT STATE +ERROR +'
    + 'PORTS$'))
  t.equal(rows.length, 2)
  for (const [n, row] of rows.entries()) {
    t.match(row, new RegExp(`^[0-9a-z]{12} +test\\.${n + 1} +ping +node[123] +Running +`
      + 'Running (less than a second|\\d+ (second|minute)s?|about a minute) ago$'))
  }
})

lab.test('C5: create prints the id, then how far the tasks are, until they converge', async t => {
  const [id, ...progress] = await lines('node1', 'service', 'create', '--name', 'web', '--network',
    'mynet', '-p', '8080:80', '--replicas', '2', '--', 'tapmesh', 'whoami', '--port', '80')
  t.match(id, /^[0-9a-z]{25}$/)
  for (const line of ['overall progress: 2 out of 2 tasks', '1/2: running', '2/2: running']) {
    t.ok(progress.includes(line), `${line} in ${progress.join(' | ')}`)
  }
  t.match(progress.at(-2), /^verify: Waiting 5 seconds to verify that tasks are stable\.\.\.$/)
  t.equal(progress.at(-1), 'verify: Service converged')
})

lab.test('C5: on a terminal the tasks have bars', async t => {
  const seen = await lab.sh('node1', 'script -qec "stty cols 120; tapmesh service create '
    + '--update-monitor 100ms --name drawn --replicas 2 -- sleep 1000" /dev/null')
  const bar = '='.repeat(50)
  for (const line of ['overall progress: 2 out of 2 tasks', `1/2: running   [${bar}>]`,
    `2/2: running   [${bar}>]`, 'verify: Service converged']) {
    t.ok(seen.includes(`\u001b[2K${line}\r\n`), line)
  }
  await lab.client('node1').removeService('drawn')
})

lab.test('C6: service ls has the columns of Docker', async t => {
  const [heading, ...rows] = await lines('node2', 'service', 'ls')
  t.equal(heading?.replaceAll(/ +/g, ' '), 'ID NAME MODE REPLICAS IMAGE PORTS')
  const web = rows.find(row => / web /.test(row))
  t.match(web, /^[0-9a-z]{12} +web +replicated +2\/2 +tapmesh +\*:8080->80\/tcp$/)
  t.ok(rows.some(row => /^[0-9a-z]{12} +util +global +3\/3 +sleep$/.test(row)), rows.join(' | '))
})

lab.test('C7: update by id to more replicas', async t => {
  const { id } = await serviceOf(lab, 'node1', 'web')
  await tapmesh('node2', 'service', 'update', ...QUICK, id, '--replicas', '3')
  await untilEqual(lab)
  t.equal((await liveTasksOf(lab, 'node3', 'web')).length, 3)
})

lab.test('C8: scaling leaves the VIP as it is, also down to none', async t => {
  const vip = await vipOf('web')
  const scaled = await lines('node3', 'service', 'scale', '-d', 'web=4', 'go-demo-db=0')
  t.same(scaled, ['web scaled to 4', 'go-demo-db scaled to 0'])
  await untilRunning(lab, 'node1', 'web', 4)
  await untilRunning(lab, 'node1', 'go-demo-db', 0)
  t.equal(await vipOf('web'), vip)
  await tapmesh('node3', 'service', 'scale', '-q', 'web=2')
  await untilRunning(lab, 'node1', 'web', 2)
  t.equal(await vipOf('web'), vip)
})

lab.test('C9: a task that is killed by hand is replaced, and stands in the history', async t => {
  const [victim] = await untilConverged(lab, 'web', 2)
  const node = victim!.node!.name
  await tapmesh(node, 'kill', victim!.container!)
  await until('another task runs in its slot', async () =>
    (await liveTasksOf(lab, 'node1', 'web')).some(task =>
      task.slot === victim!.slot && task.id !== victim!.id))
  const rows = await lines('node2', 'service', 'ps', 'web')
  t.ok(rows.some(row => row.includes(`\\_ web.${victim!.slot}`)
    && /Failed .* ago +"task: non-zero exit \(137\)"/.test(row)), rows.join('\n'))
})

lab.test('C10: the tasks of a service that is removed stop', async t => {
  const { id } = await serviceOf(lab, 'node1', 'test')
  t.equal(await tapmesh('node2', 'service', 'rm', id), id)
  for (const node of lab.nodes) {
    await until(`${node} has no task of it`, async () =>
      (await lab.client(node).tasks()).every(({ name }) => !name.startsWith('test.')))
  }
})

lab.test('a service without --network reaches the internet, and nothing else', async t => {
  await tapmesh('node1', 'service', 'create', ...QUICK, '--name', 'bare', '--', 'sleep', '999')
  const [task] = await untilConverged(lab, 'bare', 1)
  const place = await placeOf(lab, task!)
  // The kernel updates the state of a link in the background.
  const addresses = await until('eth0 is up', async () =>
    /^eth0\S* +UP .*/m.exec(await lab.out(place, 'ip', '-br', 'address'))?.[0])
  t.match(addresses, /^eth0\S* +UP +172\.18\.\d+\.\d+\/16 *$/)
  t.equal((await ping(lab, place, '198.51.100.8')).received, 1)
  await lab.client('node1').removeService('bare')
})

lab.test('C11: a service without a name gets one, and is found by its id', async t => {
  const id = await tapmesh('node1', 'service', 'create', '-d', '--', 'sleep', '1000')
  const { name } = await serviceOf(lab, 'node1', id)
  t.match(name, /^[a-z]+_[a-z]+$/)
  await untilRunning(lab, 'node1', id, 1)
  t.match((await cells('node1', 'service', 'ps', id.slice(0, 12)))[0]?.[1], `${name}.1`)
  await lab.client('node1').removeService(id)
})

lab.test('C12: the task of a service on a node is found by its label', async t => {
  for (const node of lab.nodes) {
    const ids = await lines(node, 'ps', '-q', '--filter',
      'label=com.docker.swarm.service.name=util')
    t.equal(ids.length, 1)
    t.match(ids[0], /^[0-9a-f]{12}$/)
  }
})

lab.test('C13: with -d it returns at once, and prints the id alone', async t => {
  const made = await lines('node1', 'service', 'create', '-d', '--name', 'quick', '--replicas',
    '3', '--', 'sleep', '1000')
  t.equal(made.length, 1)
  t.same(await lines('node1', 'service', 'scale', '-d', 'quick=1'), ['quick scaled to 1'])
  t.same(await lines('node1', 'service', 'update', '-d', '--force', 'quick'), ['quick'])
  await lab.client('node1').removeService('quick')
})

lab.test('C14: ps on its node shows name and command of a task', async t => {
  await tapmesh('node1', 'service', 'create', ...QUICK, '--name', 'shown', '--constraint',
    'node.hostname==node2', '--', 'ping', '127.0.0.1')
  const format = '{{.Names}} {{.Command}}'
  const rows = await lines('node2', 'ps', '--format', format, '--filter', 'name=shown')
  t.match(rows[0], /^shown\.1\.[0-9a-z]{25} "ping 127\.0\.0\.1"$/)
  await lab.client('node1').removeService('shown')
})

lab.test('an update replaces tasks, and rollback brings back what was', async t => {
  const update = await lines('node1', 'service', 'update', '--update-monitor', '500ms', '--args',
    'tapmesh whoami --port 81', '--update-parallelism', '2', 'web')
  t.equal(update[0], 'web')
  t.equal(update.at(-1), 'verify: Service converged')
  await untilEqual(lab)
  for (const { command } of await liveTasksOf(lab, 'node2', 'web')) t.equal(command.at(-1), '81')
  t.match(await tapmesh('node2', 'service', 'inspect', '--pretty', 'web'),
    /\nUpdateStatus:\n State:\t\tcompleted\n/)
  await tapmesh('node2', 'service', 'rollback', '-q', 'web')
  await untilEqual(lab)
  for (const { command } of await liveTasksOf(lab, 'node3', 'web')) t.equal(command.at(-1), '80')
  t.equal((await serviceOf(lab, 'node1', 'web')).update?.state, 'rollback_completed')
})

lab.test('logs come from all nodes, with task and node before each line', async t => {
  await tapmesh('node1', 'service', 'create', ...QUICK, '--name', 'talk', '--mode', 'global',
    '--', 'sh', '-c', 'echo first; echo second; exec sleep 1000')
  await untilEqual(lab)
  await until('all tasks have written', async () => (await serviceOutput(lab, 'node2', 'talk')).length === 6)
  const all = await lines('node2', 'service', 'logs', 'talk')
  t.equal(all.length, 6, all.join('\n'))
  for (const node of lab.nodes) {
    const own = all.filter(line => line.includes(`@${node}    | `))
    t.same(own.map(line => line.split(' | ')[1]), ['first', 'second'])
  }
  t.match(all[0], /^talk\.[0-9a-z]{25}\.[0-9a-z]{12}@node[123] {4}\| first$/)
  const last = await lines('node3', 'service', 'logs', '--tail', '1', '--raw', 'talk')
  t.same(last, ['second', 'second', 'second'])
})

lab.test('followed logs bring what comes, from nodes that were not there at first', async t => {
  const command = 'while sleep 0.2; do echo $(hostname) says; done'
  await tapmesh('node1', 'service', 'create', ...QUICK, '--name', 'tick', '--constraint',
    'node.hostname==node2', '--', 'sh', '-c', command)
  const follow = lab.start('node1', 'tapmesh', 'service', 'logs', '-f', 'tick')
  await until('node2 is heard', () => /tick\.1\..*@node2 .*says\n/.test(follow.stdout))
  const heard = follow.stdout.split('\n').length
  await until('it goes on', () => follow.stdout.split('\n').length > heard + 3)
  await tapmesh('node1', 'service', 'update', '-d', '--constraint-rm', 'node.hostname==node2',
    '--constraint-add', 'node.hostname==node3', 'tick')
  await until('node3 is heard', () => /tick\.1\..*@node3 .*says\n/.test(follow.stdout))
  await tapmesh('node1', 'service', 'rm', 'tick', 'talk')
  t.equal(await within('the end of the service ends it', follow.ended), 0)
  t.equal(follow.stderr.replace(/^tick\.1\..* Terminated\n/gm, ''), '', "only the tasks' own stderr")
})

const refused: [what: string, words: string[], line: RegExp][] = [
  ['unknown network', ['create', '-d', '--network', 'none', 'x'],
    /^tapmesh: network "none" not found\n$/],
  ['name taken', ['create', '-d', '--name', 'web', 'x'],
    /^tapmesh: service "web" already exists; .*\n$/],
  ['port taken on any node', ['create', '-d', '--name', 'w2', '-p', '8080:81', 'x'],
    /^tapmesh: port 8080\/tcp is already published by service "web"; choose another port\n$/],
  ['replicas below zero', ['create', '-d', '--replicas', '-1', 'x'],
    /^tapmesh: replicas must be between 0 and 1024, got -1\n$/],
  ['scaled below zero', ['scale', '-d', 'web=-1'], /^tapmesh: replicas must be between 0 and 1024/],
  ['unknown constraint', ['create', '-d', '--constraint', 'node.colour==red', 'x'],
    /^tapmesh: invalid constraint "node\.colour==red"; .*\n$/],
  ['unknown service', ['update', '-d', '--force', 'none'],
    /^tapmesh: service "none" not found\n$/],
  ['nothing to go back to', ['rollback', '-d', 'util'],
    /^tapmesh: service "util" does not have a previous spec.*\n$/],
  ['too large a service', ['create', '-d', '--name', 'big',
    ...['A', 'B', 'C'].flatMap(name => ['-e', `${name}=${'x'.repeat(100_000)}`]), 'x'],
    /^tapmesh: service "big" is too large \(\d+ bytes, limit 262144\); .*\n$/],
]
/** Without deleted rows: a manager may delete those of an earlier service again at any time. */
const serviceRows = async () => (await rowsOf(lab, 'node2', 'service')).filter(({ deleted }) => !deleted)
for (const [what, words, line] of refused) {
  lab.test(`bad input, exit 1 and nothing half-made: ${what}`, async t => {
    await untilEqual(lab)
    const before = await serviceRows()
    const { code, stderr, stdout } = await lab.run('node2', 'tapmesh', 'service', ...words)
    t.same([code, stdout], [1, ''])
    t.match(stderr, line)
    t.same(await serviceRows(), before)
  })
}

lab.test('bad input: a command that no node has leaves nothing, and with -d it waits', async t => {
  const words = ['--name', 'bad', '--restart-delay', '200ms', '--', 'no-such-program']
  const { code, stderr, stdout } = await lab.run('node1', 'tapmesh', 'service', 'create', ...words)
  t.same([code, stdout], [1, ''])
  t.match(stderr, /^tapmesh: executable "no-such-program" not found on any node; to run an image, [^\n]+\n$/)
  t.notMatch(await tapmesh('node2', 'service', 'ls'), / bad /)
  const waiting = await lab.run('node1', 'tapmesh', 'service', 'create', '-d', ...words)
  t.equal(waiting.code, 0)
  t.match(waiting.stderr,
    /"no-such-program" not found on any node;.* The service stays pending until a node has it; .*service rm bad`\n$/)
  await until('its first task was refused', async () =>
    (await tasksOf('node1', 'bad')).some(({ error }) => error.includes('no-such-program')))
  t.match(await lab.tapmesh('node1', 'service', 'ps', '--no-trunc', 'bad'),
    /(Failed|Rejected) .* ago +".*no-such-program.*"/)
  await lab.client('node1').removeService('bad')
})

lab.test('bad input: a full subnet stands in service ps, and who uses it is named', async t => {
  await lab.createNetwork('tiny', ['node1'], { subnet: '10.77.0.0/29' })
  // Of 6 addresses the gateway has one and the VIP another.
  await tapmesh('node1', 'service', 'create', '-d', '--name', 'full', '--network', 'tiny',
    '--replicas', '5', '--', 'sleep', '1000')
  await untilRunning(lab, 'node1', 'full', 4)
  await until('the fifth task waits', async () =>
    (await tasksOf('node1', 'full')).some(({ error }) => error.startsWith('no available addresses')))
  await until('the fifth says why it waits', async () =>
    (await lines('node2', 'service', 'ps', '--no-trunc', 'full')).some(row =>
      /Running +(Pending|Assigned|Preparing) .* "no available addresses in 10\.77\.0\.0\/29: .*"/.test(row)))
  const used = await lab.run('node1', 'tapmesh', 'network', 'rm', 'tiny')
  t.equal(used.code, 1)
  t.match(used.stderr, /"tiny" is in use by .*full/, 'rm of a network in use names who uses it')
  await lab.client('node1').removeService('full')
})

/** Routes that only show something, and what stands in their paths and queries here. */
const SHOWN: [route: string, words: string][] = [
  ['GET /v1/nodes/:node', 'node2'], ['GET /v1/nodes/:node/tasks', 'node2'],
  ['GET /v1/nodes/:node/ping', 'node2?count=1'], ['GET /v1/networks/:network', 'mynet'],
  ['GET /v1/networks/:network/services', 'mynet'], ['GET /v1/cluster/tokens/:role', 'worker'],
  ['GET /v1/cluster/tables/:table', 'endpoint'], ['GET /v1/cluster/tables/:table', 'task'],
  ['GET /v1/services/:service', 'web'], ['GET /v1/services/:service/tasks', 'web'],
  ['GET /v1/services/:service/logs', 'web?tail=1'], ['GET /v1/dns/why', '?name=web'],
  ['GET /v1/services/:service', 'none'],
  ...[...operations.keys()].filter(route => /^GET [^:]+$/.test(route)
    && !/dns.why|watch/.test(route)).map(route => [route, ''] as [string, string]),
]

lab.test('what a daemon answers fits docs/openapi.json', async t => {
  for (const [route, words] of SHOWN) {
    const [word = '', query = ''] = words.split(/(?=\?)/)
    const path = route.slice(4).replace(/:\w+/, word) + (route.includes(':') ? query : words)
    const answer = await lab.out('node1', 'curl', '-s', '-w', '\n%{http_code} %{content_type}',
      '--unix-socket', SOCKET, `http://tapmesh${path}`)
    const [, text = '', status, type = ''] = /^([^]*)\n(\d+) ([^;]*)/.exec(answer)!
    // The body stays out of the message: a report is binary, and a U+2028 in it would stop tap's parser.
    t.equal(answerMisfit(route, { status: Number(status), type, text }), '', path, { text })
  }
})
