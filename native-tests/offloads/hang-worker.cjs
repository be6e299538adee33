// For NODE_OPTIONS=--require: once /run/hang exists, a packet worker loops forever when it replies to the main thread.
const { existsSync } = require('node:fs')
const { parentPort } = require('node:worker_threads')

if (parentPort !== null) {
  const postMessage = parentPort.postMessage.bind(parentPort)
  parentPort.postMessage = message => {
    if (message?.type === 'answer' && existsSync('/run/hang')) for (;;);
    postMessage(message)
  }
}
