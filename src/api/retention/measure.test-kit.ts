// The child process of retention.long.test.ts: repeats one operation, and prints what the process has retained as JSON.
// Usage: node --expose-gc measure.test-kit.ts OPERATION REPETITIONS [DIRECTORY FOR HEAP SNAPSHOTS]
// With LEAKED_OBJECTS, each repetition also leaks that many objects, to test the bounds.
import { readdirSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { setTimeout as delay } from 'node:timers/promises'
import { getHeapSpaceStatistics, queryObjects, writeHeapSnapshot } from 'node:v8'
import { Replica } from '../../cluster/tables/replica.ts'
import { Lab } from './lab.test-kit.ts'
import { OPERATIONS, SET_UP } from './operations.test-kit.ts'

export type Usage = Awaited<ReturnType<typeof usage>>
export type Measurement = Readonly<{ retained: Usage; formerTables: number; streamed: string[] }>

/** Longer than request timeouts and the address reuse delay. */
const SETTLE_MS = 130_000
/** The table of a WeakMap grows with the garbage between two full collections, and does not shrink with it. */
const REPETITIONS_PER_COLLECTION = 50

// Simulated time imports ava, which refuses to load outside its own processes.
registerHooks({
  resolve: (specifier, context, next) =>
    specifier === 'ava' ? { url: 'data:text/javascript,export default {}', shortCircuit: true }
      : next(specifier, context),
})
const { simulateTime } = await import('../simulation/time.test-kit.ts')
simulateTime()

const [name, repetitions, snapshots] = process.argv.slice(2)
const { atOnce = 1, setUp = [], steps } = OPERATIONS[name!]!
const lab = new Lab()
const leaked: object[] = []
let serial = 0

function leak(): void {
  for (let n = 0; n < Number(process.env['LEAKED_OBJECTS'] ?? 0); n++) leaked.push({})
}

async function repeat(count: number): Promise<void> {
  const last = serial + count
  await Promise.all(Array.from({ length: atOnce }, async () => {
    while (serial < last) {
      if (serial % REPETITIONS_PER_COLLECTION === 0) gc!()
      await lab.take([...steps, leak], serial += 1)
    }
  }))
}

async function usage() {
  lab.disconnect()
  await delay(SETTLE_MS)
  gc!()
  await delay(100) // for finalizers
  const promises = queryObjects(Promise)
  const objects = queryObjects(Object) // also arrays, closures, buffers and class instances
  if (snapshots !== undefined) writeHeapSnapshot(`${snapshots}/${serial}.heapsnapshot`)
  return {
    bufferBytes: process.memoryUsage().arrayBuffers,
    heapBytes: getHeapSpaceStatistics().filter(space => !/code|trusted/.test(space.space_name))
      .reduce((sum, space) => sum + space.space_used_size, 0),
    objects,
    promises,
    descriptors: readdirSync('/proc/self/fd').length,
    ...countRows(),
  }
}

/** Summed over all nodes. */
function countRows() {
  const all = [...lab.nodes.values()].flatMap(({ cluster }) =>
    cluster.view() === null ? [] : cluster.tables().flatMap(({ table }) => cluster.table(table))
  )
  const tombstones = all.filter(({ deleted }) => deleted).length
  return { rows: all.length - tombstones, tombstones }
}

/** The copies of the tables that nodes keep of a cluster that they have left. */
function countFormerTables(): number {
  const members = [...lab.nodes.values()].filter(({ cluster }) => cluster.view() !== null).length
  // The query takes seconds, so only operations with a node outside the cluster pay for it.
  return members === lab.nodes.size ? 0 : queryObjects(Replica) - members
}

await lab.take([...SET_UP, ...setUp], 0)
await repeat(Math.ceil(Number(repetitions) / 10)) // loads and compiles the code
const before = await usage()
await repeat(Number(repetitions))
const retained = await usage()
for (const key of Object.keys(retained) as (keyof Usage)[]) retained[key] -= before[key]
const formerTables = countFormerTables()
process.stdout.write(`${JSON.stringify({ retained, formerTables, streamed: [...lab.streamed] })}\n`,
  () => process.exit())
