// How ava runs the unit tests. The files that take longest begin first, so that none of them is
// left running alone while another processor has nothing to do.
const SLOW = [/simulation\.long\.test\.ts$/, /\.long\.test\.ts$/, /\b(?:simulation|fuzz|garbage)\.test\.ts$/, /./]
const rank = file => SLOW.findIndex(pattern => pattern.test(file))

export default {
  extensions: ['ts'],
  files: ['{src,scripts,bench}/**/*.test.ts'],
  workerThreads: false,
  // Each file has a process. With a larger young generation it starts without collecting garbage.
  nodeArguments: ['--min-semi-space-size=16'],
  require: ['./scripts/test.d/record-time.ts'],
  // Only detects hangs: it counts from the last result, and a large simulation on a busy machine takes minutes.
  timeout: '15m',
  sortTestFiles: (one, other) => rank(one) - rank(other),
}
