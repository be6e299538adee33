// Log options through the CLI and stack files.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { clusterLab } from './cli.test-kit.ts'

test('--log-opt changes single options, and --log-driver replaces all', async t => {
  const { client, run } = await clusterLab(t)
  const logging = async (words: string) => {
    const { code, stderr } = await run('service', ...words.split(' '))
    const { logDriver, logOptions } = (await client.service('s')).spec.task
    return { code, stderr, fields: [logDriver, logOptions] }
  }
  t.like(await logging('create -d --name s --log-driver local --log-opt max-size=1m -- sleep 9'),
    { stderr: '', fields: ['local', { 'max-size': '1m' }] })
  t.like(await logging('update -d --log-opt max-file=3 s'), { fields: ['local', { 'max-size': '1m', 'max-file': '3' }] })
  t.regex((await run('service', 'inspect', '--pretty', 's')).stdout, /^Log Driver:\n Name:\t\tlocal\n LogOpts:\n {2}max-/m)
  const refused = await logging('update -d --log-opt max-file=0 s')
  t.is(refused.code, 2)
  t.regex(refused.stderr, /--log-opt: max-file "0" is not a number from 1 to 1000/)
  const other = await logging('update -d --log-driver splunk --log-opt splunk-token=hidden s')
  t.deepEqual(other, { code: 0, fields: [undefined, undefined], stderr: 'tapmesh: log driver "splunk" is not supported '
    + "and is ignored, with its options splunk-token; logs stay in local files on the task's node\n" })
  await t.throwsAsync(client.updateService('s', { logOptionsAdd: { tag: 'a' } }), { message: /"tag" is not supported/ })
})

test('the driver "none" has no logs to read', async t => {
  const { run } = await clusterLab(t)
  const none = ['--name', 'quiet', '--network', 'mynet', '--log-driver', 'none', '--', 'sleep', '9']
  t.like(await run('run', ...none), { code: 2 })
  await run('run', '-d', ...none)
  await run('service', 'create', '-d', ...none)
  t.regex((await run('logs', 'quiet')).stderr, /task "quiet" has the log driver "none"/)
  t.regex((await run('service', 'logs', 'quiet')).stderr, /service "quiet" has the log driver "none"/)
})

test('the logging key of a stack file', async t => {
  const { client, folder, run } = await clusterLab(t)
  const path = join(folder, 'stack.yml')
  const deploy = (logging: string) => {
    writeFileSync(path, `services:\n  a: {image: x, logging: &l ${logging}}\n  b: {image: x, logging: *l}`)
    return run('stack', 'deploy', '-c', path, 's')
  }
  const { stderr } = await deploy('{driver: json-file, options: {max-size: 200k, max-file: 10, compress: true, tag: }}')
  t.regex(stderr, /ignored: logging of a, b: only the log options .* ignored: compress; logs stay/)
  t.deepEqual((await client.service('s_a')).spec.task.logOptions, { 'max-size': '200k', 'max-file': '10' })
  t.regex((await deploy('{options: {max-size: big}}')).stderr, /:2: services\.a\.logging\.options: max-size "big"/)
})
