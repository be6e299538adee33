// Updates and removals that must not give up a working task early, and names for tasks that are starting or stopping.
import { rowsOf, untilEqual } from '../harness/cluster.ts'
import { untilBalanced } from '../harness/deploy.ts'
import { pushImage } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import type { Running } from '../harness/running.ts'
import { steeredPorts } from '../harness/services.ts'
import {
  liveTasksOf, serviceOf, untilConverged, untilLed, untilRunning, untilSteered, untilUpdate,
} from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', registry: true,
  needs: { tools: ['podman', 'docker-registry', 'crun', 'curl', 'python3', 'nft', 'getent'],
    files: ['/bin/busybox'] } })
const NODE = 'node1'
const ADDRESS = '192.168.56.11'

const service = (...words: string[]) => lab.tapmesh(NODE, 'service', ...words)
const tasksOf = (name: string) => lab.client(NODE).serviceTasks(name)
const runningIds = async (name: string) => (await liveTasksOf(lab, NODE, name)).map(({ id }) => id).sort()
const page = () => lab.out('client', 'curl', '-s', `http://${ADDRESS}:8001/`)

lab.test('an update that the node cannot start leaves the old task running', async t => {
  await lab.createNetwork('mynet', [NODE])
  await pushImage(lab, NODE, 'shop:1', { word: 'one' })
  await service('create', '-q', '--name', 'shop', '--constraint', 'node.hostname==node2', '-p', '8001:80',
    '--update-monitor', '200ms', '--stop-grace-period', '1s', 'shop:1')
  await untilLed(lab, 'shop', 1)
  await untilSteered(lab, NODE, 8001)
  const before = await runningIds('shop')
  const updates: [words: string[], error: RegExp][] = [
    [['--image', 'shop:nosuch'], /No such image: shop:nosuch/],
    [['--image', 'shop:1', '--user', 'nosuch'], /user "nosuch"/],
    [['--user', 'root', '--mount-add', 'type=bind,source=/nosuch,target=/data'], /bind source path does not exist/],
  ]
  for (const [words, error] of updates) {
    t.match(await lab.run(NODE, 'tapmesh', 'service', 'update', '-q', ...words, 'shop'),
      { code: 1, stderr: /service update paused/ }, words.join(' '))
    await untilEqual(lab)
    t.match((await tasksOf('shop')).find(({ state }) => state === 'rejected')?.error, error)
    t.same(await runningIds('shop'), before)
    t.equal(await page(), 'Hostname: one\n')
  }
  await lab.client(NODE).rollBackService('shop')
  t.match((await serviceOf(lab, NODE, 'shop')).spec, { task: { command: ['shop:1'], user: null }, mounts: undefined })
  t.same(await runningIds('shop'), before)
})

lab.test('the old task serves while its node pulls the new image', async t => {
  await pushImage(lab, NODE, 'shop:2', { word: 'two' })
  const before = await runningIds('shop')
  await lab.sh('node2', `nft 'add table ip hold; add chain ip hold out { type filter hook output priority 0; }
    add rule ip hold out tcp dport 5000 counter drop'`)
  await lab.client(NODE).updateService('shop', { image: 'shop:2' })
  await until('node2 tries to pull', async () => /packets [1-9]/.test(await lab.sh('node2', 'nft list table ip hold')))
  t.same(await runningIds('shop'), before)
  t.equal(await page(), 'Hostname: one\n')
  await lab.sh('node2', 'nft delete table ip hold')
  await untilUpdate(lab, NODE, 'shop', 'completed')
  await untilEqual(lab)
  await untilLed(lab, 'shop', 1)
  t.equal(await page(), 'Hostname: two\n')
  await lab.client(NODE).removeService('shop')
})

lab.test('a command that exits with 0 is rolled back, and replaces only one task', async t => {
  await service('create', '-d', '--name', 'brief', '--replicas', '3', '--update-failure-action', 'rollback',
    '--update-monitor', '10m', '--rollback-monitor', '200ms', '--', 'sleep', '1000')
  const before = (await untilConverged(lab, 'brief', 3)).map(({ id }) => id)
  await lab.client(NODE).updateService('brief', { command: ['sleep', '0.3'] })
  await untilUpdate(lab, NODE, 'brief', 'rollback_completed')
  t.equal((await untilConverged(lab, 'brief', 3)).filter(({ id }) => before.includes(id)).length, 2)
  await lab.client(NODE).removeService('brief')
})

