// Compatibility with the first release: its state and settings under a new daemon, its daemons in one cluster with new
// ones, its command line and its client library. The cluster is upgraded node by node, as users do it.
import { join } from 'node:path'
import type { Command } from 'commander'
import type { Test } from 'tap'
import { makeWholeProgram } from '../../src/api/cli/program.ts'
import type { NodeView } from '../../src/daemon/orchestrator/membership/views.ts'
import type { TaskView } from '../../src/daemon/runtime/tasks/views.ts'
import { nodesOf, peersOf, rowsOf, tokenOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, ROOT, useLab } from '../harness/lab.ts'
import { lostFields, RELEASE, useRelease } from '../harness/release.ts'
import { placeOf, serviceOf, untilLed, untilRunning } from '../harness/services.ts'
import { curl, ping, untilListens, untilReached } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'

/** No daemon, old or new, declares a node dead while its daemon is replaced, however slow the machine is. */
const failureDetectionMultiplier = 60
const CLIENT = join(import.meta.dirname, 'release-client.ts')

const addressOf = (node: string): string => `192.168.56.1${node.slice(-1)}`

const lab = useLab({
  nodes: 3, daemons: false, timers: { failureDetectionMultiplier },
  needs: { tools: ['ping', 'curl', 'ss', 'git', 'tar'], commit: RELEASE },
})
const tree = useRelease(lab.lacks === false, failureDetectionMultiplier)
/** The same hosts, with the daemon and the commands of the release. */
const old = new Lab({ nodes: 3, tree })

/** For each node, the lab whose daemon currently runs there. */
const running = new Map<string, Lab>()

async function start(node: string, whose: Lab): Promise<void> {
  await whose.daemon(node, 'start')
  const { pid } = await lab.status(node)
  const words = await lab.sh(node, `tr '\\0' ' ' </proc/${pid}/cmdline`)
  if (!words.includes(`${whose === old ? tree : ROOT}/`)) throw new Error(`${node} runs ${words}`)
  running.set(node, whose)
}

/** Replaces a node's daemon; the new one takes over the state of the old one. */
async function replace(node: string, whose: Lab): Promise<void> {
  await lab.daemon(node, 'stop')
  await start(node, whose)
}

/** Starts a web server on the node, in a cluster network and reachable by name. */
async function serveOn(node: string): Promise<void> {
  await running.get(node)!.tapmesh(node, 'run', '-d', '--name', `on-${node}`, '--network', 'mynet', '--',
    'tapmesh', 'whoami')
  await untilListens(lab, `${node}/on-${node}`, 80)
}

/** Checks ordinary use of the cluster, from every node to every other. */
async function checkWhole(t: Test, replicas: number): Promise<void> {
  const nodes = [...running.keys()]
  await untilWhole(lab, nodes)
  await untilEqual(lab, nodes)
  // The release routes to a task as soon as it runs, which is before it listens.
  for (const task of await untilRunning(lab, 'node1', 'web', replicas)) {
    await untilListens(lab, await placeOf(lab, task), 80)
  }
  await untilLed(lab, 'web', replicas, nodes)
  const addresses = await Promise.all(nodes.map(async node =>
    (await lab.task(node, `on-${node}`)).endpoints[0]!.address))
  const many = `?[1-${2 * replicas}]`
  const asked = `
    for address in ${addresses.join(' ')}; do ping -nc1 -W60 $address; done
    curl -sS --max-time 60 ${nodes.map(node => `http://on-${node}/`).join(' ')}
    echo ====
    curl -sS --max-time 60 --http1.0 'http://web/${many}'`
  await Promise.all(nodes.map(async node => {
    t.same((await nodesOf(lab, node)).map(({ name, status }) => `${name} ${status}`).sort(),
      nodes.map(name => `${name} Ready`).sort(), `${node}: all are ready`)
    const [tasks = '', service = ''] = (await running.get(node)!.tapmesh(node, 'exec', `on-${node}`,
      '--', 'sh', '-c', asked)).split('====')
    t.equal(tasks.match(/ 1 received/g)?.length, nodes.length, `${node} pings all: ${tasks}`)
    t.same(addresses.filter(address => !tasks.includes(`\nIP: ${address}\n`)), [],
      `${node} finds all by their names`)
    t.equal(hostsOf(service), replicas, `${node} leads to all tasks of the service`)
    t.equal(hostsOf(await curl(lab, 'client', '--http1.0', `http://${addressOf(node)}:8080/${many}`)),
      replicas, `the published port of ${node} leads to all`)
  }))
}

