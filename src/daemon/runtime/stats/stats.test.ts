// When samples are taken, with a directory as the cgroup.
import { mkdtempSync, readdirSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { unlessMissing } from '../../../base/read-file.ts'
import type { TaskRecord } from '../../store/state.ts'
import { STATS_INTERVAL_MS, TaskStats } from './stats.ts'
import type { TaskStatsView } from './views.ts'

function setUp(t: ExecutionContext) {
  const path = mkdtempSync(`${tmpdir()}/stats-`)
  t.teardown(() => rmSync(path, { recursive: true }))
  const clock = new FakeClock()
  const task = { pid: process.pid, endpoints: [], wayOut: null, service: null,
    resources: null } as unknown as TaskRecord
  const tasks = new Set([task])
  const stats = new TaskStats(withLoops({ clock, state: { tasks } }) as never,
    { groupsOf: () => [{ hierarchy: '', path }] })
  writeFileSync(`${path}/pids.current`, '1\n')
  return {
    task,
    tasks,
    openFiles: () =>
      readdirSync('/proc/self/fd')
        .filter(fd => unlessMissing(() => readlinkSync(`/proc/self/fd/${fd}`))?.startsWith(path)).length,
    async tick(pids: number) {
      writeFileSync(`${path}/pids.current`, `${pids}\n`)
      clock.advance(STATS_INTERVAL_MS)
      await nextTurn()
    },
    watch() {
      const client = { isReady: true, hasEnded: false, samples: [] as (TaskStatsView | null)[] }
      return Object.assign(client, {
        cancel: stats.watch(task, { isReady: () => client.isReady, onSample: sample => void client.samples.push(sample),
          onEnd: () => void (client.hasEnded = true) }),
      })
    },
  }
}

test('watchers share samples, and no file is read after the last one has left', async t => {
  const { openFiles, tick, watch } = setUp(t)
  const [first, second] = [watch(), watch()]
  await tick(2)
  t.is(first.samples[1], second.samples[1])
  first.cancel()
  await tick(3)
  t.is(openFiles(), 1)
  second.cancel()
  await tick(4)
  t.deepEqual(second.samples.map(sample => sample?.pids), [1, 2, 3])
  t.is(openFiles(), 0)
})

test('nothing is sampled or queued for a watcher that is not ready', async t => {
  const { openFiles, tick, watch } = setUp(t)
  const client = watch()
  await tick(2)
  client.isReady = false
  await tick(3)
  t.is(openFiles(), 0)
  client.isReady = true
  await tick(4)
  client.cancel()
  t.deepEqual(client.samples.map(sample => sample?.pids), [1, 2, 4])
})

test('a watch lasts through a restart of the task, and ends with its removal', async t => {
  const { task, tasks, tick, watch } = setUp(t)
  const client = watch()
  Object.assign(task, { pid: null })
  await tick(2)
  Object.assign(task, { pid: process.pid, resources: { limitPids: 9 } })
  await tick(3)
  tasks.clear()
  await tick(4)
  t.deepEqual(client.samples.map(sample => sample && [sample.pids, sample.limits.pids]), [[1, null], null, [3, 9]])
  t.true(client.hasEnded)
})
