// What the command line says of itself, and of words that are wrong.
import test from 'ava'
import { addWorker } from '../server/daemon.test-kit.ts'
import { cli, clusterLab, lab } from './cli.test-kit.ts'
import type { Command } from 'commander'
import { makeProgram, makeWholeProgram } from './program.ts'
import { STACK_LABEL } from './stack/file/plan.ts'
import { commandOf } from '../values/words.ts'

const usage: [what: string, words: string, line: RegExp][] = [
  ['an unknown command', 'statuss', /^tapmesh: unknown command 'statuss' \(did you mean status\?\); /],
  ['an unknown subcommand', 'network lss', /unknown command 'lss'.*see 'tapmesh network --help'$/],
  ['drain', 'node drain node2', /unknown command 'drain'; run `tapmesh node update --availability drain NODE`; see/],
  ['uncordon', 'node uncordon node2', /run `tapmesh node update --availability active NODE`/],
  ['add for create', 'address add 192.0.2.1', /unknown command 'add' \(did you mean create\?\); see 'tapmesh address /],
  ['create for add', 'vtep create', /\(did you mean add\?\)/],
  ['delete for rm', 'service delete web', /\(did you mean rm\?\)/],
  ['a synonym that the group lacks', 'lb add', /unknown command 'add'; see/],
  ['drain in another group', 'volume drain', /unknown command 'drain'; see/],
  ['an unknown option', 'ps --colour', /unknown option '--colour'; see 'tapmesh ps --help'$/],
  ['a missing name', 'network create', /argument 'name'; see 'tapmesh network create --help'$/],
  ['an excess argument', 'network create a b', /too many arguments.*; see 'tapmesh network c/],
  ['a number that is none', 'network create --vni x a', /--vni "x" is not a whole number from 0/],
  ['a label without key', 'network create --label =v a', /--label "=v" has no key/],
  ['a wrong network option', 'run --network a,mac=b x', /--network "a,mac=b": invalid field "mac=b"; expected/],
  ['two addresses', 'run --network a,ip=1.2.3.4,ip=1.2.3.5 x', /--network "a,ip=.*: ip is specified twice/],
  ['exec without command', 'exec web --', /missing required argument 'command'/],
  ['a port out of range', 'whoami --port 65536', /--port "65536" is not a whole number from 0 to/],
]
for (const [what, words, line] of usage) {
  test(`exit 2 and one line: ${what}`, async t => {
    const { code, stdout, stderr } = await cli(words.split(' '), { TAPMESH_SOCKET: '/none' })
    t.is(code, 2)
    t.is(stdout, '')
    t.is(stderr.split('\n').length, 2, stderr)
    t.regex(stderr.trimEnd(), line)
  })
}

test('what the daemon calls wrong words is a usage error, too', async t => {
  const { run } = await lab(t)
  const words = ['network', 'create', '--subnet', '10.0.0.0/33', '--vni', '0', 'b']
  const { code, stderr } = await run(...words)
  t.is(code, 2)
  t.regex(stderr, /^tapmesh: subnet: invalid subnet "10\.0\.0\.0\/33": .*; vni: .*; see 'tapmesh network cr/)
})

test('exit 1 and one line: no daemon', async t => {
  const { code, stderr } = await cli(['ps'], { TAPMESH_SOCKET: '/tmp/no-such.sock' })
  t.is(code, 1)
  t.is(stderr, 'tapmesh: cannot connect to the tapmesh daemon at /tmp/no-such.sock; is it running? Run `systemctl start tapmesh` or `tapmesh daemon`\n')
})

test('exit 1: no such network', async t => {
  const { run } = await lab(t)
  const { code, stderr } = await run('network', 'rm', 'none')
  t.is(code, 1)
  t.regex(stderr, /^tapmesh: network "none" not found.*\n$/)
})

test('a mistyped name gets a suggestion', async t => {
  const { client, run } = await clusterLab(t)
  await client.createService({ name: 'shop', command: ['app'] })
  const stderr = 'tapmesh: network "mynett" not found; did you mean "mynet"?\n'
  for (const words of ['run -d --network mynett app', 'service create -d --network mynett app',
    'service update -d --network-add mynett shop', 'network rm mynett']) {
    t.like(await run(...words.split(' ')), { code: 1, stderr }, words)
  }
  for (const name of ['sop', 'shpo', 'shap', 'SHOP']) {
    t.is((await run('service', 'ps', name)).stderr, `tapmesh: service "${name}" not found; did you mean "shop"?\n`)
  }
  t.is((await run('service', 'ps', 'snap')).stderr, 'tapmesh: service "snap" not found\n')
  t.is((await run('node', 'rm', 'node2')).stderr, 'tapmesh: node "node2" not found\n')
  await t.throwsAsync(client.network('mynett'), { message: 'network "mynett" not found' })
})

const afterImage: [words: string, options: string | undefined][] = [
  ['service create --name hello nginx:1 --replicas 2 -p 8081:8080', '--replicas, -p'],
  ['service create nginx -p 80:80', '-p'],
  ['run nginx:1 -d --network=mynet -e A=b -v data:/data', '--network, -e, -v'],
  ['run redis:7 --port 1 --help', undefined],
  ['run memcached:1 -p 11211 -v', undefined],
  ['run alpine:3 id --user', undefined],
  ['run /bin/id --user', undefined],
  ['run -- id --user', undefined],
  ['run --image mysql:8 -- --user mysql', undefined],
]
for (const [words, options] of afterImage) {
  test(`options after the image: ${words}`, async t => {
    const { stderr } = await cli(words.split(' '), { TAPMESH_SOCKET: '/none' })
    t.is(/warning: .* as its arguments \((.*)\)/.exec(stderr)?.[1], options)
    t.regex(stderr, /cannot connect/)
  })
}

test('options after the program still reach it', async t => {
  const { client, run } = await clusterLab(t)
  const { code, stderr } = await run('service', 'create', '-d', '--name', 'hello', 'app', '--replicas', '2')
  t.is(code, 0)
  t.regex(stderr, /^tapmesh: warning: options after "app"/)
  t.deepEqual((await client.service('hello')).spec.task.command, ['app', '--replicas', '2'])
})

test('help and version, from a start of its own', async t => {
  t.regex((await cli(['--help'])).stdout, /\n  network +Manage .*\n[^]*\n  whoami +Run a test web server/)
  t.regex((await cli(['--version'])).stdout, /^tapmesh \d+\.\d+\.\d+(-dev)?( \([0-9a-f]{8}(-dirty)?\))?\n$/)
  const [first, second] = await Promise.all([['help', 'network', 'ls'], ['network', 'ls', '-h']]
    .map(words => cli(words)))
  t.regex(first!.stdout, /^Usage: tapmesh network ls/)
  t.deepEqual(first, { ...second!, code: 0 })
})

test('--help lists every command once, under the heading of its group', async t => {
  const headings = ['Common', 'Management', 'Cluster', 'Task', 'Diagnostic', 'Other'].map(word => `${word} Commands:`)
  const { stdout } = await cli(['--help'])
  const sections = stdout.split('\n\n').filter(section => /^.*Commands:\n/.test(section))
  t.deepEqual(sections.map(section => section.split('\n')[0]), headings)
  const listed = sections.flatMap((section, n) =>
    [...section.matchAll(/^  (\S+)/gm)].map(([, name]) => [name, headings[n]]))
  t.deepEqual(listed, makeProgram({}).commands.map(command => [command.name(), command.helpGroup()]))
})

test('--help names the diagnostic command to start with, and only commands that exist', async t => {
  const [first, ...rows] = /^When something is wrong[^]*?(?=\n\n)/m.exec((await cli(['--help'])).stdout)![0].split('\n')
  t.regex(first!, /start with 'tapmesh doctor'/)
  const commands = [...(await helpsOfAll()).keys()]
  for (const advice of rows.flatMap(row => row.split(/ {2,}/)[2]!.split(', '))) {
    t.true(commands.some(words => `${advice} `.startsWith(`${words} `)), advice)
  }
})

test('the help of a list names its filters and template fields', async t => {
  const { stdout } = await cli(['service', 'ls', '--help'])
  t.regex(stdout, /\nFilters:\n  id, name, mode=replicated\|global\|replicated-job\|global-job, label\n/)
  t.regex(stdout, /\nTemplate fields:\n  \.ID, \.Name, \.Mode, \.Replicas, \.Image, \.Ports, \.Labels\n/)
})

test('the help of run and service create fits 80 columns, apart from the examples', async t => {
  for (const words of [['run'], ['service', 'create'], ['service', 'update']]) {
    const [help = ''] = (await cli([...words, '--help'])).stdout.split('\nExample:')
    t.deepEqual(help.split('\n').filter(line => line.length > 80), [])
  }
})

test('every command has a help with an example', async t => {
  const helps = await helpsOfAll()
  t.true(helps.size > 30)
  for (const [words, help] of helps) {
    t.regex(help, new RegExp(`^Usage: tapmesh ${words}[^]*\nExample:\n  tapmesh `), words)
  }
})

test('each template that a help shows fits what the command prints', async t => {
  const manager = await clusterLab(t)
  const { client, handlers, socketPath } = manager
  await addWorker(t, manager)
  await client.runTask({ name: 'web', networks: [{ network: 'mynet' }], command: ['app'] })
  // The real ones would take seconds, or never end.
  const ping = await client.pingNode('node2', 1)
  handlers.pingNode = () => ping
  handlers.clusterFlows = () => ({ flows: [], nodes: [], notes: [] })
  handlers.doctor = () => ({ nodes: ['node1'], notes: [], checks: [] })
  handlers.watchCluster = async function* () {
    yield { at: '2026-01-02T03:04:05.000Z', what: 'member', change: 'alive', name: 'node2', detail: null }
  }
  handlers.floatingAddress = address => ({ address, node: { id: 'a', name: 'node1' }, constraints: [], ports: [] })
  // The fake kernel has no podman.
  handlers.imageHistory = () =>
    [{ id: null, names: [], createdAt: '2026-01-02T03:04:05.000Z', createdBy: 'COPY . /', bytes: 1, comment: '' }]
  await client.createService({ name: 'web', command: ['app'] })
  await client.createService({ name: 'shop_web', command: ['app'], labels: { [STACK_LABEL]: 'shop' } })
  await client.createSecret({ name: 'db-password', data: 'YWJj' })
  await client.createConfig({ name: 'site.conf', data: 'YWJj' })
  await client.createVolume({ name: 'data' })
  await client.createPolicy({ name: 'db', targets: [{ service: 'db' }], ingress: [] })
  const write = process.stdout.write
  t.teardown(() => (process.stdout.write = write))
  process.stdout.write = () => true
  let count = 0
  for (const [words, help] of await helpsOfAll()) {
    const examples = [...help.matchAll(/^  tapmesh (.*)$/gm)].map(([, line = '']) => line)
      .filter(line => line.startsWith(words)).map(commandOf)
    for (const [, template = ''] of help.matchAll(/'((?:table )?\{\{.*?\}\})'/g)) {
      // One of the examples must take it; another may be about something else.
      const faults = await Promise.all(examples.map(example => {
        const at = example.findIndex(word => word.includes('{{'))
        const rest = at < 0 ? example : example.toSpliced(at - 1, 2)
        return makeProgram({}).parseAsync([...rest, '--format', template, '--socket', socketPath],
          { from: 'user' }).then(() => '', String)
      }))
      t.true(faults.includes(''), `${words}: ${faults.join('\n')}`)
      count++
    }
  }
  t.true(count > 20, String(count))
})

/** Each command that shows something, and does nothing. */
const SHOWS = /\b(ls|ps|inspect|why|rules|flows|tables|watch|status|info|peers|ping)$/

test('whatever shows something takes --format', async t => {
  const shown = [...await helpsOfAll()].filter(([words]) => SHOWS.test(words))
  t.true(shown.length > 20, String(shown.length))
  for (const [words, help] of shown) t.regex(help, / --format <format> +"(json|table)"/, words)
})

/** The help of each command by its words: "network ls". */
async function helpsOfAll(): Promise<Map<string, string>> {
  const program = await makeWholeProgram()
  const leaves = program.commands.flatMap((command): readonly Command[] =>
    command.commands.length === 0 ? [command] : command.commands)
  return new Map(leaves.map(leaf => {
    let help = ''
    leaf.configureOutput({ writeOut: text => (help += text) }).outputHelp()
    return [[leaf.parent?.name(), leaf.name()].join(' ').replace(/^tapmesh /, ''), help]
  }))
}

test('a group without a command shows its help and fails', async t => {
  const { code, stdout, stderr } = await cli(['network'])
  t.deepEqual([code, stdout], [2, ''])
  t.regex(stderr, /^Usage: tapmesh network/)
})