/** The number of distinct hosts that responded. */
const hostsOf = (pages: string): number =>
  new Set([...pages.matchAll(/^Hostname: (.+)$/gm)].map(([, name]) => name)).size

lab.test('a cluster of two nodes of the release, with a network, tasks and a service', async t => {
  await lab.sh('node2', `cat >>/etc/tapmesh/tapmesh.yaml <<'YAML'
  udpChecksum: false
plane:
  workers: 2
wayOut:
  subnet: 172.29.0.0/16
tasks:
  logOctetsMax: 70000
YAML`)
  for (const node of ['node1', 'node2']) await start(node, old)
  await old.tapmesh('node2', 'network', 'create', '--subnet', '10.77.0.0/24', '--vni', '77', 'own')
  await old.tapmesh('node2', 'run', '-d', '--name', 'alone', '--network', 'own')
  await old.tapmesh('node1', 'init', '--cluster', 'lab')
  await old.tapmesh('node2', 'join', '--token', await tokenOf(lab, 'node1', 'manager'), addressOf('node1'))
  await old.tapmesh('node1', 'network', 'create', '--label', 'team=blue', 'mynet')
  await untilEqual(lab, ['node1', 'node2'])
  for (const node of ['node1', 'node2']) await serveOn(node)
  await old.tapmesh('node2', 'run', '-d', '--name', 'ends', '--network', 'mynet', '--', 'sh', '-c',
    'while ! test -e /run/end; do sleep 0.1; done; exit 7')
  await old.tapmesh('node2', 'service', 'create', '-d', '--name', 'web', '--network', 'mynet',
    '--replicas', '2', '--publish', '8080:80', '--', 'tapmesh', 'whoami')
  await checkWhole(t, 2)
})

/** The state that must not change when a daemon is replaced. */
async function keptOn(node: string) {
  const { cluster, networks, endpoints, underlay, wayOut, vteps } = await lab.status(node)
  return {
    cluster: [cluster!.id, cluster!.name, cluster!.nodeId, cluster!.role],
    networks, endpoints, vteps, address: underlay, subnet: wayOut.subnet,
    tasks: await lab.api<TaskView[]>(node, 'tasks'),
    nodes: (await lab.api<NodeView[]>(node, 'nodes')).map(({ id, name }) => `${id} ${name}`).sort(),
    service: (await serviceOf(lab, node, 'web')).spec,
  }
}

async function checkKept(t: Test, node: string, before: Awaited<ReturnType<typeof keptOn>>,
): Promise<void> {
  // The daemon responds while it is still adopting its tasks. The comparison below shows which are missing, and why.
  await until(`${node} has all endpoints again`, async () =>
    (await lab.status(node)).endpoints.length >= before.endpoints.length).catch(error => t.fail(error.message))
  await untilWhole(lab, [...running.keys()])
  await untilEqual(lab, [...running.keys()])
  t.hasStrict(ordered(await keptOn(node)), ordered(before), `${node} has all that it had`)
}

/** Lists have no fixed order, so they are sorted: by ID if the items have one, whatever their other fields. */
function ordered(value: unknown): unknown {
  const keyOf = (one: unknown): string => (one as { id?: string } | null)?.id ?? JSON.stringify(one)
  if (Array.isArray(value)) return value.map(ordered).sort((a, b) => keyOf(a) < keyOf(b) ? -1 : 1)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).sort().map(([name, one]) => [name, ordered(one)]))
}

