// A daemon that starts without cluster.db.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { addWorker, startTestDaemon, type TestDaemon } from './daemon.test-kit.ts'

const filesOf = ({ folder }: TestDaemon, name: RegExp): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(path => name.test(path)).map(path =>
    `${folder}/${path}`
  )

function loseTables(daemon: TestDaemon): Promise<void> {
  return daemon.restart(() => filesOf(daemon, /\bcluster\.db/).forEach(path => rmSync(path)))
}

test('a manager that had peers accepts no change until one of them has sent the tables', async t => {
  t.timeout(120_000)
  const manager = await startTestDaemon(t)
  const { client } = manager
  await client.initCluster({})
  const worker = await addWorker(t, manager)
  await worker.restart(async () => {
    await loseTables(manager)
    // This takes longer than a node with its tables waits for the others.
    await t.throwsAsync(client.createNetwork({ name: 'net' }), { message: /has lost cluster.db.*--force-new-cluster/ })
    const findings = (await client.doctor()).checks.find(({ name }) => name === 'tables')!.findings
    t.regex(findings[0]!.text, /has lost cluster\.db/)
  })
  await until(async () => (await client.nodes()).length === 2, 'the tables')
  await client.createService({ name: 'db', constraints: ['node.hostname==node1'], command: ['app'] })
  await manager.processOf('db.1')
})

test('a node that stopped before it had all tables starts no task until a peer has sent the rest', async t => {
  t.timeout(120_000)
  const manager = await startTestDaemon(t)
  const { client } = manager
  await client.initCluster({})
  const worker = await addWorker(t, manager)
  await client.createService({ name: 'db', constraints: ['node.hostname==node1'], command: ['app'],
    restart: { delayMs: 0 } })
  const first = await manager.processOf('db.1')
  const running = async () => (await client.tasks()).filter(({ state }) => state === 'running')
  await worker.restart(async () => {
    await manager.restart(() => {
      const [marker] = filesOf(manager, /has-peers$/)
      writeFileSync(marker, readFileSync(marker, 'utf8').replace('synced', 'fetching'))
      first.exit(1)
    })
    // This takes longer than a node with its tables waits for the others.
    await t.throwsAsync(client.createNetwork({ name: 'net' }), { code: 'TM_NO_MAJORITY' })
    t.deepEqual(await running(), [])
  })
  t.not(await manager.processOf('db.1'), first)
})

test('a forced new cluster ends the wait for nodes that are gone', async t => {
  t.timeout(120_000)
  const manager = await startTestDaemon(t)
  const { client } = manager
  await client.initCluster({})
  await (await addWorker(t, manager)).stop()
  await loseTables(manager)
  await client.initCluster({ forceNewCluster: true })
  await client.createService({ name: 'db', command: ['app'] })
  await manager.processOf('db.1')
  t.pass()
})

test('a node whose last peer has left needs no other node after it loses the tables', async t => {
  t.timeout(120_000)
  const manager = await startTestDaemon(t)
  const { client } = manager
  await client.initCluster({})
  const worker = await addWorker(t, manager)
  const marker = () => readFileSync(filesOf(manager, /has-peers$/)[0], 'utf8')
  await until(() => marker().includes('synced'), 'the marker')
  await worker.client.leaveCluster()
  await until(() => marker().includes('alone'), 'the change of the marker')
  await loseTables(manager)
  await client.createService({ name: 'db', command: ['app'] })
  await manager.processOf('db.1')
  t.pass()
})
