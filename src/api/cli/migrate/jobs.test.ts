// The jobs that carry requests to nodes and results back, on a real daemon whose processes the test plays.
import test, { type ExecutionContext } from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { startTestDaemon } from '../../server/daemon.test-kit.ts'
import { makeNodes, removeLeftovers } from './jobs.ts'

async function startJob(t: ExecutionContext, services: string[] = []) {
  const { client, processOf } = await startTestDaemon(t)
  await client.initCluster({})
  const lines: string[] = []
  const request = { services, ports: [], timeoutMs: 0 }
  // The fake host has the program `app`.
  const nodes = makeNodes({ ...client,
    createService: body => client.createService({ ...body, command: ['app', ...body.command!] }),
    runTask: body => client.runTask({ ...body, command: ['app'] }) },
    '/run/docker.sock', line => lines.push(line))
  const ended = nodes.run('release', new Map([[await client.node('node1'), request]]))
    .then(results => [...results.values()][0] as unknown, ({ message }: Error) => message)
  await until(async () => (await client.services()).length > 0, 'the job')
  const [job] = await client.services()
  return { client, ended, lines, nodes, request, command: job!.spec.task.command, task: await processOf(job!.name) }
}

test('a long request and a long result arrive whole, with the progress, and the job is removed', async t => {
  const long = Array.from({ length: 4000 }, (_, n) => `service-${n}`)
  const { client, command, ended, lines, request, task } = await startJob(t, long)
  t.deepEqual(JSON.parse(command.slice(command.indexOf('release') + 1).join('')), request)
  task.write(`{"progress":"Copying"}\n${JSON.stringify({ result: long })}\n`)
  task.exit(0)
  t.deepEqual(await ended, long)
  t.deepEqual(lines, ['Copying on node1'])
  t.deepEqual(await client.services(), [])
})

test('a job that ends without a whole result has failed, whatever its exit code', async t => {
  const { client, ended, task } = await startJob(t)
  task.write('{"result":nu')
  task.exit(0)
  t.regex(String(await ended), /^node1: the job of the migration ended without a result/)

  for (const name of [`tapmesh-migrate-${'a'.repeat(25)}`, 'tapmesh-migrate-mine']) {
    await client.createService({ name, command: ['app'], replicas: 0 })
  }
  await removeLeftovers(client)
  t.deepEqual((await client.services()).map(({ name }) => name), ['tapmesh-migrate-mine'])
})

test('the end of a relay leaves the jobs that run beside it alone', async t => {
  const { client, ended, nodes, task } = await startJob(t)
  await nodes.withRelay([], async () => t.is((await client.networks()).length, 1))
  t.deepEqual([await client.networks(), (await client.tasks()).length], [[], 1])
  task.write('{"result":"done"}\n')
  task.exit(0)
  t.is(await ended, 'done')
})
