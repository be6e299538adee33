// The protocol of stats and top. native-tests/docker-api/stats.test.ts checks the figures.
import { createInterface } from 'node:readline'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../base/until.test-kit.ts'
import type { StatsWatcher } from '../../daemon/runtime/stats/stats.ts'
import { swarmLab } from './docker.test-kit.ts'

const NO_TIME = '0001-01-01T00:00:00Z'

async function labWithTask(t: ExecutionContext) {
  const lab = await swarmLab(t)
  await lab.client.runTask({ name: 'web', command: ['sleep', '60'], networks: [{ network: 'mynet' }],
    resources: { limitMemoryOctets: 2 ** 26, limitPids: 50 } })
  return lab
}

test('a single response has an earlier sample unless it is one-shot, and an exited task has none', async t => {
  const { client, processOf, readOnly } = await labWithTask(t)
  t.like(await readOnly.get('/containers/web/stats?stream=0&one-shot=1'),
    { name: '/web', preread: NO_TIME, memory_stats: { limit: 2 ** 26 }, pids_stats: { limit: 50 } })
  const both = await readOnly.get('/containers/web/stats?stream=false')
  t.true(both.cpu_stats.system_cpu_usage > both.precpu_stats.system_cpu_usage)
  ;(await processOf('web')).exit(0)
  await client.waitTask('web')
  t.like(await readOnly.get('/containers/web/stats?stream=0'), { name: '/web', read: NO_TIME })
  for (const [path, status] of [['web/stats?one-shot=1', 400], ['nope/stats', 404], ['web/top', 409]] as const) {
    t.is((await readOnly.call('GET', `/containers/${path}`)).status, status, path)
  }
})

test('each sample of a stream repeats the previous one, until the task is removed', async t => {
  const { client, readOnly } = await labWithTask(t)
  const samples = []
  for await (const line of createInterface(await readOnly.open('GET', '/containers/web/stats'))) {
    if (samples.push(JSON.parse(line)) === 2) await client.removeTask('web', true)
  }
  t.like(samples, [{ preread: NO_TIME }, { preread: samples[0].read, precpu_stats: samples[0].cpu_stats }])
})

test('a stream takes no samples while its client does not read, or after it has left', async t => {
  const { control, readOnly } = await labWithTask(t)
  let watcher: StatsWatcher | undefined
  control.stats.watch = (_, given) => {
    watcher = given
    return () => void (watcher = undefined)
  }
  const response = await readOnly.open('GET', '/containers/web/stats')
  for (let sent = 0; sent < 10_000 && watcher!.isReady(); sent++) {
    watcher!.onSample(null)
    await nextTurn()
  }
  t.false(watcher!.isReady())
  response.resume()
  await until(() => watcher!.isReady(), 'the stream to continue')
  response.destroy()
  await until(() => watcher === undefined, 'the end of the watch')
})
