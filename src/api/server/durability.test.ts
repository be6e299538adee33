// A running daemon never syncs on its own thread, and yet responses and lasting effects wait for the disk.
import { readdirSync } from 'node:fs'
import test from 'ava'
import { ConflictError } from '../../base/errors.ts'
import { failNextSync, holdSyncs, syncs } from '../../base/syncs.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { serveDockerApi } from '../docker/server.ts'
import { askJson } from '../http-client.ts'
import { startNode, startTestDaemon, untilKeysMayRotate } from './daemon.test-kit.ts'

const SLEEP = ['sleep', '9']
const MOUNTS = [{ source: 'data', target: '/mnt' }]
const NETWORKS = [{ network: 'app' }]
const SECRET = { name: 'key', data: 'eA==' }

/** Makes a request while the syncs of a file hang, and checks that only its response waits for them. */
async function whileHeld(t, { client }, file: RegExp, request: () => Promise<unknown>, look = (): unknown => null) {
  const { reached, release } = holdSyncs(t, file)
  let isAcknowledged = false
  const response = request().then(() => isAcknowledged = true)
  await Promise.race([reached, response])
  for (let n = 0; n < 5; n += 1) await client.status()
  await look()
  t.false(isAcknowledged, `${request} waits for ${file}`)
  release()
  await response
}

test.serial('no operation syncs on the main thread', async t => {
  const [first, second] = [await startTestDaemon(t), await startNode(t, 'node2')]
  const { address, client } = first
  syncs.blocking.length = 0
  await client.initCluster({})
  await client.createSecret(SECRET)
  await client.createNetwork({ name: 'private', encrypted: true, attachable: true })
  await client.createService({ name: 'db', command: SLEEP, mounts: MOUNTS, ports: [{ published: 80, target: 80 }] })
  await first.processOf('db.1')
  await client.runTask({ name: 'one', command: SLEEP, networks: [{ network: 'private' }] })
  await client.removeTask('one', true)
  await client.createVolume({ name: 'other' })
  await client.removeVolume('other')
  await second.client.joinCluster({ token: (await client.joinToken('manager')).token, seeds: [address] })
  await untilKeysMayRotate(first)
  await client.rotateKeys()
  await client.updateNode('node2', { role: 'worker' })
  await second.client.leaveCluster()
  t.deepEqual(syncs.blocking, [])
})

test.serial('both APIs acknowledge a local change when it is on disk', async t => {
  const daemon = await startTestDaemon(t)
  const { client, control, folder, log } = daemon
  const socketPath = `${folder}/engine.sock`
  const docker = await serveDockerApi({ socketPath, access: 'full', control, log })
  t.teardown(() => docker.close())
  await client.createNetwork({ name: 'app' })
  await whileHeld(t, daemon, /state/, () => client.createNetwork({ name: 'a' }))
  await whileHeld(t, daemon, /state/, () => askJson(socketPath, { method: 'DELETE', path: '/networks/a' }))
  await whileHeld(t, daemon, /^volumes$/, () => client.createVolume({ name: 'data' }))
  await whileHeld(t, daemon, /^volumes$/, () => client.removeVolume('data'),
    () =>
      t.throwsAsync(client.runTask({ networks: NETWORKS, command: SLEEP, mounts: MOUNTS }), {
        message: /is being removed/,
      }))
})

test.serial('a task gets no volume and no process before its record is on disk', async t => {
  const daemon = await startTestDaemon(t)
  const { client } = daemon
  await client.createNetwork({ name: 'app' })
  await whileHeld(t, daemon, /state/,
    () => client.runTask({ name: 'db', networks: NETWORKS, command: SLEEP, mounts: MOUNTS }),
    async () => t.deepEqual([(await client.task('db')).pid, await client.volumes()], [null, []]))
  failNextSync('state.db-wal')
  await t.throwsAsync(client.runTask({ name: 'lost', networks: NETWORKS, command: SLEEP }), {
    message: /input\/output error/,
  })
  t.deepEqual((await client.tasks()).map(({ name }) => name), ['db'])
})

test.serial('a task that is withdrawn while it waits for the disk never starts', async t => {
  const { client, control: { tasks } } = await startTestDaemon(t)
  await client.createNetwork({ name: 'app' })
  const start = tasks.start.bind(tasks)
  let isWithdrawn = false
  tasks.start = spec =>
    start(spec, () => {
      if (isWithdrawn) throw new ConflictError('withdrawn')
    })
  for (const file of [/^state\.db/, /^volumes$/]) {
    isWithdrawn = false
    const { reached, release } = holdSyncs(t, file)
    const refused = t.throwsAsync(client.runTask({ networks: NETWORKS, command: SLEEP, mounts: MOUNTS }), {
      message: 'withdrawn',
    })
    await reached
    isWithdrawn = true
    release()
    await refused
    t.deepEqual(tasks.list(), [])
  }
})

test.serial("other nodes learn of a volume's use, a secret or a key only when it is on disk", async t => {
  const [first, second] = [await startTestDaemon(t), await startNode(t, 'node2')]
  const { address, client } = first
  const { worker } = await client.initCluster({})
  await second.client.joinCluster({ token: worker.token, seeds: [address] })
  const rows = (table: string, { control } = second) => control.cluster.table(table).map(({ value }) => value)
  await whileHeld(t, first, /-\w{64}\.new$/, () => client.createSecret(SECRET),
    () => t.deepEqual(rows('secret', first), []))

  await untilKeysMayRotate(first)
  const before = (await second.client.cluster())!.keys
  await whileHeld(t, first, /keyring/, () => client.rotateKeys(),
    async () => t.deepEqual((await second.client.cluster())!.keys, before))

  const { reached, release } = holdSyncs(t, /uses\.json/)
  const created = client.createService({ name: 'db', command: SLEEP, mounts: MOUNTS,
    constraints: ['node.hostname==node1'] })
  await reached
  for (let n = 0; n < 5; n += 1) await second.client.status()
  t.notDeepEqual(rows('volume'), rows('volume', first))
  release()
  await created
  await until(() => JSON.stringify(rows('volume')) === JSON.stringify(rows('volume', first)), 'the row')
  t.deepEqual(readdirSync(`${first.config.paths.state}/used-volumes`), ['data'])
})
