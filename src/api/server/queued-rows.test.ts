// Rows that wait behind a job of the disk exist only in memory, so nothing irreversible may rely on them yet.
import { readdirSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import test from 'ava'
import { holdSyncs } from '../../base/syncs.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { Permits } from '../../cluster/services/tasks/permits.ts'
import { startNode, startTestDaemon } from './daemon.test-kit.ts'

const SLEEP = ['sleep', '9']

/** @returns ends the job */
async function occupyDisk(t, { client }): Promise<() => Promise<unknown>> {
  const { reached, release } = holdSyncs(t, /-\w{64}\.new$/)
  const ended = Promise.allSettled([client.createConfig({ name: 'slow', data: 'eA==' })])
  await reached
  return () => {
    release()
    return ended
  }
}

test.serial('the owner of a slot grants no permit if the disk then refuses the row that gives it up', async t => {
  const [first, second] = [await startTestDaemon(t), await startNode(t, 'node2')]
  const { address, client, config } = first
  const { worker } = await client.initCluster({})
  await client.createService({ name: 'db', command: SLEEP, onNodeLoss: 'wait' })
  await first.processOf('db.1')
  await second.client.joinCluster({ token: worker.token, seeds: [address] })

  const [{ hear }, { exec }] = [Permits.prototype, DatabaseSync.prototype]
  t.teardown(() => [Object.assign(Permits.prototype, { hear }), Object.assign(DatabaseSync.prototype, { exec })])
  const heard = { request: 0, grant: 0 }
  let isDelivered = false
  Permits.prototype.hear = function(message) {
    heard[message.kind] += 1
    return isDelivered && hear.call(this, message)
  }
  const requests = (count: number, before = heard.request) =>
    until(() => heard.grant > 0 || heard.request >= before + count, 'requests for the slot')
  await client.updateNode('node1', { availability: 'drain' })
  await requests(1)
  const finish = await occupyDisk(t, first)
  isDelivered = true
  await requests(3)
  DatabaseSync.prototype.exec = function(sql) {
    if (this.location() === `${config.paths.state}/cluster.db`) throw new Error('disk full')
    exec.call(this, sql)
  }
  await finish()
  await requests(2)
  t.is(heard.grant, 0)
  Object.assign(DatabaseSync.prototype, { exec })
  await second.processOf('db.1')
})

test.serial('the content of a removed secret stays while cluster.db still lists it', async t => {
  const daemon = await startTestDaemon(t)
  const { client, config } = daemon
  await client.initCluster({})
  const { id } = await client.createSecret({ name: 'key', data: 'eA==' })
  const finish = await occupyDisk(t, daemon)
  const removed = client.removeSecret('key')
  await until(async () => (await client.secrets()).length === 0, 'the removal')
  const files = readdirSync(`${config.paths.state}/secrets`)
  await Promise.all([finish(), removed])
  t.true(files.some(name => name.startsWith(id)))
})

test.serial('the record of a completed task stays until cluster.db has its result', async t => {
  const daemon = await startTestDaemon(t)
  const { client, control: { tasks } } = daemon
  await client.initCluster({})
  await client.createService({ name: 'job', command: SLEEP, mode: 'replicated-job' })
  const process = await daemon.processOf('job.1')
  const reaches = (state: string) => until(async () => (await client.serviceTasks('job'))[0]!.state === state, state)
  await reaches('running')
  const finish = await occupyDisk(t, daemon)
  process.exit(0)
  await reaches('complete')
  const removed = tasks.remove(tasks.list()[0]!.id, true, true)
  for (let n = 0; n < 10; n += 1) await client.status()
  const { length } = tasks.list()
  await Promise.all([finish(), removed])
  t.deepEqual([length, tasks.list()], [1, []])
})
