// Preloaded into a daemon. For each line on standard input, it prints the used heap of every worker thread, in bytes.
import { createInterface } from 'node:readline'
import { setFlagsFromString } from 'node:v8'
import { isMainThread, type Worker } from 'node:worker_threads'

/** Shortens the warm-up. On the command line, these flags would also make V8 compile the daemon's startup code. */
const COMPILE_EARLY = '--invocation-count-for-maglev=30 --invocation-count-for-turbofan=100 '
  + '--minimum-invocations-after-ic-update=20'

if (isMainThread) {
  const workers = new Set<Worker>()
  process.on('worker', worker => workers.add(worker.once('exit', () => workers.delete(worker))))
  createInterface(process.stdin.unref()).on('line', async () => {
    setFlagsFromString(COMPILE_EARLY)
    const sizes = await Promise.all([...workers].map(async worker => (await worker.getHeapStatistics()).used_heap_size))
    console.log(`heaps ${JSON.stringify(sizes)}`)
  })
}
