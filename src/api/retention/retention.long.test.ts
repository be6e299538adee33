// Nothing grows with the number of past operations, except tombstones, which expire. Each operation is repeated in a
// process of its own. To find what retains memory, compare the heap snapshots that measure.test-kit.ts can write.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import test, { type ExecutionContext } from 'ava'
import { soakSized } from '../../base/sizes.test-kit.ts'
import type { Measurement, Usage } from './measure.test-kit.ts'
import { OPERATIONS } from './operations.test-kit.ts'
import { requestsOf, routeOf } from './steps.test-kit.ts'

const REPETITIONS = Number(process.env['RETENTION_REPETITIONS'] ?? soakSized(100, 1000))
const TIMEOUT_MS = 2 * 3_600_000
const PROGRAM = fileURLToPath(new URL('./measure.test-kit.ts', import.meta.url))
/** Discarded bytecode would hide growth. */
const NODE_ARGUMENTS = ['--expose-gc', '--single-threaded-gc', '--no-flush-bytecode']

/** The compiler's data, bounded histories, and work in progress. Only the count of objects shows a small leak. */
const FIXED = {
  heapBytes: 2 << 20,
  bufferBytes: 512 << 10,
  objects: 1.5 * Math.max(REPETITIONS, 100),
  promises: 50,
  descriptors: 8,
  rows: 40,
}
/** For a row or tombstone on one node, with its signature. */
const PER_ROW = { heapBytes: 2048, bufferBytes: 1024, objects: 6 }

const abortedRoutes = new Set(requestsOf(OPERATIONS).filter(({ abort }) => abort !== undefined).map(routeOf))

async function measure(t: ExecutionContext, name: string, leakedObjects = 0): Promise<Measurement> {
  t.timeout(TIMEOUT_MS)
  const running = promisify(execFile)(process.execPath, [...NODE_ARGUMENTS, PROGRAM, name, String(REPETITIONS)],
    { env: { ...process.env, LEAKED_OBJECTS: String(leakedObjects) } })
  t.teardown(() => void running.child.kill())
  const measurement: Measurement = JSON.parse((await running).stdout)
  t.log(JSON.stringify(measurement.retained))
  return measurement
}

function exceededBounds(name: string, retained: Usage): string[] {
  const { objects = 0, rows = 0 } = OPERATIONS[name]!
  const added = Math.max(0, retained.rows + retained.tombstones)
  const bounds = {
    ...FIXED,
    heapBytes: FIXED.heapBytes + added * PER_ROW.heapBytes,
    bufferBytes: FIXED.bufferBytes + added * PER_ROW.bufferBytes,
    objects: FIXED.objects + added * PER_ROW.objects + objects * REPETITIONS,
    rows: FIXED.rows + rows * REPETITIONS,
  }
  return Object.entries(bounds).filter(([key, bound]) => retained[key] > bound)
    .map(([key, bound]) => `${key}: ${retained[key]} > ${bound}`)
}

for (const name of Object.keys(OPERATIONS)) {
  test.serial(`${name}: ${REPETITIONS} repetitions retain only tombstones`, async t => {
    const { formerTables, retained, streamed } = await measure(t, name)
    t.deepEqual(exceededBounds(name, retained), [])
    t.is(formerTables, 0)
    t.deepEqual(streamed.filter(line => !abortedRoutes.has(routeOf({ line }))), [],
      'an operation must abort these streams')
  })
}

// After more repetitions the histories are full, and no longer use the objects that their operations are allowed.
if (REPETITIONS === 100) {
  test.serial('a leak of three objects in each repetition shows, even beside tombstones', async t => {
    const { retained } = await measure(t, 'run --rm', 3)
    t.regex(exceededBounds('run --rm', retained).join(), /^objects: \d+ > \d+$/)
  })
}
