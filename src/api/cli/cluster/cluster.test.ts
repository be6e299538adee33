// The commands of the cluster.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { addWorker, startNode, untilKeysMayRotate } from '../../server/daemon.test-kit.ts'
import { cli, clusterLab, emptyLab, start } from '../cli.test-kit.ts'

test('init says what the others are to say, once', async t => {
  const { address, client, lastInput, run } = await emptyLab(t)
  const { code, stdout } = await run('init', '--cluster', 'lab', '--advertise-addr', 'eth1')
  t.is(code, 0)
  const [{ id }, { token }] = [await client.node('self'), await client.joinToken('worker')]
  t.true(stdout.startsWith(`Cluster initialized: current node (${id}) is now a manager.\n\nTo add a `), stdout)
  t.true(stdout.includes(`\n    tapmesh join --token ${token} ${address}:7946\n\n`), stdout)
  t.regex(stdout, /run 'tapmesh join-token manager' and follow the instructions\.\n\n$/)
  t.deepEqual(lastInput('initCluster'), { advertise: 'eth1', name: 'lab', insecure: false })
  const again = await run('init')
  t.is(again.code, 1)
  t.regex(again.stderr, /already part of .*"lab"/)
})

for (const flag of ['--encrypt-ingress', '--seal-ingress']) {
  test(`init ${flag} creates an encrypted ingress network, and conflicts with --insecure`, async t => {
    const { client, run } = await emptyLab(t)
    const refused = await run('init', flag, '--insecure')
    t.is(refused.code, 2)
    t.regex(refused.stderr, new RegExp(`'${flag}' cannot be used with option '--insecure'`))
    t.is((await run('init', flag)).code, 0)
    t.true((await client.network('ingress')).encrypted)
  })
}

test('the help of init shows --encrypt-ingress and hides its alias', async t => {
  const { stdout } = await cli(['init', '--help'])
  t.regex(stdout, /--encrypt-ingress/)
  t.notRegex(stdout, /--seal-ingress/)
})

test('join takes its token from a word or a file, from one of them', async t => {
  const { folder, lastInput, run } = await emptyLab(t)
  const { address, ...manager } = await startNode(t, 'node2')
  const { token } = (await manager.client.initCluster({ name: 'lab' })).worker
  await t.throwsAsync(manager.client.joinCluster({ token, seeds: [address] }),
    { message: /already part of cluster "lab".* omit the token/ })
  await writeFile(join(folder, 'token'), `${token}\n`)
  const { stdout } = await run('join', '--token-file', join(folder, 'token'), address, `${address}:7946`)
  t.is(stdout, 'This node joined the cluster "lab" as a worker.\n')
  t.deepEqual(lastInput('joinCluster'), { token, seeds: [address, `${address}:7946`] })
  const third = await startNode(t, 'node3')
  const neither = await cli(['--socket', third.socketPath, 'join', address])
  t.like(await cli(['--socket', third.socketPath, 'join', '--token', token, `${address}:2377`]), {
    code: 0, stderr: `tapmesh: port 2377 belongs to Docker Swarm; joined through ${address}:7946 instead\n`,
  })
  t.is(neither.code, 2)
  t.regex(neither.stderr, /specify either --token or --token-file/)
})

test('join-token prints the command, or only the token', async t => {
  const { client, run } = await emptyLab(t)
  const alone = await run('join-token', 'worker')
  t.is(alone.code, 1)
  t.regex(alone.stderr, /not part of a cluster/)
  await run('init')
  t.regex((await run('join-token', 'worker')).stdout, /^To add a worker to this cluster, run the /)
  const before = await client.joinToken('manager')
  const { stdout } = await run('join-token', '-q', '--rotate', 'manager')
  t.is(stdout, `${(await client.joinToken('manager')).token}\n`)
  t.not(stdout, `${before.token}\n`)
  t.like(await run('join-token', 'king'), { code: 2 })
})