lab.test('members that need to find each other become healthy, and a forced update spreads them', async t => {
  await lab.client(NODE).updateNode('node2', { availability: 'drain' })
  await untilEqual(lab)
  await service('create', '-q', '--name', 'peers', '--network', 'mynet', '--replicas', '2', '--update-monitor', '200ms',
    // The check of one member fails for as long as the other is being replaced.
    '--health-interval', '500ms', '--health-start-period', '5m', '--health-retries', '100',
    '--health-cmd', 'test $(getent ahostsv4 tasks.peers | grep -c STREAM) -ge 2', '--', 'sleep', '1000')
  const nodes = async () => (await untilRunning(lab, NODE, 'peers', 2)).map(({ node }) => node!.name).sort()
  t.same(await nodes(), ['node1', 'node1'])
  await lab.client(NODE).updateNode('node2', { availability: 'active' })
  await untilEqual(lab)
  await service('update', '-q', '--force', 'peers')
  t.same(await nodes(), ['node1', 'node2'])
  await lab.client(NODE).removeService('peers')
})

lab.test('rebalance moves only the tasks that must move', async t => {
  await lab.client(NODE).updateNode('node2', { availability: 'drain' })
  await untilEqual(lab)
  await service('create', '-q', '--name', 'even', '--replicas', '4', '--update-monitor', '200ms', '--', 'sleep', '1000')
  const before = await runningIds('even')
  await lab.client(NODE).updateNode('node2', { availability: 'active' })
  await untilEqual(lab)
  t.equal(await service('rebalance', '-q', 'even'), 'even: moving 2 tasks')
  const tasks = await untilRunning(lab, NODE, 'even', 4)
  t.same(tasks.map(({ id, node }) => [node!.name, before.includes(id)]).sort(),
    [['node1', true], ['node1', true], ['node2', false], ['node2', false]])
  t.equal(await service('rebalance', 'even'), 'even is already balanced')
  await lab.client(NODE).removeService('even')
})

/** Echoes lines, ignores TERM, and exits at the line "exit". */
const SERVER = `import os, signal, socket, threading
signal.signal(signal.SIGTERM, signal.SIG_IGN)
def serve(peer):
    for line in peer.makefile('rb'):
        if line == b'exit\\n': os._exit(0)
        peer.sendall(line)
server = socket.create_server(('', 7006))
while True: threading.Thread(target=serve, args=(server.accept()[0],)).start()`
/** Sends each line of its input on one connection, and prints the reply. */
const CLIENT = `import socket, sys
peer = socket.create_connection((sys.argv[1], 7006)).makefile('rwb', 0)
for line in sys.stdin.buffer:
    peer.write(line)
    print(peer.readline().decode() or 'closed', flush=True)`

async function echo(client: Running, line: string): Promise<void> {
  client.write(`${line}\n`)
  await until(`"${line}" comes back`, () => client.stdout.includes(line))
}

lab.test('connections and names of a removed service last until its task has ended', async t => {
  await service('create', '-d', '--name', 'echo', '--network', 'mynet', '--constraint', 'node.hostname==node2',
    '--stop-grace-period', '5m', '-p', '7006:7006', '--', 'python3', '-c', SERVER)
  await lab.runTask(NODE, 'caller', 'mynet', 'sleep', '1000')
  await untilLed(lab, 'echo', 1)
  await untilBalanced(lab, 'echo', 'mynet', 1)
  await untilSteered(lab, NODE, 7006)
  const inside = ['tapmesh', 'exec', '-i', 'caller', '--']
  const clients = [lab.start('client', 'python3', '-c', CLIENT, ADDRESS),
    lab.start(NODE, ...inside, 'python3', '-c', CLIENT, 'echo')]
  for (const client of clients) await echo(client, 'before')
  await lab.client(NODE).removeService('echo')
  await until('the task is told to stop', async () =>
    (await lab.client('node2').tasks()).some(({ name, state }) => name.startsWith('echo.') && state === 'stopping'))
  // Once the VIP of a service that was removed later is free, the allocator has had its chance to free this one.
  await service('create', '-d', '--name', 'later', '--network', 'mynet', '--replicas', '0', '--', 'sleep', '1000')
  const { id } = await until('it has a VIP', async () => {
    const later = await serviceOf(lab, NODE, 'later')
    return later.vips.length > 0 && later
  })
  await lab.client(NODE).removeService('later')
  await until('its VIP is freed', async () => (await rowsOf(lab, NODE, 'lease'))
    .every(row => !row.key.includes(id) || !JSON.stringify(row.value).includes('"freed":false')))
  await untilEqual(lab)
  t.same(await lab.client(NODE).services(), [])
  for (const client of clients) await echo(client, 'after')
  const late = lab.start(NODE, ...inside, 'python3', '-c', CLIENT, 'echo')
  await echo(late, 'by name')
  late.write('exit\n')
  await until('the name and the port are gone', async () =>
    (await lab.run(NODE, 'tapmesh', 'exec', 'caller', '--', 'getent', 'hosts', 'echo')).code !== 0
    && !(await steeredPorts(lab, NODE)).includes('7006/tcp'))
  for (const client of [...clients, late]) await client.stop()
})
