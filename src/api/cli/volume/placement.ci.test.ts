// The commands that would separate a service from its volume, and the volumes that do not tie it to a node.
import { writeFileSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { addWorker } from '../../server/daemon.test-kit.ts'
import { clusterLab } from '../cli.test-kit.ts'

const DATA = ['--mount', 'src=data,dst=/mnt']
const NFS = { type: 'nfs', o: 'addr=127.0.0.1', device: ':/export' }

async function pair(t: ExecutionContext) {
  const manager = await clusterLab(t)
  const worker = await addWorker(t, manager)
  const { client } = manager
  /** Returns the warnings. */
  const run = async (...words: string[]): Promise<string> => {
    const { code, stderr } = await manager.run(...words)
    t.is(code, 0, stderr)
    return stderr
  }
  const newest = async (service: string) => (await client.serviceTasks(service))[0]
  const runsOn = (node: string, service = 'db') =>
    until(async () => {
      const task = await newest(service)
      return task?.state === 'running' && task.desired === 'running' && task.node?.name === node
    }, `${service} on ${node}`)
  const waits = (reason: RegExp) =>
    until(async () => (await newest('db'))?.state === 'pending' && reason.test((await newest('db'))!.error),
      `${reason}`)
  const create = (...options: string[]) =>
    run('service', 'create', '-d', '--name', 'db', '--restart-delay', '0s', ...options, '--', 'sleep', '600')
  const update = (...options: string[]) => run('service', 'update', '-d', ...options, 'db')
  const usedOn = async (node: string): Promise<void> => {
    const { id } = await client.node(node)
    await until(
      async () =>
        (await client.table('volume')).some(row => row.key.startsWith(id) && /\/1\\?":/.test(JSON.stringify(row))),
      `the use of the volume on ${node}`,
    )
  }
  return { client, create, folder: manager.folder, manager, run, runsOn, update, usedOn, waits, worker }
}

test('a slot waits when its node changes, through other updates, until the owner excludes the node', async t => {
  const { create, manager, run, runsOn, update, usedOn, waits } = await pair(t)
  t.is(await run('node', 'update', '--label-add', 'db=yes', 'node2'), '')
  t.is(await create('--constraint', 'node.labels.db==yes', ...DATA), '')
  await runsOn('node2')
  await usedOn('node2')
  t.is(await run('node', 'update', '--label-add', 'db=yes', 'node1'), '')
  t.regex(await run('node', 'update', '--label-rm', 'db', 'node2'),
    /^tapmesh: warning: service db stops and waits: volume "data" is on node2, which does not meet its constraints; /)
  const reason = /^volume "data" is on node2, which does not meet the constraint node.labels.db==yes; /
  await waits(reason)
  t.is(await update('--env-add', 'A=1', '--constraint-add', 'node.labels.other!=x'), '')
  await waits(reason)
  await run('node', 'update', '--label-add', 'db=yes', 'node2')
  await runsOn('node2')

  t.regex(await update('--constraint-add', 'node.role==manager'),
    /^tapmesh: warning: service db starts without its data: volume "data" stays on node2, which its constraints exclude; /)
  await runsOn('node1')
  await usedOn('node1')
  t.regex((await manager.run('doctor')).stdout.replaceAll(/\s+/g, ' '),
    /service db uses volume "data" on node1, and node2 has an older copy/)
  t.is(await update('--env-add', 'A=2'), '')
  // The task of that update is assigned to node1, and starts after the next update has excluded the node.
  await until(async () => (await manager.client.serviceTasks('db'))[0].generation === 4, 'the next task')
  t.regex(await update('--constraint-rm', 'node.role==manager', '--constraint-add', 'node.role==worker'),
    /returns to the older copy of volume "data" on node2, without its data on node1\n$/)
  await runsOn('node2')
})

test('a change of role names the service, and so does an update that drops its mount', async t => {
  const { create, run, runsOn, update, usedOn, waits } = await pair(t)
  await create('--constraint', 'node.role==worker', ...DATA)
  await runsOn('node2')
  await usedOn('node2')
  t.regex(await run('node', 'promote', 'node2'),
    /^tapmesh: warning: service db stops and waits: volume "data" is on node2/)
  await waits(/does not meet the constraint node.role==worker/)
  await run('node', 'demote', 'node2')
  await runsOn('node2')
  t.regex(await update('--mount-add', 'src=other,dst=/mnt'),
    /runs without its data: it no longer mounts the files of volume "data", which stay on node2\n$/)
})

test('a constraint names the volume of a slot that was scaled away, once', async t => {
  const { client, create, update } = await pair(t)
  await create('--replicas', '2', '--constraint', 'node.role==worker', '--mount', 'src=part-{{.Task.Slot}},dst=/mnt')
  await until(async () => /\/2\\?":/.test(JSON.stringify(await client.table('volume'))), 'the use by slot 2')
  t.is(await update('--replicas', '1'), '')
  t.regex(await update('--constraint-rm', 'node.role==worker', '--constraint-add', 'node.role==manager'),
    /if service db is scaled up, slot 2 starts without its data: volume "part-2" stays on node2/)
  t.notRegex(await update('--env-add', 'A=1'), /part-2/)
  t.regex(await update('--replicas', '2'), /service db starts without its data: volume "part-2"/)
})

test('a service that is created again reports a copy that was used since', async t => {
  const { create, run, runsOn, usedOn } = await pair(t)
  for (const [name, node] of [['db', 'node1'], ['other', 'node2']] as const) {
    await run('service', 'create', '-d', '--name', name, '--constraint', `node.hostname==${node}`, ...DATA, 'sleep',
      '600')
    await runsOn(node, name)
    await usedOn(node)
    await run('service', 'rm', name)
  }
  t.regex(await create(...DATA),
    /older copy of volume "data" on node1, without its data on node2; to use that data, add the constraint \S+node2/)
})

test('the copy of the running task outranks one that a returning node has used later', async t => {
  const { client, create, runsOn, usedOn, worker } = await pair(t)
  await create('--constraint', 'node.role==manager', ...DATA)
  await runsOn('node1')
  await usedOn('node1')
  const { mountpoint } = await worker.client.createVolume({ name: 'data' })
  const uses = { [`${(await client.service('db')).id}/1`]: Date.now() }
  await worker.restart(() => writeFileSync(`${mountpoint}/../uses.json`, JSON.stringify(uses)))
  await usedOn('node2')
  await until(async () => (await client.clusterVolumes()).map(({ services }) => services.length).join() === '1,0',
    'the copy on node1 to be the newest')
  t.pass()
})

test('undoing a constraint points to the original copy, and removing the volumes frees the slot', async t => {
  const { client, create, run, runsOn, update, usedOn, waits, worker } = await pair(t)
  await run('node', 'update', '--availability', 'pause', 'node1')
  await create(...DATA)
  await runsOn('node2')
  await usedOn('node2')
  await run('node', 'update', '--availability', 'active', 'node1')
  t.regex(await update('--constraint-add', 'node.hostname!=node2'), /replace them with node.hostname==node2\n$/)
  await runsOn('node1')
  await usedOn('node1')
  t.regex(await update('--constraint-rm', 'node.hostname!=node2'),
    /on node1; to use the copy on node2 instead, add the constraint node.hostname==node2\n$/)
  await run('node', 'update', '--availability', 'drain', 'node1')
  await waits(/^volume "data" is on node1, .*; the slot then uses the other copy, on node2$/)
  await update('--replicas', '0')
  for (const node of [worker.client, client]) {
    await until(async () => (await node.volume('data')).tasks.length === 0, 'the removal of the tasks')
    await node.removeVolume('data')
  }
  await update('--replicas', '1')
  await runsOn('node2')
})

test('a local volume that gets shared storage, and a missing external volume, are reported', async t => {
  const { create, folder, run, runsOn, update, usedOn } = await pair(t)
  await create('--constraint', 'node.role==worker', ...DATA)
  await runsOn('node2')
  await usedOn('node2')
  t.regex(await update('--mount-add', 'src=data,dst=/mnt,volume-label=tapmesh.storage=shared,'
    + `volume-opt=type=none,volume-opt=o=bind,volume-opt=device=${folder}`),
    /runs without its data: it no longer mounts the files of volume "data", which stay on node2/)
  writeFileSync(`${folder}/stack.yml`,
    JSON.stringify({ volumes: { a: { external: true }, b: { external: true } },
      services: { db: { command: ['sleep', '1'], volumes: ['a:/a', 'b:/b'], deploy: { replicas: 0 } } } }))
  await run('volume', 'create', '-o', 'type=tmpfs', '-o', 'device=tmpfs', 'b')
  t.regex(await run('stack', 'deploy', '-d', '-c', `${folder}/stack.yml`, 'app'),
    /^[^\n]*volumes.a: no node has external volume "a", [^\n]*\n$/)
})

test('a deploy that excludes the volume of a removed stack warns, also in a dry run', async t => {
  const { folder, manager, run, runsOn, usedOn } = await pair(t)
  const file = `${folder}/stack.yml`
  const deploy = (role: string, ...options: string[]) => {
    writeFileSync(file,
      JSON.stringify({ volumes: { data: {} },
        services: {
          db: { command: ['sleep', '600'], volumes: ['data:/mnt'],
            deploy: { placement: { constraints: [`node.role==${role}`] } } },
        } }))
    return manager.run('stack', 'deploy', '-d', '-c', file, ...options, 'app')
  }
  await deploy('worker')
  await runsOn('node2', 'app_db')
  await usedOn('node2')
  await run('service', 'rm', 'app_db')
  const warning = /service app_db starts without its data: volume "app_data" stays on node2/
  t.regex((await deploy('manager', '--dry-run')).stdout, warning)
  t.regex((await deploy('manager')).stderr, warning)
  await runsOn('node1', 'app_db')
})

test('a task follows an external shared volume only to a node that has it', async t => {
  const { client, create, manager, run, runsOn, update, waits, worker } = await pair(t)
  await worker.client.createVolume({ name: 'data', options: NFS })
  await create('--on-node-loss', 'wait', '--replicas', '0', ...DATA)
  await until(async () => (await client.clusterVolumes()).length === 1, 'the volume')
  await update('--replicas', '1')
  await runsOn('node2')
  t.regex(await run('node', 'update', '--availability', 'drain', 'node2'), /which has their volumes: data \(db\)/)
  await waits(/^shared volume "data" exists only on node2; /)
  await client.createVolume({ name: 'data', options: NFS })
  await runsOn('node1')
  t.deepEqual(await client.clusterVolumes(), [])
  t.regex((await manager.run('volume', 'ls', '--cluster', '--all')).stdout,
    /STORAGE\ndata +node1 +shared\ndata +node2 +shared\n$/)
  await run('node', 'update', '--availability', 'active', 'node2')
  await run('service', 'rebalance', '-d', 'db')
  t.regex(await update('--replicas', '2'), /the 2 replicas of service db all write to shared volume "data"/)
})

test('a volume is disposable only while the mount declares it', async t => {
  const { client, create, run, runsOn, update, waits } = await pair(t)
  await run('node', 'update', '--availability', 'pause', 'node1')
  await create('--mount', 'src=data,dst=/mnt,volume-label=tapmesh.storage=disposable')
  await runsOn('node2')
  await run('node', 'update', '--availability', 'active', 'node1')
  t.is(await run('node', 'update', '--availability', 'drain', 'node2'), '')
  await runsOn('node1')
  t.deepEqual((await client.volume('data')).labels, {})
  await run('node', 'update', '--availability', 'active', 'node2')
  await update('--mount-add', 'src=data,dst=/mnt')
  await run('node', 'update', '--availability', 'drain', 'node1')
  await waits(/^volume "data" is on node1, whose availability is "drain"/)
  await run('volume', 'create', '--label', 'tapmesh.storage=disposable', 'data')
  await runsOn('node2')
})

test('a declaration that cannot apply is refused', async t => {
  const { folder, run } = await clusterLab(t)
  const refusal = async (...words: string[]): Promise<string> => {
    const { code, stderr } = await run(...words)
    t.not(code, 0)
    return stderr
  }
  const SHARED = ['volume', 'create', '--label', 'tapmesh.storage=shared']
  t.regex(await refusal(...SHARED, 'a'), /volume "a": label tapmesh.storage=shared needs the driver options/)
  t.regex(await refusal(...SHARED, '-o', 'type=ext4', '-o', 'device=/dev/sdb', 'a'),
    /type "ext4", which nodes cannot share/)
  t.regex(await refusal('service', 'create', '-d', '--mount', 'src=a,dst=/a,volume-label=tapmesh.storage=nfs', 'app'),
    /label tapmesh.storage is "nfs"; specify "shared", "disposable" or "local"/)
  writeFileSync(`${folder}/stack.yml`,
    JSON.stringify({ services: { db: { command: ['sleep', '1'], volumes: ['a:/a'] } },
      volumes: { a: { external: true, labels: { 'tapmesh.storage': 'shared' } } } }))
  t.regex(await refusal('stack', 'deploy', '-c', `${folder}/stack.yml`, 'app'), /an external volume has its own label/)
})
