// For NODE_OPTIONS=--require: on SIGWINCH, the daemon has the fault that /run/fault names.
const { existsSync, readFileSync } = require('node:fs')
const { isMainThread } = require('node:worker_threads')

const workers = []
const faults = {
  exception() {
    throw new Error('injected fault')
  },
  rejection: () => void Promise.reject(new Error('injected fault')),
  'failing-standby'() {
    process.execPath = '/bin/false'
    faults.exception()
  },
  'hanging-handover'() {
    setImmediate(faults.stall)
    faults.exception()
  },
  'worker-error': () => workers[0].emit('error', new Error('injected fault')),
  stall() {
    while (existsSync('/run/fault')) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)
  },
}

if (isMainThread) {
  process.on('worker', worker => workers.push(worker))
  process.on('SIGWINCH', () => faults[readFileSync('/run/fault', 'utf8').trim()]())
}
