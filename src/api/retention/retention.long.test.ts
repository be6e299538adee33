// Nothing grows with the number of past operations, except tombstones, which expire. Each operation is repeated in a
// process of its own. To find what retains memory, compare the heap snapshots that measure.test-kit.ts can write.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import test from 'ava'
import type { Measurement } from './measure.test-kit.ts'
import { OPERATIONS } from './operations.test-kit.ts'
import { requestsOf, routeOf } from './steps.test-kit.ts'

const REPETITIONS = Number(process.env['RETENTION_REPETITIONS'] ?? 1000)
const TIMEOUT_MS = 2 * 3_600_000
const PROGRAM = fileURLToPath(new URL('./measure.test-kit.ts', import.meta.url))
/** Discarded bytecode would hide growth. */
const NODE_ARGUMENTS = ['--expose-gc', '--single-threaded-gc', '--no-flush-bytecode']

/** Whatever the number of repetitions: the compiler's data, bounded histories, and work in progress. */
const FIXED = { heapBytes: 2 << 20, bufferBytes: 512 << 10, promises: 50, descriptors: 8, rows: 40 }
/** For a row or tombstone on one node, with its signature. */
const PER_ROW = { heapBytes: 2048, bufferBytes: 1024 }

const abortedRoutes = new Set(requestsOf(OPERATIONS).filter(({ abort }) => abort !== undefined).map(routeOf))

for (const [name, { rows = 0 }] of Object.entries(OPERATIONS)) {
  test.serial(`${name}: ${REPETITIONS} repetitions retain only tombstones`, async t => {
    t.timeout(TIMEOUT_MS)
    const running = promisify(execFile)(process.execPath, [...NODE_ARGUMENTS, PROGRAM, name, String(REPETITIONS)])
    t.teardown(() => void running.child.kill())
    const { retained, streamed }: Measurement = JSON.parse((await running).stdout)
    t.log(JSON.stringify(retained))
    const added = Math.max(0, retained.rows + retained.tombstones)
    const bounds = {
      ...FIXED,
      heapBytes: FIXED.heapBytes + added * PER_ROW.heapBytes,
      bufferBytes: FIXED.bufferBytes + added * PER_ROW.bufferBytes,
      rows: FIXED.rows + rows * REPETITIONS,
    }
    t.deepEqual(Object.entries(bounds).filter(([key, bound]) => retained[key] > bound)
      .map(([key, bound]) => `${key}: ${retained[key]} > ${bound}`), [])
    t.deepEqual(streamed.filter(line => !abortedRoutes.has(routeOf({ line }))), [],
      'an operation must abort these streams')
  })
}
