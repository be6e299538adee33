import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import test from 'ava'
import { readOrEmpty } from '../../../base/read-file.ts'
import { workersOf } from './history.ts'

const THREADS = '/proc/self/task'

test('the threads of workers and of V8 are recognised by the names that this Node gives them', async t => {
  const worker = new Worker('setInterval(() => {}, 1000)', { eval: true })
  t.teardown(() => worker.terminate())
  await once(worker, 'online')
  const ofV8 = readdirSync(THREADS).filter(thread => readOrEmpty(`${THREADS}/${thread}/comm`).includes('V8'))
  const helpers = new Set<string>()
  t.true(workersOf(THREADS, helpers).size > 0)
  t.true(ofV8.length > 0)
  t.deepEqual(ofV8.filter(thread => !helpers.has(thread)), [])
})
