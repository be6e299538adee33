// How ava runs the unit tests. The files that take longest begin first, so that none of them is
// left running alone while another processor has nothing to do.
import { spawnSync } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { pathToFileURL } from 'node:url'

// Each file has a process. With a larger young generation it starts without collecting garbage. The other files keep
// the CPUs busy, so helper threads of the collector would only add work.
const NODE_ARGUMENTS = ['--min-semi-space-size=16', '--single-threaded-gc']
// Property tests create thousands of large tables and touch little of them. With a fixed threshold glibc maps such
// memory on demand; by default it raises the threshold and then has to clear every byte.
const MALLOC = { MALLOC_MMAP_THRESHOLD_: String(128 * 1024) }
const RECORD_TIME = './scripts/test.d/record-time.ts'
const SLOW = [/garbage\.long\.test\.ts$/, /simulation\.long\.test\.ts$/, /\.long\.test\.ts$/,
  /\b(?:simulation|fuzz|garbage)\.test\.ts$/, /./]
const rank = file => SLOW.findIndex(pattern => pattern.test(file))

/**
 * A process that finds one file missing from the compile cache loads Node's TypeScript compiler, which doubles its
 * start-up time. One process fills the cache for all: it compiles the imports and exits before it evaluates them.
 */
function fillCompileCache(files) {
  const imports = ['data:text/javascript,process.exit()', ...files.map(file => pathToFileURL(file).href)]
  // process.exit() can deadlock with a compiler thread that waits for a garbage collection.
  spawnSync(process.execPath, [...NODE_ARGUMENTS, '--input-type=module'],
    { input: imports.map(url => `import ${JSON.stringify(url)}`).join('\n'), timeout: 30_000, killSignal: 'SIGKILL' })
}

const named = process.argv.filter(word => word.endsWith('.test.ts'))
if (process.env.NODE_COMPILE_CACHE !== undefined && named.length >= 5) fillCompileCache([RECORD_TIME, ...named])

export default {
  extensions: ['ts'],
  files: ['{src,scripts,bench}/**/*.test.ts'],
  workerThreads: false,
  nodeArguments: NODE_ARGUMENTS,
  environmentVariables: MALLOC,
  // One more than there are CPUs, because some tests wait for sockets and timers.
  concurrency: availableParallelism() + 1,
  require: [RECORD_TIME],
  // Only detects hangs: it counts from the last result, and a large simulation on a busy machine takes minutes.
  timeout: '15m',
  sortTestFiles: (one, other) => rank(one) - rank(other),
}
