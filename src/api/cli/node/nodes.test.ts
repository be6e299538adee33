// The commands of nodes.
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { addWorker } from '../../server/daemon.test-kit.ts'
import { clusterLab, emptyLab, lab } from '../cli.test-kit.ts'
import { nodeText } from './text.ts'

test('node update says what is to be different, and prints the node', async t => {
  const { client, run } = await clusterLab(t)
  await client.updateNode('node1', { labelsAdd: { old: '' } })
  const words = ['--availability', 'drain', '--label-add', 'zone=a', '--label-add', 'ssd',
    '--label-rm', 'old']
  t.deepEqual(await run('node', 'update', ...words, 'node1'), { code: 0, stdout: 'node1\n', stderr: '' })
  const { availability, labels } = await client.node('node1')
  t.deepEqual({ availability, labels }, { availability: 'Drain', labels: { zone: 'a', ssd: '' } })
})

const wrong: [words: string[], line: RegExp][] = [
  [['update', 'node2'], /nothing to update; specify --availability, /],
  [['update', '--availability', 'lazy', 'node2'], /availability: must be "active", "pause" or /],
  [['update', '--role', 'king', 'node2'], /role: must be "worker" or "manager"/],
  [['inspect', '--pretty', '-f', '{{.ID}}', 'node2'], /--pretty and --format cannot be used together/],
]
for (const [words, line] of wrong) {
  test(`exit 2 and one line: node ${words.join(' ')}`, async t => {
    const { run } = await emptyLab(t)
    const { code, stdout, stderr } = await run('node', ...words)
    t.deepEqual([code, stdout], [2, ''])
    t.regex(stderr, line)
  })
}

test('node ps lists the tasks of nodes, of its own without a word', async t => {
  const manager = await clusterLab(t)
  const { client, run } = manager
  await addWorker(t, manager)
  await client.createService({ name: 'web', command: ['app'], constraints: ['node.hostname==node1'] })
  await client.createService({ name: 'db', command: ['app'], constraints: ['node.hostname==node2'] })
  await until(async () => (await client.services()).every(({ running }) => running === 1), 'both tasks')
  const [heading, row] = (await run('node', 'ps')).stdout.split('\n')
  t.regex(heading ?? '', /^ID +NAME +IMAGE +NODE +DESIRED STATE +CURRENT STATE +ERROR +PORTS$/)
  t.regex(row ?? '', /^\w{12}   web\.1 +app +node1   Running +Running .* ago$/)
  t.is((await run('node', 'ps', '--format', '{{.Name}} {{.Node}}', 'node2')).stdout,
    'db.1 node2\n')
  t.is((await run('node', 'ps', '-q', '-f', 'desired-state=shutdown')).stdout, '')
})

test('inspect finds nodes, too, in a cluster', async t => {
  const { run } = await lab(t)
  t.is((await run('inspect', 'node1')).code, 1)
  await run('init')
  t.is((await run('inspect', '-f', '{{.Description.Hostname}}', 'node1')).stdout, 'node1\n')
})

test('node inspect takes a template, and --pretty is for people', async t => {
  const manager = await clusterLab(t)
  const { client, run } = manager
  const { address } = await addWorker(t, manager)
  const { id, joinedAt, resources, version } = await client.node('node2')
  const format = '{{.Spec.Role}} {{.ManagerStatus.Leader}}'
  t.is((await run('node', 'inspect', '-f', format, 'node1')).stdout, 'manager true\n')
  t.is((await run('node', 'inspect', '-f', '{{json .Description.Resources}}', 'node1')).stdout,
    `{"NanoCPUs":${resources!.nanoCpus},"MemoryBytes":${resources!.memoryOctets}}\n`)
  t.is((await run('node', 'inspect', '--pretty', 'node2')).stdout.replace(/[\d.]+[GMT]iB/, 'SIZE'), [
    `ID:               ${id}`,
    'Hostname:         node2',
    `Joined at:        ${joinedAt}`,
    'Status:',
    ' State:           Ready',
    ' Availability:    Active',
    ` Address:         ${address}`,
    'Resources:',
    ` CPUs:            ${resources!.nanoCpus / 1e9}`,
    ' Memory:          SIZE',
    `Gossip Address:   ${address}:7946`,
    `Engine Version:   ${version}`, '',
  ].join('\n'))
})

test('a manager with labels, for people', t => {
  const text = nodeText({
    id: 'n1', name: 'node1', self: true, role: 'manager', status: 'Ready', availability: 'Drain',
    managerStatus: 'Unreachable', version: '0.1.0', address: '10.0.0.1', mesh: '10.0.0.1:7946',
    epoch: 1, resources: null, labels: { zone: 'a' }, joinedAt: '2026-01-01T00:00:00.000Z',
  })
  t.regex(text, /\nLabels:\n - zone=a\nHostname: /)
  t.regex(text, /\n Availability: +Drain\n/)
  t.regex(text, /\nManager Status:\n Address: +10\.0\.0\.1:7946\n Reachability: +Unreachable\n/)
  t.regex(text, /\n Leader: +No\n/)
})

test('info before and after init', async t => {
  const { address, client, run } = await lab(t)
  t.regex((await run('info')).stdout, /\n Containers: 1\n  Running: 1\n[^]*\n Swarm: inactive\n K/)
  await run('init')
  const { id, nodeId } = (await client.cluster())!
  t.regex((await run('info')).stdout, new RegExp(`\n Swarm: active\n  NodeID: ${nodeId}\n`
    + `  Is Manager: true\n  ClusterID: ${id}\n  Managers: 1\n  Nodes: 1\n`
    + `  Node Address: ${address}\n  Manager Addresses:\n   ${address}:7946\n`))
  t.is((await run('info', '-f', '{{.Swarm.LocalNodeState}} {{.Swarm.ControlAvailable}}')).stdout,
    'active true\n')
  t.is(JSON.parse((await run('info', '--format', 'json')).stdout).Swarm.Cluster.Name, 'tapmesh')
})
