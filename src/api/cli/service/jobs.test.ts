// Jobs through the commands, on a daemon whose processes end when the test ends them.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { serviceProblems } from '../../../daemon/diagnostics/doctor/checks/services.ts'
import { clusterLab } from '../cli.test-kit.ts'

const JOB = ['--mode', 'replicated-job', '--image', 'app:1']

async function bench(t: ExecutionContext) {
  const lab = await clusterLab(t)
  const { client, processOf, run } = lab
  return { ...lab,
    exit: async (task: string, code: number) => {
      const child = await processOf(task)
      child.write(`output of ${task}\n`)
      child.exit(code)
    },
    listed: async () => (await run('service', 'ls', '--format', '{{.Mode}} {{.Replicas}}')).stdout,
    problems: async (name: string) =>
      serviceProblems(await client.service(name), await client.serviceTasks(name), Infinity).map(({ text }) => text),
  }
}

test('create waits until a job has completed, and any update runs it again', async t => {
  const { client, exit, listed, problems, processOf, run } = await bench(t)
  const created = run('service', 'create', '--name', 'batch', '--network', 'mynet', '--replicas', '3',
    '--max-concurrent', '2', '--restart-delay', '0s', ...JOB)
  await processOf('batch.2')
  await until(async () => (await client.service('batch')).running === 2, 'two running tasks')
  t.deepEqual([await listed(), await problems('batch')], ['replicated job 2/2 (0/3 completed)\n', []])
  await exit('batch.2', 1)
  for (const slot of [1, 3, 2]) await exit(`batch.${slot}`, 0)
  const { code, stdout } = await created
  t.is(code, 0)
  t.regex(stdout, /job progress: 3 out of 3 complete\n/)
  t.deepEqual([await listed(), await problems('batch')], ['replicated job 0/0 (3/3 completed)\n', []])
  t.is((await run('service', 'logs', '--raw', 'batch')).stdout.split('\n').length - 1, 4)
  t.like(JSON.parse((await run('service', 'inspect', 'batch')).stdout)[0], {
    Spec: { Mode: { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 3 } }, UpdateConfig: undefined },
    JobStatus: { JobIteration: { Index: 0 } }, ServiceStatus: { DesiredTasks: 0, CompletedTasks: 3 } })

  await client.updateService('batch', { replicas: 1 })
  await exit('batch.1', 0)
  await until(async () => (await client.service('batch')).completed === 1, 'the second iteration')
  t.like((await client.updateService('batch', { labelsAdd: { a: 'b' } })).service,
    { completed: 0, update: null, job: { iteration: 2, total: 1 }, spec: { maxConcurrent: 2 } })
  t.like((await client.rollBackService('batch')).service, { update: null, job: { iteration: 3 } })
  await t.throwsAsync(client.rebalanceService('batch'), { message: /tasks of a job/ })
})

test('a job that has failed for good exits with 1, and the doctor reports it', async t => {
  const { exit, listed, problems, run } = await bench(t)
  const created = run('service', 'create', '--name', 'batch', '--replicas', '2', '--restart-condition', 'none', ...JOB)
  await exit('batch.1', 3)
  await exit('batch.2', 0)
  const { code, stderr } = await created
  t.is(code, 1)
  t.regex(stderr, /job batch did not complete: 1 of 2 tasks failed \(batch\.1: task: non-zero exit \(3\)\)/)
  t.is(await listed(), 'replicated job 0/1 (1/2 completed)\n')
  t.deepEqual(await problems('batch'), ['job batch has 1/2 tasks completed; batch.1: task: non-zero exit (3)'])
})

test('options that do not apply to the mode are refused', async t => {
  const { client, run } = await bench(t)
  await client.createService({ name: 'batch', mode: 'replicated-job', image: 'app:1', replicas: 0 })
  const { code, stderr } = await run('service', 'create', '--update-parallelism', '1', ...JOB)
  t.deepEqual([code, /not supported for jobs/.test(stderr)], [2, true])
  const create = (more: object) => client.createService({ image: 'app:1', ...more })
  await t.throwsAsync(create({ mode: 'global-job', rollback: { delayMs: 1 } }), { message: /not supported for jobs/ })
  await t.throwsAsync(client.updateService('batch', { update: { delayMs: 0 } }), { message: /not supported for jobs/ })
  await t.throwsAsync(create({ mode: 'global-job', replicas: 1 }), { message: /--replicas/ })
  await t.throwsAsync(create({ maxConcurrent: 1 }), { message: /only be used with --mode replicated-job/ })
  await t.throwsAsync(client.replaceService('batch', { image: 'app:1' }), { message: /from replicated-job to replicated/ })
})

test('a stack waits for its jobs, and deploying it unchanged runs them again', async t => {
  const { client, exit, folder, listed, run } = await bench(t)
  const deploy = (options: string) => {
    writeFileSync(join(folder, 'stack.yml'), `services: {setup: {image: x, deploy: {mode: global-job, ${options}}}}`)
    return run('stack', 'deploy', '--detach=false', '-c', join(folder, 'stack.yml'), 's')
  }
  for (const iteration of [0, 1]) {
    const deployed = deploy('')
    await exit('s_setup', 0)
    t.is((await deployed).code, 0)
    t.like(await client.service('s_setup'), { completed: 1, job: { iteration } })
  }
  t.is(await listed(), 'global job 0/0 (1/1 completed)\n')
  t.regex((await run('stack', 'deploy', '--dry-run', '-c', join(folder, 'stack.yml'), 's')).stdout, /Would update service/)
  t.regex((await deploy('update_config: {delay: 1s}')).stderr, /update_config: jobs may not have an update config/)
})