test('node ls has the columns of Docker; inspect and rm', async t => {
  const manager = await clusterLab(t)
  const { client, run } = manager
  const { address } = await addWorker(t, manager)
  const [{ id, version }, second] = await client.nodes()
  t.is((await run('node', 'ls')).stdout, [
    'ID                            HOSTNAME   STATUS   AVAILABILITY   MANAGER STATUS   ENGINE VERSION',
    `${id} *   node1      Ready    Active         Leader           ${version}`,
    `${second!.id}     node2      Ready    Active                          ${version}`, '',
  ].join('\n'))
  t.is((await run('node', 'ls', '-q')).stdout.split('\n').length, 3)
  t.like(JSON.parse((await run('node', 'inspect', second!.id.slice(0, 12))).stdout)[0], {
    Self: false, Spec: { Labels: {}, Role: 'worker', Availability: 'active' },
    Description: { Hostname: 'node2' }, Status: { State: 'ready', Addr: address },
  })
  t.like(await run('node', 'rm', 'node2'), { code: 1 })
  t.is((await run('node', 'rm', '-f', 'node2')).stdout, 'node2\n')
  t.is((await client.nodes()).length, 1)
})

test('ping that is interrupted says what has come until then', async t => {
  const { client, handlers, requests, socketPath } = await clusterLab(t)
  const { name } = await client.node('self')
  // The second echo is lost, and the fifth is still under way.
  const fifth = Promise.withResolvers<void>()
  handlers.pingNode = (node, _, { signal }) => new Promise((resolve, reject) => {
    const sent = requests('pingNode').length
    signal.addEventListener('abort', () => reject(signal.reason))
    if (sent === 5) void fifth.promise.then(() => reject(new Error('answered after the interruption')))
    if (sent < 5) resolve({ node, mesh: null, pathMtuOctets: 1500, notes: ['gossip was not measured'],
      underlay: { sent: 1, received: sent === 2 ? 0 : 1, minMs: 0.1, avgMs: 0.2, maxMs: 0.3 } })
  })
  const { child, ended, seen } = start(t, ['--socket', socketPath, 'ping', '-c', '100', name])
  await until(() => requests('pingNode').length === 5, 'the fifth echo')
  child.kill('SIGINT')
  await until(() => seen.stdout.includes('Path MTU'), 'the summary')
  // The command exits when its last request ends.
  fifth.resolve()
  const { code, stdout } = await ended
  t.is(code, 0)
  t.regex(stdout, /\nunderlay +25 % +0\.10 ms +0\.20 ms +0\.30 ms\nmesh +- /)
  t.regex(stdout, /\nPath MTU: 1500 bytes\ngossip was not measured\n$/)
})

test('peers, tables, watch, keys, leave', async t => {
  const manager = await clusterLab(t)
  const { client, handlers, run } = manager
  await addWorker(t, manager)
  const [peer] = await client.peers()
  handlers.peers = () => [{ ...peer!, doubtful: true, rttMs: 0.25, tables: 'equal' }]
  t.regex((await run('peers')).stdout, new RegExp(`\nnode2 +${peer!.mesh} +doubtful +0\\.25 ms +equal`))
  t.regex((await run('cluster', 'tables')).stdout, /\nnetwork +\d+ +0 +[0-9a-f]{8,}\n/)
  t.regex((await run('cluster', 'tables', 'network')).stdout, /\n\w+ +node1 .*"name":"mynet"/)
  handlers.watchCluster = async function* () {
    yield { at: '2026-01-02T03:04:05.000Z', what: 'member', change: 'alive', name: 'node2', detail: null }
  }
  t.is((await run('cluster', 'watch')).stdout, '2026-01-02T03:04:05.000Z member alive node2 null\n')
  await untilKeysMayRotate(manager)
  const { keys } = (await client.cluster())!
  t.is((await run('cluster', 'rotate-keys')).stdout, `Gossip keys rotated: generation ${keys!.generation + 1}.\n`)
  t.like(await run('leave'), { code: 1 })
  t.is((await run('leave', '--force')).stdout, 'Node left the cluster.\n')
})