const lookBy = async (whose: string): Promise<Record<string, unknown>> =>
  JSON.parse(await lab.out('node2', process.execPath, CLIENT, whose, 'look'))

lab.test('a new daemon adopts all the state of the old one', async t => {
  const before = await keptOn('node2')
  const answers = await lookBy(tree)
  await replace('node2', lab)
  await checkKept(t, 'node2', before)
  t.same(lostFields(answers, await lookBy(tree)), [], 'a program finds each field that it knows')
  await checkWhole(t, 2)
  await lab.sh('node2', 'touch /run/end')
  t.equal(await lab.tapmesh('node2', 'wait', 'ends'), '7', 'the end of an old task is heard')
})

lab.test('programs and commands of the release work with a new daemon', async t => {
  t.same(JSON.parse(await lab.out('node2', process.execPath, CLIENT, tree, 'live')), {
    network: { by: 'program' }, command: ['sh', '-c', 'echo "$WORD"; exit 7'], ended: 7,
    log: 'hello\n', bare: 1, connected: 2, disconnected: 1, stopped: 'exited', service: 'lived',
    updated: 2, inUse: 'TM_CONFLICT', absent: 'TM_NOT_FOUND',
  })
  // A node that has not learned of the service's removal may still start a task of it.
  await untilEqual(lab, [...running.keys()])
  for (const node of running.keys()) {
    await until(`nothing of that is left on ${node}`, async () => (await lab.api<TaskView[]>(node, 'tasks'))
      .every(({ name }) => !name.startsWith('lived')))
  }
  await untilEqual(lab, [...running.keys()])
  await until('the service has left the load balancer', async () =>
    (await lab.client('node2').balanced()).every(({ service }) => service !== 'lived'))
  await old.tapmesh('node2', 'network', 'rm', 'lived')
  // The commands below are compared in pairs, so what they show must have stopped changing.
  await untilEqual(lab, [...running.keys()])
  await until('node2 has measured its peer and compared tables', async () =>
    (await peersOf(lab, 'node2')).every(({ rttMs, tables }) => rttMs !== null && tables === 'equal'))
  for (const words of READS) {
    const texts = await readWithBoth(words)
    // The release showed a namespace without a process as "Up", but with the state "created".
    const corrected = texts[0].replaceAll(/(\(no process\)"[^\n]*"State":)"created"/g, '$1"running"')
    const [known, found] = [corrected, texts[1]].map(valuesIn)
    if (known === null) t.same(ordered(texts[1].split('\n')), ordered(texts[0].split('\n')), words.join(' '))
    else t.hasStrict(found, known, `${words.join(' ')}: all fields are there, with their values`)
  }
  for (const [code, ...words] of ENDS) {
    t.equal((await old.run('node2', 'tapmesh', ...words)).code, code, words.join(' '))
  }
})

/**
 * The output of the old and the new command for the same state. Flows and leases expire at any time, so a difference
 * counts only if the old command prints the same before and after the new one.
 */
async function readWithBoth(words: readonly string[]): Promise<[before: string, now: string]> {
  const read = async (whose: Lab): Promise<string> => timeless(await whose.out('node2', 'tapmesh', ...words))
  let [before, now] = await Promise.all([read(old), read(lab)])
  await until(`the output of ${words.join(' ')} is stable`, async () => {
    if (before === now) return true
    const earlier = before
    now = await read(lab)
    before = await read(old)
    return before === earlier
  })
  return [before, now]
}

const READS = [
  ['node', 'ls'], ['node', 'inspect', 'node1'], ['node', 'ps', 'node2'], ['peers'], ['info'],
  ['network', 'ls', '--format', '{{.ID}} {{.Name}} {{.Driver}} {{.Scope}}'],
  ['network', 'inspect', 'mynet'], ['service', 'ls'], ['service', 'ps', 'web'],
  ['service', 'inspect', 'web'], ['service', 'inspect', '--pretty', 'web'], ['service', 'logs', 'web'],
  ['ps', '-a'], ['ps', '-a', '--format', 'json'], ['lb', 'ls'], ['lb', 'rules'], ['dns', 'ls'],
  ['inspect', '-f', '{{.id}} {{.name}} {{.state}} {{.pid}} {{json .labels}} {{json .endpoints}}', 'on-node2'],
] as const

/** Parses one JSON value, or one per line. Returns null if the text is not JSON. */
function valuesIn(text: string): unknown {
  if (!/^[[{]/.test(text)) return null
  return text.startsWith('[') ? JSON.parse(text) : text.trim().split('\n').map(line => JSON.parse(line))
}

const ENDS: [code: number, ...words: string[]][] = [
  [0, 'status', '--json'], [0, 'ping', '-c', '3', 'node1'],
  [1, 'network', 'inspect', 'no-such'], [2, 'network', 'create', '--mtu', 'wide', 'wrong'],
  [2, 'no-such-command'], [7, 'exec', 'on-node2', '--', 'sh', '-c', 'exit 7'],
  [5, 'run', '--rm', '--network', 'mynet', '--', 'sh', '-c', 'exit 5'],
]

/** Removes times, which differ from one call to the next. */
const timeless = (text: string): string => text
  .replaceAll(/(?:\d+(?:\.\d+)?|about an?|less than a) ?(?:ms|s|seconds?|minutes?)\b/gi, 'TIME')
  .replaceAll(/ +/g, ' ')

lab.test('a new node joins through an old manager, and both manage one cluster', async t => {
  await start('node3', lab)
  await lab.tapmesh('node3', 'join', '--token', await tokenOf(lab, 'node1', 'manager'), addressOf('node1'))
  await untilWhole(lab)
  await untilEqual(lab)
  await serveOn('node3')
  await checkWhole(t, 2)
})

lab.test('networks and addresses come from managers of both kinds', async t => {
  for (const [node, whose] of [...running].slice(0, 2)) {
    const name = `by-${node}`
    await whose.tapmesh(node, 'network', 'create', name)
    await untilEqual(lab)
    for (const [other, its] of running) await its.bareTask(other, `${name}-${other}`, name)
    await untilEqual(lab)
    for (const other of lab.nodes) {
      const { address } = (await lab.task(other, `${name}-${other}`)).endpoints[0]!
      // The packet path follows the tables with a delay, and until then drops frames from the new endpoint.
      await untilReached(lab, `${node}/${name}-${node}`, address)
      t.equal((await ping(lab, `${node}/${name}-${node}`, address)).received, 1, `${name}: ${other}`)
    }
  }
  // The network's ID determines which manager allocates its addresses.
  await until('an old and a new manager have given addresses', async () => {
    const givers = (await rowsOf(lab, 'node1', 'lease')).map(({ node }) => node)
    if (givers.includes('node1') && givers.some(node => node !== 'node1')) return true
    const name = `more-${givers.length}`
    await lab.createNetwork(name, ['node2'])
    await untilEqual(lab)
    for (const [node, whose] of running) await whose.bareTask(node, `${name}-${node}`, name)
    return false
  })
})

lab.test('services are changed from old and new nodes', async t => {
  await old.tapmesh('node1', 'service', 'scale', '-d', 'web=4')
  await untilEqual(lab)
  for (const node of lab.nodes) await untilRunning(lab, node, 'web', 4)
  await lab.tapmesh('node2', 'service', 'update', '-d', '--env-add', 'WORD=one',
    '--update-parallelism', '2', '--update-monitor', '1s', 'web')
  await untilUpdated('completed')
  await checkWhole(t, 4)
  await old.tapmesh('node1', 'service', 'rollback', '-d', 'web')
  await untilUpdated('rollback_completed')
  await lab.tapmesh('node3', 'service', 'scale', '-d', 'web=3')
  for (const node of lab.nodes) await untilRunning(lab, node, 'web', 3)
  await lab.tapmesh('node2', 'service', 'create', '-d', '--name', 'each', '--mode', 'global', '--',
    'sleep', '100000')
  await untilEqual(lab)
  for (const node of lab.nodes) await untilRunning(lab, node, 'each', 3)
  await old.tapmesh('node1', 'service', 'rm', 'each')
  await checkWhole(t, 3)
})

async function untilUpdated(state: string): Promise<void> {
  for (const node of lab.nodes) {
    await until(`${node} sees: ${state}`, async () =>
      (await serviceOf(lab, node, 'web')).update?.state === state)
  }
}

lab.test('the new CLI creates tasks and services with a daemon that was not restarted yet', async t => {
  t.equal(await lab.tapmesh('node1', 'run', '--rm', '--network', 'by-node1', '--', 'echo', 'hello'), 'hello')
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'early', '--replicas', '0', '--', 'sleep', '1')
  t.equal(await lab.tapmesh('node1', 'service', 'rm', 'early'), 'early')
})

lab.test('an old node joins through a new manager', async t => {
  await old.tapmesh('node1', 'node', 'update', '--availability', 'drain', 'node3')
  const node3 = lab.client('node3')
  await until('nothing of the service is left on node3', async () =>
    (await node3.tasks()).every(({ name, state }) => !name.startsWith('web.') || state !== 'running'))
  for (const { name } of await node3.tasks()) {
    if (name.endsWith('-node3')) await node3.removeTask(name, true)
  }
  await node3.leaveCluster()
  await untilEqual(lab, ['node1', 'node2'])
  await lab.daemon('node3', 'stop')
  await lab.sh('node3', 'rm -r /var/lib/tapmesh/*')
  running.delete('node3')
  await start('node3', old)
  await old.tapmesh('node3', 'join', '--token', await tokenOf(lab, 'node2', 'worker'), addressOf('node2'))
  await untilWhole(lab)
  await untilEqual(lab)
  await serveOn('node3')
  await untilRunning(lab, 'node1', 'web', 3)
  await checkWhole(t, 3)
})

lab.test('the other nodes are upgraded one by one, and no task restarts', async t => {
  const tasks = async () => (await untilRunning(lab, 'node1', 'web', 3))
    .map(({ id, stateAt }) => `${id} ${stateAt}`).sort()
  const before = await tasks()
  for (const node of ['node1', 'node3']) {
    const kept = await keptOn(node)
    await replace(node, lab)
    await checkKept(t, node, kept)
    await checkWhole(t, 3)
  }
  t.same(await tasks(), before)
})

lab.test('every command and option of the release still exists', async t => {
  const { makeWholeProgram: makeOld } =
    await import(join(tree, 'src/api/cli/main.ts')) as { makeWholeProgram: typeof makeWholeProgram }
  const before = wordsOf(await makeOld())
  const now = new Set(wordsOf(await makeWholeProgram()))
  t.ok(before.length > 200, `${before.length} words`)
  t.same(before.filter(word => !now.has(word)), [])
  // The release's completion scripts make this call. It prints no names if the daemon takes more than a second to
  // respond.
  await untilSame(t, 'a network name is completed', () =>
    lab.tapmesh('node1', '__complete', '--', 'network', 'inspect', 'my'), 'mynet')
})

/** Lists "tapmesh network create --subnet <>" and so on, including short options and excluding hidden ones. */
function wordsOf(command: Command, parents = ''): string[] {
  const path = `${parents}${command.name()} `
  return [path, ...command.options.flatMap(({ flags }) => flags.split(', ').map(one => path + one.replace(/<.*>/, '<>'))),
    ...command.commands.filter(inner => !inner.name().startsWith('_'))
      .flatMap(inner => wordsOf(inner, path))]
}
