// Commands for a task that arrive while another change of it is in progress. Nothing here touches the kernel.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { Exclusive } from '../../common/exclusive.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { TaskCgroups } from './cgroups.ts'
import { memoryState } from '../../store/node-state.test-kit.ts'
import { type TaskParts, Tasks } from './tasks.ts'

/** A node with the task "web". `duringChange` sends a command while a change holds the queue, and then ends it. */
function bench(t: ExecutionContext, complete: boolean) {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-overlap-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const task = { id: 'a1', name: 'web', state: 'created', complete, pid: null, exitCode: null, image: null,
    command: [], endpoints: [], mounts: [], wayOut: null, givenNetns: null } as unknown as TaskRecord
  const parts = { config: { paths: { state: directory, run: directory } }, state: memoryState({ tasks: [task] }),
    log: pino({ level: 'silent' }),
    plane: { networksInUse: () => [], queueDrops: { end() {} } }, dns: { end() {} }, drift: { forget() {} } }
  const changes = new Exclusive()
  const tasks = new Tasks(withLoops({ ...parts, changes, clock: new FakeClock(0) }) as unknown as TaskParts,
    { pathOf: () => null, limitingOf: () => [] } as unknown as TaskCgroups)
  tasks.areRecovered()
  const duringChange = async <T>(command: () => Promise<T>, change: () => unknown): Promise<T> => {
    const [, result] = await Promise.all([changes.run(() => nextTurn().then(change)), command()])
    return result
  }
  return { parts, duringChange, task, tasks }
}

const EXITED = { complete: true, state: 'exited', exitCode: 7 }

test('stop waits until a task that is being started has a process to stop', async t => {
  const { duringChange, task, tasks } = bench(t, false)
  t.like(await duringChange(() => tasks.stop('web'), () => Object.assign(task, EXITED)), { state: 'exited' })
})

test('wait does not return before a task that is being started has run', async t => {
  const { duringChange, task, tasks } = bench(t, false)
  t.is(await duringChange(async () => (await tasks.ended('web')).exitCode, () => Object.assign(task, EXITED)), 7)
})

test('a second rm of a task leaves the new task of that name alone', async t => {
  const { parts, duringChange, task, tasks } = bench(t, true)
  // The first step of the teardown, which goes on to kill and delete whatever is in the namespace "tm-web".
  tasks.health.end = () => {
    throw new Error('the teardown has begun')
  }
  const successor = { ...task, id: 'b2' }
  await duringChange(() => tasks.remove('web', false, false), () => {
    parts.state.tasks.delete(task)
    parts.state.tasks.add(successor)
  })
  t.deepEqual(parts.state.tasks.list(), [successor])
})

test('the removal of a task without a command is recorded before it loses its endpoints', async t => {
  const { parts, task, tasks } = bench(t, true)
  parts.dns.end = () => {
    throw new Error('killed')
  }
  await t.throwsAsync(tasks.remove('web', false, false), { message: 'killed' })
  t.like(task, { state: 'exited', remove: true }, 'so the next daemon finishes it')
})
